//! Keeps service names working when something else changes the host's firewall.
//!
//! The gateway has no privileges, so the agent's process does this work. It connects to [`SOCKET`], receives a
//! request, restores missing rules, probes the resolver, and responds with the problems that remain.

use super::addresses::resolver_of;
use super::host;
use super::probe::{self, Outcome};
use super::redirect;
use super::rules::{Condition, Listing, Mode};
use ipnet::Ipv4Net;
use link::Link;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// The name of the socket in the gateway's data directory.
pub const SOCKET: &str = "check.sock";

/// The pause between checks.
pub const INTERVAL: Duration = Duration::from_secs(2);

/// While all is well, only one check in this many sends probes.
const CHECKS_PER_PROBE: u32 = 5;

/// Consecutive failed checks after which a problem is reported. A reload or an exiting container can fail one.
const FAILURES_MIN: u32 = 2;

/// How long the gateway may take to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The network that is reserved for benchmarks, which contains the default range and those of `ekiden dev`.
const RESERVED: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(198, 18, 0, 0), 15);

const RELOAD: &str = "run `systemctl reload ekiden-gateway` on the node";

/// What the gateway needs checked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) network: Ipv4Addr,
    pub(crate) prefix_len: u8,
    pub(crate) tcp_port: u16,
    pub(crate) dns_port: u16,
    pub(crate) containers: Vec<Container>,
}

/// A container with a network namespace of its own.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Container {
    pub(crate) pid: i32,
    pub(crate) ip: Ipv4Addr,
}

/// Performs the checks, and remembers what earlier ones found.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checker {
    /// The range whose rules were last seen in place.
    installed: Option<Ipv4Net>,
    had_docker_rules: bool,
    has_warned: bool,
    checks: u32,
    failures: u32,
}

impl Checker {
    /// Performs one check for the gateway at the other end of `stream`. It must not be cancelled if the caller is
    /// about to remove the rules.
    ///
    /// # Errors
    /// Fails if the gateway disconnects or its request is invalid.
    pub async fn run(&mut self, stream: UnixStream) -> io::Result<()> {
        let mut link = Link::new(stream);
        let request: Request = timeout(REQUEST_TIMEOUT, link.receive()).await?.map_err(io::Error::other)?;
        let range = Ipv4Net::new(request.network, request.prefix_len).map_err(io::Error::other)?;
        super::check_range(range).map_err(io::Error::other)?;
        let mut checker = *self;
        let check = move || {
            let problems = checker.check(range, &request);
            (checker, problems)
        };
        let (checker, problems) = spawn_blocking(check).await?;
        *self = checker;
        link.send(&problems).await.map_err(io::Error::other)
    }

    fn check(&mut self, range: Ipv4Net, request: &Request) -> Vec<String> {
        let listing = redirect::list();
        let result = match &listing {
            Ok(listing) => self.restore(listing, range, request).and_then(|()| self.probe(range, request, None)),
            Err(error) => {
                if !std::mem::replace(&mut self.has_warned, true) {
                    tracing::warn!(%error, "cannot read the firewall rules, so lost ones will not be restored");
                }
                self.probe(range, request, Some(error))
            }
        };
        self.checks = self.checks.wrapping_add(1);
        self.failures = if result.is_ok() { 0 } else { self.failures.saturating_add(1) };
        let names = result.err().filter(|_| self.failures >= FAILURES_MIN);
        let docker =
            listing.ok().and_then(|listing| self.docker_problem(listing.has_docker_rules(redirect::nft_tables)));
        names.into_iter().chain(docker).collect()
    }

    fn restore(&mut self, listing: &Listing, range: Ipv4Net, request: &Request) -> Result<(), String> {
        let Request { tcp_port, dns_port, .. } = *request;
        if self.must_install(range, listing.condition(range, Mode::Redirect { tcp_port, dns_port }))? {
            redirect::install(range, tcp_port, dns_port).map_err(|error| {
                format!("service names do not work; their firewall rules are missing and cannot be restored: {error}")
            })?;
            tracing::warn!(%range, "restored the gateway's firewall rules, which another program had removed");
        }
        Ok(())
    }

