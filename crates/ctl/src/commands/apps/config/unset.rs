//! `ekiden config unset`.

use super::update::UpdateOptions;
use super::variables::{Wanted, is_variable_name};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Args;

/// Remove variables from the app file and from the running apps. Their secrets stay in the cluster, for rollbacks.
#[derive(Clone, Debug, Args)]
pub(super) struct Unset {
    /// The names of the variables
    #[arg(value_name = "NAME", required = true)]
    variables: Vec<String>,
    #[command(flatten)]
    update: UpdateOptions,
}

impl Unset {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if !self.variables.iter().all(|it| is_variable_name(it)) {
            return Err(Error::new(Kind::Usage, "expected only the names of variables, such as LOG_LEVEL"));
        }
        let selection = self.update.selection.select(session, true)?;
        if let Some(name) = self.variables.iter().find(|it| selection.is_from_service(it)) {
            let err = Error::new(Kind::Invalid, format!("{name} comes from a service in `use`"));
            return Err(err.hint("remove the service from `use` in the app file, and run `ekiden deploy`"));
        }
        let wanted = self.variables.iter().map(|it| (it.clone(), Wanted::Unset)).collect();
        self.update.apply(session, &selection, wanted, false).await
    }
}
