//! Copies between two data directories, with the real rsync.

use super::*;
use model::ClusterId;
use model::protocol::{CopyMessage, CopyProgress};
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

struct Nodes {
    _dirs: [tempfile::TempDir; 2],
    sender: VolumeCopier,
    receiver: VolumeCopier,
}

fn id(n: u64) -> InstanceId {
    InstanceId::derive(ClusterId(1), n, 0)
}

impl Nodes {
    /// Returns `None` if the test must be skipped.
    fn new() -> Option<Self> {
        if !rustix::process::geteuid().is_root() || Command::new("rsync").arg("--version").output().is_err() {
            test_skip::skip("copying a volume needs root and rsync");
            return None;
        }
        let dirs = [(); 2].map(|()| tempfile::Builder::new().prefix("a %b# ").tempdir().unwrap());
        let [sender, receiver] = [0, 1].map(|n| VolumeCopier::new(Dirs::new(dirs[n].path())));
        sender.dirs.make_volumes(id(1), &["/data"]).unwrap();
        Some(Self { _dirs: dirs, sender, receiver })
    }

    fn source(&self) -> PathBuf {
        self.sender.dirs.volume(id(1), "/data")
    }

    fn target(&self) -> PathBuf {
        self.receiver.dirs.volume(id(2), "/data")
    }

    async fn pass(&self, generation: u64, is_final: bool) -> Result<CopyProgress, String> {
        self.pass_cut_after(generation, is_final, usize::MAX).await
    }

    /// Relays a pass as the leader does, but closes the connections after `n_messages` from the sender.
    async fn pass_cut_after(&self, generation: u64, is_final: bool, n_messages: usize) -> Result<CopyProgress, String> {
        let agent = |is_sender: bool| {
            let (near, far) = tokio::io::duplex(1 << 16);
            let (volume, side) =
                if is_sender { (id(1), CopySide::Send) } else { (id(2), CopySide::Receive { images: None }) };
            let query = CopyQuery { volume, generation, is_final, side };
            let (mut peer, connection) = Peer::over(Link::new(far));
            let work = async move {
                let result = if is_sender {
                    self.sender.send(&query, &mut peer).await
                } else {
                    self.receiver.receive(&query, &mut peer).await
                };
                peer.finish(result).await;
            };
            (Link::new(near).split(), async { tokio::join!(work, connection) })
        };
        let (((to_sender, from_sender), sender), ((to_receiver, from_receiver), receiver)) =
            (agent(true), agent(false));
        let relay = async |mut from: link::Receiver<_>, mut to: link::Sender<_>, n_messages: usize| {
            for _ in 0..n_messages {
                match from.receive().await.unwrap() {
                    CopyMessage::Done(progress) => return Ok(progress),
                    CopyMessage::Failed(error) => return Err(error),
                    message => drop(to.send(&message).await),
                }
            }
            Err("cut".to_owned())
        };
        let leader = async {
            tokio::select! {
                result = relay(from_sender, to_receiver, n_messages) => result,
                result = relay(from_receiver, to_sender, usize::MAX) => result,
            }
        };
        Box::pin(async { tokio::join!(leader, sender, receiver).0 }).await
    }

    fn assert_equal(&self) {
        assert_eq!(describe(&self.target()), describe(&self.source()));
    }
}

/// Describes everything in a tree that a copy must keep, without the code under test.
fn describe(root: &Path) -> BTreeMap<PathBuf, String> {
    let entries = walkdir::WalkDir::new(root).into_iter().map(Result::unwrap);
    let describe = |entry: walkdir::DirEntry| {
        let (path, metadata) = (entry.path(), entry.metadata().unwrap());
        let file = metadata.is_file().then(|| {
            let mut attribute = [0; 16];
            let _ = rustix::fs::getxattr(path, "user.test", &mut attribute[..]);
            (crc32fast::hash(&fs::read(path).unwrap()), metadata.nlink(), metadata.modified().unwrap(), attribute)
        });
        let (mode, uid, gid, link) = (metadata.mode(), metadata.uid(), metadata.gid(), fs::read_link(path).ok());
        (path.strip_prefix(root).unwrap().to_owned(), format!("{mode:o} {uid}:{gid} {file:?} {link:?}"))
    };
    entries.map(describe).collect()
}

fn random_bytes(seed: u64, n: usize) -> Vec<u8> {
    let mut bytes = vec![0; n];
    fastrand::Rng::with_seed(seed).fill(&mut bytes);
    bytes
}

