//! Queries about uploaded images: who stores them, and what uses them.

use crate::State;
use crate::state::format_version::STORED_IMAGES;
use model::{AppVersion, ClusterTime, Node, RunSpec, StoredImage, is_uploaded_image};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How long an image that nothing uses is kept after its upload. A pipeline may deploy it much later.
pub const UNUSED_IMAGE_KEPT_MS: u64 = 24 * 60 * 60 * 1000;

impl State {
    /// Returns the uploaded images by name.
    pub fn stored_images(&self) -> impl Iterator<Item = (&String, &Arc<StoredImage>)> {
        self.images.iter()
    }

    /// Returns an uploaded image.
    pub fn stored_image(&self, name: &str) -> Option<&Arc<StoredImage>> {
        self.images.get(name)
    }

    /// Returns the nodes that store an image, including lost ones.
    pub fn holders<'a>(&'a self, image: &'a StoredImage) -> impl Iterator<Item = &'a Arc<Node>> {
        self.nodes.values().filter(|node| image.holders.contains(&node.description.agent))
    }

    /// Returns why the cluster cannot accept uploads, if it cannot.
    pub fn upload_blocker(&self) -> Option<String> {
        let mut live = self.nodes.values().filter(|node| !node.is_lost()).peekable();
        if !self.supports(STORED_IMAGES) {
            Some("not all servers are upgraded yet".to_owned())
        } else if live.peek().is_none() {
            Some("the cluster has no nodes".to_owned())
        } else {
            let old = live.find(|node| !node.description.stores_images())?;
            Some(format!("the agent on {} is not upgraded yet", old.id()))
        }
    }

    /// Returns the uploaded images that kept versions and releases name, whether or not they are stored.
    pub fn referenced_images(&self) -> BTreeSet<&str> {
        let deployed = self.kept_versions().flat_map(|version| uploaded_images_of(&version.spec.run));
        let released = self.releases().flat_map(|(_, release)| &release.uploaded_images);
        deployed.chain(released.map(String::as_str)).collect()
    }

    /// Returns the stored images that may be removed.
    pub fn unused_images(&self, now: ClusterTime) -> BTreeSet<String> {
        let referenced = self.referenced_images();
        let old = self.images.iter().filter(|(_, image)| now.since_ms(image.uploaded) >= UNUSED_IMAGE_KEPT_MS);
        old.map(|(name, _)| name).filter(|name| !referenced.contains(name.as_str())).cloned().collect()
    }

    /// Returns the agent IDs of the nodes whose copies count: those that are neither lost nor being drained.
    pub fn reliable_agents(&self) -> BTreeSet<u64> {
        let reliable = self.nodes.values().filter(|node| !node.is_lost() && !node.drains());
        reliable.filter(|node| node.description.stores_images()).map(|node| node.description.agent).collect()
    }

    /// Returns whether a reachable node stores an image that has no reliable copy.
    pub(crate) fn has_last_image_copy(&self, node: &Node) -> bool {
        let mut held = self.images.values().filter(|image| image.holders.contains(&node.description.agent));
        let reliable = LazyCell::new(|| self.reliable_agents());
        !node.is_lost() && held.any(|image| image.holders.is_disjoint(&reliable))
    }

    /// Returns the kept versions of all apps, pods and jobs, including removed ones that a rollback can bring back.
    pub(crate) fn kept_versions(&self) -> impl Iterator<Item = &Arc<AppVersion>> {
        let live = self.apps.values().flat_map(|app| app.versions.values());
        let removed = self.tombstones.values().flatten().flat_map(|(_, tombstone)| tombstone.versions.values());
        live.chain(removed)
    }
}

/// Returns the images of an app's container or of a pod's containers.
pub(crate) fn images_of(run: &RunSpec) -> impl Iterator<Item = &str> {
    let containers = run.pod.iter().flat_map(|pod| &pod.containers).map(|container| &container.image);
    containers.chain([&run.image]).map(String::as_str)
}

pub(crate) fn uploaded_images_of(run: &RunSpec) -> impl Iterator<Item = &str> {
    images_of(run).filter(|image| is_uploaded_image(image))
}
