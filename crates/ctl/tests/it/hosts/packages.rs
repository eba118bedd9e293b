//! Which package each host gets without `--package`. Every fake package contains its own name.

use super::{Hosts, cluster};
use crate::fake::FakeServer;
use sha2::{Digest as _, Sha256};
use std::fs;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const ARM: &str = "architecture=aarch64";
const SERVER: &str = "role=server\nrole=agent";

fn checksum(contents: &str) -> String {
    Sha256::digest(contents).iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
}

fn deb(version: &str, architecture: &str) -> String {
    format!("ekiden_{version}-aa_{architecture}.deb")
}

/// Adds a release, whose files are behind redirects as on GitHub.
fn publish(mut site: FakeServer, version: &str) -> FakeServer {
    let others = ["darwin-arm64", "linux-amd64.debug", "linux-amd64", "linux-arm64"].map(|end| format!("ekiden-{end}"));
    let mut list = Vec::new();
    for name in others.into_iter().chain([deb(version, "amd64"), deb(version, "arm64")]) {
        site = site.with_header(&format!("GET /v{version}/{name}"), 302, &format!("location: /files/{name}"), "");
        site = site.on(&format!("GET /files/{name}"), 200, &name);
        list.push(format!("{}  {name}\n", checksum(&name)));
    }
    site.on(&format!("GET /v{version}/SHA256SUMS"), 200, list.concat())
}

fn uploaded(hosts: &Hosts, name: &str) -> String {
    fs::read_to_string(hosts.dir.path().join(format!("{name}.uploaded"))).unwrap_or_default()
}

/// Returns the server `a`, which runs `build`, and the new hosts `x` and `y`. A command stops after its uploads.
fn growing(build: &str, facts_of_y: &str) -> Hosts {
    let hosts = Hosts::new(&[("a", SERVER), ("x", ""), ("y", facts_of_y)]);
    hosts.write("a.build", &format!("{build}\n{}  /kept.deb\n{}  /exe\n", checksum("kept.deb"), checksum("exe")));
    hosts.write("a.kept.deb", "kept.deb");
    hosts.write("a.exe", "exe");
    hosts.write("x.fails", "check_package");
    hosts
}

#[tokio::test]
async fn create_downloads_the_package_of_each_architecture_once() {
    let (hosts, site) = (Hosts::new(&[("a", ""), ("b", ARM), ("c", "")]), publish(FakeServer::new(), VERSION));
    hosts.write("a.fails", "check_package");
    let seen = hosts.user.run("", &format!("cluster create a b c --download-url {}/", site.url())).await;
    let expected = ["amd64", "arm64", "amd64"].map(|architecture| deb(VERSION, architecture));
    assert_eq!(["a", "b", "c"].map(|name| uploaded(&hosts, name)), expected, "{seen}");
    assert_eq!(site.requests().iter().filter(|request| request.contains("/files/")).count(), 2);
    assert!(seen.contains("warning: without HTTPS"), "{seen}");
}

#[tokio::test]
async fn bad_download_changes_no_host() {
    let (list, file) = (format!("GET /v{VERSION}/SHA256SUMS"), format!("GET /files/{}", deb(VERSION, "arm64")));
    for (request, status, body, expected) in [
        (&file, 200, "ekiden_".to_owned(), "_arm64.deb has the SHA-256"),
        (&file, 503, String::new(), "responded with 503"),
        (&list, 404, String::new(), "SHA256SUMS: the server responded with 404"),
        (&list, 200, "<html>".to_owned(), "lists no package"),
        (&list, 200, format!("{}  {}", checksum(""), deb("0.0.1", "amd64")), "which is not Ekiden"),
        (&list, 200, format!("{}  {}", checksum(""), deb(VERSION, "amd64")), "b: it needs a package for Linux on"),
    ] {
        let hosts = Hosts::new(&[("a", ""), ("b", ARM)]);
        let site = publish(FakeServer::new().once(request, status, body), VERSION);
        let seen = hosts.user.run("", &format!("cluster create a b --download-url {}", site.url())).await;
        assert!(seen.contains(expected) && seen.contains("nothing was changed") && hosts.are_unchanged(), "{seen}");
    }
}

#[tokio::test]
async fn upgrade_keeps_the_format_of_each_host_and_skips_finished_ones() {
    let [finished, packaged, plain] = [
        format!("package={}", checksum(&deb(VERSION, "amd64"))),
        format!("packaged=yes\n{ARM}"),
        "binary=yes".to_owned(),
    ]
    .map(|more| format!("{SERVER}\n{more}"));
    let mut hosts = Hosts::new(&[("a", &finished), ("b", &packaged), ("c", &plain)]);
    let site = publish(FakeServer::new(), VERSION);
    hosts.user.vars.push(("EKIDEN_DOWNLOAD_URL", site.url().to_owned()));
    let seen = hosts.user.run(cluster().url(), "cluster upgrade").await;
    assert!(seen.ends_with("-- exit 0\n") && !site.requests().concat().contains("amd64.deb"), "{seen}");
    let expected = [String::new(), deb(VERSION, "arm64"), "ekiden-linux-amd64".to_owned()];
    assert_eq!(["a", "b", "c"].map(|name| uploaded(&hosts, name)), expected);
}

#[tokio::test]
async fn add_copies_the_build_of_a_server() {
    let (hosts, site) = (growing("12 0.4.0", "binary=yes"), FakeServer::new());
    let seen = hosts.user.run(cluster().url(), &format!("node add x y --download-url {}", site.url())).await;
    assert_eq!(["x", "y"].map(|name| uploaded(&hosts, name)), ["kept.deb", "exe"], "{seen}");
    assert!(seen.contains("the cluster runs Ekiden 0.4.0") && site.requests().is_empty(), "{seen}");
}

#[tokio::test]
async fn add_downloads_the_version_of_the_cluster_for_another_architecture() {
    let (hosts, site) = (growing("13 0.4.7 aa", ARM), publish(publish(FakeServer::new(), VERSION), "0.4.7"));
    let seen = hosts.user.run(cluster().url(), &format!("node add x y --download-url {}", site.url())).await;
    assert_eq!(["x", "y"].map(|name| uploaded(&hosts, name)), ["kept.deb".to_owned(), deb("0.4.7", "arm64")], "{seen}");
}

#[tokio::test]
async fn add_installs_no_other_build() {
    let site = publish(FakeServer::new(), "0.4.7");
    let option = format!("--download-url {}", site.url());
    let damaged = growing("13 0.4.7 aa", "");
    damaged.write("a.kept.deb", "kept");
    for (hosts, option, expected) in [
        (growing("13 0.4.7 bb", ARM), option.as_str(), "which is not Ekiden 0.4.7 (commit bb"),
        (growing("13 0.4.7 aa", ARM), "", "on aarch64; pass one with --package, or the address"),
        (growing("11 0.3.0", ""), "", "x: it needs a package"),
        (damaged, "", "the copy from a has the SHA-256"),
    ] {
        let seen = hosts.user.run(cluster().url(), &format!("node add x y {option}")).await;
        assert!(seen.contains(expected) && hosts.are_unchanged(), "{seen}");
    }
}
