//! Installs the firewall rules that send a range's traffic to the gateway. Every function blocks and needs root.

use super::rules::{Listing, Mode};
use super::upstream::{host_resolvers, name_servers};
use ipnet::Ipv4Net;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::{Command, Stdio};
use std::time::Duration;

/// Each `ekiden dev` takes a /24 from this network, which is next to the default range.
const DEV_NETWORK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(198, 19, 0, 0), 18);

/// Number of abandoned ranges whose containers can still resolve external names.
const PARKED_MAX: usize = 16;

/// How often a reservation of the previous range is tried. Another process holds it briefly to park it.
const ATTEMPTS: usize = 20;

/// Sends TCP for `range` to `tcp_port`, and DNS over UDP for its resolver to `dns_port`. Replaces the range's earlier
/// rules without a gap.
///
/// # Errors
///
/// Fails if `iptables` is missing or fails, as it does without root.
pub fn install(range: Ipv4Net, tcp_port: u16, dns_port: u16) -> io::Result<()> {
    restore(&list()?.replace(range, Mode::Redirect { tcp_port, dns_port }))
}

/// Returns whether all rules of [`install`] are present.
///
/// # Errors
///
/// Fails like [`install`].
pub fn is_installed(range: Ipv4Net, tcp_port: u16, dns_port: u16) -> io::Result<bool> {
    Ok(list()?.has(range, Mode::Redirect { tcp_port, dns_port }))
}

/// Returns whether the host has `iptables`. This needs no root.
pub fn has_iptables() -> bool {
    std::env::split_paths(&search_path()).any(|directory| directory.join("iptables").exists())
}

/// Removes a range's rules, if it has any.
///
/// # Errors
///
/// Fails like [`install`].
pub fn remove(range: Ipv4Net) -> io::Result<()> {
    restore(&list()?.replace(range, Mode::Remove))
}

/// Sends a range's DNS queries straight to the host's resolver, for containers that outlive their gateway. Removes the
/// rules if containers cannot reach any resolver of the host.
///
/// # Errors
///
/// Fails like [`install`].
pub fn park(range: Ipv4Net) -> io::Result<()> {
    restore(&list()?.replace(range, parked()))
}

fn parked() -> Mode {
    // Containers cannot reach systemd-resolved's loopback stub. This file names the resolvers behind it.
    let behind_stub = name_servers(&std::fs::read_to_string("/run/systemd/resolve/resolv.conf").unwrap_or_default());
    let reachable = host_resolvers().into_iter().chain(behind_stub).find_map(|it| match it {
        IpAddr::V4(it) if !it.is_loopback() => Some(it),
        _ => None,
    });
    reachable.map_or(Mode::Remove, Mode::Park)
}

/// The exclusive use of a small range, until this is dropped or the process exits.
#[derive(Debug)]
pub struct Reservation {
    pub range: Ipv4Net,
    /// An abstract socket, which like the rules belongs to the network namespace.
    _lock: UnixDatagram,
}

impl Reservation {
    fn take(range: Ipv4Net) -> Option<Self> {
        let name = SocketAddr::from_abstract_name(format!("ekiden-service-range-{range}")).ok()?;
        Some(Self { range, _lock: UnixDatagram::bind_addr(&name).ok()? })
    }
}

/// Reserves a range for `ekiden dev`: `previous` if that is free, since running containers use its resolver. Also
/// parks the rules that earlier runs left behind, or removes them unless `has_containers` says that some may be in use.
///
/// # Errors
///
/// Fails like [`install`], or if every range is reserved.
pub fn reserve(previous: Option<Ipv4Net>, has_containers: bool) -> io::Result<Reservation> {
    let listing = list()?;
    let used: Vec<Ipv4Net> =
        listing.ranges().into_iter().filter(|it| DEV_NETWORK.contains(it) && it.prefix_len() == 24).collect();
    let retake = |range| {
        let attempt = |_| {
            Reservation::take(range).or_else(|| {
                std::thread::sleep(Duration::from_millis(100));
                None
            })
        };
        (0..ATTEMPTS).find_map(attempt)
    };
    let mut candidates: Vec<Ipv4Net> = DEV_NETWORK.subnets(24).map_err(io::Error::other)?.collect();
    fastrand::shuffle(&mut candidates);
    // A range with rules may still have containers.
    candidates.sort_by_key(|it| used.contains(it));
    let own = previous.and_then(retake).or_else(|| candidates.into_iter().find_map(Reservation::take));
    let own = own.ok_or_else(|| io::Error::other(format!("every range in {DEV_NETWORK} is in use")))?;
    if let Err(error) = collect(&listing, &used, if has_containers { PARKED_MAX } else { 0 }) {
        tracing::debug!(%error, "cannot clean up the firewall rules of earlier runs");
    }
    Ok(own)
}

/// Parks the `n_parked` newest ranges that no process has reserved, and removes the others.
fn collect(listing: &Listing, ranges: &[Ipv4Net], n_parked: usize) -> io::Result<()> {
    let abandoned = ranges.iter().filter_map(|it| Reservation::take(*it)).enumerate();
    let stale: Vec<_> = abandoned.filter(|(n, it)| *n >= n_parked || listing.is_redirected(it.range)).collect();
    if stale.is_empty() {
        return Ok(());
    }
    // The rules may have changed before the reservations were taken.
    let (listing, parked) = (list()?, parked());
    let changes =
        stale.iter().map(|(n, it)| listing.replace(it.range, if *n < n_parked { parked } else { Mode::Remove }));
    restore(&changes.collect::<String>())
}

pub(super) fn list() -> io::Result<Listing> {
    let table = |name| run("iptables", &["-t", name, "-S"], "");
    Ok(Listing { nat: table("nat")?, filter: table("filter")? })
}

/// Returns the output of `nft list tables`, or nothing on a host without `nft`.
pub(super) fn nft_tables() -> String {
    let output = Command::new("nft").env("PATH", search_path()).args(["list", "tables"]).output();
    output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
}

fn restore(input: &str) -> io::Result<()> {
    run("iptables-restore", &["--noflush"], input).map(drop)
}

fn search_path() -> String {
    format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_else(|_| "/usr/bin".to_owned()))
}

/// Runs an iptables program and returns its output.
fn run(program: &str, args: &[&str], input: &str) -> io::Result<String> {
    let mut command = Command::new(program);
    command.env("PATH", search_path()).args(["-w", "10"]).args(args);
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = child.map_err(|it| io::Error::new(it.kind(), format!("cannot run {program}: {it}")))?;
    // If the program exits early, its message explains more than the broken pipe.
    let _ = child.stdin.take().map(|mut it| it.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(io::Error::other(format!("{program} failed: {}", String::from_utf8_lossy(&output.stderr).trim())))
}
