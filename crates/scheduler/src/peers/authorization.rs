//! Authorization on the RPC port. It is based on the client's certificate, never on what the client claims.
//!
//! | Client | Raft | Agent session | API forwarding | Certificate requests |
//! |---|---|---|---|---|
//! | Unauthenticated | no | no | no | first certificate, with a join token or from a trusted network |
//! | Agent | no | as itself | no | also renewal |
//! | Server | as itself | for an agent that it relays | for its own clients | also renewal and secret keys |
//! | Server that was removed or lost its disk | no | no | no | no |
//! | Agent with a revoked certificate | no | no | no | first certificate, with a join token |

use std::sync::Arc;

use cluster::{MEMBERS_MAX, Rejected, State};
use identity::registry::{CertRequest, Claim};
use identity::{Role, Subject};

use super::{ConnectionRejection, Hello};
use crate::member::Membership;

/// Checks that the caller may send Raft messages as server `from`.
pub(super) fn peer(shown: Option<&Subject>, from: u64) -> Result<(), ConnectionRejection> {
    match role(shown) {
        Some(Role::Member(id)) if id == from => Ok(()),
        _ => Err(forbidden(shown, format!("server {from}"))),
    }
}

/// Checks that the sender of `hello` belongs to the cluster. A removed server does until it leaves the Raft
/// configuration.
pub(super) fn check_membership(
    now: &(Arc<State>, Membership),
    founders: &[u64],
    hello: &Hello,
) -> Result<(), ConnectionRejection> {
    let (state, from) = (&now.0, hello.from);
    check_not_removed(now, Role::Member(from), 0)?;
    if !hello.founders.is_empty() && !founders.is_empty() && hello.founders != founders {
        return Err(ConnectionRejection::InitialMembersMismatch {
            from,
            theirs: hello.founders.clone(),
            own: founders.to_vec(),
        });
    }
    let members = state.members();
    match members.get(&from) {
        Some(it) if it.disk != 0 && it.disk != hello.member.disk => Err(Rejected::LostDisk { member: from }.into()),
        Some(_) => Ok(()),
        None if state.is_former_member(from) => Ok(()),
        // A server that joined later knows no members yet.
        None if members.is_empty() && (founders.is_empty() || founders.contains(&from)) => Ok(()),
        None if members.is_empty() => Err(ConnectionRejection::Unknown { from }),
        None if members.len() >= MEMBERS_MAX => Err(Rejected::TooManyMembers.into()),
        None => Err(ConnectionRejection::New { from, member: hello.member.clone() }),
    }
}

/// Rejects a client that has a valid certificate, issued at [`since`](Subject::since), but was removed from the
/// cluster.
pub(super) fn check_not_removed(
    (state, group): &(Arc<State>, Membership),
    role: Role,
    since: u64,
) -> Result<(), ConnectionRejection> {
    match role {
        Role::Member(member) if state.is_former_member(member) && !group.contains(member) => {
            Err(Rejected::FormerMember { member }.into())
        }
        Role::Agent(agent) if state.is_revoked(agent, since) => Err(ConnectionRejection::Revoked { agent }),
        _ => Ok(()),
    }
}

/// Returns the agent that the client may act for.
pub(super) fn agent(shown: Option<&Subject>, passed_on: Option<u64>) -> Result<u64, ConnectionRejection> {
    match (role(shown), passed_on) {
        (Some(Role::Agent(number)), None) | (Some(Role::Member(_)), Some(number)) => Ok(number),
        (_, Some(number)) => Err(forbidden(shown, Role::Agent(number).to_string())),
        (_, None) => Err(forbidden(shown, "an agent".to_owned())),
    }
}

/// Returns the ID of the server that is forwarding API requests.
pub(super) fn http(shown: Option<&Subject>) -> Result<u64, ConnectionRejection> {
    match role(shown) {
        Some(Role::Member(id)) => Ok(id),
        _ => Err(forbidden(shown, "a server forwarding API requests".to_owned())),
    }
}

/// Checks whether a client may request a certificate on these grounds. The certificate issuer checks join tokens, and
/// whether enrollment without one is allowed.
pub(super) fn certify(shown: Option<&Subject>, application: &CertRequest) -> Result<(), ConnectionRejection> {
    match application.claim {
        Claim::Renewal if shown.is_none() => Err(forbidden(shown, "a certificate holder".to_owned())),
        Claim::Keys if !matches!(role(shown), Some(Role::Member(_))) => Err(forbidden(shown, "a server".to_owned())),
        Claim::Renewal | Claim::Invited { .. } | Claim::Keys | Claim::Tokenless(_) => Ok(()),
    }
}

fn role(shown: Option<&Subject>) -> Option<Role> {
    shown.map(|it| it.role)
}

fn forbidden(shown: Option<&Subject>, what: String) -> ConnectionRejection {
    let who = role(shown).map_or_else(|| "a client without a certificate".to_owned(), |it| it.to_string());
    ConnectionRejection::Forbidden { who, what }
}
