//! Records uploaded images and their holders, and checks who may use them.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::{Principal, Rejected};
use crate::state::format_version::{NODE_BUILDS, STORED_IMAGES};
use crate::state::stored_images::{images_of, uploaded_images_of};
use model::{BUILDER_IMAGE, Digest, IMAGE_COPIES, ImageChange, PathId, RunSpec, STORED_IMAGES_MAX, StoredImage};
use std::borrow::Cow;
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn add_image(&mut self, name: String, mut image: StoredImage) -> Result<(), Rejected> {
        if let Some(known) = self.state.images.get(&name) {
            image.users.extend(known.users.iter().cloned());
            image.holders.extend(&known.holders);
        } else if self.state.images.len() >= STORED_IMAGES_MAX {
            return Err(Rejected::TooManyImages);
        }
        image.uploaded = self.now();
        self.state.images.insert(name, Arc::new(image));
        Ok(())
    }

    pub(super) fn change_images(&mut self, change: ImageChange) -> Result<(), Rejected> {
        let is_changed = match change {
            ImageChange::AddHolder { image, agent } => self.image_mut(&image)?.holders.insert(agent),
            ImageChange::LoseHolder { image, agent } => self.image_mut(&image)?.holders.remove(&agent),
            ImageChange::ReleaseHolder { image, agent } => {
                let reliable = self.state.reliable_agents();
                let holders = &mut self.image_mut(&image)?.holders;
                holders.remove(&agent) && holders.intersection(&reliable).count() >= IMAGE_COPIES
            }
            ImageChange::Collect { images } => {
                let unused = &images & &self.state.unused_images(self.now());
                for name in &unused {
                    self.state.images.remove(name);
                }
                !unused.is_empty()
            }
        };
        if is_changed { Ok(()) } else { Err(Rejected::NoChange) }
    }

    /// Checks that the caller may use the uploaded images that are new to their apps.
    pub(super) fn admit_images(&mut self, targets: &Targets) -> Result<(), Rejected> {
        // After a restore, adopted apps may run images that their holders have yet to report.
        if !self.state.supports(STORED_IMAGES) || targets.cause.is_adoption() {
            return Ok(());
        }
        for spec in targets.apps.iter().filter_map(Target::spec) {
            for name in uploaded_images_of(&spec.run) {
                let mut versions = self.state.apps.get(&spec.id).into_iter().flat_map(|app| app.versions.values());
                if !versions.any(|version| images_of(&version.spec.run).any(|used| used == name)) {
                    self.use_image(name, &PathId::from(&spec.id))?;
                }
            }
        }
        Ok(())
    }

    /// Records that an app or a project uses an image. An image outside the caller's scope counts as missing.
    pub(super) fn use_image(&mut self, name: &str, user: &PathId) -> Result<(), Rejected> {
        let scope = match &self.principal {
            Principal::User { token: Some(token), .. } => self.state.token(*token).map(|token| token.scope.clone()),
            _ => None,
        };
        let image = self.image_mut(name)?;
        if scope.is_some_and(|scope| !image.is_usable_in(&scope)) {
            return Err(Rejected::NoImage { image: name.to_owned() });
        }
        image.users.insert(user.clone());
        Ok(())
    }

    /// Returns the run spec as run policies see it. A stored image's name derives from its content, as a digest does.
    pub(super) fn with_stored_images_pinned<'a>(&self, run: &'a RunSpec) -> Cow<'a, RunSpec> {
        let mut pinned = Cow::Borrowed(run);
        // The agent generates this image, so its tag cannot move.
        if run.image == BUILDER_IMAGE && self.state.supports(NODE_BUILDS) {
            pinned.to_mut().digests.insert(run.image.clone(), Digest::from_hash([0; 32]).to_string());
        }
        for name in uploaded_images_of(run) {
            if let Some(variant) = self.state.images.get(name).and_then(|image| image.variants.first()) {
                pinned.to_mut().digests.insert(name.to_owned(), variant.config.digest.to_string());
            }
        }
        pinned
    }

    fn image_mut(&mut self, name: &str) -> Result<&mut StoredImage, Rejected> {
        self.state.images.get_mut(name).map(Arc::make_mut).ok_or_else(|| Rejected::NoImage { image: name.to_owned() })
    }
}
