//! Metrics for the disk space that persistent volumes use. Only the leader exports them.

use background::volume_usage::VolumeUsages;
use cluster::State;
use prometheus::{GaugeVec, Opts};

/// Returns the gauges of the measured volumes that belong to an app, and of their disks.
pub(crate) fn gauges(state: &State, usages: &VolumeUsages) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let help = "Disk space that a persistent volume uses. Exported by the leader.";
    let used = gauge("ekiden_volume_used_bytes", help, &["app", "volume", "node"])?;
    let help = "Declared size of a persistent volume. Exported by the leader.";
    let size = gauge("ekiden_volume_size_bytes", help, &["app", "volume", "node"])?;
    let help = "Size of the file system that holds a node's volumes. Exported by the leader.";
    let disk = gauge("ekiden_volume_disk_bytes", help, &["node"])?;
    let help = "Free space on the file system that holds a node's volumes. Exported by the leader.";
    let free = gauge("ekiden_volume_disk_free_bytes", help, &["node"])?;
    for volume in state.reservations().filter(|volume| volume.is_attached()) {
        let Some((used_bytes, spec)) = usages.used_bytes(volume).zip(state.volume_definition(volume)) else { continue };
        let labels = [volume.app.as_str(), &volume.id.to_string(), volume.node.as_str()];
        used.with_label_values(&labels).set(used_bytes as f64);
        size.with_label_values(&labels).set(spec.volume_bytes() as f64);
    }
    for (node, measured) in state.nodes().filter_map(|node| Some((node.id().as_str(), usages.disk(node.id())?))) {
        disk.with_label_values(&[node]).set(measured.bytes as f64);
        free.with_label_values(&[node]).set(measured.free_bytes as f64);
    }
    Ok(vec![used, size, disk, free])
}
