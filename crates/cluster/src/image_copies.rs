//! Decides which nodes store each uploaded image.

use crate::State;
use model::{IMAGE_COPIES, ImageChange, Node, NodeId, NodeStatus, StoredImage};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The next thing to do for an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImageStep {
    Copy(ImageCopy),
    Submit(ImageChange),
}

/// A node must fetch an image from its holders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageCopy {
    pub image: String,
    pub to: NodeId,
}

/// Returns the steps that give each image its copies, most recently uploaded first. `connected` has the nodes that can
/// send an image, and `failing` those that should not receive one now.
pub fn steps<'a>(
    state: &'a State,
    connected: &'a [NodeId],
    failing: &'a BTreeSet<NodeId>,
) -> impl Iterator<Item = ImageStep> + 'a {
    let reliable = state.reliable_agents();
    let mut images: Vec<_> = state.stored_images().collect();
    images.sort_by_key(|(_, image)| Reverse(image.uploaded));
    images.into_iter().filter_map(move |(name, image)| {
        if image.holders.intersection(&reliable).count() >= IMAGE_COPIES {
            let surplus = image.holders.difference(&reliable).next().or(image.holders.iter().nth(IMAGE_COPIES))?;
            return Some(ImageStep::Submit(ImageChange::ReleaseHolder { image: name.clone(), agent: *surplus }));
        }
        if !lacks_copies(image, &reliable) || sources(state, image, connected).is_empty() {
            return None;
        }
        let is_target = |node: &&Arc<Node>| {
            let agent = node.description.agent;
            reliable.contains(&agent) && !image.holders.contains(&agent) && !failing.contains(node.id())
        };
        let to = rank_nodes(state, image, connected).into_iter().find(is_target)?;
        Some(ImageStep::Copy(ImageCopy { image: name.clone(), to: to.id().clone() }))
    })
}

/// Returns the images whose nodes are all lost or removed, most recently uploaded first.
pub fn lost(state: &State) -> Vec<(&String, &StoredImage)> {
    let live: BTreeSet<u64> = state.nodes().filter(|node| !node.is_lost()).map(|node| node.description.agent).collect();
    let lost = state.stored_images().filter(|(_, image)| image.holders.is_disjoint(&live));
    let mut images: Vec<_> = lost.map(|(name, image)| (name, &**image)).collect();
    images.sort_by_key(|(_, image)| Reverse(image.uploaded));
    images
}

/// Returns whether fewer of the `reliable` agents store an image than could.
pub fn lacks_copies(image: &StoredImage, reliable: &BTreeSet<u64>) -> bool {
    image.holders.intersection(reliable).count() < IMAGE_COPIES.min(reliable.len())
}

/// Returns the connected nodes that store an image.
pub fn sources(state: &State, image: &StoredImage, connected: &[NodeId]) -> Vec<NodeId> {
    let holders = state.holders(image).filter(|node| !node.is_lost()).map(|node| node.id());
    holders.filter(|node| connected.contains(node)).cloned().collect()
}

/// Returns the connected nodes that can store an image, best first.
///
/// Healthy nodes come first. Next, a node that has the same content or the app's other images already has most layers.
/// The first image of an app goes to the nodes that have the fewest.
pub fn rank_nodes<'a>(state: &'a State, image: &StoredImage, connected: &[NodeId]) -> Vec<&'a Arc<Node>> {
    #[derive(Clone, Copy, Default)]
    struct Holdings {
        has_same_content: bool,
        n_related: usize,
        n_images: usize,
    }
    let mut holdings: BTreeMap<u64, Holdings> = BTreeMap::new();
    for (_, other) in state.stored_images() {
        let has_config = |variant: &model::ImageVariant| other.blobs().any(|blob| blob.digest == variant.config.digest);
        let is_same = image.variants.iter().all(has_config);
        for agent in &other.holders {
            let held = holdings.entry(*agent).or_default();
            held.has_same_content |= is_same;
            held.n_related += usize::from(!other.users.is_disjoint(&image.users));
            held.n_images += 1;
        }
    }
    let mut nodes: Vec<&Arc<Node>> = connected.iter().filter_map(|id| state.node(id)).collect();
    nodes.retain(|node| !node.is_lost() && node.description.stores_images());
    nodes.sort_by_key(|node| {
        let held = holdings.get(&node.description.agent).copied().unwrap_or_default();
        let is_degraded = node.status != NodeStatus::Ready;
        (node.drains(), is_degraded, !held.has_same_content, Reverse(held.n_related), held.n_images)
    });
    nodes
}
