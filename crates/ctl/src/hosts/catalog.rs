//! Finds the packages that a command can install, and chooses one for each host.

use super::download::{self, Address};
use super::facts::Facts;
use super::host::Host;
use super::package::Package;
use super::script::{self, Script};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use clap::Args;
use wire::build::Build;

/// Where the release that this program belongs to is published. `scripts/release` sets it.
const BUILT_IN_URL: Option<&str> = option_env!("EKIDEN_BUILD_DOWNLOAD_URL");

/// The first version whose binary can install itself, with `node install`.
const FIRST_INSTALLABLE: &[u64] = &[0, 4];

/// The options that select what to install.
#[derive(Clone, Debug, Args)]
pub(crate) struct PackageOptions {
    /// The Debian package or Linux binary to install; repeat it for each architecture [default: the cluster's version
    /// for a host that joins, otherwise this program's]
    #[arg(long = "package", value_name = "FILE|URL")]
    packages: Vec<String>,
    /// The SHA-256 of each package URL, in the same order
    #[arg(long = "package-sha256", value_name = "HEX", value_parser = parse_checksum)]
    checksums: Vec<String>,
    /// Download packages from URL/vVERSION/ [default: EKIDEN_DOWNLOAD_URL, or where this program was published]
    #[arg(long, value_name = "URL", conflicts_with = "packages")]
    download_url: Option<String>,
}

/// The available packages, in order of preference.
pub(crate) struct Catalog {
    packages: Vec<Package>,
    /// Whether the user has named the packages, so that no others are used.
    pub(crate) is_explicit: bool,
    address: Option<Address>,
}

impl PackageOptions {
    /// Checks the options, and reads the packages that the user has named.
    pub(crate) fn read(&self, session: &Session<'_>) -> Result<Catalog> {
        let is_url = |name: &&String| name.starts_with("https://") || name.starts_with("http://");
        let (urls, files): (Vec<&String>, Vec<&String>) = self.packages.iter().partition(is_url);
        if urls.len() != self.checksums.len() {
            return Err(Error::new(Kind::Usage, "each package URL needs one --package-sha256, and a file needs none"));
        }
        let files = files.into_iter().map(|name| Package::read(&session.path(name)));
        let urls = urls.into_iter().zip(&self.checksums).map(|(url, checksum)| Ok(Package::at_url(url, checksum)));
        let given = self.download_url.clone().or_else(|| session.var("EKIDEN_DOWNLOAD_URL"));
        let address = given.as_deref().or(BUILT_IN_URL.filter(|url| !url.is_empty()));
        Ok(Catalog {
            packages: files.chain(urls).collect::<Result<_>>()?,
            is_explicit: !self.packages.is_empty(),
            address: address.map(Address::parse).transpose()?,
        })
    }
}

impl Catalog {
    pub(crate) fn all(&self) -> &[Package] {
        &self.packages
    }

    /// Adds the packages of this program's version. A release comes first, because it runs on older systems too.
    pub(crate) async fn add_own_version(&mut self, session: &mut Session<'_>) -> Result<()> {
        match &self.address {
            _ if self.is_explicit => {}
            Some(address) => self.packages.extend(published(session, address, &Build::own(None)).await?),
            None => self.packages.extend(this_program()?),
        }
        Ok(())
    }

    /// Adds the packages of the build that `server` runs. Its own files come first, because they need no release.
    pub(crate) async fn add_version_of(
        &mut self,
        session: &mut Session<'_>,
        server: &Host,
        hosts: &[&Facts],
    ) -> Result<()> {
        if self.is_explicit {
            return Ok(());
        }
        let printed =
            server.ssh.run(&Script::reading(&[script::PACKAGES, script::BUILD]).then("describe_build")).await?;
        let build = parse_build(&printed).ok_or_else(|| {
            Error::new(Kind::Unexpected, format!("{}: cannot tell the version of Ekiden", server.ssh.target))
                .hint("pass the cluster's package with --package")
        })?;
        session.note(&format!("the cluster runs Ekiden {build}"));
        if build.numbers().as_slice() >= FIRST_INSTALLABLE {
            let copies = listed(&printed).map(|(checksum, path)| Package::on_server(&server.facts, path, checksum));
            self.packages.extend(copies);
        }
        if hosts.iter().all(|facts| facts.is_packaged || self.choose(facts).is_ok()) {
            return Ok(());
        }
        if let Some(address) = &self.address {
            self.packages.extend(published(session, address, &build).await?);
        } else if !build.differs_from(&Build::own(session.commit())) {
            self.packages.extend(this_program()?);
        }
        Ok(())
    }

