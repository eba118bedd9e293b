//! `ekiden preview swap`.

use super::{Place, ReleaseOptions, copies, image};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change::{self, Wait};
use crate::verbs::delivery::env;
use clap::Args;
use wire::v3::{Environment, EnvironmentRequest};

/// Give a preview another image, or one more app of its base. Those of its apps that call it find it.
#[derive(Clone, Debug, Args)]
pub struct Swap {
    /// The number of the pull request, or the preview's name
    #[arg(value_parser = text::id)]
    name: String,
    #[command(flatten)]
    place: Place,
    /// An app of the base, and the image that it has in the preview
    #[arg(value_name = "APP=IMAGE", required = true, value_parser = image)]
    images: Vec<(String, String)>,
    #[command(flatten)]
    release: ReleaseOptions,
    /// Take over from deployments under way
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Swap {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.place.path(session, &self.name).await?;
        session.ask::<Environment>(Request::get(env::url(&path))).await?;
        let force = self.force.then_some(true);
        let body = EnvironmentRequest { force, apps: copies(&self.images, &[]), ..self.release.request() };
        let accepted = env::put(session, &path, &body).await?;
        change::finish(session, accepted, &self.wait).await
    }
}
