//! Decides which notifications each channel receives (`docs/explanation/design/notifications.md`).
//!
//! | Module | Purpose |
//! |---|---|
//! | `facts` | What the state adds to the list: failing jobs, failed deployments and failovers |
//! | `view` | The problems that one channel is interested in |
//! | `incidents` | Which problems are one incident, and when it begins and ends |
//! | `announcer` | The [`Announcer`], which combines these into the next change of a ledger |
//! | `wording` | The sentences of an event |

mod announcer;
mod facts;
mod incidents;
mod view;
mod wording;

#[cfg(test)]
mod tests;

pub use announcer::Announcer;
pub use facts::Facts;
pub use view::View;
