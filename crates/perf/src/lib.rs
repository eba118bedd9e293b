//! Detects performance regressions by comparing runs of a build (the child) with its baseline (the parent).
//!
//! | Module | Contents |
//! |---|---|
//! | [`reading`] | One run's value for a metric, and the output line that reports it |
//! | [`measured`] | Blocks of runs and series of blocks |
//! | [`gate`] | Verdicts, and whether more blocks are needed |
//! | [`calibration`] | The smallest detectable change on a host |
//! | [`report`] | Report formats |
//!
//! This crate runs nothing and reads no clock; the caller supplies the measurements.
//! `docs/how-to/performance-gates.md` explains the statistics.

pub mod calibration;
pub mod gate;
pub mod measured;
pub mod reading;
pub mod report;
mod statistics;