/// Writes a file with a fixed time, as package managers and reproducible builds do.
fn write_dated(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    File::options().write(true).open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

/// Waits until the files that exist now get fingerprints.
async fn settle() {
    tokio::time::sleep(scan::TIMESTAMP_TICK + Duration::from_secs(1)).await;
}

#[tokio::test]
async fn keeps_every_kind_of_file() {
    let Some(nodes) = Nodes::new() else { return };
    let dir = nodes.source();
    for name in ["plain", "#comment", "-option", "glob*[a]", "line\nbreak", "ü ", "deep/er/file"] {
        write_dated(&dir.join(name), name);
    }
    fs::hard_link(dir.join("plain"), dir.join("deep/link")).unwrap();
    chown(dir.join("plain"), Some(999), Some(998)).unwrap();
    fs::set_permissions(dir.join("plain"), fs::Permissions::from_mode(0o4750)).unwrap();
    rustix::fs::setxattr(dir.join("plain"), "user.test", b"value", rustix::fs::XattrFlags::empty()).unwrap();
    symlink("/etc/passwd", dir.join("absolute")).unwrap();
    symlink("../../../../etc", dir.join("escaping")).unwrap();
    rustix::fs::mknodat(rustix::fs::CWD, dir.join("fifo"), rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap();
    File::create(dir.join("sparse")).unwrap().write_all_at(b"end", 32 << 20).unwrap();

    nodes.pass(1, true).await.unwrap();
    nodes.assert_equal();
    assert!(fs::metadata(nodes.target().join("sparse")).unwrap().blocks() < 1024, "the holes stay holes");
}

#[tokio::test]
async fn later_pass_copies_only_what_changed_even_if_size_and_time_did_not() {
    let Some(nodes) = Nodes::new() else { return };
    let dir = nodes.source();
    fs::write(dir.join("unchanged"), random_bytes(1, 1 << 20)).unwrap();
    for (name, text) in [("edited", "one"), ("now/file", "v-1"), ("next/file", "v-2"), ("gone", ""), ("kind/file", "")]
    {
        write_dated(&dir.join(name), text);
    }
    settle().await;
    assert!(nodes.pass(1, false).await.unwrap().changed_bytes > 1 << 20);

    write_dated(&dir.join("edited"), "two");
    fs::remove_dir_all(dir.join("now")).unwrap();
    fs::rename(dir.join("next"), dir.join("now")).unwrap();
    fs::remove_file(dir.join("gone")).unwrap();
    fs::remove_dir_all(dir.join("kind")).unwrap();
    write_dated(&dir.join("kind"), "dir");
    assert_eq!(nodes.pass(2, true).await.unwrap().changed_bytes, 9);
    nodes.assert_equal();
}

#[tokio::test]
async fn pass_that_is_cut_at_any_point_is_completed_by_the_next() {
    for n_messages in [1, 3, 5, 8, 13, 21, 34] {
        let Some(nodes) = Nodes::new() else { return };
        for n in 0..4 {
            fs::write(nodes.source().join(n.to_string()), random_bytes(n, 1 << 20)).unwrap();
        }
        let _ = nodes.pass_cut_after(1, false, n_messages).await;
        nodes.pass(2, true).await.unwrap();
        nodes.assert_equal();
    }
}

#[tokio::test]
async fn earlier_leader_cannot_overwrite_a_completed_or_used_copy() {
    let Some(nodes) = Nodes::new() else { return };
    write_dated(&nodes.source().join("file"), "moved");
    nodes.pass(5, true).await.unwrap();
    fs::remove_file(nodes.source().join("file")).unwrap();

    assert!(nodes.pass(4, false).await.unwrap_err().contains("later pass"));
    nodes.pass(5, true).await.unwrap();
    nodes.receiver.dirs.make_volumes(id(2), &["/data"]).unwrap();
    assert!(nodes.pass(6, false).await.unwrap_err().contains("in use"));
    assert_eq!(fs::read_to_string(nodes.target().join("file")).unwrap(), "moved");
}

#[tokio::test]
async fn volume_that_is_lost_or_half_restored_is_not_sent() {
    let Some(nodes) = Nodes::new() else { return };
    nodes.sender.dirs.mark_restoring(id(1), id(3), &"/db".parse().unwrap()).unwrap();
    assert!(nodes.pass(1, true).await.unwrap_err().contains("incomplete"));
    nodes.sender.dirs.clear_restore_marker(id(1)).unwrap();
    fs::remove_dir(nodes.source()).unwrap();
    assert!(nodes.pass(1, true).await.unwrap_err().contains("has disappeared"));
}
