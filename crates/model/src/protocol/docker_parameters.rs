//! The Docker options that an app may set in `container.docker.parameters`.
//!
//! Marathon passes every `docker run` option through, including `privileged`. Ekiden uses two allowlists. Any app may
//! set options that affect only its container. Options that reach outside it or override Ekiden's own settings need a
//! grant from the node's operator ([`RESTRICTED_PARAMETERS`]). The API and the agent both reject all others.

use crate::{InstanceId, RESTRICTED_PARAMETERS};
use std::net::IpAddr;

/// The highest `pids-limit`: the most processes and threads that Linux supports.
pub const PIDS_MAX: u64 = 4_194_304;

/// The options that any app may set, with descriptions. Names match `docker run --help`.
pub const PARAMETERS: &[(&str, &str)] = &[
    ("add-host", "extra /etc/hosts entry, name:address; may be repeated"),
    ("cap-drop", "capability to drop; may be repeated"),
    ("dns", "DNS server address; may be repeated"),
    ("dns-alias", "name:target; on a named network, the container resolves name to target; may be repeated"),
    ("dns-option", "DNS resolver option; may be repeated"),
    ("dns-search", "search domain; may be repeated"),
    ("entrypoint", "overrides the image's entrypoint"),
    ("group-add", "supplementary group for the process; may be repeated"),
    ("hostname", "the container's host name"),
    ("init", "true: a small init process reaps children"),
    ("label", "extra container label, key=value; may be repeated; ekiden.* is reserved"),
    ("memory-reservation", "soft memory limit, such as 64m"),
    ("memory-swap", "limit on memory plus swap, such as 256m; -1 for unlimited"),
    ("no-healthcheck", "true: disables the image's HEALTHCHECK"),
    ("oom-score-adj", "0 to 1000: higher values are killed first when the host runs out of memory"),
    ("pids-limit", "maximum number of processes and threads, 1 to 4194304"),
    ("read-only", "true: mounts the root file system read-only"),
    ("shm-size", "size of /dev/shm, such as 64m"),
    ("stop-signal", "signal that stops the container, such as SIGINT"),
    ("sysctl", "net.* setting for the container's network namespace, key=value; may be repeated"),
    ("tmpfs", "tmpfs mount, /path or /path:options; may be repeated"),
    ("ulimit", "name=soft[:hard]; may be repeated"),
    ("user", "the user the process runs as"),
    ("workdir", "the working directory"),
];

/// Why an app may not set an option.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParameterError {
    /// The option is not on an allowlist.
    #[error("Docker parameter '{key}' is not supported; supported parameters: {}", supported())]
    NotSupported {
        /// The option.
        key: String,
    },
    /// The value is malformed.
    #[error("Docker parameter '{key}' must be {expected}")]
    BadValue {
        /// The option.
        key: String,
        /// The expected format.
        expected: &'static str,
    },
}

/// Checks that an option is supported, with or without a grant.
pub fn parameter_allowed(key: &str) -> Result<(), ParameterError> {
    if PARAMETERS.iter().chain(RESTRICTED_PARAMETERS).any(|(name, _)| *name == key) {
        Ok(())
    } else {
        Err(ParameterError::NotSupported { key: key.to_owned() })
    }
}

