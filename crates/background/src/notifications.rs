//! Sends notifications and the heartbeat: the I/O shell around [`problems::announcements`].
//!
//! | Module | Purpose |
//! |---|---|
//! | `destination` | The URLs of channels |
//! | `text` | Messages as text, within a service's limit |
//! | `signature` | The signatures of webhooks |
//! | `web`, `mail` | One attempt over HTTP or SMTP |
//! | `failure`, `status` | Why attempts fail, and when to try again |
//! | `sender` | The [`Sender`], which the tasks and the API's test messages share |
//! | `task`, `heartbeat` | The leader's tasks |

mod destination;
mod failure;
mod heartbeat;
mod mail;
mod sender;
mod signature;
mod status;
mod task;
mod text;
mod web;

pub use destination::{Destination, UrlError, WebAddress};
pub use failure::Failure;
pub use heartbeat::HeartbeatTask;
pub use sender::{Origin, Sender};
pub use signature::{generate_signing_secret, is_signing_secret};
pub use status::{Deliveries, Target};
pub use task::NotificationTask;
