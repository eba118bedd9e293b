//! The messages between servers and agents.

mod bounds;
mod messages;
mod needed_images;
mod pace;
mod parameters;
mod print;
mod question;
mod secrets;

pub use bounds::{bound_evidence, bound_observation, bound_observations, bound_text, weight};
pub use messages::{Assignment, FromAgent, Observation, PROTOCOL, Seen, ToAgent};
pub use pace::{Pace, SLACK_MS};
pub use parameters::{
    PARAMETERS, PIDS_MAX, ParameterError, bytes, check_parameter, device, parameter_allowed, publish, ulimit,
};
pub use print::task_id;
pub use question::{
    DataAnswer, DataQuery, DataState, ExecQuery, FromExec, ImageAnswer, ImageQuery, InstanceUse, LogAnswer, LogFrom,
    LogLines, LogPlace, LogQuery, LogSkipped, LogSource, LoggedLine, MEASURED_EVERY_MS, MEASUREMENTS_KEPT,
    OrphanAnswer, Question, Remembered, StatsAnswer, StatsQuery, TakeData, TerminalSize, ToExec, Usage,
    is_container_name,
};
pub use secrets::{Secrets, hand_over};

pub use needed_images::{NEEDED_IMAGES_TICKET, NeededImagesRequest};
