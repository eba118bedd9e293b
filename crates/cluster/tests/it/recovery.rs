//! Recovery from lost nodes and lost servers, with the real state machine, planner and agents.

mod hosts;
mod lost_volumes;
mod rebuilds;
mod restores;
mod shared_volumes;
mod simulation;
