//! Checks that only unreachable nodes are marked lost, and that every message fits in a frame.

use super::{Check, SimEvent};

#[derive(Default)]
pub(super) struct Contact;

impl Check for Contact {
    fn name(&self) -> &'static str {
        "contact"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::MarkedLost { node, reachable_ms, allowed_ms } if reachable_ms > allowed_ms => Err(format!(
                "{node} was marked lost although its agent could reach the leader for {reachable_ms} ms; \
                 {allowed_ms} ms is enough to send a heartbeat"
            )),
            SimEvent::LossDetected { node, listened_ms, least_ms } if listened_ms < least_ms => Err(format!(
                "{node} is being marked lost by a leader that has waited only {listened_ms} ms; the minimum is \
                 {least_ms} ms"
            )),
            SimEvent::FrameSent { bytes, bytes_max, what } if bytes > bytes_max => {
                Err(format!("frame of {bytes} bytes exceeds the receiver's limit of {bytes_max}: {what}"))
            }
            _ => Ok(()),
        }
    }
}
