//! Checks that a container that ran is removed only after its diagnostics are saved, and that the diagnostics a failure
//! refers to exist.

use super::{Check, DockerAction, SimEvent};
use cluster::{InstanceId, NodeId};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Diagnostics {
    /// Containers that ran, by node and name.
    ran: BTreeSet<(NodeId, String)>,
    /// Containers whose diagnostics were saved since they last ran.
    kept: BTreeSet<(NodeId, String)>,
    /// Instances with saved diagnostics on any node.
    known: BTreeSet<InstanceId>,
}

impl Check for Diagnostics {
    fn name(&self) -> &'static str {
        "diagnostics"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Docker { node, did, .. } => {
                let it = |name: &str| ((*node).clone(), name.to_owned());
                match did {
                    // A disconnected agent restarts exited containers and may never learn that one ran again. The
                    // diagnostics of the earlier exit then count.
                    DockerAction::Started(_, id) if self.known.contains(id) => {}
                    DockerAction::Started(name, _) => {
                        self.ran.insert(it(name));
                        self.kept.remove(&it(name));
                    }
                    DockerAction::DiagnosticsSaved(name, id) => {
                        self.kept.insert(it(name));
                        self.known.insert(*id);
                    }
                    DockerAction::Removed(name, _) => {
                        let (ran, kept) = (self.ran.remove(&it(name)), self.kept.remove(&it(name)));
                        if ran && !kept {
                            return Err(format!("{node}: {name} was removed without saving its diagnostics"));
                        }
                    }
                    _ => {}
                }
            }
            SimEvent::Applied { first: true, taken, .. } => {
                let failures = taken.after.apps().filter_map(|it| it.last_failure.as_ref());
                for failure in failures {
                    if failure.evidence.is_some() && !self.known.contains(&failure.instance) {
                        return Err(format!(
                            "instance {} refers to diagnostics that were never saved",
                            failure.instance
                        ));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