/// Validates an option and its value.
pub fn check_parameter(key: &str, value: &str) -> Result<(), ParameterError> {
    parameter_allowed(key)?;
    let expected = match key {
        "init" | "read-only" | "no-healthcheck" | "privileged" => {
            (!matches!(value, "true" | "false")).then_some("'true' or 'false'")
        }
        "add-host" => (!value.contains(':')).then_some("of the form 'name:address'"),
        "dns-alias" => (!value.split_once(':').is_some_and(|(name, target)| is_name(name) && is_name(target)))
            .then_some("of the form 'name:target'"),
        "label" => match value.split_once('=') {
            _ if value.starts_with("ekiden.") => Some("a label without the reserved prefix 'ekiden.'"),
            Some((name, _)) if !name.is_empty() => None,
            _ => Some("of the form 'key=value'"),
        },
        "env" | "log-opt" => match value.split_once('=') {
            Some((name, _)) if !name.is_empty() => None,
            _ => Some("of the form 'name=value'"),
        },
        "cap-add" | "cap-drop" => (!is_capability(value)).then_some("a capability such as 'NET_ADMIN'"),
        "device" => device(value).is_none().then_some("of the form '/dev/x', '/dev/x:/dev/y' or '/dev/x:/dev/y:rwm'"),
        "log-driver" => (!is_name(value))
            .then_some("a name of letters, digits, '_', '.' and '-' that starts with a letter or digit"),
        "name" => (!is_container_name(value)).then_some(
            "a name of at least two letters, digits, '_', '.' and '-' that starts with a letter or digit and does \
             not start with an instance ID",
        ),
        "pid" => (value != "host").then_some("'host'"),
        "publish" => publish(value).is_none().then_some("of the form '[address:]port:port[/tcp|udp]'"),
        "security-opt" => (!is_security_opt(value)).then_some(
            "'no-new-privileges', 'seccomp=unconfined', 'systempaths=unconfined', 'apparmor=profile' or 'label=option'",
        ),
        "sysctl" => match value.split_once('=') {
            Some((name, _)) if name.starts_with("net.") => None,
            _ => Some("of the form 'net.…=value'"),
        },
        "shm-size" | "memory-reservation" => bytes(value).is_none().then_some("a size such as '64m'"),
        "memory-swap" => (value != "-1" && bytes(value).is_none()).then_some("a size such as '256m', or '-1'"),
        "oom-score-adj" => (!matches!(value.parse::<i64>(), Ok(0..=1000))).then_some("a whole number from 0 to 1000"),
        "pids-limit" => {
            (!matches!(value.parse::<u64>(), Ok(1..=PIDS_MAX))).then_some("a whole number from 1 to 4194304")
        }
        "tmpfs" => (!value.starts_with('/')).then_some("an absolute path, with options after a colon"),
        "ulimit" => ulimit(value).is_none().then_some("of the form 'name=soft[:hard]'"),
        _ => value.is_empty().then_some("non-empty"),
    };
    let expected = expected.or(value.contains('\0').then_some("free of NUL characters"));
    expected.map_or(Ok(()), |expected| Err(ParameterError::BadValue { key: key.to_owned(), expected }))
}

/// Parses Docker's device syntax into host path, container path and permissions.
pub fn device(text: &str) -> Option<(&str, &str, &str)> {
    let mut parts = text.split(':');
    let host = parts.next()?;
    let (inside, rights) = match (parts.next(), parts.next(), parts.next()) {
        (None, ..) => (host, "rwm"),
        (Some(rights), None, _) if is_device_permissions(rights) => (host, rights),
        (Some(inside), rights, None) => (inside, rights.unwrap_or("rwm")),
        _ => return None,
    };
    let is_path = |it: &str| it.starts_with('/') && it.len() > 1 && !it.split('/').any(|it| it == "..");
    (is_path(host) && is_path(inside) && is_device_permissions(rights)).then_some((host, inside, rights))
}

fn is_device_permissions(text: &str) -> bool {
    (1..=3).contains(&text.len()) && text.bytes().all(|it| b"rwm".contains(&it))
}

