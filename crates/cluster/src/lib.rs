//! All decisions of Ekiden, pure.
//!
//! The cluster is a function: what is *wanted* (apps) and what is *seen* (reports of agents) go in as
//! [`Command`]s, [`State::apply`] moves the cluster one log entry forward, and [`plan()`] compares wanted with seen
//! and says what to do next. Nothing in here performs an effect, reads a clock, draws a random number or iterates in
//! an order that two members could disagree on; `clippy.toml` beside this crate and the workspace's tidy test hold
//! that.
//!
//! | read | to learn |
//! |---|---|
//! | [`model`] | the nouns: app, instance, node, deployment, constraint, health check |
//! | [`command`], [`event`] | what can be asked, what can happen |
//! | [`mod@apply`] | how an entry changes the state |
//! | [`mod@plan`], [`rollout`], [`place`] | what to launch, what to stop, and where |
//! | [`relief`] | who is not replaced at once |
//! | [`pattern`] | what LIKE and UNLIKE may say |
//! | [`status`] | how an app is, in one word |
//! | [`secrets`] | who has which secret, and which of its values |
//! | [`explain`] | why something waits |
//! | [`remedy`], [`rehearsal`] | what would help it, and what would become of a change |
//! | [`foresight`] | what a change would do |
//! | [`flow`] | how long changes take until customers have them |
//! | [`gain`], [`rebalancing`] | which instances are better off on other nodes |
//! | [`copies`] | what an environment has of its base |
//! | [`line`](mod@line) | whose turn it is to change what others held |
//! | [`restored`] | how a cluster comes back from a backup |
//! | [`adoption`] | how what it did not know then is managed again |
//! | [`agent`] | the agent's half: assignments to container operations |
//! | [`catalog`] | instances to Consul services |

pub mod command;
pub mod dry_run;
pub mod event;
pub mod scheduling;

pub mod apply;
pub mod state;

pub mod copies;
pub mod flow;
pub mod liveness;
mod rejected;
pub mod restored;
mod work;

#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use command::{
    Adopted, Adoption, Applied, Barred, Command, Entry, Expect, Guard, Misnamed, Order, Principal, Refusal, Rejected,
    Scaling, SharedService, Step, Terms, VolumeNotice,
};
pub use event::Event;
pub use model::*;
pub use scheduling::plan::{Agenda, Plan, plan};
pub use state::{LEAVE_AFTER_LABEL, MIN_LIVE_LABEL, Part, State, Tally};
