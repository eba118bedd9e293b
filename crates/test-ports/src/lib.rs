//! Gives tests ports that no concurrent test has, even in another process.
//!
//! A process claims a block of ports by binding an abstract Unix socket named after it. Like the ports, the name belongs
//! to the network namespace, and the kernel releases it when the process exits.
//!
//! All ports are below the ephemeral range, so no outgoing connection takes one before the test listens on it.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::sync::Mutex;

const BLOCK_SIZE: u16 = 100;

/// Returns a port that is free for TCP and UDP, a different one on each call.
pub fn port() -> u16 {
    static POOL: Mutex<Pool> = Mutex::new(Pool::new(12_000..20_000));
    static UNUSED: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut unused = UNUSED.lock().expect("no allocation has failed");
    loop {
        match unused.next() {
            Some(port) if is_free(port) => return port,
            Some(_) => {}
            None => *unused = POOL.lock().expect("no allocation has failed").claim(),
        }
    }
}

/// Returns a range of host ports for one node.
pub fn range() -> Range<u16> {
    static POOL: Mutex<Pool> = Mutex::new(Pool::new(20_000..29_000));
    POOL.lock().expect("no allocation has failed").claim()
}

fn is_free(port: u16) -> bool {
    let address = (Ipv4Addr::UNSPECIFIED, port);
    TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()
}

/// The blocks that this process has claimed from a range of ports, oldest first.
struct Pool {
    ports: Range<u16>,
    claims: VecDeque<Claim>,
}

struct Claim {
    first: u16,
    _socket: UnixListener,
}

impl Pool {
    const fn new(ports: Range<u16>) -> Self {
        Self { ports, claims: VecDeque::new() }
    }

    /// Claims another block. If none is left, as after many tests in one process, reuses this process's oldest.
    fn claim(&mut self) -> Range<u16> {
        let mut blocks: Vec<u16> = self.ports.clone().step_by(BLOCK_SIZE.into()).collect();
        // Processes start at different blocks, so that a test rarely follows another on the same ports.
        let start = std::process::id() as usize % blocks.len();
        blocks.rotate_left(start);
        let claim = blocks.into_iter().find_map(Claim::take).or_else(|| self.claims.pop_front());
        let claim = claim.expect("other test processes have claimed every port");
        let block = claim.first..claim.first + BLOCK_SIZE;
        self.claims.push_back(claim);
        block
    }
}

impl Claim {
    fn take(first: u16) -> Option<Self> {
        let name = SocketAddr::from_abstract_name(format!("ekiden-test-ports-{first}")).ok()?;
        UnixListener::bind_addr(&name).ok().map(|socket| Self { first, _socket: socket })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pools_never_share_a_block() {
        let mut first = Pool::new(100..400);
        let mut second = Pool::new(100..400);
        let oldest = first.claim();
        let newest = first.claim();
        let other = second.claim();
        let mut starts = [oldest.start, newest.start, other.start];
        starts.sort_unstable();
        assert_eq!(starts, [100, 200, 300]);

        assert_eq!(first.claim(), oldest);
        assert_eq!(second.claim(), other);
    }
}
