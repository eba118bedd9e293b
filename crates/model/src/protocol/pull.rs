//! The request with which the leader has an agent pull images ahead of a start, and its result.

use super::secrets::plaintext;
use crate::{AppId, Plaintext, RunSpec, Version};
use serde::{Deserialize, Serialize};

/// Asks an agent to make sure that its node has a version's images.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullRequest {
    pub app: AppId,
    /// The [`crate::AppVersion::run`] that needs the images.
    pub run: Version,
    pub images: Vec<RequiredImage>,
    /// The app's registry credentials.
    #[serde(default, with = "plaintext::one")]
    pub login: Option<Plaintext>,
}

/// An image that an instance needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequiredImage {
    /// Its reference, with the pinned digest if there is one.
    pub name: String,
    /// Pull it even if the node has it, as the start will.
    pub force_pull: bool,
}

/// The response to a [`PullRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullResult {
    pub app: AppId,
    /// [`PullRequest::run`].
    pub run: Version,
    /// Why the node lacks an image, or `None` if it has them all.
    pub error: Option<String>,
}

impl RunSpec {
    /// Returns the images of the app's container or of the pod's containers.
    pub fn required_images(&self) -> Vec<RequiredImage> {
        let image = |name: &str, force_pull| RequiredImage { name: self.pinned(name), force_pull };
        match &self.pod {
            Some(pod) => pod.containers.iter().map(|it| image(&it.image, it.force_pull)).collect(),
            None => vec![image(&self.image, self.force_pull)],
        }
    }
}