    /// Returns the package for a host, or why there is none.
    pub(crate) fn choose(&self, facts: &Facts) -> Result<&Package, String> {
        let suitable = self.packages.iter().filter(|package| package.suits(facts));
        suitable.min_by_key(|package| !package.has_known_architecture()).ok_or_else(|| {
            let kind = match facts {
                Facts { is_packaged: true, .. } => "Debian package",
                Facts { has_binary: true, .. } | Facts { has_apt: false, .. } => "binary",
                _ => "package",
            };
            let could_download = !self.is_explicit && self.address.is_none();
            let other = if could_download { ", or the address of the releases with --download-url" } else { "" };
            format!("it needs a {kind} for Linux on {}; pass one with --package{other}", facts.architecture)
        })
    }
}

/// Returns this program, if it runs on Linux.
fn this_program() -> Result<Option<Package>> {
    std::env::current_exe().ok().filter(|_| cfg!(target_os = "linux")).map(|file| Package::read(&file)).transpose()
}

/// Returns the Debian packages of a release, and then its Linux binaries. `scripts/dist` names them.
async fn published(session: &mut Session<'_>, address: &Address, build: &Build) -> Result<Vec<Package>> {
    if !address.is_encrypted() {
        session.note_toned("warning: ", Tone::Busy, "without HTTPS, anyone on the network can replace the download");
    }
    let version = &build.version;
    let url = address.file(version, "SHA256SUMS");
    let list = download::get(&url).await?;
    let list = String::from_utf8_lossy(&list);
    let (mut debs, mut binaries) = (Vec::new(), Vec::new());
    for (checksum, name) in listed(&list) {
        let package = Package::in_release(address.file(version, name), checksum);
        if matches!(name, "ekiden-linux-amd64" | "ekiden-linux-arm64") {
            binaries.push(package);
        } else if let ["ekiden", label, "amd64.deb" | "arm64.deb"] = name.split('_').collect::<Vec<_>>()[..] {
            if !names_build(label, build) {
                return Err(Error::new(Kind::Invalid, format!("{url} lists {name}, which is not Ekiden {build}"))
                    .hint("pass the package to install with --package"));
            }
            debs.push(package);
        }
    }
    debs.append(&mut binaries);
    if debs.is_empty() {
        return Err(Error::new(Kind::Invalid, format!("{url} lists no package")).hint("check the download URL"));
    }
    Ok(debs)
}

/// Returns whether the `VERSION-COMMIT` in a package's name agrees with what is known about a build.
fn names_build(label: &str, build: &Build) -> bool {
    let is_same = |(version, commit): (&str, &str)| {
        version == build.version && build.commit.as_deref().is_none_or(|wanted| wanted == commit)
    };
    label == build.version || label.rsplit_once('-').is_some_and(is_same)
}

/// Parses the first line of `describe_build`.
fn parse_build(printed: &str) -> Option<Build> {
    let mut words = printed.lines().next()?.split_whitespace();
    let format_version = Some(words.next()?.parse().ok()?);
    let (version, commit) = (words.next()?.to_owned(), words.next().map(str::to_owned));
    Some(Build { version, format_version, commit, ..Build::default() })
}

/// Returns the checksum and the file of each line in the format of `sha256sum`.
fn listed(text: &str) -> impl Iterator<Item = (String, &str)> {
    text.lines().filter_map(|line| {
        let (checksum, name) = line.split_once(' ')?;
        Some((parse_checksum(checksum).ok()?, name.trim_start_matches([' ', '*'])))
    })
}

fn parse_checksum(text: &str) -> Result<String, String> {
    let is_valid = text.len() == 64 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_valid.then(|| text.to_ascii_lowercase()).ok_or_else(|| "expected 64 hexadecimal digits".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the position of the package that a host gets.
    fn choose(names: &[&str], more: &str) -> Result<usize, String> {
        let packages = names.iter().map(|name| Package::at_url(name, "")).collect();
        let catalog = Catalog { packages, is_explicit: true, address: None };
        let chosen = catalog.choose(&Facts::debian("a", more))?;
        Ok(catalog.all().iter().position(|package| std::ptr::eq(package, chosen)).unwrap())
    }

    #[test]
    fn each_host_gets_the_package_for_its_architecture() {
        let all = ["x.deb", "ekiden-aarch64", "ekiden_1_amd64.deb"];
        assert_eq!((choose(&all, ""), choose(&all, "architecture=aarch64")), (Ok(2), Ok(1)));
        assert_eq!(choose(&all[..2], ""), Ok(0));
        assert!(choose(&all[2..], "architecture=aarch64").unwrap_err().contains("Linux on aarch64"));
        assert!(choose(&all, "binary=yes").unwrap_err().contains("needs a binary"));
    }

    #[test]
    fn package_name_must_agree_with_the_build() {
        let (known, unknown) = (parse_build("13 0.5.0 aa").unwrap(), parse_build("13 0.5.0 ").unwrap());
        assert!(names_build("0.5.0-aa", &known) && names_build("0.5.0", &known) && names_build("0.5.0-bb", &unknown));
        assert!(!names_build("0.5.0-bb", &known) && !names_build("0.5.1-aa", &unknown));
    }
}
