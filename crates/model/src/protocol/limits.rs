//! Size limits for agent reports. Node descriptions are limited by
//! `NodeDescription::validation_error`. Agents apply the limits, and servers enforce them again.

use super::{Observation, ObservedState};
use crate::{CheckResult, Diagnostics, HealthCheckFailure, InstanceId, LogLine, Readiness, Termination};
use std::net::IpAddr;
use std::sync::Arc;

/// Maximum size of a message: enough for a few lines of a failed command's output.
const TEXT_BYTES_MAX: usize = 2_048;

/// Maximum size of any other string.
const FIELD_BYTES_MAX: usize = 256;

/// Maximum number of check results per instance. App definitions allow fewer.
const CHECKS_MAX: usize = 256;

/// Maximum number of observations, and of destroyed reservations, per report. Agents send at most 1,000.
const REPORT_MAX: usize = 4_000;

/// Maximum number of log lines reported for an exited instance.
const LINES_MAX: usize = 25;

/// Maximum total size of those lines. They are stored in the Raft log and in every snapshot.
const LINES_BYTES_MAX: usize = 4_096;

const LINE_BYTES_MAX: usize = 1_024;

/// Maximum size of a health check's response body.
const BODY_BYTES_MAX: usize = 1_024;

/// Truncates and sanitizes a message for a report.
pub fn limit_text(text: String) -> String {
    sanitize(text, TEXT_BYTES_MAX)
}

/// Applies the size limits to a report before it enters the Raft log.
///
/// # Errors
///
/// Returns the number of entries if there are more than an agent ever sends.
pub fn limit_observations(
    mut observations: Vec<Observation>,
    destroyed: Vec<InstanceId>,
) -> Result<(Vec<Observation>, Vec<InstanceId>), usize> {
    let n = observations.len().max(destroyed.len());
    if n > REPORT_MAX {
        return Err(n);
    }
    observations.iter_mut().for_each(limit_observation);
    Ok((observations, destroyed))
}

/// Truncates the texts of one observation to their limits.
pub fn limit_observation(observation: &mut Observation) {
    if let Some(trial) = &mut observation.trial {
        limit_in_place(trial, TEXT_BYTES_MAX);
    }
    if let Some(evidence) = &mut observation.evidence {
        limit_diagnostics(Arc::make_mut(evidence));
    }
    match &mut observation.seen {
        ObservedState::Staging { message } | ObservedState::Ended(Termination { message, .. }) => {
            limit_in_place(message, TEXT_BYTES_MAX);
        }
        ObservedState::Running { ip, health: _, checks, readiness } => {
            *ip = ip.take().filter(|it| it.parse::<IpAddr>().is_ok());
            checks.truncate(CHECKS_MAX);
            for CheckResult { last_failure_cause, .. } in checks {
                if let Some(cause) = last_failure_cause {
                    limit_in_place(cause, TEXT_BYTES_MAX);
                }
            }
            if let Some(cause) = &mut readiness.closed_port {
                limit_in_place(cause, TEXT_BYTES_MAX);
            }
            if let Readiness { response: Some(response), .. } = readiness {
                limit_in_place(&mut response.content_type, FIELD_BYTES_MAX);
                limit_in_place(&mut response.body, TEXT_BYTES_MAX);
            }
        }
        ObservedState::Removed => {}
    }
}

/// Applies the size limits to diagnostics, keeping the last log lines that fit.
pub fn limit_diagnostics(evidence: &mut Diagnostics) {
    let Diagnostics { container, error, health, lines, missing, .. } = evidence;
    limit_in_place(container, FIELD_BYTES_MAX);
    limit_in_place(error, TEXT_BYTES_MAX);
    limit_in_place(missing, TEXT_BYTES_MAX);
    if let Some(HealthCheckFailure { cause, body, .. }) = health {
        limit_in_place(cause, TEXT_BYTES_MAX);
        limit_in_place(body, BODY_BYTES_MAX);
    }
    let mut room = LINES_BYTES_MAX;
    let mut n = 0;
    for LogLine { at, text, .. } in lines.iter_mut().rev().take(LINES_MAX) {
        limit_in_place(at, FIELD_BYTES_MAX);
        limit_in_place(text, LINE_BYTES_MAX);
        let Some(left) = room.checked_sub(text.len() + 1) else { break };
        (room, n) = (left, n + 1);
    }
    let more = lines.len() - n;
    lines.drain(..more);
    evidence.more_lines = evidence.more_lines.saturating_add(more as u32);
}

