//! `ekiden image`: images that were uploaded to the cluster.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Subcommand;
use std::time::{Duration, Instant};
use wire::v3::{self, ImageList};

/// The subcommands of `ekiden image`.
#[derive(Clone, Debug, Subcommand)]
pub enum Image {
    /// List the uploaded images and the nodes that store them
    #[command(alias = "ls")]
    List,
}

impl Image {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let Self::List = self;
        let (list, value) = session.request::<ImageList>(Request::get("/v3/images")).await?;
        let row = |session: &Session<'_>, image: &v3::Image| -> Vec<Cell> {
            let status = match (image.nodes.is_empty(), image.replicating) {
                (true, _) => Cell::toned("unavailable", Tone::Bad),
                (false, true) => Cell::toned("replicating", Tone::Busy),
                (false, false) => Cell::toned("stored", Tone::Good),
            };
            vec![
                (&image.name).into(),
                image.architectures.join(",").into(),
                text::bytes(image.bytes).into(),
                status,
                image.nodes.join(",").into(),
                session.age(&image.uploaded_at).into(),
            ]
        };
        let rows = (&["NAME", "ARCHITECTURES", "SIZE", "STATUS", "NODES", "AGE"][..], row);
        let nothing = "No images. `ekiden deploy` uploads one for an app that has `build` and no registry.";
        session.list((&list.images, &value["images"]), |_| true, rows, nothing)
    }
}

/// Waits until the images on a draining node have their copies on other nodes. Fails if it still has an only copy.
pub(crate) async fn wait_until_copied(session: &mut Session<'_>, node: &str, timeout: Duration) -> Result<()> {
    let (begun, mut reported) = (Instant::now(), None);
    loop {
        let images = stored_on(session, node).await?;
        // Nothing can be copied from a lost node.
        let n_copying = images.iter().filter(|image| image.replicating && !image.nodes.is_empty()).count();
        if n_copying == 0 {
            let n_only = images.iter().filter(|image| image.nodes == [node]).count();
            if n_only == 0 {
                return Ok(());
            }
            let what = format!("{node} has the only copy of {}, and no other node can store it", count(n_only));
            return Err(Error::new(Kind::CannotPlace, what).hint("the node stays cordoned"));
        }
        if reported.replace(n_copying) != Some(n_copying) {
            session.note(&format!("copying {} to other nodes", count(n_copying)));
        }
        let Some(rest) = timeout.checked_sub(begun.elapsed()) else {
            let what = format!("{} on {node} must still be copied to other nodes", count(n_copying));
            return Err(Error::new(Kind::TimedOut, what).hint("the copying continues; see `ekiden image list`"));
        };
        tokio::time::sleep(session.intervals().poll.min(rest)).await;
    }
}

/// Warns about the images that only a lost node has. A failure to list them does not prevent its removal.
pub(crate) async fn warn_of_last_copies(session: &mut Session<'_>, node: &str) {
    let images = stored_on(session, node).await;
    for image in session.checked("which images only this node has", images).unwrap_or_default() {
        if image.nodes.is_empty() && image.lost_nodes == [node] {
            let what = format!("{node} has the only copy of {}; to keep it, start the node's agent first", image.name);
            session.note_toned("warning: ", Tone::Busy, &what);
        }
    }
}

pub(crate) async fn stored_on(session: &Session<'_>, node: &str) -> Result<Vec<v3::Image>> {
    // Earlier servers do not have this route.
    let list = session.request_optional::<ImageList>(Request::get("/v3/images")).await?;
    let mut images = list.map(|(list, _)| list.images).unwrap_or_default();
    images.retain(|image| image.nodes.iter().chain(&image.lost_nodes).any(|holder| holder == node));
    Ok(images)
}

fn count(n_images: usize) -> String {
    text::count(n_images, "image")
}
