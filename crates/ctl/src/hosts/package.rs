//! Fetches and verifies a package, and sends it to hosts.

use super::download;
use super::facts::Facts;
use super::host::Host;
use super::script::{self, Script};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use tempfile::{NamedTempFile, TempPath};

/// Where `scripts/packages.sh` expects the package.
const UPLOAD_PATH: &str = "/var/cache/ekiden/package";

/// A Debian package or a binary. The host checks its architecture and its format again.
#[derive(Debug)]
pub(crate) struct Package {
    source: Source,
    checksum: String,
    /// As `uname -m` prints it, if known.
    architecture: Option<String>,
    format: Format,
    /// The verified copy that [`Self::fetch`] has made.
    fetched: OnceLock<TempPath>,
}

#[derive(Debug)]
enum Source {
    File(PathBuf),
    /// A URL that each host downloads.
    Url(String),
    /// A URL that this machine downloads, so that the hosts need no access to it.
    Release(String),
    /// A path on one of the cluster's servers.
    Server(String),
}

#[derive(Clone, Copy, Debug)]
enum Format {
    Deb,
    Binary,
    Unknown,
}

impl Package {
    /// Returns a package that hosts download.
    pub(crate) fn at_url(url: &str, checksum: &str) -> Self {
        let format = format_in_name(url).unwrap_or(Format::Unknown);
        Self::new(Source::Url(url.to_owned()), checksum.to_owned(), architecture_in_name(url), format)
    }

    pub(super) fn in_release(url: String, checksum: String) -> Self {
        let (architecture, format) = (architecture_in_name(&url), format_in_name(&url).unwrap_or(Format::Binary));
        Self::new(Source::Release(url), checksum, architecture, format)
    }

    pub(super) fn on_server(server: &Facts, path: &str, checksum: String) -> Self {
        let format = format_in_name(path).unwrap_or(Format::Binary);
        Self::new(Source::Server(path.to_owned()), checksum, Some(&server.architecture), format)
    }

    pub(super) fn read(file: &Path) -> Result<Self> {
        let name = file.display().to_string();
        let bytes =
            std::fs::read(file).map_err(|err| Error::new(Kind::NotFound, format!("cannot read {name}: {err}")))?;
        let (architecture, format) = if bytes.starts_with(b"!<arch>") {
            (architecture_in_name(&name), Format::Deb)
        } else if bytes.starts_with(b"\x7fELF") {
            (elf_architecture(&bytes), Format::Binary)
        } else {
            return Err(Error::new(Kind::Invalid, format!("{name} is neither a Debian package nor a Linux binary")));
        };
        Ok(Self::new(Source::File(file.to_owned()), sha256(&bytes), architecture, format))
    }

    fn new(source: Source, checksum: String, architecture: Option<&str>, format: Format) -> Self {
        Self { source, checksum, architecture: architecture.map(str::to_owned), format, fetched: OnceLock::new() }
    }

    pub(super) const fn has_known_architecture(&self) -> bool {
        self.architecture.is_some()
    }

    /// Returns whether a host can install it, as far as is known. A host keeps the format that it has.
    pub(super) fn suits(&self, facts: &Facts) -> bool {
        let accepts_format = match self.format {
            Format::Deb => facts.is_packaged || (facts.has_apt && !facts.has_binary),
            Format::Binary => !facts.is_packaged,
            Format::Unknown => true,
        };
        accepts_format && self.architecture.as_ref().is_none_or(|architecture| *architecture == facts.architecture)
    }

    /// Copies the package from its release or from `server` to this machine, once, and verifies it.
    pub(crate) async fn fetch(&self, session: &mut Session<'_>, server: Option<&Host>) -> Result<()> {
        let (origin, bytes) = match (&self.source, server) {
            _ if self.fetched.get().is_some() => return Ok(()),
            (Source::Release(url), _) => {
                session.note(&format!("downloading {url}"));
                (url.clone(), download::get(url).await?)
            }
            (Source::Server(path), Some(Host { ssh, facts })) => {
                session.note(&format!("copying Ekiden from {}", facts.name));
                let encoded = ssh.run(&Script::reading(&[script::BUILD]).call("export_package", [path])).await?;
                (format!("the copy from {}", facts.name), STANDARD.decode(encoded).unwrap_or_default())
            }
            _ => return Ok(()),
        };
        let found = sha256(&bytes);
        if found != self.checksum {
            return Err(Error::new(Kind::Invalid, format!("{origin} has the SHA-256 {found}, not {}", self.checksum))
                .hint("the file is incomplete or was changed; try again, or pass another with --package"));
        }
        let saved = NamedTempFile::new().and_then(|mut file| file.write_all(&bytes).map(|()| file.into_temp_path()));
        let path = saved.map_err(|err| Error::new(Kind::Unexpected, format!("cannot save the package: {err}")))?;
        self.fetched.get_or_init(|| path);
        Ok(())
    }

