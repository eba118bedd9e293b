//! Finds the owner of a listening TCP port in `/proc`.
//!
//! Containers are given as pairs of the container id and the pid of its first process.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Who listens on a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Listener {
    /// One of the instance's containers.
    Container,
    /// One of the instance's containers, but only on a loopback address, which a published port does not reach.
    Loopback,
    /// A process outside the instance.
    OtherProcess,
    /// No process.
    Absent,
    /// The agent cannot see the containers' processes or sockets.
    Unknown,
}

/// A listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Socket {
    address: SocketAddr,
    inode: u64,
}

impl Socket {
    fn accepts(self, address: SocketAddr) -> bool {
        let ip = self.address.ip().to_canonical();
        self.address.port() == address.port() && (ip.is_unspecified() || ip == address.ip().to_canonical())
    }
}

/// The listening addresses in the network namespace that the containers share, if the agent can see them.
pub(super) fn addresses(containers: &[(String, i32)]) -> Option<Vec<SocketAddr>> {
    let sockets = containers.iter().filter(|it| is_visible(it)).find_map(|it| listening(&it.1.to_string()).ok())?;
    Some(sockets.iter().map(|it| it.address).collect())
}

/// Who listens on `port` in the network namespace that the containers share.
pub(super) fn in_container(containers: &[(String, i32)], port: u16) -> Listener {
    let Some(mut sockets) = addresses(containers) else { return Listener::Unknown };
    sockets.retain(|it| it.port() == port);
    if sockets.is_empty() {
        Listener::Absent
    } else if sockets.iter().all(|it| it.ip().to_canonical().is_loopback()) {
        Listener::Loopback
    } else {
        Listener::Container
    }
}

/// Who accepts connections to these addresses of the node.
pub(super) fn on_host(containers: &[(String, i32)], addresses: &[SocketAddr]) -> Listener {
    let Some((all, owned)) = owners(containers, addresses) else { return Listener::Unknown };
    if all.is_empty() {
        Listener::Absent
    } else if !owned.is_empty() {
        Listener::Container
    } else if owners(containers, addresses).is_some_and(|again| again.1.is_empty() && !again.0.is_disjoint(&all)) {
        Listener::OtherProcess
    } else {
        // The socket was closed or handed to another process during the scan.
        Listener::Absent
    }
}

/// Whether the containers, and no other process, accept connections to each of these addresses of the node.
pub(super) fn is_exclusive(containers: &[(String, i32)], addresses: &[SocketAddr]) -> bool {
    let is_owned = |it: &SocketAddr| {
        owners(containers, std::slice::from_ref(it)).is_some_and(|(all, owned)| !all.is_empty() && all == owned)
    };
    !addresses.is_empty() && addresses.iter().all(is_owned)
}

/// The inodes of the sockets that accept connections to these addresses, and the subset that the containers have open.
fn owners(containers: &[(String, i32)], addresses: &[SocketAddr]) -> Option<(BTreeSet<u64>, BTreeSet<u64>)> {
    let first = containers.iter().find(|it| is_visible(it))?;
    let mut sockets = listening(&first.1.to_string()).ok()?;
    let port = addresses.first()?.port();
    let is_port_open = sockets.iter().any(|it| it.address.port() == port);
    sockets.retain(|socket| addresses.iter().any(|it| socket.accepts(*it)));
    if sockets.is_empty() {
        // With NAT, a connection to the node's address can reach a socket that is bound to another address.
        return (!is_port_open).then(Default::default);
    }
    let all: BTreeSet<u64> = sockets.iter().map(|it| it.inode).collect();
    let mut owned = BTreeSet::new();
    let pids = fs::read_dir("/proc").ok()?.filter_map(|it| it.ok()?.file_name().to_str()?.parse::<i32>().ok());
    for pid in pids.filter(|pid| is_in(*pid, containers)) {
        owned.extend(open_sockets(pid)?.intersection(&all));
    }
    Some((all, owned))
}

/// Whether the pid that Docker reported is the container's process here. It is not if the daemon runs on another host, or
/// the agent in its own PID namespace.
pub(crate) fn is_visible(container: &(String, i32)) -> bool {
    is_in(container.1, std::slice::from_ref(container))
}

/// Docker names a container's cgroup after the container id, with both cgroup drivers.
fn is_in(pid: i32, containers: &[(String, i32)]) -> bool {
    let cgroups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    containers.iter().any(|(id, _)| !id.is_empty() && cgroups.contains(id))
}

