//! Encodes and decodes the cluster state in a [`snapshot_file`].

pub use snapshot_file::{SnapshotError, SnapshotHeader, cluster_id, for_early_clis, summarize, write_atomically};

use cluster::{State, Timestamp};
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
    let head = SnapshotHeader {
        cluster: cluster.to_owned(),
        id: state.cluster().to_string(),
        format_version: state.format_version(),
        index: state.index(),
        time: time.to_string(),
        version: version.to_owned(),
    };
    snapshot_file::pack(&head, &encode_state(state))
}

/// Decodes a snapshot and verifies its checksum.
///
/// # Errors
///
/// Fails if the file is not a snapshot, is corrupt or is too new.
pub fn read(bytes: &[u8]) -> Result<Snapshot, SnapshotError> {
    let Unpacked { head, state } = snapshot_file::unpack(bytes)?;
    let state = decode_state(&state).map_err(|error| SnapshotError::Unreadable(error.to_string()))?;
    Ok(Snapshot { head, state: state.indexed() })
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
        let bytes = for_early_clis(&snapshot_file::pack(&head, &state)).unwrap();
        assert!(String::from_utf8_lossy(&bytes).contains("\nlevel: 10\n"));
        let unpacked = snapshot_file::unpack(&bytes).unwrap();
        assert_eq!((unpacked.head, unpacked.state), (head, state));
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
