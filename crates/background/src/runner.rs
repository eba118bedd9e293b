//! Runs tasks at their intervals, on every server or only while this server is the leader.

use control::ControlPlane;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The servers that run a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunsOn {
    Leader,
    EveryServer,
}

/// A piece of periodic work.
pub trait Task: Send + 'static {
    const RUNS_ON: RunsOn;

    /// The pause between the end of one run and the start of the next.
    const INTERVAL: Duration;

    /// Does the work that is due, and logs its own failures. A run continues if this server loses leadership, so it
    /// must read the state linearizably before a step that only the leader may take.
    fn run(&mut self) -> impl Future<Output = ()> + Send;

    /// Forgets what the task learned in a leader term that has ended, since another leader may have acted.
    fn reset(&mut self) {}
}

/// A task and the leader term in which it last ran.
#[derive(Debug)]
pub struct Scheduled<T> {
    task: T,
    term: Option<u64>,
}

impl<T: Task> Scheduled<T> {
    pub const fn new(task: T) -> Self {
        Self { task, term: None }
    }

    /// Runs the task once if this server should. `term` is the term in which this server leads, if it does.
    pub async fn tick(&mut self, term: Option<u64>) {
        if T::RUNS_ON == RunsOn::Leader {
            let previous = std::mem::replace(&mut self.term, term);
            if previous.is_some() && previous != term {
                self.task.reset();
            }
            if term.is_none() {
                return;
            }
        }
        self.task.run().await;
    }
}

/// Drives each task on its own, so that a slow one delays no other. Dropping it stops them.
#[must_use = "the tasks stop when the runner is dropped"]
pub struct Runner {
    control: Arc<dyn ControlPlane>,
    tasks: JoinSet<()>,
}

impl Runner {
    pub fn new(control: Arc<dyn ControlPlane>) -> Self {
        Self { control, tasks: JoinSet::new() }
    }

    pub fn spawn<T: Task>(&mut self, task: T) {
        let control = Arc::clone(&self.control);
        let mut scheduled = Scheduled::new(task);
        self.tasks.spawn(async move {
            loop {
                scheduled.tick(control.leader_term()).await;
                tokio::time::sleep(T::INTERVAL).await;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records its calls.
    #[derive(Default)]
    struct Probe<const LEADER_ONLY: bool>(Vec<&'static str>);

    impl<const LEADER_ONLY: bool> Task for Probe<LEADER_ONLY> {
        const RUNS_ON: RunsOn = if LEADER_ONLY { RunsOn::Leader } else { RunsOn::EveryServer };
        const INTERVAL: Duration = Duration::ZERO;

        async fn run(&mut self) {
            self.0.push("run");
        }

        fn reset(&mut self) {
            self.0.push("reset");
        }
    }

    async fn calls<const LEADER_ONLY: bool>(terms: &[Option<u64>]) -> Vec<&'static str> {
        let mut scheduled = Scheduled::new(Probe::<LEADER_ONLY>::default());
        for term in terms {
            scheduled.tick(*term).await;
        }
        scheduled.task.0
    }

    #[tokio::test]
    async fn leader_task_runs_only_while_leading_and_forgets_each_term() {
        assert!(calls::<true>(&[None, None]).await.is_empty());
        assert_eq!(calls::<true>(&[Some(1), Some(1), None, None, Some(3)]).await, ["run", "run", "reset", "run"]);
        assert_eq!(calls::<true>(&[Some(1), Some(3)]).await, ["run", "reset", "run"], "re-elected between two runs");
    }

    #[tokio::test]
    async fn task_of_every_server_ignores_leadership() {
        assert_eq!(calls::<false>(&[None, Some(1), Some(3), None]).await, ["run"; 4]);
    }
}