    /// Returns whether to install the rules, or why they are wrong and stay so.
    fn must_install(&mut self, range: Ipv4Net, condition: Condition) -> Result<bool, String> {
        match condition {
            Condition::Complete => {
                self.installed = Some(range);
                Ok(false)
            }
            // The gateway's user must not be able to capture the traffic of a network that root never gave it.
            Condition::Incomplete if RESERVED.contains(&range) || self.installed == Some(range) => Ok(true),
            Condition::Incomplete => {
                Err(format!("service names do not work; their firewall rules are missing: {RELOAD}"))
            }
            Condition::Replaced => {
                Err(format!("service names do not work; the firewall rules do not lead to the gateway: {RELOAD}"))
            }
        }
    }

    /// Probes from one container on each bridge, or else from the host.
    fn probe(&self, range: Ipv4Net, request: &Request, listing_error: Option<&io::Error>) -> Result<(), String> {
        if self.failures == 0 && !self.checks.is_multiple_of(CHECKS_PER_PROBE) {
            return Ok(());
        }
        let failure = |source: &str, reason: &str| {
            let Request { tcp_port, dns_port, .. } = request;
            let allow = format!(
                "let the host's firewall accept {tcp_port}/tcp and {dns_port}/udp from there, in nftables with \
                 `ct status dnat accept` in the input chain"
            );
            let fix = match listing_error {
                None => allow,
                Some(error) => format!("{RELOAD}, or {allow}; the agent cannot read the firewall rules: {error}"),
            };
            format!("service names do not work on {source}; {reason}: {fix}")
        };
        let (resolver, mut has_probed) = (resolver_of(range), false);
        for (bridge, containers) in host::containers_by_bridge(&request.containers) {
            let mut outcomes = containers.into_iter().map(|container| probe::from_container(container, resolver));
            match outcomes.find(|outcome| *outcome != Outcome::Impossible) {
                Some(Outcome::Failed(reason)) => return Err(failure(&bridge, &reason)),
                outcome => has_probed |= outcome.is_some(),
            }
        }
        if !has_probed && let Outcome::Failed(reason) = probe::from_host(resolver) {
            return Err(failure("the host network", &reason));
        }
        Ok(())
    }

    /// Only Docker can restore its own rules. A daemon that never had any may be configured not to use iptables.
    fn docker_problem(&mut self, has_rules: bool) -> Option<String> {
        self.had_docker_rules |= has_rules;
        let problem = "Docker's firewall rules were removed; containers have lost outside access and the isolation \
                       between bridges: run `systemctl restart docker` on the node, after draining it unless Docker \
                       has live-restore";
        (self.had_docker_rules && !has_rules).then(|| problem.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::super::DEFAULT_RANGE;
    use super::*;

    #[test]
    fn restores_only_rules_that_root_installed_or_that_capture_no_real_network() {
        let (mut checker, custom) = (Checker::default(), "10.9.0.0/16".parse().unwrap());
        assert_eq!(checker.must_install(DEFAULT_RANGE, Condition::Incomplete), Ok(true));
        assert!(checker.must_install(custom, Condition::Incomplete).is_err());
        assert_eq!(checker.must_install(custom, Condition::Complete), Ok(false));
        assert_eq!(checker.must_install(custom, Condition::Incomplete), Ok(true));
        assert!(checker.must_install(custom, Condition::Replaced).is_err());
        assert!(checker.must_install("10.0.0.0/8".parse().unwrap(), Condition::Incomplete).is_err());
    }

    #[test]
    fn reports_dockers_rules_only_while_they_are_lost() {
        let mut checker = Checker::default();
        let reported = [false, true, false, true].map(|has_rules| checker.docker_problem(has_rules).is_some());
        assert_eq!(reported, [false, false, true, false]);
    }
}
