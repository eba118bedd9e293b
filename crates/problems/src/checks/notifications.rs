//! Reports the notification channels and the heartbeat URL that cannot be reached.

use super::Input;
use crate::{Findings, Fix, Kind, Problem, Subject};

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    for (name, error) in &input.seen.channel_errors {
        let message = format!("notifications to the channel {name} fail: {error}");
        let problem = Problem::new(Kind::NotificationFailing, Subject::Channel(name.clone()), message)
            .fix(Fix::manual(format!("when its service works again, run `ekiden notification test {name}`")))
            .fix(Fix::manual(format!(
                "to change its URL, run `ekiden cluster settings set --channel {name} --notify -`"
            )));
        found.add(problem);
    }
    if let Some(error) = &input.seen.heartbeat_error {
        let problem = Problem::new(Kind::HeartbeatFailing, Subject::Cluster, format!("the heartbeat fails: {error}"));
        found.add(problem.fix(Fix::manual("to change its URL, run `ekiden cluster settings set --heartbeat -`")));
    }
}
