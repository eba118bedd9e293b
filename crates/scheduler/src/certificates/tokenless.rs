//! The rules for enrollment without a join token.

use cluster::{Rejected, State};
use identity::enrollment::Applicant;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The settings that decide whether a server enrolls an applicant that has no join token.
#[derive(Clone, Copy, Debug, Default)]
pub struct Enrollment {
    /// The network is trusted: applicants may enroll from any address, even if the cluster has API tokens.
    pub insecure_network: bool,
    /// This server is one of the cluster's initial servers and runs with its certificate for the first time. It may have
    /// no quorum until it has enrolled the others.
    pub is_first_start: bool,
}

/// What a server knows from its configuration.
#[derive(Debug)]
pub(super) struct Rules {
    pub(super) enrollment: Enrollment,
    pub(super) cluster: String,
    /// The other servers of the static list.
    pub(super) listed: BTreeSet<u64>,
}

impl Rules {
    /// Rejects an applicant whose address is not trusted.
    pub(super) fn check_source(&self, source: IpAddr) -> Result<(), String> {
        if self.enrollment.insecure_network || source.to_canonical().is_loopback() {
            return Ok(());
        }
        Err(format!("a join token is required: {source} is not a loopback address, and insecure_network is not set"))
    }

    /// Returns whether [`Rules::check`] needs a linearizable read. A stale state could lack the cluster's API tokens.
    pub(super) fn needs_quorum(&self, applicant: &Applicant) -> bool {
        match applicant {
            Applicant::Agent(_) => true,
            Applicant::Server { .. } => !self.enrollment.insecure_network && !self.enrollment.is_first_start,
        }
    }

    /// Rejects an applicant from a trusted address that the cluster's state does not allow.
    pub(super) fn check(&self, applicant: &Applicant, state: &State) -> Result<(), String> {
        if !self.enrollment.insecure_network && state.has_tokens() {
            return Err("a join token is required: the cluster has API tokens, and insecure_network is not set".into());
        }
        let Applicant::Server { cluster, id, disk, .. } = applicant else { return Ok(()) };
        if *cluster != self.cluster {
            return Err(format!("this server belongs to cluster `{}`, not `{cluster}`", self.cluster));
        }
        if !self.listed.contains(id) {
            return Err(format!("a join token is required: server {id} is not in this server's [[servers]] list"));
        }
        if state.is_former_member(*id) {
            return Err(Rejected::FormerMember { member: *id }.to_string());
        }
        if state.members().get(id).is_some_and(|it| it.disk != 0 && it.disk != *disk) {
            return Err(Rejected::LostDisk { member: *id }.to_string());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{ClusterTime, Command, Entry, Member, Principal, Timestamp};

    fn rules(insecure_network: bool, is_first_start: bool) -> Rules {
        let enrollment = Enrollment { insecure_network, is_first_start };
        Rules { enrollment, cluster: "test".to_owned(), listed: BTreeSet::from([2, 3]) }
    }

    fn server(cluster: &str, id: u64) -> Applicant {
        Applicant::Server { cluster: cluster.to_owned(), id, disk: 7, is_candidate: false }
    }

    #[test]
    fn only_loopback_is_trusted_without_insecure_network() {
        for (source, is_loopback) in [
            ("127.0.0.1", true),
            ("127.8.9.10", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("192.0.2.1", false),
            ("::ffff:192.0.2.1", false),
            ("2001:db8::1", false),
        ] {
            assert_eq!(rules(false, true).check_source(source.parse().unwrap()).is_ok(), is_loopback, "{source}");
            assert_eq!(rules(true, false).check_source(source.parse().unwrap()), Ok(()), "{source}");
        }
    }

    #[test]
    fn only_listed_servers_of_the_same_cluster_enroll() {
        let check = |applicant| rules(true, false).check(&applicant, &State::new());
        assert_eq!(check(server("test", 2)), Ok(()));
        assert!(check(server("test", 4)).unwrap_err().contains("not in this server's [[servers]] list"));
        assert!(check(server("other", 2)).unwrap_err().contains("belongs to cluster `test`"));
    }

    #[test]
    fn a_known_server_enrolls_again_only_with_its_own_disk() {
        let members = [(2, 7), (3, 8)].map(|(id, disk)| (id, Member { disk, ..Member::default() })).into();
        let (command, mut state) = (Command::AddMembers { members }, State::new());
        let (time, moment) = (Timestamp::default(), ClusterTime::default());
        state.apply(Entry { index: 1, time, moment, principal: Principal::Leader, command }).unwrap();
        assert_eq!(rules(true, false).check(&server("test", 2), &state), Ok(()));
        let lost = Rejected::LostDisk { member: 3 }.to_string();
        assert_eq!(rules(true, false).check(&server("test", 3), &state), Err(lost));
    }

    #[test]
    fn a_restarted_server_does_not_trust_its_local_state_to_have_all_tokens() {
        assert!(rules(false, false).needs_quorum(&server("test", 2)));
        assert!(rules(false, true).needs_quorum(&Applicant::Agent(None)));
        assert!(!rules(false, true).needs_quorum(&server("test", 2)));
        assert!(!rules(true, false).needs_quorum(&server("test", 2)));
    }
}
