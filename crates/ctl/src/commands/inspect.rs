//! Commands that show what the cluster is doing.

pub(crate) mod cost;
pub(crate) mod cp;
pub(crate) mod doctor;
pub(crate) mod events;
pub(crate) mod exec;
pub(crate) mod explain;
pub(crate) mod logs;
pub(crate) mod open;
pub(crate) mod operation;
pub(crate) mod port_forward;
pub(crate) mod problem;
pub(crate) mod recommend;
pub(crate) mod runbook;
pub(crate) mod status;
pub(crate) mod top;
mod tunnel;
