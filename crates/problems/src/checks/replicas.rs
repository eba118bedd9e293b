//! Checks that a replicated service has a primary, and would survive its loss.

use super::Input;
use super::availability::{GROWTH_HOLD_S, RESTART_HOLD_S, UNEXPLAINED_HOLD_S, is_moving_data, outage, with_causes};
use crate::{Findings, Fix, Kind, Problem};
use cluster::state::replicas::is_up;
use model::{App, PromotionCause, ReplicationPhase};

/// How long a cordon excuses the replica on its node. A forgotten one must not leave a database unprotected.
const MAINTENANCE_MS: u64 = 60 * 60 * 1000;

pub(super) fn check(input @ Input { state, now, .. }: Input<'_>, app: &App, found: &mut Findings) {
    let Some(roles) = app.replication.as_deref().filter(|_| app.is_replicated() && app.desired_count() > 0) else {
        return;
    };
    let (id, wanted) = (&app.id, app.desired_count() as usize);
    let is_switching = matches!(roles.phase, ReplicationPhase::Demoting { .. })
        || roles.promotion.is_some_and(|last| {
            last.cause == PromotionCause::Switchover && now.since_ms(last.moment) < RESTART_HOLD_S * 1000
        });
    let is_planned = is_switching || app.deployment.is_some() || app.is_waking() || is_moving_data(app);
    let (in_sync, behind): (Vec<_>, Vec<_>) = roles
        .standbys
        .iter()
        .copied()
        .partition(|standby| roles.synchronous.contains(standby) && is_up(state, app, *standby));
    let cordons = behind.iter().filter_map(|standby| state.node(&state.reservation(*standby)?.node)?.cordon.as_ref());
    let n_excused = cordons.filter(|cordon| state.clock(now).since_ms(cordon.since) < MAINTENANCE_MS).count();
    let problem = if roles.phase != ReplicationPhase::Serving || !is_up(state, app, roles.primary) {
        let hold_s = match (roles.is_new, is_planned) {
            (true, _) => GROWTH_HOLD_S,
            (false, true) => RESTART_HOLD_S,
            (false, false) => 0,
        };
        outage(input, app, "has no primary that accepts writes").hold_s(hold_s)
    } else if in_sync.len() + 1 + n_excused < wanted {
        let (kind, risk) = match in_sync.len() {
            0 => (Kind::NoSynchronousStandby, ", so it could not fail over"),
            _ => (Kind::ReplicaOutOfSync, ""),
        };
        let counts = state.tally(app).new;
        let is_catching_up = counts.unhealthy == 0 && (counts.staged + counts.running) as usize >= wanted;
        let hold_s = match (is_planned, is_catching_up) {
            (true, _) => GROWTH_HOLD_S,
            (false, true) => RESTART_HOLD_S,
            (false, false) => UNEXPLAINED_HOLD_S,
        };
        let message = format!("{id} is degraded: {} of {wanted} in sync{risk}", in_sync.len() + 1);
        Problem::new(kind, id, message).hold_s(hold_s)
    } else {
        return;
    };
    let problem = problem.fix(Fix::inspect(format!("ekiden explain {id}")));
    found.add(with_causes(state, app, problem.fix(Fix::inspect(format!("ekiden service replicas {id}")))));
}
