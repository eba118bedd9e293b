//! The servers of the control plane, and the settings that they share.

mod comparison;
mod gap;
mod member;
mod mute;
mod settings;

pub use comparison::Comparison;
pub use gap::Gap;
pub use member::is_default;
pub use member::{FORMAT_VERSION, MEMBERS_MAX, Member};
pub use mute::{MUTES_MAX, Mute, MutedProblem};
pub use settings::Settings;
