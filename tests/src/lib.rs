//! Whole-system tests: a deterministic simulation, its invariant checkers, and the injected bugs that validate them.
//!
//! | Module | Contents |
//! |---|---|
//! | [`sim`] | seeded simulation of servers, agents, Docker, users, network and disks |
//! | [`docker_conformance`] | conformance suite for the simulated and the real Docker daemon |
//! | [`check`] | invariant checkers |
//! | [`mutants`] | injected bugs that the checkers must detect |
//! | [`fuzz`] | fuzz targets |
//! | [`histories`] | linearizability checker for simulated and real clusters |

pub mod check;
pub mod docker_conformance;
pub mod fuzz;
pub mod histories;
pub mod mutants;
pub mod sim;
