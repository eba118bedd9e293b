//! Images that users upload to the cluster, and that its nodes store in place of a registry.

use crate::{ClusterTime, PathId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

/// The registry in the names of images that are in no registry. No such host exists.
pub const LOCAL_REGISTRY: &str = "ekiden.localhost";

/// The image of a job that reserves a build's resources. Each agent generates it.
pub const BUILDER_IMAGE: &str = "ekiden.localhost/ekiden/builder:1";

/// The start of an uploaded image's tag. [`UPLOAD_ID_DIGITS`] hexadecimal digits follow.
pub const UPLOAD_TAG_PREFIX: &str = "upload-";
pub const UPLOAD_ID_DIGITS: usize = 32;

/// The number of nodes that store each image.
pub const IMAGE_COPIES: usize = 2;

/// Maximum number of stored images.
pub const STORED_IMAGES_MAX: usize = 20_000;

/// Returns whether an image reference has the form of an uploaded image's name.
pub fn is_uploaded_image(image: &str) -> bool {
    let path = image.strip_prefix(LOCAL_REGISTRY).and_then(|rest| rest.strip_prefix('/'));
    let id = path.and_then(|path| path.split_once(':')?.1.strip_prefix(UPLOAD_TAG_PREFIX));
    id.is_some_and(|id| is_hex(id, UPLOAD_ID_DIGITS))
}

/// Converts an architecture as `uname -m` prints it to its name in an image's configuration.
pub fn oci_architecture(machine: &str) -> &str {
    match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "armv6l" | "armv7l" => "arm",
        "i386" | "i686" => "386",
        "loongarch64" => "loong64",
        same => same,
    }
}

/// An uploaded image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredImage {
    /// One for each architecture.
    pub variants: Vec<ImageVariant>,
    /// The path that it was uploaded for, and the apps and projects that have used it since.
    pub users: BTreeSet<PathId>,
    /// The agent IDs of the nodes that have all its blobs on disk.
    pub holders: BTreeSet<u64>,
    /// When it was last uploaded.
    pub uploaded: ClusterTime,
}

/// An image for one architecture.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageVariant {
    /// Such as `amd64`.
    pub architecture: String,
    pub config: Blob,
    /// From the bottom up.
    pub layers: Vec<Blob>,
}

/// A layer or an image configuration. It is stored and sent compressed, but both fields describe the plain bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Blob {
    pub digest: Digest,
    pub bytes: u64,
}

/// A SHA-256 digest, written as `sha256:…`. Its digits are safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Digest(String);

/// A change to the stored images that the leader makes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageChange {
    /// A node has stored the image.
    AddHolder { image: String, agent: u64 },
    /// A node may delete its copy. Rejected unless enough other nodes have one.
    ReleaseHolder { image: String, agent: u64 },
    /// A node no longer has its copy.
    LoseHolder { image: String, agent: u64 },
    /// Removes those of the images that nothing uses.
    Collect { images: BTreeSet<String> },
}

impl crate::AppSpec {
    /// Returns whether this is a job in which an image can be built.
    pub fn is_build_job(&self) -> bool {
        let is_limited = self.run.resources.memory_bytes > 0 && self.run.pod.is_none();
        self.run.image == BUILDER_IMAGE && is_limited && self.policy.is_job() && self.policy.settings.job_stdin()
    }
}

impl StoredImage {
    /// Returns the blobs of all variants. A blob may occur several times.
    pub fn blobs(&self) -> impl Iterator<Item = &Blob> {
        self.variants.iter().flat_map(|variant| variant.layers.iter().chain([&variant.config]))
    }

    /// Returns whether a token with this scope may use the image. A project's image is usable throughout the project.
    pub fn is_usable_in(&self, scope: &PathId) -> bool {
        let is_related =
            |user: &PathId| scope.covers(user.as_str()) || (!user.is_root() && user.covers(scope.as_str()));
        self.users.iter().any(is_related)
    }
}

impl Digest {
    const PREFIX: &str = "sha256:";

    /// Wraps the output of the hash function.
    pub fn from_hash(hash: [u8; 32]) -> Self {
        let mut text = Self::PREFIX.to_owned();
        for byte in hash {
            let _ = write!(text, "{byte:02x}");
        }
        Self(text)
    }

    /// Returns the 64 digits.
    pub fn hex(&self) -> &str {
        &self.0[Self::PREFIX.len()..]
    }
}

impl TryFrom<String> for Digest {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_valid = text.strip_prefix(Self::PREFIX).is_some_and(|digits| is_hex(digits, 64));
        if is_valid { Ok(Self(text)) } else { Err("a digest must be `sha256:` and 64 hexadecimal digits") }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

fn is_hex(text: &str, n_digits: usize) -> bool {
    text.len() == n_digits && text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}