    pub(crate) fn is_installed_on(&self, facts: &Facts) -> bool {
        facts.package.as_ref() == Some(&self.checksum)
    }

    /// Sends the package to a host's cache, and checks that it runs there. Nothing is installed yet.
    /// `format_version` is the cluster's, if the host runs or gets one of its servers.
    pub(crate) async fn send(&self, host: &Host, allows_downgrade: bool, format_version: Option<u32>) -> Result<()> {
        let start = || Script::changing(&[script::PACKAGES]);
        let is_present = !host.ssh.run(&start().call("prepare_upload", [&self.checksum])).await?.is_empty();
        match &self.source {
            _ if is_present => {}
            Source::File(file) => host.ssh.upload(file, UPLOAD_PATH).await?,
            Source::Url(url) => drop(host.ssh.run(&start().call("download", [url])).await?),
            Source::Release(_) | Source::Server(_) => {
                let file =
                    self.fetched.get().ok_or_else(|| Error::new(Kind::Unexpected, "the package was not fetched"))?;
                host.ssh.upload(file, UPLOAD_PATH).await?;
            }
        }
        let downgrade = if allows_downgrade { "downgrade" } else { "" };
        let format_version = format_version.map(|number| number.to_string()).unwrap_or_default();
        host.ssh.run(&start().call("check_package", [&self.checksum, downgrade, &format_version])).await.map(drop)
    }

    /// Adds the calls that download and check the package. Returns `None` unless it has a URL.
    pub(crate) fn download(&self, script: Script) -> Option<Script> {
        let Source::Url(url) = &self.source else { return None };
        Some(script.call("download", [url]).call("check_package", [&self.checksum]))
    }

    /// Adds the call that installs the package, once it is on the host.
    pub(crate) fn install(&self, script: Script) -> Script {
        script.call("install_package", [&self.checksum])
    }
}

fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().fold(String::new(), |mut hex, byte| {
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

fn format_in_name(name: &str) -> Option<Format> {
    (Path::new(name).extension()? == "deb").then_some(Format::Deb)
}

fn architecture_in_name(name: &str) -> Option<&'static str> {
    let name = name.rsplit(['/', '\\']).next()?;
    [("amd64", "x86_64"), ("arm64", "aarch64")]
        .into_iter()
        .find_map(|(debian, kernel)| (name.contains(debian) || name.contains(kernel)).then_some(kernel))
}

/// Reads `e_machine` from an ELF header.
fn elf_architecture(bytes: &[u8]) -> Option<&'static str> {
    match bytes.get(18..20)? {
        [0x3e, 0] => Some("x86_64"),
        [0xb7, 0] => Some("aarch64"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, bytes: &[u8]) -> Result<Package> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(name), bytes).unwrap();
        Package::read(&dir.path().join(name))
    }

    #[test]
    fn suits_hosts_of_its_architecture_and_format() {
        let binary = read("ekiden", &[b"\x7fELF", &[0; 14][..], &[0xb7, 0]].concat()).unwrap();
        let deb = read("ekiden_1_arm64.deb", b"!<arch>").unwrap();
        let suit = |facts: Facts| (deb.suits(&facts), binary.suits(&facts));
        let arm = || Facts::debian("a", "architecture=aarch64");
        assert_eq!(suit(arm()), (true, true));
        assert_eq!(suit(Facts::debian("a", "")), (false, false));
        assert_eq!(suit(Facts { is_packaged: true, ..arm() }), (true, false));
        assert_eq!(suit(Facts { has_binary: true, ..arm() }), (false, true));
        assert_eq!(suit(Facts { has_apt: false, ..arm() }), (false, true));
    }

    #[test]
    fn rejects_other_files() {
        let error = read("ekiden", b"\xcf\xfa\xed\xfe").unwrap_err();
        assert!(error.message.contains("neither a Debian package nor a Linux binary"), "{error}");
    }
}
