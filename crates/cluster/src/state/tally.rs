//! What there is of an app, counted.

use super::State;
use model::{App, Goal, Health};

/// What there is of an app, counted. What has ended is not there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Those that shall run, of what the app is brought to.
    pub new: Part,
    /// Those that shall run, of anything else.
    pub old: Part,
    /// Those that shall end.
    pub ending: Part,
}

/// Some of an app's instances, counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Part {
    /// On their way: their containers do not run yet.
    pub staged: u32,
    /// Their containers run.
    pub running: u32,
    /// Those of them that serve: healthy, where there are health checks.
    pub serving: u32,
    /// Those of them that fail their health checks.
    pub unhealthy: u32,
    /// On nodes that are lost: nobody knows how they are.
    pub lost: u32,
}

impl Part {
    /// All of them.
    pub const fn len(&self) -> u32 {
        self.staged + self.running + self.lost
    }

    /// Whether there are none.
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl State {
    /// Counts what there is of an app; it takes as long as there are kinds of instances, not instances.
    pub fn tally(&self, app: &App) -> Tally {
        let mut tally = Tally::default();
        for (_, members, one) in self.kinds(&app.id).filter(|it| !it.2.has_ended()) {
            let part = match (one.goal, app.is_current(one)) {
                (Goal::Run, true) => &mut tally.new,
                (Goal::Run, false) => &mut tally.old,
                (Goal::Stop(_), _) => &mut tally.ending,
            };
            let n = members.ids().len() as u32;
            if self.is_unreachable(one) {
                part.lost += n;
            } else if !one.is_running() {
                part.staged += n;
            } else {
                part.running += n;
                if app.is_served_by(one) {
                    part.serving += n;
                } else if matches!(one.health, Health::Unhealthy | Health::Failed) {
                    part.unhealthy += n;
                }
            }
        }
        tally
    }

    /// Whether as many instances serve as shall; while a deployment replaces them only new ones count.
    pub(crate) fn is_whole(&self, app: &App) -> bool {
        let Tally { new, old, .. } = self.tally(app);
        new.serving + if app.is_turning() { 0 } else { old.serving } >= app.n_wanted()
    }
}
