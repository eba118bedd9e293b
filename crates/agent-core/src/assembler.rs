//! Reassembles the initial assignment set of a connection, which may span several messages.
//!
//! Treating a partial set as complete would turn all other instances into orphans.

use super::Input;
use model::InstanceId;
use model::protocol::Assignment;

/// Collects the assignment messages of one connection. Create a new one per connection.
#[derive(Clone, Debug, Default)]
pub struct AssignmentAssembler {
    /// The initial set is complete.
    complete: bool,
    /// The generation of the parts so far.
    pending_generation: Option<u64>,
    assignments: Vec<Assignment>,
    forget: Vec<InstanceId>,
    destroy: Vec<InstanceId>,
}

impl AssignmentAssembler {
    /// Adds a [`model::protocol::ToAgent::Assign`] message. Returns the agent's input once the set is complete.
    pub fn push(
        &mut self,
        generation: u64,
        assignments: Vec<Assignment>,
        forget: Vec<InstanceId>,
        destroy: Vec<InstanceId>,
        more: bool,
    ) -> Option<Input> {
        if self.complete {
            return Some(Input::Assigned { generation, assignments, forget, destroy, complete: false });
        }
        if self.pending_generation.is_some_and(|it| it != generation) {
            // Parts from different generations would form an inconsistent set.
            *self = Self::default();
        }
        self.pending_generation = Some(generation);
        self.assignments.extend(assignments);
        self.forget.extend(forget);
        self.destroy.extend(destroy);
        if more {
            return None;
        }
        let Self { assignments, forget, destroy, .. } = std::mem::take(self);
        self.complete = true;
        Some(Input::Assigned { generation, assignments, forget, destroy, complete: true })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;
    use model::testing;

    fn instance(n: u32) -> InstanceId {
        InstanceId::derive(ClusterId(0xabc), 1, n)
    }

    fn part(parts: &mut AssignmentAssembler, generation: u64, n: u32, more: bool) -> Option<(Vec<InstanceId>, bool)> {
        match parts.push(
            generation,
            vec![testing::assignment(instance(n), testing::app("/web", 0))],
            vec![],
            vec![],
            more,
        )? {
            Input::Assigned { assignments, complete, .. } => {
                Some((assignments.iter().map(|it| it.instance).collect(), complete))
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn withholds_initial_set_until_complete() {
        let mut parts = AssignmentAssembler::default();
        assert_eq!(part(&mut parts, 5, 1, true), None);
        assert_eq!(part(&mut parts, 5, 2, true), None);
        assert_eq!(part(&mut parts, 5, 3, false), Some((vec![instance(1), instance(2), instance(3)], true)));
        assert_eq!(part(&mut parts, 6, 4, false), Some((vec![instance(4)], false)), "later messages are incremental");
    }

    #[test]
    fn discards_parts_of_older_generation() {
        let mut parts = AssignmentAssembler::default();
        assert_eq!(part(&mut parts, 5, 1, true), None);
        assert_eq!(part(&mut parts, 6, 2, true), None);
        assert_eq!(part(&mut parts, 6, 3, false), Some((vec![instance(2), instance(3)], true)));
    }
}
