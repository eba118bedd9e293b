//! Gives the API the CLI's app file conversions, so that the web UI and the CLI read app files alike.

use api::shared::converter::Converter;
use ctl::convert;
use wire::v3::{
    AppFileRequest, CommandRequest, ComposeRequest, Expansion, GeneratedAppFile, PromotionRequest, SingleDefinition,
};

/// The conversions in [`ctl::convert`].
#[derive(Debug)]
pub(crate) struct CliConverter;

impl Converter for CliConverter {
    fn app_file(&self, request: &AppFileRequest) -> Expansion {
        convert::app_file(request)
    }

    fn release(&self, request: &PromotionRequest) -> Expansion {
        convert::release(request)
    }

    fn definition(&self, request: &SingleDefinition) -> GeneratedAppFile {
        convert::definition(request)
    }

    fn compose(&self, request: &ComposeRequest) -> GeneratedAppFile {
        convert::compose(request)
    }

    fn command(&self, request: &CommandRequest) -> Result<SingleDefinition, String> {
        convert::command(request)
    }
}
