//! `ekiden preview up`.

use super::{Place, ReleaseOptions, copies, image, pr_of_ci, snapshot};
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change::{self, Wait};
use crate::verbs::delivery::env;
use clap::Args;
use wire::v3::EnvironmentRequest;

/// Run the apps that a pull request changes, beside all others of a base. Called again, it brings what is new.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Up {
    /// The number of the pull request; that of the CI job unless it is said
    #[arg(long, value_name = "NUMBER")]
    pr: Option<u64>,
    /// A name, where there is no pull request
    #[arg(long, value_name = "NAME", conflicts_with = "pr", value_parser = text::id)]
    name: Option<String>,
    #[command(flatten)]
    place: Place,
    /// The group that has all apps as they are without the change, such as /staging
    #[arg(long, value_name = "ID", value_parser = text::id)]
    base: String,
    /// An app of the base that the pull request changes, with its image; may be repeated
    #[arg(long = "set", value_name = "APP=IMAGE", required_unless_present_any = ["full", "data"], value_parser = image)]
    images: Vec<(String, String)>,
    /// An app of the base that the preview has with data of its own, and the snapshot with which they begin; may be repeated
    #[arg(long, value_name = "APP=SNAPSHOT", value_parser = snapshot)]
    data: Vec<(String, String)>,
    /// Copy all other apps of the base as well
    #[arg(long)]
    full: bool,
    /// For how long from now on
    #[arg(long, value_name = "TIME", default_value = "72h")]
    ttl: String,
    /// Put it to sleep when nobody has changed anything in it for so long
    #[arg(long, value_name = "TIME")]
    sleep_after: Option<String>,
    /// Where to read more, such as the pull request
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    #[command(flatten)]
    release: ReleaseOptions,
    /// Take over from deployments under way
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Each app calls others by `${service.NAME}` in its variables: in the preview that is the preview's own app where it has one, \
and the base's otherwise.";

impl Up {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let named = self.pr.map(|it| it.to_string()).or_else(|| self.name.clone());
        let name = named.map_or_else(|| pr_of_ci(session, "say it by --pr or --name"), Ok)?;
        let path = self.place.path(session, &name).await?;
        let body = EnvironmentRequest {
            base: Some(text::app_id(&self.base)),
            ttl: Some(self.ttl.clone()),
            sleep_after: self.sleep_after.clone(),
            asleep: None,
            link: self.link.clone(),
            full: self.full.then_some(true),
            force: self.force.then_some(true),
            apps: copies(&self.images, &self.data),
            ..self.release.request()
        };
        let accepted = env::put(session, &path, &body).await?;
        change::finish(session, accepted, &self.wait).await?;
        if session.is_json() { Ok(()) } else { env::show(session, &path).await }
    }
}
