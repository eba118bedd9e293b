//! `ekiden app add`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, Reading};
use crate::verbs::change::{self, Accepted, Wait};
use clap::Args;
use wire::v2::AppInfo;

/// Create an app from a file; there must not be one of its id.
#[derive(Clone, Debug, Args)]
pub struct Add {
    /// One app, in YAML or JSON; `-` is stdin
    #[arg(default_value = "-")]
    file: String,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    wait: Wait,
}

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::apps(session, &self.file, &self.reading)?;
        if source.apps().len() > 1 {
            let err = Error::new(Kind::Usage, format!("{} has {} apps", source.file, source.apps().len()));
            return Err(err.hint("`ekiden deploy` takes many at once"));
        }
        let request = self.reading.care.ask(Request::post("/v2/apps", source.body()));
        let posted = session.ask::<AppInfo>(request).await;
        let (info, _) = posted.map_err(|err| match err.kind {
            Kind::Locked => err.hint("`ekiden deploy` creates an app or changes the one that is there"),
            _ => file::blame(err, std::slice::from_ref(&source)),
        })?;
        let deployment = info.deployments.first().map(|it| it.id.clone()).unwrap_or_default();
        let accepted = Accepted { app: info.app.id, deployment, version: info.app.version, did: "created" };
        change::finish(session, vec![accepted], &self.wait).await
    }
}
