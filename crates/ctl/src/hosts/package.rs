//! Chooses the package for each host, and sends it there.

use super::facts::Facts;
use super::host::Host;
use super::script::{self, Script};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Args;
use sha2::{Digest as _, Sha256};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Where `scripts/packages.sh` expects the package.
const UPLOAD_PATH: &str = "/var/cache/ekiden/package";

/// The options that select what to install.
#[derive(Clone, Debug, Args)]
pub(crate) struct PackageOptions {
    /// The Debian package or Linux binary to install; repeat it for each architecture [default: this program]
    #[arg(long = "package", value_name = "FILE|URL")]
    packages: Vec<String>,
    /// The SHA-256 of each package URL, in the same order
    #[arg(long = "package-sha256", value_name = "HEX", value_parser = parse_checksum)]
    checksums: Vec<String>,
}

/// A Debian package or a binary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Package {
    source: Source,
    checksum: String,
    /// As `uname -m` prints it, if known. The host checks it again.
    architecture: Option<&'static str>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Source {
    File(PathBuf),
    Url(String),
}

impl PackageOptions {
    /// Returns whether the user has named a package.
    pub(crate) const fn is_explicit(&self) -> bool {
        !self.packages.is_empty()
    }

    /// Reads the packages. There is none if the user named none and this program does not run on Linux.
    pub(crate) fn read(&self, session: &Session<'_>) -> Result<Vec<Package>> {
        let is_url = |name: &&String| name.starts_with("https://") || name.starts_with("http://");
        let (urls, files): (Vec<&String>, Vec<&String>) = self.packages.iter().partition(is_url);
        if urls.len() != self.checksums.len() {
            return Err(Error::new(Kind::Usage, "each package URL needs one --package-sha256, and a file needs none"));
        }
        let mut files: Vec<PathBuf> = files.into_iter().map(|name| session.path(name)).collect();
        if !self.is_explicit() && cfg!(target_os = "linux") {
            files.extend(std::env::current_exe());
        }
        let downloads = urls.into_iter().zip(&self.checksums).map(|(url, checksum)| Ok(Package::at_url(url, checksum)));
        files.iter().map(|file| Package::read(file)).chain(downloads).collect()
    }
}

fn parse_checksum(text: &str) -> Result<String, String> {
    let is_valid = text.len() == 64 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_valid.then(|| text.to_ascii_lowercase()).ok_or_else(|| "expected 64 hexadecimal digits".to_owned())
}

/// Returns the package for a host, or why there is none.
pub(crate) fn choose<'a>(packages: &'a [Package], facts: &Facts) -> Result<&'a Package, String> {
    let exact = packages.iter().find(|package| package.architecture == Some(&facts.architecture));
    exact
        .or_else(|| packages.iter().find(|package| package.architecture.is_none()))
        .ok_or_else(|| format!("it needs a package for Linux on {}; pass one with --package", facts.architecture))
}

impl Package {
    /// Returns a package that hosts download.
    pub(crate) fn at_url(url: &str, checksum: &str) -> Self {
        Self {
            source: Source::Url(url.to_owned()),
            checksum: checksum.to_owned(),
            architecture: architecture_in_name(url),
        }
    }

    fn read(file: &Path) -> Result<Self> {
        let name = file.display().to_string();
        let bytes =
            std::fs::read(file).map_err(|err| Error::new(Kind::NotFound, format!("cannot read {name}: {err}")))?;
        let architecture = if bytes.starts_with(b"!<arch>") {
            architecture_in_name(&name)
        } else if bytes.starts_with(b"\x7fELF") {
            elf_architecture(&bytes)
        } else {
            return Err(Error::new(Kind::Invalid, format!("{name} is neither a Debian package nor a Linux binary")));
        };
        let checksum = Sha256::digest(&bytes).iter().fold(String::new(), |mut hex, byte| {
            let _ = write!(hex, "{byte:02x}");
            hex
        });
        Ok(Self { source: Source::File(file.to_owned()), checksum, architecture })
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
    fn each_host_gets_the_package_for_its_architecture() {
        let binary = read("ekiden", &[b"\x7fELF", &[0; 14][..], &[0xb7, 0]].concat()).unwrap();
        let (deb, renamed) = (read("ekiden_1_amd64.deb", b"!<arch>").unwrap(), read("x.deb", b"!<arch>").unwrap());
        let (intel, arm) = (Facts::debian("a", ""), Facts::debian("b", "architecture=aarch64"));
        let all = [renamed.clone(), binary.clone(), deb.clone()];
        assert_eq!((choose(&all, &intel), choose(&all, &arm)), (Ok(&deb), Ok(&binary)));
        assert_eq!(choose(&all[..2], &intel), Ok(&renamed));
        assert!(choose(&[deb], &arm).unwrap_err().contains("Linux on aarch64"));
    }

    #[test]
    fn rejects_other_files() {
        let error = read("ekiden", b"\xcf\xfa\xed\xfe").unwrap_err();
        assert!(error.message.contains("neither a Debian package nor a Linux binary"), "{error}");
    }
}
