//! Why a container does not accept connections on a checked port.
//!
//! Agents report this as the text of a failed check, and the state machine recognizes it there. The text is therefore
//! part of the agent protocol and of format version 12.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

const UNUSED: &str = "nothing in the container listens on port ";
const ELSEWHERE: &str = "; it listens on ";
const LOOPBACK: &str = "the container listens on port ";

/// The address of Docker's DNS server, which listens in every container on a user-defined network.
const DOCKER_DNS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));

/// The most addresses that a message lists.
const ADDRESSES_MAX: usize = 5;

/// A container port that cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClosedPort {
    /// Nothing listens on `port`. The container listens on the `others`.
    Unused { port: u16, others: Vec<SocketAddr> },
    /// The container listens on the port only at this loopback address.
    Loopback(SocketAddr),
}

impl ClosedPort {
    /// Returns why a container with these listening sockets cannot be reached on `port`, or `None` if it can.
    pub fn of(port: u16, listening: &[SocketAddr]) -> Option<Self> {
        let is_loopback = |address: &SocketAddr| address.ip().to_canonical().is_loopback();
        let mut own: Vec<SocketAddr> = listening.iter().copied().filter(|it| it.ip() != DOCKER_DNS).collect();
        own.sort_by_key(|it| (it.port(), is_loopback(it), it.ip()));
        own.dedup_by_key(|it| it.port());
        if let Some(address) = own.iter().find(|it| it.port() == port) {
            return is_loopback(address).then_some(Self::Loopback(*address));
        }
        own.truncate(ADDRESSES_MAX);
        Some(Self::Unused { port, others: own })
    }

    /// Finds the description of a closed port in a message.
    pub fn find_in(message: &str) -> Option<Self> {
        if let Some((_, rest)) = message.split_once(UNUSED) {
            let (port, others) = rest.split_once(ELSEWHERE).unwrap_or((rest, ""));
            let others = others.split(", ").filter_map(|it| it.parse().ok()).collect();
            return Some(Self::Unused { port: port.parse().ok()?, others });
        }
        let (port, rest) = message.split_once(LOOPBACK)?.1.split_once(" only on loopback")?;
        // Earlier agents do not name the address.
        let ip = rest.strip_prefix(" (").and_then(|it| it.split_once(')')?.0.parse().ok());
        Some(Self::Loopback(SocketAddr::new(ip.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST)), port.parse().ok()?)))
    }
}

impl fmt::Display for ClosedPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unused { port, others } if others.is_empty() => write!(f, "{UNUSED}{port}"),
            Self::Unused { port, others } => {
                let others: Vec<String> = others.iter().map(ToString::to_string).collect();
                write!(f, "{UNUSED}{port}{ELSEWHERE}{}", others.join(", "))
            }
            Self::Loopback(address) => {
                write!(f, "{LOOPBACK}{} only on loopback ({}); make it listen on 0.0.0.0", address.port(), address.ip())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn describes_the_listeners_and_recognizes_the_description() {
        let loopback =
            |ip| format!("the container listens on port 80 only on loopback ({ip}); make it listen on 0.0.0.0");
        let nothing = "nothing in the container listens on port 80";
        for (listening, expect) in [
            (&["0.0.0.0:80"][..], None),
            (&["127.0.0.1:80", "[::]:80"], None),
            (&["127.0.0.11:41234"], Some(nothing.to_owned())),
            (&["127.0.0.1:80", "0.0.0.0:81"], Some(loopback("127.0.0.1"))),
            (&["[::1]:80"], Some(loopback("::1"))),
            (
                &["[::1]:5000", "[::]:3000", "0.0.0.0:3000"],
                Some(format!("{nothing}; it listens on 0.0.0.0:3000, [::1]:5000")),
            ),
        ] {
            let listening: Vec<SocketAddr> = listening.iter().map(|it| it.parse().unwrap()).collect();
            let closed = ClosedPort::of(80, &listening);
            assert_eq!(closed.as_ref().map(ToString::to_string), expect);
            assert_eq!(ClosedPort::find_in(&format!("Reason: {}", expect.unwrap_or_default())), closed);
        }
    }

    #[test]
    fn recognizes_the_message_of_earlier_agents() {
        let found = ClosedPort::find_in("the container listens on port 80 only on loopback; make it listen on 0.0.0.0");
        assert_eq!(found, Some(ClosedPort::Loopback("127.0.0.1:80".parse().unwrap())));
    }
}
