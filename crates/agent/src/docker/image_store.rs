//! Lists and removes the images that this agent pulled.

use super::{Docker, Error, WRITE_DEADLINE};
use agent_core::images::NodeImage;
use bollard::query_parameters::{ListContainersOptions, ListImagesOptions, RemoveImageOptions};
use model::Timestamp;
use std::collections::BTreeSet;

impl Docker {
    /// Returns the pulled images that are still on the node. An image that any container uses counts as used `now`.
    pub(crate) async fn pulled_images(&self, now: Timestamp) -> Result<Vec<NodeImage>, Error> {
        let ledger = &self.inner.images.ledger;
        // Read first, so that an image pulled during the listing is not mistaken for one that is gone.
        let mut recorded = ledger.all();
        if recorded.is_empty() {
            return Ok(Vec::new());
        }
        let all = ListImagesOptions { all: true, ..Default::default() };
        let listed = self.call("list-images", WRITE_DEADLINE, |it| it.list_images(Some(all))).await?;
        let all = ListContainersOptions { all: true, ..Default::default() };
        let containers = self.call("list", WRITE_DEADLINE, |it| it.list_containers(Some(all))).await?;
        let used: BTreeSet<String> = containers.into_iter().filter_map(|it| it.image_id).collect();
        let real = |names: Vec<String>| names.into_iter().filter(|it| !it.starts_with("<none>")).collect();
        // Docker cannot remove an image before the steps of the builds that are based on it.
        let parents: BTreeSet<String> = listed.iter().map(|image| image.parent_id.clone()).collect();
        let mut images = Vec::new();
        for it in listed {
            let Some(pulled) = recorded.remove(&it.id).filter(|_| !parents.contains(&it.id)) else { continue };
            let (has_container, tags, digests) = (used.contains(&it.id), real(it.repo_tags), real(it.repo_digests));
            images.push(NodeImage { id: it.id, tags, digests, has_container, pulled });
        }
        ledger.update(|all| {
            all.retain(|id, pulled| recorded.get(id) != Some(&*pulled));
            for (_, pulled) in all.iter_mut().filter(|it| used.contains(it.0)) {
                pulled.last_used = now;
            }
        });
        Ok(images)
    }

    /// Removes an image without force, so Docker refuses if a container has started to use it. Returns `false` if the image
    /// was pulled again, or its names changed, since it was listed.
    pub(crate) async fn remove_image(&self, image: &NodeImage) -> Result<bool, Error> {
        let ledger = &self.inner.images.ledger;
        if ledger.all().get(&image.id) != Some(&image.pulled) {
            return Ok(false);
        }
        let current = self.call("inspect-image", WRITE_DEADLINE, |it| it.inspect_image(&image.id)).await?;
        let tags = current.repo_tags.unwrap_or_default();
        if tags.iter().any(|it| !image.tags.contains(it)) {
            return Ok(false);
        }
        // Removal by id alone is refused for an image with names in several repositories.
        for name in tags.iter().chain(&image.digests).chain([&image.id]) {
            // Untagged parents may be the user's.
            let options = RemoveImageOptions { noprune: true, ..Default::default() };
            match self.call("remove-image", WRITE_DEADLINE, |it| it.remove_image(name, Some(options), None)).await {
                Ok(_) | Err(Error::Refused { status: 404, .. }) => {}
                Err(error) => return Err(error),
            }
        }
        ledger.update(|all| drop(all.remove(&image.id)));
        Ok(true)
    }
}
