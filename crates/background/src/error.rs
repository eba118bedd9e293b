//! The error of the operations that tasks and API handlers share.

use control::SubmitError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Control(#[from] SubmitError),
    /// Work on a blocking thread panicked.
    #[error("internal error: see the server's log for details")]
    Panicked,
}
