//! Volume paths in containers and on the node.
//!
//! On the node, volumes are sibling directories and never nested. A container therefore cannot write to any path that
//! the agent later mounts or writes to.

use std::path::{Component, Path};

/// Where the sandbox is mounted, as in Mesos; `$MESOS_SANDBOX`.
pub const SANDBOX: &str = "/mnt/mesos/sandbox";

/// Returns a volume's mount point. Relative paths are resolved in the sandbox. Returns `None` for invalid or escaping
/// paths, the root and the sandbox itself.
pub fn mount_point(container_path: &str) -> Option<String> {
    let plain = |it: Component<'_>| matches!(it, Component::RootDir | Component::Normal(_));
    let path = Path::new(container_path);
    let names_something = path.file_name().is_some();
    if !names_something || container_path.contains(['\0', ':']) || !path.components().all(plain) {
        return None;
    }
    let whole = Path::new(SANDBOX).join(path);
    if whole == Path::new(SANDBOX) { None } else { whole.to_str().map(str::to_owned) }
}

/// Encodes `text` as a directory name. Percent-encodes a leading dot and everything except letters, digits, `-`, `_`
/// and `.`.
pub fn dir_name(text: &str) -> String {
    let mut name = String::with_capacity(text.len());
    for byte in text.bytes() {
        let plain = byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_') || (byte == b'.' && !name.is_empty());
        if plain {
            name.push(char::from(byte));
        } else {
            name.push('%');
            name.extend([byte >> 4, byte & 15].map(|it| char::from_digit(it.into(), 16).unwrap_or('0')));
        }
    }
    name
}

/// How to prepare a persistent volume's directory for an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeDirAction {
    /// It exists.
    Use,
    /// It never existed, so create it.
    Create,
    /// It existed and is now missing: the data is lost or its disk is not mounted. An instance must not silently start
    /// on an empty volume.
    Lost,
}

/// Decides how to prepare a persistent volume's directory. `made` is true if the agent has a record of creating it.
pub const fn volume_dir_action(made: bool, is_there: bool) -> VolumeDirAction {
    match (made, is_there) {
        (_, true) => VolumeDirAction::Use,
        (false, false) => VolumeDirAction::Create,
        (true, false) => VolumeDirAction::Lost,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_mount_points() {
        for (path, expect) in [
            ("/data", Some("/data")),
            ("/var/lib/db/", Some("/var/lib/db/")),
            ("data", Some("/mnt/mesos/sandbox/data")),
            ("a/b", Some("/mnt/mesos/sandbox/a/b")),
            ("", None),
            (".", None),
            ("/", None),
            ("..", None),
            ("a/../../../etc", None),
            ("/a/../etc", None),
            ("/a:/b", None),
            ("/mnt/mesos/sandbox", None),
            ("/mnt/mesos/sandbox/", None),
        ] {
            assert_eq!(mount_point(path).as_deref(), expect, "{path:?}");
        }
    }

    #[test]
    fn directory_names_are_safe_and_unique() {
        let texts = ["data", "/data", "/data/sub", "/data%2fsub", "a b", "..", ".", ".hidden", "/ä", "A", "a"];
        let names: Vec<String> = texts.iter().map(|it| dir_name(it)).collect();
        assert_eq!(names[..4], ["data", "%2fdata", "%2fdata%2fsub", "%2fdata%252fsub"]);
        assert_eq!(names[5..8], ["%2e.", "%2e", "%2ehidden"]);
        for (n, name) in names.iter().enumerate() {
            assert!(!name.contains('/') && name != "." && name != "..", "{name}");
            assert!(!names[..n].contains(name), "{name}");
        }
    }

    #[test]
    fn does_not_recreate_lost_volume() {
        for (made, is_there, expect) in [
            (false, false, VolumeDirAction::Create),
            (false, true, VolumeDirAction::Use),
            (true, true, VolumeDirAction::Use),
            (true, false, VolumeDirAction::Lost),
        ] {
            assert_eq!(volume_dir_action(made, is_there), expect);
        }
    }
}
