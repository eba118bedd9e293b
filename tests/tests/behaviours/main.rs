//! Marathon's behaviours, under the names of Marathon's own tests.
//!
//! Each inner module is a Marathon suite, and each test is one of its behaviours that applies without Mesos. The tests
//! use HTTP against an in-process, in-memory control plane and drive its clock and agents manually. Where Ekiden
//! differs on purpose, the test asserts Ekiden's behaviour and has a doc comment that starts with `Differs:`.

mod tree;
mod world;

mod deploying;
mod groups;
mod placing;
mod planning;
mod replacing;
mod running;
mod scaling;
mod servers;
mod units;
mod validating;
mod viewing;
