//! Encodes and decodes the cluster state in a [`snapshot_file`].

pub use snapshot_file::{SnapshotError, SnapshotHeader, cluster_id, summarize, write_atomically};

use cluster::{Settings, State, Timestamp};
use serde::de::IgnoredAny;
use snapshot_file::Unpacked;

/// A parsed snapshot.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The header.
    pub head: SnapshotHeader,
    /// The cluster state.
    pub state: State,
}

/// Encodes a state as MessagePack. Raft snapshots use this too, because each copy of the codec takes minutes to compile.
///
/// # Panics
///
/// Never, because every state can be encoded.
#[inline(never)]
pub fn encode_state(state: &State) -> Vec<u8> {
    rmp_serde::to_vec_named(state).expect("the state serializes")
}

/// Decodes the output of [`encode_state`], ignoring unknown fields. Call [`State::indexed`] on the result.
///
/// # Errors
///
/// Fails if the bytes are not a state.
#[inline(never)]
pub fn decode_state(bytes: &[u8]) -> Result<State, rmp_serde::decode::Error> {
    rmp_serde::from_slice(bytes)
}

/// Encodes a snapshot. Slow for a large state.
pub fn write(state: &State, cluster: &str, version: &str, time: Timestamp) -> Vec<u8> {
    snapshot_file::pack(&header(state, cluster, version, time), &encode_state(state))
}

/// Encodes a snapshot for the CLIs up to 0.4.0, which decode a file before they save it.
///
/// The CLI of 0.2.0 rejects the settings that were added later. The state therefore has their defaults, which are not
/// encoded, and the real settings follow it, where those CLIs do not look.
///
/// # Panics
///
/// Never, because all settings can be encoded.
pub fn write_for_early_clis(state: &State, cluster: &str, version: &str, time: Timestamp) -> Vec<u8> {
    let defaults = Settings::default();
    let early = Settings {
        volume_retention_ms: defaults.volume_retention_ms,
        haproxy_groups: defaults.haproxy_groups,
        preview_domain: defaults.preview_domain,
        consul_references: defaults.consul_references,
        cost_cpu_percent: defaults.cost_cpu_percent,
        ..state.settings().clone()
    };
    let mut body = encode_state(&state.clone().with_settings(early));
    body.extend(rmp_serde::to_vec_named(state.settings()).expect("the settings serialize"));
    let file = snapshot_file::pack(&header(state, cluster, version, time), &body);
    snapshot_file::for_early_clis(&file).unwrap_or(file)
}

/// Decodes a snapshot and verifies its checksum.
///
/// # Errors
///
/// Fails if the file is not a snapshot, is corrupt or is too new.
pub fn read(bytes: &[u8]) -> Result<Snapshot, SnapshotError> {
    let Unpacked { head, state } = snapshot_file::unpack(bytes)?;
    let state = decode_body(&state).map_err(|error| SnapshotError::Unreadable(error.to_string()))?;
    Ok(Snapshot { head, state: state.indexed() })
}

fn header(state: &State, cluster: &str, version: &str, time: Timestamp) -> SnapshotHeader {
    SnapshotHeader {
        cluster: cluster.to_owned(),
        id: state.cluster().to_string(),
        format_version: state.format_version(),
        index: state.index(),
        time: time.to_string(),
        version: version.to_owned(),
    }
}

/// Decodes a state, and the settings that [`write_for_early_clis`] puts after it.
fn decode_body(mut body: &[u8]) -> Result<State, rmp_serde::decode::Error> {
    let state = decode_state(body)?;
    let IgnoredAny = rmp_serde::from_read(&mut body)?;
    Ok(if body.is_empty() { state } else { state.with_settings(rmp_serde::from_slice(body)?) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot() -> Vec<u8> {
        let state = cluster::testing::cluster_of(300);
        write(&state, "prod", "1.1.0", Timestamp(1_782_240_000_000))
    }

    #[test]
    fn round_trips_with_readable_header() {
        let bytes = snapshot();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().take(7).collect();
        let expect = [
            "Ekiden snapshot 1",
            "cluster: prod",
            "id: 000000000001",
            "level: 1",
            "index: 301",
            "time: 2026-06-23T18:40:00.000Z",
            "version: 1.1.0",
        ];
        assert_eq!(lines, expect);
        let read = read(&bytes).unwrap();
        assert_eq!(read.state, cluster::testing::cluster_of(300));
        assert_eq!((read.head.index, &*read.head.cluster, read.state.n_nodes()), (301, "prod", 300));
    }

    #[test]
    fn file_for_early_clis_keeps_its_state_and_format_version() {
        let Unpacked { head, state } = snapshot_file::unpack(&snapshot()).unwrap();
        let head = SnapshotHeader { format_version: 13, ..head };
        let bytes = snapshot_file::for_early_clis(&snapshot_file::pack(&head, &state)).unwrap();
        assert!(String::from_utf8_lossy(&bytes).contains("\nlevel: 10\n"));
        let unpacked = snapshot_file::unpack(&bytes).unwrap();
        assert_eq!((unpacked.head, unpacked.state), (head, state));
    }

    #[test]
    fn file_for_early_clis_hides_later_settings_and_restores_them() {
        let settings =
            Settings { preview_domain: Some("example.net".into()), volume_retention_ms: 7, ..Settings::default() };
        let state = cluster::testing::cluster_of(3).with_settings(settings);
        let bytes = write_for_early_clis(&state, "prod", "1.1.0", Timestamp::default());
        let visible = decode_state(&snapshot_file::unpack(&bytes).unwrap().state).unwrap();
        assert_eq!(visible.settings(), &Settings::default());
        assert_eq!(read(&bytes).unwrap().state.settings(), state.settings());
        assert_eq!(summarize(&bytes).unwrap().n_nodes, 3);
    }

    #[test]
    fn the_summary_agrees_with_the_whole_state() {
        let bytes = snapshot();
        let (Snapshot { head, state }, summary) = (read(&bytes).unwrap(), snapshot_file::summarize(&bytes).unwrap());
        assert_eq!((summary.head, summary.n_nodes), (head, state.n_nodes()));
    }

    #[test]
    fn rejects_truncated_or_corrupt_snapshot() {
        let whole = snapshot();
        for at in (0..whole.len()).step_by(7).chain(whole.len() - 9..whole.len()) {
            assert!(read(&whole[..at]).is_err(), "cut at {at}");
            let mut changed = whole.clone();
            changed[at] ^= 4;
            assert!(read(&changed).is_err(), "changed at {at}");
        }
        assert!(matches!(read(&whole[..whole.len() - 1]), Err(SnapshotError::Truncated { .. })));
        assert_eq!(read(&[&whole[..], b"x"].concat()).unwrap_err(), SnapshotError::Corrupt);
        assert_eq!(read(b"PK\x03\x04").unwrap_err(), SnapshotError::NotASnapshot);
        assert_eq!(read(b"Ekiden snapshot 2\n").unwrap_err(), SnapshotError::Format { format: "2".to_owned() });
    }
}