/// Estimates the serialized size of an observation in bytes.
pub fn estimated_size(observation: &Observation) -> usize {
    /// Allowance for field names, IDs and numbers.
    const OVERHEAD: usize = 200;
    let texts = match &observation.seen {
        ObservedState::Staging { message } | ObservedState::Ended(Termination { message, .. }) => message.len(),
        ObservedState::Running { checks, readiness, .. } => {
            let check = |it: &CheckResult| OVERHEAD + it.last_failure_cause.as_ref().map_or(0, String::len);
            let response = readiness.response.as_ref().map_or(0, |it| it.body.len() + it.content_type.len());
            checks.iter().map(check).sum::<usize>() + response + readiness.closed_port.as_ref().map_or(0, String::len)
        }
        ObservedState::Removed => 0,
    };
    let evidence = observation.evidence.as_ref().map_or(0, |it| {
        let lines: usize = it.lines.iter().map(|line| OVERHEAD + line.text.len()).sum();
        OVERHEAD + it.error.len() + lines + it.health.as_ref().map_or(0, |it| OVERHEAD + it.cause.len() + it.body.len())
    });
    OVERHEAD + texts + evidence + observation.trial.as_ref().map_or(0, String::len)
}

fn limit_in_place(text: &mut String, bytes_max: usize) {
    *text = sanitize(std::mem::take(text), bytes_max);
}

/// Truncates `text` and replaces terminal control characters.
fn sanitize(mut text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        const MORE: char = '…';
        text.truncate(text.floor_char_boundary(bytes_max.saturating_sub(MORE.len_utf8())));
        text.push(MORE);
    }
    let odd = |it: char| it.is_control() && it != '\n' && it != '\t';
    if text.contains(odd) { text.replace(odd, " ") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterId, Health, ReadinessResponse, TerminationKind, Timestamp};

    #[test]
    fn truncates_reports_and_strips_control_characters() {
        let instance = InstanceId::derive(ClusterId(1), 1, 1);
        let see = |seen| Observation {
            instance,
            checks_version: Timestamp(1),
            trial: Some("\x1b[31m".repeat(1_000)),
            seen,
            evidence: None,
            volume_missing: false,
        };
        let bad = "\x1b[31m".to_owned() + &"ä".repeat(1 << 20);
        let check = CheckResult {
            alive: false,
            below_threshold: false,
            consecutive_failures: 1,
            first_success: None,
            last_success: None,
            last_failure: None,
            last_failure_cause: Some(bad.clone()),
        };
        let response = ReadinessResponse { status: 200, content_type: bad.clone(), body: bad.clone() };
        let running = ObservedState::Running {
            ip: Some(bad.clone()),
            health: Health::Healthy,
            checks: vec![check; 1_000],
            readiness: Readiness { ready: false, response: Some(Box::new(response)), closed_port: Some(bad.clone()) },
        };
        let end = Termination { kind: TerminationKind::Finished, exit_code: None, message: bad.clone() };
        for seen in [ObservedState::Staging { message: bad }, ObservedState::Ended(end), running] {
            let (bounded, _) = limit_observations(vec![see(seen)], vec![]).unwrap();
            let printed = format!("{bounded:?}");
            assert!(printed.len() < CHECKS_MAX * (TEXT_BYTES_MAX + 300), "{} bytes", printed.len());
            assert!(estimated_size(&bounded[0]) < CHECKS_MAX * (TEXT_BYTES_MAX + 300));
            assert!(!printed.contains("\\u{1b}"), "{bounded:?}");
        }
        let text = limit_text("two\nlines,\ta tab\r\x07".to_owned());
        assert_eq!(text, "two\nlines,\ta tab  ");
        assert!(limit_observations(vec![see(ObservedState::Removed); 5_000], vec![]).is_err());
        assert!(limit_observations(vec![], vec![instance; 5_000]).is_err());
    }
}
