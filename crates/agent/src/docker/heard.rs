//! What the engine's events tell: that a container has ended, and why.
//!
//! The engine hears of a container's end and of its want of memory by two ways, and on a busy machine of the end first
//! now and then. It says `OOMKilled: false` for good then, and only the late event tells the truth. So where a container
//! was killed and nobody is known to have done it, the reason is waited for.

use super::seen::role;
use super::spec::LABEL_INSTANCE;
use agent_core::{Exit, Input, Role};
use bollard::models::EventMessage;
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// The events that are listened to.
pub(super) const EVENTS: [&str; 4] = ["die", "destroy", "oom", "kill"];

/// The exit code of a process that `SIGKILL` has ended.
const KILLED: i64 = 137;

/// So long a reason is waited for. It was seen to come a tenth of a second late.
const LATE_MAX: Duration = Duration::from_millis(500);

/// Why a container's processes were killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    /// The kernel had no more memory for them.
    Memory,
    /// The engine was asked to, or it has not told in time.
    Other,
}

/// What the engine's events told so far, by the containers' ids. No container is started twice.
#[derive(Debug, Default)]
pub(super) struct Heard {
    reasons: watch::Sender<HashMap<String, Reason>>,
}

impl Heard {
    /// What an event means to the agent. The end of an app's container is told whole where all is known of it; whatever
    /// else happens to a container is a reason to look, as is the end of one among a pod's.
    pub(super) fn means(&self, event: EventMessage) -> Option<Input> {
        let actor = event.actor?;
        let (id, attributes) = (actor.id.unwrap_or_default(), actor.attributes?);
        let instance = attributes.get(LABEL_INSTANCE)?.parse().ok()?;
        let number = |name| attributes.get(name).and_then(|it| it.parse::<i64>().ok());
        let (is_sole, reason) = (role(&attributes) == Role::Sole, self.reasons.borrow().get(&id).copied());
        match (event.action.as_deref(), number("exitCode")) {
            (Some("oom"), _) => {
                self.reasons.send_modify(|it| _ = it.insert(id, Reason::Memory));
                None
            }
            (Some("kill"), _) => {
                if number("signal") == Some(9) {
                    self.rest_with(id);
                }
                None
            }
            (Some("die"), Some(code)) if is_sole && (code != KILLED || reason.is_some()) => {
                let out_of_memory = reason == Some(Reason::Memory);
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

    /// Adds to what a look has shown of a container's end what the events tell of it, within [`LATE_MAX`].
    pub(super) async fn complete(&self, id: &str, exit: &mut Exit) {
        if exit.code != Some(KILLED) || exit.out_of_memory {
            return;
        }
        let mut reasons = self.reasons.subscribe();
        if timeout(LATE_MAX, reasons.wait_for(|it| it.contains_key(id))).await.is_err() {
            // The next look does not wait again.
            self.rest_with(id.to_owned());
        }
        exit.out_of_memory = reasons.borrow().get(id) == Some(&Reason::Memory);
    }

    /// Forgets all: which containers were removed while nobody listened is not told.
    pub(super) fn begin_anew(&self) {
        self.reasons.send_modify(HashMap::clear);
    }

    /// No further reason is waited for.
    fn rest_with(&self, id: String) {
        self.reasons.send_modify(|it| _ = it.entry(id).or_insert(Reason::Other));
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
    fn an_end_is_told_with_its_code_and_whether_memory_was_wanting() {
        let died = |code, out_of_memory| Some(Input::Died { instance: instance(), exit: exit(code, out_of_memory) });
        let heard = Heard::default();
        assert_eq!(heard.means(event("a", "die", &[("exitCode", "3")])), died(3, false));
        assert_eq!(heard.means(event("b", "oom", &[])), None, "the end follows");
        assert_eq!(heard.means(event("b", "die", &[("exitCode", "137")])), died(137, true));
        assert_eq!(heard.means(event("c", "kill", &[("signal", "9")])), None);
        assert_eq!(heard.means(event("c", "die", &[("exitCode", "137")])), died(137, false), "it is told of one end");
        for id in ["a", "b", "c"] {
            heard.means(event(id, "destroy", &[]));
        }
        assert!(heard.reasons.borrow().is_empty());
    }

    #[test]
    fn whatever_else_happens_is_a_reason_to_look() {
        let hint = Some(Input::Hint { instance: instance() });
        let heard = Heard::default();
        assert_eq!(heard.means(event("a", "destroy", &[])), hint);
        assert_eq!(heard.means(event("a", "die", &[])), hint, "it does not say how");
        assert_eq!(heard.means(event("a", "kill", &[("signal", "15")])), None);
        assert_eq!(heard.means(event("a", "die", &[("exitCode", "137")])), hint, "it does not say why");
        for pods in [(LABEL_CONTAINER, "log"), (LABEL_POD, "web,log")] {
            assert_eq!(heard.means(event("b", "die", &[pods, ("exitCode", "3")])), hint, "{pods:?}");
        }
        let strange: EventMessage = serde_json::from_str(r#"{"Action": "die"}"#).unwrap();
        assert_eq!(heard.means(strange), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_want_of_memory_that_is_told_after_the_end_is_waited_for() {
        let (heard, mut seen) = (Heard::default(), exit(137, false));
        let late = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            heard.means(event("a", "oom", &[]));
        };
        tokio::join!(heard.complete("a", &mut seen), late);
        assert_eq!(seen, exit(137, true));
    }

    #[tokio::test(start_paused = true)]
    async fn a_reason_that_never_comes_is_waited_for_once() {
        let (heard, mut seen) = (Heard::default(), exit(137, false));
        heard.complete("a", &mut seen).await;
        assert_eq!(heard.complete("a", &mut seen).now_or_never(), Some(()));
        assert_eq!(seen, exit(137, false));
        assert_eq!(heard.complete("b", &mut exit(3, false)).now_or_never(), Some(()), "nobody has killed that one");
    }
}
