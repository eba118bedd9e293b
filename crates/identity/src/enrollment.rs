//! Enrollment without a join token: the messages, and how statically listed servers agree on who creates the CA.
//!
//! The applicant does not know the CA yet, so the connection is encrypted but the server is not authenticated. The server
//! decides whether the network is trusted; see `scheduler::certificates`.

use crate::registry::{Grant, secret_keys};
use crate::{Ca, Error, Role, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

pub use crate::registry::Applicant;

/// How long a vote binds the voter. A candidate must count its votes in less time than this.
pub const VOTE_LEASE: Duration = Duration::from_secs(15);

/// The response to an [`Applicant`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The certificate.
    Granted(Grant),
    /// The applicant may not enroll. Retrying does not help.
    Denied(String),
    /// The server has a CA but cannot decide now.
    Retry(String),
    /// The server has no CA either.
    NoCa {
        /// Whether it votes for the applicant to create one.
        vote: bool,
    },
}

/// Issues a certificate for `request` with the CA in `data_dir`. A server also gets the CA key and the secret keys.
pub fn issue(data_dir: &Path, subject: &Subject, request: &str, now: SystemTime) -> Result<Grant, Error> {
    let ca = Ca::load(data_dir)?.ok_or(Error::Damaged { what: "the CA key" })?;
    let is_server = matches!(subject.role, Role::Member(_));
    Ok(Grant {
        certificate: ca.issue(request, subject, now)?,
        authorities: ca.chain(now)?,
        authority: is_server.then(|| ca.to_pem()),
        keys: if is_server { secret_keys(data_dir)? } else { None },
        members: BTreeMap::new(),
    })
}

/// One server's part in electing the server that creates the CA.
///
/// A candidate needs the votes of a majority, including its own. A server votes for one candidate at a time, and only
/// for a lower ID, so two servers cannot win together and candidates cannot block each other.
#[derive(Clone, Copy, Debug)]
pub struct Ballot {
    id: u64,
    /// The candidate that has this server's vote, and when it last requested it.
    voted: Option<(u64, Instant)>,
}

impl Ballot {
    /// Creates the ballot of server `id`.
    pub const fn new(id: u64) -> Self {
        Self { id, voted: None }
    }

    /// Handles a request for a vote, and returns whether it is granted.
    pub fn vote(&mut self, candidate: u64, now: Instant) -> bool {
        let is_granted = candidate < self.id && self.holder(now).is_none_or(|it| it == candidate);
        if is_granted {
            self.voted = Some((candidate, now));
        }
        is_granted
    }

    /// Returns whether this server may request votes: it has not given its own away.
    pub fn is_candidate(&self, now: Instant) -> bool {
        self.holder(now).is_none()
    }

    /// Returns whether this server creates the CA, given one response from each other server (`None`: unreachable).
    pub fn has_won(&self, responses: &[Option<Response>], now: Instant) -> bool {
        let has_ca = responses.iter().flatten().any(|it| !matches!(it, Response::NoCa { .. }));
        let votes = responses.iter().flatten().filter(|it| **it == Response::NoCa { vote: true }).count();
        !has_ca && self.is_candidate(now) && 2 * (votes + 1) > responses.len() + 1
    }

    fn holder(&self, now: Instant) -> Option<u64> {
        self.voted.filter(|(_, at)| now.saturating_duration_since(*at) < VOTE_LEASE).map(|(id, _)| id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTE: Option<Response> = Some(Response::NoCa { vote: true });

    #[test]
    fn a_vote_goes_to_one_lower_id_until_its_lease_expires() {
        let (now, mut ballot) = (Instant::now(), Ballot::new(3));
        assert!(!ballot.vote(4, now) && ballot.is_candidate(now));
        assert!(ballot.vote(2, now) && ballot.vote(2, now));
        assert!(!ballot.vote(1, now) && !ballot.is_candidate(now));
        assert!(ballot.is_candidate(now + VOTE_LEASE) && ballot.vote(1, now + VOTE_LEASE));
    }

    #[test]
    fn winning_needs_a_majority_and_no_existing_ca() {
        let (now, ballot) = (Instant::now(), Ballot::new(2));
        assert!(ballot.has_won(&[None, VOTE], now));
        assert!(!ballot.has_won(&[None, None], now));
        assert!(!ballot.has_won(&[Some(Response::NoCa { vote: false }), None], now));
        assert!(!ballot.has_won(&[VOTE, None, None], now), "two of four are not a majority");
        for existing in [Response::Retry(String::new()), Response::Denied(String::new())] {
            assert!(!ballot.has_won(&[Some(existing), VOTE], now));
        }
    }

    /// Delivers each of the six requests of three servers in every order, stopping at any point.
    #[test]
    fn two_servers_never_win_together() {
        fn explore(ballots: [Ballot; 3], votes: [[Option<bool>; 3]; 3], now: Instant) {
            let has_won = |n: usize| {
                let others = (0..3).filter(|it| *it != n);
                let responses: Vec<_> = others.map(|it| votes[n][it].map(|vote| Response::NoCa { vote })).collect();
                ballots[n].has_won(&responses, now)
            };
            assert!((0..3).filter(|it| has_won(*it)).count() <= 1, "{votes:?}");
            for (from, to) in (0..9).map(|it| (it / 3, it % 3)).filter(|it| it.0 != it.1) {
                if votes[from][to].is_none() {
                    let (mut ballots, mut votes) = (ballots, votes);
                    votes[from][to] = Some(ballots[to].vote(from as u64 + 1, now));
                    explore(ballots, votes, now);
                }
            }
        }
        explore([1, 2, 3].map(Ballot::new), [[None; 3]; 3], Instant::now());
    }
}
