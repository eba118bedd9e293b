//! Interprets Docker events: which container exited, and why.
//!
//! Docker learns of exits and OOM kills separately, and on a busy host the exit sometimes comes first. It then reports
//! `OOMKilled: false` permanently, and only the late event has the real cause. So when a container is killed for no
//! known reason, the agent briefly waits for that event.

use super::convert::role;
use super::spec::{LABEL_INSTANCE, LABEL_OFFLINE};
use agent_core::{ContainerRole, Exit, Input};
use bollard::models::EventMessage;
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// The event types to subscribe to.
pub(super) const EVENTS: [&str; 4] = ["die", "destroy", "oom", "kill"];

/// The exit code of a process killed by `SIGKILL`.
const KILLED: i64 = 137;

/// How long to wait for a late OOM event. Delays of 100 ms have been observed.
const OOM_EVENT_TIMEOUT: Duration = Duration::from_millis(500);

/// Why a container's processes were killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KillReason {
    /// The kernel's OOM killer.
    OutOfMemory,
    /// A kill request to Docker, or no event arrived in time.
    Other,
}

/// Kill reasons by container ID. A container is never started twice.
#[derive(Debug, Default)]
pub(super) struct EventInterpreter {
    reasons: watch::Sender<HashMap<String, KillReason>>,
}

impl EventInterpreter {
    /// Converts an event to an input for the agent. A fully explained exit of an app's container is reported directly.
    /// Other events, including exits in pods, trigger an inspection.
    pub(super) fn interpret(&self, event: EventMessage) -> Option<Input> {
        let actor = event.actor?;
        let (id, attributes) = (actor.id.unwrap_or_default(), actor.attributes?);
        let instance = attributes.get(LABEL_INSTANCE)?.parse().ok()?;
        if attributes.contains_key(LABEL_OFFLINE) {
            return None;
        }
        let number = |name| attributes.get(name).and_then(|it| it.parse::<i64>().ok());
        let (is_sole, reason) = (role(&attributes) == ContainerRole::Sole, self.reasons.borrow().get(&id).copied());
        match (event.action.as_deref(), number("exitCode")) {
            (Some("oom"), _) => {
                self.reasons.send_modify(|it| _ = it.insert(id, KillReason::OutOfMemory));
                None
            }
            (Some("kill"), _) => {
                if number("signal") == Some(9) {
                    self.stop_waiting(id);
                }
                None
            }
            (Some("die"), Some(code)) if is_sole && (code != KILLED || reason.is_some()) => {
                let out_of_memory = reason == Some(KillReason::OutOfMemory);
                Some(Input::Died { instance, exit: Exit { code: Some(code), out_of_memory, ..Exit::default() } })
            }
            (action, _) => {
                if action == Some("destroy") {
                    self.reasons.send_modify(|it| _ = it.remove(&id));
                }
                Some(Input::Hint { instance })
            }
        }
    }

    /// Sets the OOM flag of an inspected exit from events, waiting up to [`OOM_EVENT_TIMEOUT`].
    pub(super) async fn complete(&self, id: &str, exit: &mut Exit) {
        if exit.code != Some(KILLED) || exit.out_of_memory {
            return;
        }
        let mut reasons = self.reasons.subscribe();
        if timeout(OOM_EVENT_TIMEOUT, reasons.wait_for(|it| it.contains_key(id))).await.is_err() {
            // Do not wait again on the next inspection.
            self.stop_waiting(id.to_owned());
        }
        exit.out_of_memory = reasons.borrow().get(id) == Some(&KillReason::OutOfMemory);
    }

    /// Clears all reasons, because removals during a disconnect are never reported.
    pub(super) fn reset(&self) {
        self.reasons.send_modify(HashMap::clear);
    }

    /// Records that no further reason is expected.
    fn stop_waiting(&self, id: String) {
        self.reasons.send_modify(|it| _ = it.entry(id).or_insert(KillReason::Other));
    }
}

#[cfg(test)]
mod tests {
    use super::super::spec::{LABEL_CONTAINER, LABEL_POD};
    use super::*;
    use futures::FutureExt;
    use model::{ClusterId, InstanceId};

    fn instance() -> InstanceId {
        InstanceId::derive(ClusterId(1), 1, 1)
    }

    fn event(id: &str, action: &str, more: &[(&str, &str)]) -> EventMessage {
        let instance = instance().to_string();
        let attributes = more.iter().copied().chain([(LABEL_INSTANCE, instance.as_str())]);
        serde_json::from_value(serde_json::json!({
            "Action": action,
            "Actor": { "ID": id, "Attributes": attributes.collect::<HashMap<_, _>>() },
        }))
        .unwrap()
    }

    fn exit(code: i64, out_of_memory: bool) -> Exit {
        Exit { code: Some(code), out_of_memory, ..Exit::default() }
    }

    #[test]
    fn reports_exit_code_and_oom() {
        let died = |code, out_of_memory| Some(Input::Died { instance: instance(), exit: exit(code, out_of_memory) });
        let heard = EventInterpreter::default();
        assert_eq!(heard.interpret(event("a", "die", &[("exitCode", "3")])), died(3, false));
        assert_eq!(heard.interpret(event("b", "oom", &[])), None, "the exit event follows");
        assert_eq!(heard.interpret(event("b", "die", &[("exitCode", "137")])), died(137, true));
        assert_eq!(heard.interpret(event("c", "kill", &[("signal", "9")])), None);
        assert_eq!(
            heard.interpret(event("c", "die", &[("exitCode", "137")])),
            died(137, false),
            "the OOM event applies to one container only"
        );
        for id in ["a", "b", "c"] {
            heard.interpret(event(id, "destroy", &[]));
        }
        assert!(heard.reasons.borrow().is_empty());
    }

    #[test]
    fn other_events_trigger_inspection() {
        let hint = Some(Input::Hint { instance: instance() });
        let heard = EventInterpreter::default();
        assert_eq!(heard.interpret(event("a", "destroy", &[])), hint);
        assert_eq!(heard.interpret(event("a", "die", &[])), hint, "the exit code is missing");
        assert_eq!(heard.interpret(event("a", "kill", &[("signal", "15")])), None);
        assert_eq!(heard.interpret(event("a", "die", &[("exitCode", "137")])), hint, "the kill reason is unknown");
        for pods in [(LABEL_CONTAINER, "log"), (LABEL_POD, "web,log")] {
            assert_eq!(heard.interpret(event("b", "die", &[pods, ("exitCode", "3")])), hint, "{pods:?}");
        }
        let strange: EventMessage = serde_json::from_str(r#"{"Action": "die"}"#).unwrap();
        assert_eq!(heard.interpret(strange), None);
    }

    #[tokio::test(start_paused = true)]
    async fn waits_for_oom_event_after_exit() {
        let (heard, mut seen) = (EventInterpreter::default(), exit(137, false));
        let late = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            heard.interpret(event("a", "oom", &[]));
        };
        tokio::join!(heard.complete("a", &mut seen), late);
        assert_eq!(seen, exit(137, true));
    }

    #[tokio::test(start_paused = true)]
    async fn waits_only_once_for_a_missing_event() {
        let (heard, mut seen) = (EventInterpreter::default(), exit(137, false));
        heard.complete("a", &mut seen).await;
        assert_eq!(heard.complete("a", &mut seen).now_or_never(), Some(()));
        assert_eq!(seen, exit(137, false));
        assert_eq!(heard.complete("b", &mut exit(3, false)).now_or_never(), Some(()), "this container was not killed");
    }
}
