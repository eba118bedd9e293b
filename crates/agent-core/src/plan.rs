//! The agent's decision table for one container.
//!
//! | desired | absent | created | running | exited |
//! |---|---|---|---|---|
//! | run, not started yet | start | start | – | save, remove |
//! | run, started or exited | – | save, remove | – | save |
//! | stop | – | save, remove | stop | save, remove |
//!
//! "Save" stores the diagnostics of a container that ran, and always precedes removal. The agent does nothing while a
//! container's state is unknown. Only an explicit stop ends a running container. One that exited on its own stays, with
//! its logs, until the cluster requests its removal.
//!
//! A pod is treated as a unit. If one container exits, the others are stopped regardless of the desired state. If one
//! was never created, the others are removed.

use model::{Termination, TerminationKind, signal};

/// The desired state of an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DesiredState {
    /// It should be running.
    Run {
        /// It has already run or exited, so it must not be started.
        has_run: bool,
    },
    /// It should be stopped and its container removed.
    Stop,
}

/// The observed state of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Container {
    /// No container has this name.
    Absent,
    /// Created but never started.
    Created,
    /// Running.
    Running {
        /// The container's IP address, if any.
        ip: Option<String>,
        /// The container's IPv6 address, if any.
        ipv6: Option<String>,
    },
    /// Exited.
    Exited(Exit),
}

/// A container's exit status as reported by Docker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exit {
    /// The exit code.
    pub code: Option<i64>,
    /// The kernel's OOM killer ended it.
    pub out_of_memory: bool,
    /// Docker's error message, usually empty.
    pub error: String,
    /// The first container of a pod to exit. Empty for an app.
    pub container: String,
    /// Other containers of the pod are still running and must be stopped.
    pub others_running: bool,
}

/// The next action on a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerAction {
    /// It is in the desired state, or its state is unknown.
    Nothing,
    /// Create and start it.
    Start,
    /// Stop it gracefully.
    Stop,
    /// Save its diagnostics.
    SaveDiagnostics,
    /// Remove it.
    Remove,
}

/// Chooses the next action. `container` is `None` if the state is unknown, which never causes an action. `kept` is true
/// if the diagnostics are saved or the container never ran.
pub const fn next(wanted: DesiredState, container: Option<&Container>, kept: bool) -> ContainerAction {
    let Some(container) = container else { return ContainerAction::Nothing };
    match (wanted, container) {
        (DesiredState::Run { has_run: false }, Container::Absent | Container::Created) => ContainerAction::Start,
        (DesiredState::Run { has_run: true } | DesiredState::Stop, Container::Created)
        | (_, Container::Exited(Exit { others_running: false, .. }))
            if !kept =>
        {
            ContainerAction::SaveDiagnostics
        }
        // Clean up the container left by a failed start.
        (_, Container::Created)
        | (
            DesiredState::Stop | DesiredState::Run { has_run: false },
            Container::Exited(Exit { others_running: false, .. }),
        ) => ContainerAction::Remove,
        (DesiredState::Stop, Container::Running { .. }) | (_, Container::Exited(Exit { others_running: true, .. })) => {
            ContainerAction::Stop
        }
        (DesiredState::Run { .. }, Container::Running { .. } | Container::Exited(_)) | (_, Container::Absent) => {
            ContainerAction::Nothing
        }
    }
}

/// Classifies an exit. `stopped` is true if the agent stopped the container.
pub fn classify_exit(exit: &Exit, stopped: bool) -> Termination {
    let (kind, mut message) = match exit.code {
        _ if stopped => (TerminationKind::Killed, "stopped by Ekiden".to_owned()),
        _ if exit.out_of_memory => {
            (TerminationKind::OutOfMemory, "killed by the kernel: the container exceeded its memory limit".to_owned())
        }
        Some(0) => (TerminationKind::Finished, "exited with code 0".to_owned()),
        Some(code) => (TerminationKind::Failed, format!("exited with code {code}{}", exit_code_hint(code))),
        None => (TerminationKind::Failed, "exited with unknown status".to_owned()),
    };
    if !stopped && !exit.container.is_empty() {
        message = format!("container {}: {message}", exit.container);
    }
    if !exit.error.is_empty() {
        message = format!("{message}: {}", exit.error);
    }
    Termination { kind, exit_code: exit.code, message }
}

/// Describes the conventional meaning of an exit code.
fn exit_code_hint(code: i64) -> String {
    match (code, signal(code)) {
        (126, _) => " (the command cannot be executed)".to_owned(),
        (127, _) => " (the command was not found)".to_owned(),
        (_, Some(signal)) => format!(" (signal {signal})"),
        (_, None) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_decision_table() {
        use ContainerAction::{Nothing, Remove, SaveDiagnostics, Start, Stop};
        let running = Container::Running { ip: None, ipv6: None };
        let exited = Container::Exited(Exit::default());
        let containers = [None, Some(&Container::Absent), Some(&Container::Created), Some(&running), Some(&exited)];
        for (wanted, kept, expect) in [
            (DesiredState::Run { has_run: false }, false, [Nothing, Start, Start, Nothing, SaveDiagnostics]),
            (DesiredState::Run { has_run: true }, false, [Nothing, Nothing, SaveDiagnostics, Nothing, SaveDiagnostics]),
            (DesiredState::Stop, false, [Nothing, Nothing, SaveDiagnostics, Stop, SaveDiagnostics]),
            (DesiredState::Run { has_run: false }, true, [Nothing, Start, Start, Nothing, Remove]),
            (DesiredState::Run { has_run: true }, true, [Nothing, Nothing, Remove, Nothing, Nothing]),
            (DesiredState::Stop, true, [Nothing, Nothing, Remove, Stop, Remove]),
        ] {
            assert_eq!(containers.map(|it| next(wanted, it, kept)), expect, "{wanted:?}, kept: {kept}");
        }
    }

    #[test]
    fn stops_pod_when_one_container_exits() {
        let exit = Exit { code: Some(3), container: "log".into(), others_running: true, ..Exit::default() };
        let pod = Container::Exited(exit.clone());
        for wanted in [DesiredState::Run { has_run: false }, DesiredState::Run { has_run: true }, DesiredState::Stop] {
            assert_eq!(next(wanted, Some(&pod), false), ContainerAction::Stop, "{wanted:?}");
        }
        assert_eq!(classify_exit(&exit, false).message, "container log: exited with code 3");
        assert_eq!(classify_exit(&exit, true).message, "stopped by Ekiden");
    }

    #[test]
    fn describes_exits() {
        let exit = |code, out_of_memory| Exit { code, out_of_memory, ..Exit::default() };
        for (exit, stopped, kind, message) in [
            (exit(Some(0), false), false, TerminationKind::Finished, "exited with code 0"),
            (exit(Some(3), false), false, TerminationKind::Failed, "exited with code 3"),
            (exit(Some(137), false), false, TerminationKind::Failed, "exited with code 137 (signal KILL)"),
            (
                exit(Some(137), true),
                false,
                TerminationKind::OutOfMemory,
                "killed by the kernel: the container exceeded its memory limit",
            ),
            (exit(Some(143), false), true, TerminationKind::Killed, "stopped by Ekiden"),
            (exit(None, false), false, TerminationKind::Failed, "exited with unknown status"),
        ] {
            let end = classify_exit(&exit, stopped);
            assert_eq!((end.kind, end.message.as_str(), end.exit_code), (kind, message, exit.code));
        }
    }
}
