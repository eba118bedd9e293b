//! External tools that the tests need, and skipping tests when one is missing.

use super::process::run;
use std::path::PathBuf;
pub(crate) use test_skip::skip;

/// A tool that `scripts/setup` installs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tool {
    /// A running Docker daemon.
    Docker,
    /// `docker-compose`.
    Compose,
    Consul,
    Curl,
    Dig,
    Prometheus,
    /// Prometheus's rule checker, from the same package.
    Promtool,
    /// Python with the `marathon` client library.
    Python,
    /// A static busybox, for images with a shell.
    Busybox,
    Chromium,
    /// Node.js, for the web UI tests.
    Node,
    /// An OIDC provider that runs on Node.js.
    Openid,
    /// An image registry.
    Registry,
    /// A log shipper.
    Rsyslog,
    /// libfaketime, which shifts a process's clock.
    Faketime,
    /// An ACME CA. `pebble-challtestsrv` is in the same directory.
    Pebble,
    /// The Knot DNS server.
    Knot,
    /// The `age` program. `age-keygen` is in the same directory.
    Age,
    /// An HTTP/1.1 load generator.
    Wrk,
    /// An HTTP/2 load generator.
    H2load,
    Traefik,
    Grpcurl,
    /// Serves a directory as an S3 bucket.
    Rclone,
    Restic,
    Rsync,
    /// `wstest` from the Autobahn WebSocket test suite.
    Autobahn,
    /// The Python libraries of `tests/lab/echo`.
    Echo,
}

/// Returns whether all tools are installed. If not, skips the test, or fails it in CI.
#[track_caller]
pub(crate) fn have(tools: &[Tool]) -> bool {
    let Some(missing) = tools.iter().find(|it| !it.is_installed()) else { return true };
    let group = match missing {
        Tool::Promtool => "prometheus".to_owned(),
        it => format!("{it:?}").to_lowercase(),
    };
    skip(&format!("{group} is not installed: run scripts/setup {group}"))
}

impl Tool {
    fn is_installed(self) -> bool {
        match self {
            Self::Docker => run("sh", &["-c", "timeout 10 docker info"]).status.success(),
            Self::Python => self.find().is_some_and(|it| run(it, &["-c", "import marathon"]).status.success()),
            _ => self.find().is_some(),
        }
    }

    /// Returns the tool's path.
    pub(crate) fn path(self) -> PathBuf {
        self.find().unwrap_or_else(|| panic!("{self:?} is not installed"))
    }

    fn find(self) -> Option<PathBuf> {
        let name = match self {
            Self::Docker => "docker",
            Self::Compose => "docker-compose",
            Self::Consul => "consul",
            Self::Curl => "curl",
            Self::Dig => "dig",
            Self::Prometheus => "prometheus",
            Self::Promtool => "promtool",
            Self::Python => return Some(cache().join("python/bin/python")).filter(|it| it.exists()),
            Self::Chromium => "chromium",
            Self::Node => "node",
            Self::Openid => {
                return Some(cache().join("openid")).filter(|it| it.join("node_modules/oidc-provider").exists());
            }
            Self::Registry => "docker-registry",
            Self::Pebble => "pebble",
            Self::Knot => "knotd",
            Self::Age => "age",
            Self::Wrk => "wrk",
            Self::H2load => "h2load",
            Self::Traefik => "traefik",
            Self::Grpcurl => "grpcurl",
            Self::Rclone => "rclone",
            Self::Restic => "restic",
            Self::Rsync => "rsync",
            Self::Autobahn => "wstest",
            Self::Echo => return Some(cache().join("echo")).filter(|it| it.exists()),
            Self::Rsyslog => return Some(cache().join("rsyslog/usr/sbin/rsyslogd")).filter(|it| it.exists()),
            Self::Faketime => return libraries(self).map(|it| it.join("faketime/libfaketime.so.1")),
            Self::Busybox => return Some(cache().join("bin/busybox")).filter(|it| it.exists()),
        };
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut dirs: Vec<PathBuf> = std::env::split_paths(&path).collect();
        dirs.push(cache().join("bin"));
        dirs.iter().map(|it| it.join(name)).find(|it| it.is_file())
    }
}

/// Returns the library directory of a tool that was unpacked with its libraries.
pub(crate) fn library_path(tool: Tool) -> String {
    libraries(tool).unwrap_or_else(|| panic!("{tool:?} is not installed")).display().to_string()
}

/// Finds `usr/lib/<target triple>` in the unpacked package.
fn libraries(tool: Tool) -> Option<PathBuf> {
    let dir = cache().join(format!("{tool:?}").to_lowercase()).join("usr/lib");
    let mut found = std::fs::read_dir(dir).ok()?.flatten().map(|it| it.path());
    found.find(|it| it.to_string_lossy().ends_with("-linux-gnu"))
}

/// Returns the directory that `scripts/setup` installs into.
fn cache() -> PathBuf {
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|it| !it.is_empty()).map(PathBuf::from);
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache");
    cache.unwrap_or_else(home).join("ekiden")
}
