//! `ekiden group add`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, Strictness};
use crate::text;
use clap::Args;
use wire::v2::DeploymentResult;

/// Create a group and its contents from a file. Fails if the group already exists.
#[derive(Clone, Debug, Args)]
pub struct Add {
    /// A Marathon group definition, in YAML or JSON; `-` reads stdin
    #[arg(default_value = "-")]
    file: String,
    /// The group ID, if the file has none
    #[arg(long, value_name = "ID", value_parser = text::id)]
    id: Option<String>,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    care: Strictness,
    #[command(flatten)]
    wait: Wait,
}

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::object(session, &self.file)?;
        let given = source.json();
        let id = self.id.as_deref().or_else(|| given["id"].as_str()).map(text::app_id);
        let id = id.ok_or_else(|| {
            let err = Error::new(Kind::Invalid, "the group has no id").at(&source.file);
            err.hint("a group looks like {\"id\": \"/demo\", \"apps\": […]}; you can also pass --id")
        })?;
        let path = self.id.as_deref().map_or_else(|| "/v2/groups".to_owned(), super::path);
        let request = self.care.apply_to(Request::post(path, source.body()).with_flag("force", self.force));
        let posted = session.request::<DeploymentResult>(request).await;
        let (result, _) = posted.map_err(|err| file::locate_errors(err, &[source]))?;
        change::finish(session, vec![Accepted::new(id, result, "created")], &self.wait).await
    }
}