/// Parses Docker's published port syntax into host address, host port, container port and protocol.
pub fn publish(text: &str) -> Option<(Option<IpAddr>, u16, u16, &str)> {
    let (ports, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let (rest, inside) = ports.rsplit_once(':')?;
    let (address, host) = match rest.rsplit_once(':') {
        Some((address, host)) => {
            let bare = address.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(address);
            (Some(bare.parse().ok()?), host)
        }
        None => (None, rest),
    };
    let port = |it: &str| it.parse::<u16>().ok().filter(|it| *it != 0);
    let protocol = ["tcp", "udp"].into_iter().find(|it| it.eq_ignore_ascii_case(protocol))?;
    Some((address, port(host)?, port(inside)?, protocol))
}

fn is_capability(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_')
}

/// Returns whether `text` is a valid name for a Docker object.
fn is_name(text: &str) -> bool {
    let inner = |it: u8| it.is_ascii_alphanumeric() || b"_.-".contains(&it);
    (1..=128).contains(&text.len())
        && text.bytes().all(inner)
        && text.starts_with(|it: char| it.is_ascii_alphanumeric())
}

/// Returns whether `text` is a valid container name that cannot collide with those derived from instance IDs.
fn is_container_name(text: &str) -> bool {
    let is_ours = text.split('.').next().is_some_and(|it| it.parse::<InstanceId>().is_ok());
    text.len() > 1 && is_name(text) && !is_ours
}

/// Profile files are not supported: the Docker CLI reads them on the client side.
fn is_security_opt(text: &str) -> bool {
    match text.split_once(['=', ':']) {
        None => text == "no-new-privileges",
        Some(("no-new-privileges", value)) => matches!(value, "true" | "false"),
        Some(("seccomp" | "systempaths", value)) => value == "unconfined",
        Some(("apparmor" | "label", value)) => !value.is_empty(),
        Some(_) => false,
    }
}

/// Parses a Docker size into bytes: an integer with an optional `b`, `k`, `m` or `g` suffix.
pub fn bytes(text: &str) -> Option<i64> {
    let text = text.to_ascii_lowercase();
    let text = text.strip_suffix('b').unwrap_or(&text);
    let (number, factor) = match text.as_bytes().last()? {
        b'k' => (&text[..text.len() - 1], 1 << 10),
        b'm' => (&text[..text.len() - 1], 1 << 20),
        b'g' => (&text[..text.len() - 1], 1 << 30),
        _ => (text, 1),
    };
    number.parse::<u32>().ok().and_then(|it| i64::from(it).checked_mul(factor))
}

/// Parses a ulimit such as `nofile=1024:2048` into name, soft limit and hard limit.
pub fn ulimit(text: &str) -> Option<(&str, i64, i64)> {
    let (name, limits) = text.split_once('=')?;
    let (soft, hard) = limits.split_once(':').unwrap_or((limits, limits));
    if name.is_empty() {
        return None;
    }
    Some((name, soft.parse().ok()?, hard.parse().ok()?))
}

fn supported() -> String {
    let mut names: Vec<&str> = PARAMETERS.iter().chain(RESTRICTED_PARAMETERS).map(|(name, _)| *name).collect();
    names.sort_unstable();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_options_that_escape_the_container() {
        let hostile = [
            "volume",
            "v",
            "mount",
            "volumes-from",
            "ipc",
            "uts",
            "userns",
            "network",
            "net",
            "cgroup-parent",
            "runtime",
            "gpus",
            "publish-all",
            "p",
            "restart",
            "rm",
            "memory",
            "cpus",
            "storage-opt",
            "cgroupns",
            "link",
            "oom-kill-disable",
            "",
        ];
        for key in hostile {
            assert_eq!(parameter_allowed(key), Err(ParameterError::NotSupported { key: key.into() }));
        }
    }

    #[test]
    fn validates_option_values() {
        for (key, good, bad) in [
            ("init", "true", "yes"),
            ("add-host", "db:10.0.0.1", "db"),
            ("label", "team=pay", "ekiden.node=x"),
            ("sysctl", "net.core.somaxconn=1024", "kernel.msgmax=1"),
            ("shm-size", "64m", "-1"),
            ("memory-swap", "-1", "much"),
            ("pids-limit", "100", "0"),
            ("pids-limit", "4096", "-1"),
            ("pids-limit", "4194304", "4194305"),
            ("oom-score-adj", "500", "-500"),
            ("tmpfs", "/run:size=64m", "run"),
            ("ulimit", "nofile=1024:2048", "nofile"),
            ("hostname", "web", ""),
            ("cap-drop", "ALL", "NET ADMIN"),
            ("cap-add", "net_admin", ""),
            ("device", "/dev/fuse:/dev/fuse:rw", "fuse"),
            ("device", "/dev/fuse:rwm", "/dev/../etc:/x"),
            ("device", "/dev/fuse", "/dev/fuse:/dev/x:rwx"),
            ("env", "A=b=c", "A"),
            ("log-driver", "journald", "a b"),
            ("log-opt", "max-size=10m", "max-size"),
            ("name", "web", "/web"),
            ("name", "we", "w"),
            ("name", "web.1_a-b", "-web"),
            ("name", "x.0001", "018bcfe5-6800-7000-8000-000000000001.web"),
            ("pid", "host", "container:x"),
            ("privileged", "true", "yes"),
            ("publish", "8080:80", "80"),
            ("publish", "127.0.0.1:8080:80/udp", "8000-8010:80-90"),
            ("publish", "[::1]:8080:80", "x:8080:80"),
            ("security-opt", "seccomp=unconfined", "seccomp=/etc/profile.json"),
            ("security-opt", "apparmor:web", "userns=host"),
            ("security-opt", "no-new-privileges", "no-new-privileges=perhaps"),
        ] {
            assert_eq!(check_parameter(key, good), Ok(()), "{key}={good}");
            assert!(matches!(check_parameter(key, bad), Err(ParameterError::BadValue { .. })), "{key}={bad}");
        }
        assert_eq!(
            check_parameter("volume", "/:/host").unwrap_err().to_string().split(';').next().unwrap(),
            "Docker parameter 'volume' is not supported"
        );
        assert_eq!(
            [bytes("64m"), bytes("1GB"), bytes("512"), bytes("x")],
            [Some(64 << 20), Some(1 << 30), Some(512), None]
        );
    }
}
