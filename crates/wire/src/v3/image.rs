//! Images that are uploaded to the cluster instead of a registry.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use model::{BUILDER_IMAGE, LOCAL_REGISTRY, is_uploaded_image, oci_architecture};

/// Response of `GET /v3/images`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImageList {
    /// The images, most recently uploaded first.
    pub images: Vec<Image>,
    /// Why the cluster cannot accept uploads. Absent if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cannot_upload: Option<String>,
    /// Whether the nodes can build images.
    #[serde(default)]
    pub can_build: bool,
}

/// An uploaded image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Image {
    /// The name to use in an app's definition.
    pub name: String,
    /// Such as `amd64`.
    pub architectures: Vec<String>,
    /// Its uncompressed size, including the layers that it shares with other images.
    pub bytes: u64,
    /// When it was last uploaded.
    pub uploaded_at: String,
    /// The nodes that store it and are not lost.
    pub nodes: Vec<String>,
    /// The lost nodes that store it.
    pub lost_nodes: Vec<String>,
    /// Whether it still needs a copy on another node, because a node was lost, drained or added.
    pub replicating: bool,
}

/// The first message of `GET /v3/images/upload`, as JSON text.
///
/// The server responds with [`UploadReply::Missing`]. The client sends each of these blobs in order, compressed with
/// zstd, as binary messages that an empty one ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadRequest {
    /// The exact text of the image's OCI configuration, for each architecture.
    pub configs: Vec<String>,
}

/// A server's message during an upload or a build, as JSON text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum UploadReply {
    /// The digests of the uncompressed layers and configurations to send.
    Missing(Vec<String>),
    /// The image is stored.
    Stored { image: String, nodes: Vec<String> },
    /// A node has built the image, and it is stored. An upload of `config` needs no blobs.
    Built { image: String, config: String },
    /// Why the image was not stored.
    Failed(String),
}
