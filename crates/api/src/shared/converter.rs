//! The interface to the app file conversions, which the CLI implements.

use std::fmt::Debug;
use wire::v3::{
    AppFileRequest, CommandRequest, ComposeRequest, Expansion, GeneratedAppFile, PromotionRequest, SingleDefinition,
};

/// Converts between app files and definitions.
///
/// The input comes from API clients, so an implementation must not read files or environment variables, and must limit
/// its own work.
pub trait Converter: Debug + Send + Sync {
    /// Returns the deploy request that an app file describes.
    fn app_file(&self, request: &AppFileRequest) -> Expansion;

    /// Returns the deploy request that promotes a release.
    fn release(&self, request: &PromotionRequest) -> Expansion;

    /// Writes a definition as an app file.
    fn definition(&self, request: &SingleDefinition) -> GeneratedAppFile;

    /// Writes a Compose file as an app file.
    fn compose(&self, request: &ComposeRequest) -> GeneratedAppFile;

    /// Returns the job that runs a one-off command.
    ///
    /// # Errors
    ///
    /// Fails with a message if the command is invalid.
    fn command(&self, request: &CommandRequest) -> Result<SingleDefinition, String>;
}
