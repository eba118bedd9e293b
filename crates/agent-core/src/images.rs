//! Image garbage collection: which images the cluster needs, and which an agent removes.
//!
//! An agent opens a stream with `NEEDED_IMAGES_TICKET` and sends a `NeededImagesRequest`. The leader responds with
//! `State::needed_images`. A server of an earlier release closes the stream, and the agent then removes nothing.

use model::{ImageReference, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What an agent records about an image that it pulled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pulled {
    /// The references by which it was pulled.
    pub names: BTreeSet<String>,
    /// When it was last pulled, or seen with a container.
    pub last_used: Timestamp,
}

/// An image that an agent pulled, as Docker lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeImage {
    /// Its id, `sha256:…`.
    pub id: String,
    /// Its current `repository:tag` names.
    pub tags: Vec<String>,
    /// Its current `repository@digest` names.
    pub digests: Vec<String>,
    /// Whether any container uses it, running or not.
    pub has_container: bool,
    /// The agent's record.
    pub pulled: Pulled,
}

/// When unused images are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// How long an unused image is kept, in milliseconds. `None` keeps it until the disk fills.
    pub max_age_ms: Option<u64>,
    /// Whether disk usage is at or above the collection threshold.
    pub is_disk_full: bool,
}

/// An image to remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removal<'a> {
    pub image: &'a NodeImage,
    /// It is past the maximum age. Otherwise it is removed only while the disk is still too full.
    pub is_expired: bool,
}

/// The images to remove, least recently used first. `needed` is `None` if the agent does not know what the cluster needs.
pub fn removals<'a>(
    images: &'a [NodeImage],
    needed: Option<&BTreeSet<String>>,
    policy: Policy,
    now: Timestamp,
) -> Vec<Removal<'a>> {
    let Some(needed) = needed else { return Vec::new() };
    let needed: Vec<ImageReference<'_>> = needed.iter().map(|it| ImageReference::parse(it)).collect();
    let is_unused = |image: &&NodeImage| {
        !image.has_container && !image.has_foreign_tag() && !needed.iter().any(|it| image.satisfies(it))
    };
    let removal = |image: &'a NodeImage| {
        let is_expired = policy.max_age_ms.is_some_and(|it| now.since_ms(image.pulled.last_used) >= it);
        (is_expired || policy.is_disk_full).then_some(Removal { image, is_expired })
    };
    let mut removals: Vec<Removal<'a>> = images.iter().filter(is_unused).filter_map(removal).collect();
    removals.sort_by_key(|it| it.image.pulled.last_used);
    removals
}

impl NodeImage {
    fn references(&self) -> impl Iterator<Item = ImageReference<'_>> {
        self.tags.iter().chain(&self.digests).chain(&self.pulled.names).map(|it| ImageReference::parse(it))
    }

    /// The fully qualified repositories of all its names.
    pub fn repositories(&self) -> impl Iterator<Item = String> {
        self.references().map(|it| it.repository)
    }

    /// Whether a user or another program has tagged it since the pull, and so has a use for it.
    fn has_foreign_tag(&self) -> bool {
        let pulled: Vec<ImageReference<'_>> = self.pulled.names.iter().map(|it| ImageReference::parse(it)).collect();
        // The containerd image store lists a pull by digest among the tags.
        let mut tags = self.tags.iter().map(|it| ImageReference::parse(it)).filter(|it| it.digest.is_none());
        tags.any(|tag| !pulled.iter().any(|it| it.has_tag_of(&tag)))
    }

    /// Whether Docker would use this image for a container with that reference.
    fn satisfies(&self, needed: &ImageReference<'_>) -> bool {
        let has_id = needed.id_prefix.is_some_and(|it| self.id.trim_start_matches("sha256:").starts_with(it));
        has_id
            || match needed.digest {
                Some(digest) => self.references().any(|it| it.digest == Some(digest)),
                None => self.tags.iter().any(|it| ImageReference::parse(it).has_tag_of(needed)),
            }
    }
}

/// The fully qualified repository of an image reference, such as `docker.io/library/redis`.
pub fn repository_of(image: &str) -> String {
    ImageReference::parse(image).repository
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1000);
    const UNDER_PRESSURE: Policy = Policy { max_age_ms: Some(100), is_disk_full: true };

    fn texts<T: FromIterator<String>>(items: &[&str]) -> T {
        items.iter().map(|it| (*it).to_owned()).collect()
    }

    fn image(pulled_as: &str, tags: &[&str], digests: &[&str]) -> NodeImage {
        let pulled = Pulled { names: texts(&[pulled_as]), last_used: Timestamp(0) };
        NodeImage {
            id: "sha256:abcdef12".to_owned(),
            tags: texts(tags),
            digests: texts(digests),
            has_container: false,
            pulled,
        }
    }

    fn is_removed(image: NodeImage, needed: &[&str]) -> bool {
        !removals(&[image], Some(&texts(needed)), UNDER_PRESSURE, NOW).is_empty()
    }

    #[test]
    fn keeps_a_needed_image_however_it_is_spelled() {
        let redis = || image("redis", &["redis:latest"], &["redis@sha256:11"]);
        for needed in [
            "redis",
            "redis:latest",
            "library/redis",
            "docker.io/library/redis:latest",
            "index.docker.io/redis",
            "redis@sha256:11",
            "redis:7@sha256:11",
            "abcdef",
            "sha256:abcdef12",
        ] {
            assert!(!is_removed(redis(), &[needed]), "{needed}");
        }
        for other in ["redis:7", "redis:latest@sha256:22", "r.example:5000/redis", "me/redis", "abcd00"] {
            assert!(is_removed(redis(), &[other]), "{other}");
        }
    }

    #[test]
    fn an_image_whose_tag_has_moved_is_needed_only_by_digest() {
        let old = || image("r:5000/web:1", &[], &["r:5000/web@sha256:11"]);
        assert!(is_removed(old(), &["r:5000/web:1"]));
        assert!(!is_removed(old(), &["r:5000/web:1@sha256:11"]));
    }

    #[test]
    fn keeps_images_that_others_use() {
        assert!(!is_removed(NodeImage { has_container: true, ..image("web:1", &["web:1"], &[]) }, &[]));
        assert!(!is_removed(image("web:1", &["web:1", "web:mine"], &[]), &[]));
        assert!(!is_removed(image("web@sha256:11", &["web:latest"], &[]), &[]));
        assert!(is_removed(image("web:1@sha256:11", &["web@sha256:11"], &["web@sha256:11"]), &[]));
    }

    #[test]
    fn removes_nothing_without_knowing_what_is_needed() {
        assert_eq!(removals(&[image("web:1", &["web:1"], &[])], None, UNDER_PRESSURE, NOW), []);
    }

    #[test]
    fn removes_by_age_and_then_by_disk_pressure_oldest_first() {
        let images = [950, 100, 2000, 900].map(|at| {
            let mut image = image("web:1", &[], &[]);
            image.pulled.last_used = Timestamp(at);
            image
        });
        for (max_age_ms, is_disk_full, expect) in [
            (Some(100), false, vec![(100, true), (900, true)]),
            (Some(100), true, vec![(100, true), (900, true), (950, false), (2000, false)]),
            (None, true, vec![(100, false), (900, false), (950, false), (2000, false)]),
            (None, false, vec![]),
        ] {
            let removed = removals(&images, Some(&BTreeSet::new()), Policy { max_age_ms, is_disk_full }, NOW);
            let removed: Vec<_> = removed.iter().map(|it| (it.image.pulled.last_used.0, it.is_expired)).collect();
            assert_eq!(removed, expect);
        }
    }
}
