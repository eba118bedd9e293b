//! Volumes survive a round trip through an archive.

use crate::data::{compress, pack, unpack};
use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use tar::EntryType;
use tokio_util::sync::CancellationToken;

fn packed(dir: &Path) -> Vec<u8> {
    let file = tempfile::NamedTempFile::new().unwrap();
    compress::finish(pack::pack(dir, compress::create(file.path()).unwrap(), CancellationToken::new()).unwrap().0)
        .unwrap();
    fs::read(file.path()).unwrap()
}

fn paths(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
    let below = |it: &fs::DirEntry| if it.file_type().unwrap().is_dir() { paths(&it.path()) } else { Vec::new() };
    entries.flat_map(|it| below(&it).into_iter().chain([it.path()])).collect()
}

/// Everything about a tree that must survive, by relative path.
fn summary(dir: &Path) -> BTreeMap<PathBuf, String> {
    let describe = |path: &Path| {
        let it = fs::symlink_metadata(path).unwrap();
        let checksum = it.is_file().then(|| (it.len(), crc32fast::hash(&fs::read(path).unwrap())));
        let target = fs::read_link(path).ok().map(PathBuf::into_os_string);
        format!("{:o} {:?}", it.mode(), (it.uid(), it.gid(), it.mtime(), it.nlink(), it.rdev(), checksum, target))
    };
    paths(dir).iter().map(|it| (it.strip_prefix(dir).unwrap().to_owned(), describe(it))).collect()
}

/// Fills a volume with every kind of entry. Owners and devices need root.
fn fill(volume: &Path) {
    let at = |name: &[u8]| volume.join(OsStr::from_bytes(name));
    let long = [b"\xff\xfe".as_slice(), &[b'n'; 200]].concat();
    fs::create_dir_all(at(b"read-only/empty")).unwrap();
    fs::create_dir(at(&long)).unwrap();
    for name in
        [b"read-only/file".as_slice(), b"line\nbreak \\ \xe9", b"setuid", &[&long, b"/".as_slice(), &long].concat()]
    {
        fs::write(at(name), name).unwrap();
    }
    fs::write(at(b"empty"), "").unwrap();
    let sparse = File::create(at(b"sparse")).unwrap();
    sparse.set_len(16 << 20).unwrap();
    for n in 1..8 {
        sparse.write_all_at(b"island", n << 20).unwrap();
    }
    fs::hard_link(at(b"setuid"), at(b"hard")).unwrap();
    fs::hard_link(at(&long).join(OsStr::from_bytes(&long)), at(&long).join("hard-link-with-a-long-target")).unwrap();
    let targets = [b"/absolute/missing".as_slice(), b"./a//b/./", b"../..", &long, &[b'x'; 100], &[b'x'; 101]];
    for (n, target) in targets.into_iter().enumerate() {
        symlink(OsStr::from_bytes(target), at(&long).join(format!("link-{n}"))).unwrap();
    }
    rustix::fs::mknodat(CWD, at(b"pipe"), FileType::Fifo, Mode::RUSR, 0).unwrap();
    if rustix::process::geteuid().is_root() {
        // A container may deny this even to root.
        let _ = rustix::fs::mknodat(CWD, at(b"char"), FileType::CharacterDevice, Mode::RUSR, rustix::fs::makedev(1, 3));
        let _ =
            rustix::fs::mknodat(CWD, at(b"block"), FileType::BlockDevice, Mode::RUSR, rustix::fs::makedev(240, 300));
        for (path, n) in paths(volume).iter().zip(0..) {
            lchown(path, Some(999 + n), Some(3_000_000)).unwrap();
        }
    }
    for (name, mode) in [("setuid", 0o6755), ("read-only/empty", 0o3775), ("read-only", 0o555), ("", 0o700)] {
        fs::set_permissions(volume.join(name), Permissions::from_mode(mode)).unwrap();
    }
    for (path, n) in paths(volume).iter().zip(0..) {
        let time = Timespec { tv_sec: n * 86_400, tv_nsec: 0 };
        let times = Timestamps { last_access: time, last_modification: time };
        rustix::fs::utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW).unwrap();
    }
}

