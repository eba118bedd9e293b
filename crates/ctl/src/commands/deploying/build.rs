//! `ekiden build`.

use crate::builds::{BuildOn, BuildOptions, Builds, Placement};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions};
use crate::output::table::Table;
use clap::Args;
use serde_json::json;

/// Build the images of the apps that have `build`, without deploying them.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Build {
    /// App files, or `-` for stdin [default: ekiden.yaml]
    #[arg(value_name = "FILE")]
    files: Vec<String>,
    #[command(flatten)]
    reading: AppFileOptions,
    /// Push each image to the registry that the app's `image` names, or else upload it to the cluster
    #[arg(long)]
    push: bool,
    #[command(flatten)]
    placement: Placement,
}

const AFTER_HELP: &str = "\
Prints each app's image, with its digest if it was pushed. Pass it to `--image` of `ekiden deploy` or `ekiden release \
create`. With --push, images are built for the architecture of the cluster's nodes, if it is reachable.";

impl Build {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let files = if self.files.is_empty() { vec![file::default_app_file(session)?] } else { self.files.clone() };
        let mut sources = Vec::new();
        for name in &files {
            let source = file::apps(session, name, &self.reading)?;
            let faults = source.apps().iter().flat_map(appfile::check).collect();
            file::report_diagnostics(session, &source, faults, self.reading.care.lenient)?;
            sources.push(source);
        }
        let builds = Builds::find(session, &sources, |app| app.build.as_ref().is_some_and(|it| !it.is_release_job))?;
        if builds.is_empty() {
            let err = Error::new(Kind::Invalid, format!("nothing to build in {}", files.join(", ")));
            return Err(err.hint("add `build: .` to an app"));
        }
        if self.placement.build_on == Some(BuildOn::Node) && !self.push {
            return Err(
                Error::new(Kind::Usage, "a build on a node stores its image in the cluster").hint("add `--push`")
            );
        }
        let builds = builds.with_options(&BuildOptions { no_build: false, no_push: false, placement: self.placement });
        let images = if self.push { builds.run_and_push(session).await? } else { builds.run(session).await? };
        if session.is_json() {
            return session.json(&json!({ "images": images, "pushed": self.push }));
        }
        let mut table = Table::new(&["APP", "IMAGE"]);
        for (app, image) in &images {
            table.row(vec![app.into(), image.into()]);
        }
        session.table(&table, "")
    }
}