/// The inodes of a process's sockets, or `None` if the agent lacks the permission to read them.
fn open_sockets(pid: i32) -> Option<BTreeSet<u64>> {
    let is_denied = |error: &io::Error| error.kind() == io::ErrorKind::PermissionDenied;
    let entries = match fs::read_dir(format!("/proc/{pid}/fd")) {
        Ok(entries) => entries,
        Err(error) => return (!is_denied(&error)).then(BTreeSet::new),
    };
    let mut inodes = BTreeSet::new();
    for entry in entries.flatten() {
        match fs::read_link(entry.path()) {
            Ok(target) => {
                let inode = target.to_str().and_then(|it| it.strip_prefix("socket:[")?.strip_suffix(']'));
                inodes.extend(inode.and_then(|it| it.parse::<u64>().ok()));
            }
            Err(error) if is_denied(&error) => return None,
            Err(_) => {}
        }
    }
    Some(inodes)
}

/// The listening sockets in the network namespace of a process.
fn listening(process: &str) -> io::Result<Vec<Socket>> {
    let read = |table: &str| -> io::Result<Vec<Socket>> {
        let lines = BufReader::new(File::open(format!("/proc/{process}/net/{table}"))?).lines().skip(1);
        // The kernel lists listening sockets first, so a busy server's connections are never read.
        Ok(lines.map_while(|line| parse(&line.ok()?)).collect())
    };
    // A kernel without IPv6 has no second table.
    Ok([read("tcp")?, read("tcp6").unwrap_or_default()].concat())
}

/// Parses a line of `/proc/net/tcp`, if it describes a listening socket.
fn parse(line: &str) -> Option<Socket> {
    const LISTEN: &str = "0A";
    let fields: Vec<&str> = line.split_ascii_whitespace().collect();
    let (ip, port) = fields.get(1)?.split_once(':')?;
    let address = SocketAddr::new(parse_ip(ip)?, u16::from_str_radix(port, 16).ok()?);
    let socket = Socket { address, inode: fields.get(9)?.parse().ok()? };
    (*fields.get(3)? == LISTEN).then_some(socket)
}

/// The kernel prints an address as 32-bit words in host byte order.
fn parse_ip(text: &str) -> Option<IpAddr> {
    let word = |n: usize| Some(u32::from_str_radix(text.get(n * 8..n * 8 + 8)?, 16).ok()?.to_ne_bytes());
    match text.len() {
        8 => Some(Ipv4Addr::from(word(0)?).into()),
        32 => {
            let bytes: [u8; 16] = [word(0)?, word(1)?, word(2)?, word(3)?].concat().try_into().ok()?;
            Some(Ipv6Addr::from(bytes).into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_socket_table() {
        let line = |ip: &str, state: &str| {
            format!("   0: {ip}:2134 00000000:0000 {state} 00000000:00000000 00:00000000 00000000  0  0 4711 1 0 100")
        };
        let local = if cfg!(target_endian = "little") { "0100007F" } else { "7F000001" };
        for (line, address, expect) in [
            (line(local, "0A"), "127.0.0.1:8500", true),
            (line("00000000", "0A"), "10.0.0.1:8500", true),
            (line(local, "0A"), "10.0.0.1:8500", false),
            (line(local, "01"), "127.0.0.1:8500", false),
            (line(local, "0A"), "127.0.0.1:8501", false),
            (line(&"0".repeat(32), "0A"), "10.0.0.1:8500", true),
            (line("zz", "0A"), "10.0.0.1:8500", false),
        ] {
            let found = parse(&line).filter(|it| it.accepts(address.parse().unwrap()));
            assert_eq!(found.map(|it| it.inode), expect.then_some(4711), "{line} {address}");
        }
    }

    #[test]
    fn a_pid_outside_the_container_proves_nothing() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, pid) = (listener.local_addr().unwrap(), std::process::id() as i32);
        let socket = listening("self").unwrap().into_iter().find(|it| it.address == address).unwrap();
        assert!(open_sockets(pid).unwrap().contains(&socket.inode));
        for containers in [vec![("f".repeat(64), pid)], vec![(String::new(), pid)], vec![]] {
            assert_eq!(in_container(&containers, address.port()), Listener::Unknown);
            assert_eq!(on_host(&containers, &[address]), Listener::Unknown);
            assert!(!is_exclusive(&containers, &[address]));
        }
    }
}
