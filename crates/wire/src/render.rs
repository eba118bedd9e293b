//! Converts definitions to the format of Marathon 1.5 and later, with all defaults filled in.
//!
//! The `render` crate converts everything that needs the cluster's state.

mod app;
mod pod;
mod readiness;

pub use app::{app, app_map, artifact, current_app, health_check, mib};
pub use pod::{ContainerPorts, containers_with_ports, pod, resources, unreachable_strategy};
pub use readiness::readiness_check;
