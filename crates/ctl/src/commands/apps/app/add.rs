//! `ekiden app add`.

use crate::builds;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions};
use clap::Args;
use wire::v2::AppInfo;

/// Create an app from a file. Fails if the app already exists.
#[derive(Clone, Debug, Args)]
pub struct Add {
    /// A file with one app, in YAML or JSON; `-` reads stdin
    #[arg(default_value = "-")]
    file: String,
    #[command(flatten)]
    reading: AppFileOptions,
    #[command(flatten)]
    wait: Wait,
}

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::apps(session, &self.file, &self.reading)?;
        if source.apps().len() > 1 {
            let err = Error::new(Kind::Usage, format!("{} has {} apps", source.file, source.apps().len()));
            return Err(err.hint("use `ekiden deploy` to create several apps"));
        }
        builds::reject(source.apps(), "use `ekiden deploy`, or pass an image with `--image`")?;
        let request = self.reading.care.apply_to(Request::post("/v2/apps", source.body()));
        let posted = session.request::<AppInfo>(request).await;
        let (info, _) = posted.map_err(|err| match err.kind {
            Kind::Locked => err.hint("use `ekiden deploy` to create or update an app"),
            _ => file::locate_errors(err, std::slice::from_ref(&source)),
        })?;
        let deployment = info.deployments.first().map(|it| it.id.clone()).unwrap_or_default();
        let accepted = Accepted { app: info.app.id, deployment, version: info.app.version, action: "created" };
        change::finish(session, vec![accepted], &self.wait).await
    }
}