#[test]
fn every_kind_of_entry_is_restored_as_tar_restores_it() {
    let [from, ours, theirs] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let volume = from.path().join("data");
    fs::create_dir(&volume).unwrap();
    let _listener = UnixListener::bind(volume.join("socket")).unwrap();
    fill(&volume);
    let mut expected = summary(from.path());
    expected.remove(Path::new("data/socket")).unwrap();

    let archive = packed(from.path());
    unpack::unpack(archive.as_slice(), ours.path()).unwrap();
    assert_eq!(summary(ours.path()), expected);
    let blocks = |dir: &Path| fs::metadata(dir.join("data/sparse")).unwrap().blocks();
    assert!(blocks(ours.path()) <= 2 * blocks(from.path()), "the holes were filled");

    let mut plain = tempfile::NamedTempFile::new().unwrap();
    plain.write_all(&zstd::decode_all(archive.as_slice()).unwrap()).unwrap();
    let mut tar = Command::new("tar");
    tar.args(["--delay-directory-restore", "-xpf"]).arg(plain.path()).current_dir(theirs.path());
    let output = tar.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(summary(theirs.path()), expected);

    for dir in [&from, &ours, &theirs] {
        fs::set_permissions(dir.path().join("data/read-only"), Permissions::from_mode(0o755)).unwrap();
    }
}

#[test]
fn a_truncated_or_changed_archive_is_rejected_with_the_cause() {
    let from = tempfile::tempdir().unwrap();
    fs::create_dir(from.path().join("data")).unwrap();
    let mut noise = vec![0; 3 << 20];
    fastrand::Rng::with_seed(7).fill(&mut noise);
    fs::write(from.path().join("data/noise"), noise).unwrap();
    let whole = packed(from.path());
    let mut changed = whole.clone();
    changed[150_000] ^= 1;
    for bytes in [&whole[..2 << 20], &whole[..whole.len() - 1], &changed] {
        let error = unpack::unpack(bytes, tempfile::tempdir().unwrap().path()).unwrap_err().to_string();
        assert!(error.contains("the snapshot is damaged or unreadable: "), "{error}");
    }
}

#[test]
fn entries_outside_the_volumes_are_rejected() {
    use EntryType::{Directory, Link, Regular, Symlink};
    let outside = tempfile::tempdir().unwrap();
    let target = outside.path().to_str().unwrap();
    let volume = (Directory, "v", "");
    for entries in [
        vec![(Symlink, "v", target)],
        vec![volume, (Regular, "v/../file", "")],
        vec![volume, (Symlink, "v/link", target), (Regular, "v/link/file", "")],
        vec![volume, (Symlink, "v/link", target), (Link, "v/hard", "v/link/file")],
    ] {
        let mut archive = tar::Builder::new(Vec::new());
        for (kind, name, target) in entries {
            let mut header = tar::Header::new_gnu();
            header.set_metadata(&fs::metadata(outside.path()).unwrap());
            header.set_entry_type(kind);
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_link_name_literal(target).unwrap();
            header.set_cksum();
            archive.append(&header, io::empty()).unwrap();
        }
        let bytes = zstd::encode_all(archive.into_inner().unwrap().as_slice(), 1).unwrap();
        let error = unpack::unpack(bytes.as_slice(), tempfile::tempdir().unwrap().path()).unwrap_err().to_string();
        assert!(error.contains("is not inside a volume"), "{error}");
        assert!(paths(outside.path()).is_empty());
    }
}

#[test]
fn an_unpack_error_names_the_file_and_the_cause() {
    let from = tempfile::tempdir().unwrap();
    fs::write(from.path().join("file"), "").unwrap();
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_dir("%2fvar%2flib", from.path()).unwrap();
    for _ in 0..2 {
        archive.append_path_with_name(from.path().join("file"), "%2fvar%2flib/file").unwrap();
    }
    let bytes = zstd::encode_all(archive.into_inner().unwrap().as_slice(), 1).unwrap();
    let error = unpack::unpack(bytes.as_slice(), tempfile::tempdir().unwrap().path()).unwrap_err();
    assert_eq!(error.to_string(), "cannot unpack /var/lib/file: File exists (os error 17)");
}

#[test]
fn packing_stops_when_it_is_cancelled() {
    let from = tempfile::tempdir().unwrap();
    fs::write(from.path().join("file"), "").unwrap();
    let cancelled = CancellationToken::new();
    cancelled.cancel();
    let error = pack::pack(from.path(), io::sink(), cancelled).unwrap_err();
    assert!(error.to_string().ends_with("cancelled"), "{error}");
}
