//! `ekiden preview swap`.

use super::{PreviewGroup, ReleaseOptions, copies, image};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::commands::delivery::env;
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v3::{Environment, EnvironmentRequest};

/// Change an image in a preview, or add an app from its base. The preview's other apps then use that copy.
#[derive(Clone, Debug, Args)]
pub struct Swap {
    /// The pull request number or the preview's name
    #[arg(value_parser = text::id)]
    name: String,
    #[command(flatten)]
    place: PreviewGroup,
    /// An app from the base and its image in the preview
    #[arg(value_name = "APP=IMAGE", required = true, value_parser = image)]
    images: Vec<(String, String)>,
    #[command(flatten)]
    release: ReleaseOptions,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Swap {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.place.path(session, &self.name).await?;
        session.request::<Environment>(Request::get(env::url(&path))).await?;
        let force = self.force.then_some(true);
        let body = EnvironmentRequest { force, apps: copies(&self.images, &[]), ..self.release.request() };
        let accepted = env::put(session, &path, &body).await?;
        change::finish(session, accepted, &self.wait).await
    }
}
