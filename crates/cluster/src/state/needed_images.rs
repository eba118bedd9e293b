//! The images that agents must keep because a stored version uses them.

use crate::State;
use model::ImageReference;
use std::collections::BTreeSet;

impl State {
    /// The image references in these repositories that any kept version of an app, pod or job names, including the versions
    /// of removed apps that a rollback can bring back.
    pub fn needed_images(&self, repositories: &BTreeSet<String>) -> BTreeSet<String> {
        let live = self.apps.values().flat_map(|it| it.versions.values());
        let removed = self.tombstones.values().flatten().flat_map(|(_, tombstone)| tombstone.versions.values());
        let mut all = BTreeSet::from([self.settings.command_image.clone()]);
        for run in live.chain(removed).map(|it| &it.spec.run) {
            let containers = run.pod.iter().flat_map(|it| &it.containers).map(|it| &it.image);
            all.extend(containers.chain([&run.image]).map(|it| run.pinned(it)));
        }
        all.retain(|name| {
            let reference = ImageReference::parse(name);
            !name.is_empty() && (reference.id_prefix.is_some() || repositories.contains(&reference.repository))
        });
        all
    }
}
