//! Commands that change nodes and servers, or move instances between nodes.

pub(crate) mod adopt;
mod inventories;
pub(crate) mod members;
pub(crate) mod moves;
pub(crate) mod nodes;
pub(crate) mod orphans;
mod returned;
