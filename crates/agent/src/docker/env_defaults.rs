//! Lets an image's variables take precedence over the parts of a service's URL, if the app asks for that.

use super::{Docker, Error, READ_DEADLINE};
use std::collections::BTreeSet;

impl Docker {
    /// Removes those of `defaults` from a container's variables that its image sets.
    pub(super) async fn prefer_image_variables(
        &self,
        image: &str,
        defaults: &BTreeSet<String>,
        env: &mut Vec<String>,
    ) -> Result<(), Error> {
        if defaults.is_empty() {
            return Ok(());
        }
        let of_image = match self.call("inspect-image", READ_DEADLINE, |docker| docker.inspect_image(image)).await {
            Ok(found) => found.config.and_then(|config| config.env).unwrap_or_default(),
            // Creating the container reports the missing image.
            Err(Error::Refused { status: 404, .. }) => return Ok(()),
            Err(error) => return Err(error),
        };
        let kept: BTreeSet<&str> =
            of_image.iter().map(|entry| name(entry)).filter(|name| defaults.contains(*name)).collect();
        env.retain(|entry| !kept.contains(name(entry)));
        Ok(())
    }
}

fn name(entry: &str) -> &str {
    entry.split_once('=').map_or(entry, |(name, _)| name)
}
