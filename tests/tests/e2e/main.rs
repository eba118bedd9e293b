//! The whole, as its users meet it: the real program, the real Docker engine, real Consul, Prometheus and the client
//! that Marathon's users have.
//!
//! | read | to learn |
//! |---|---|
//! | [`harness`] | how a test starts a cluster, asks it, waits for it and cleans up after it |
//! | the other modules | what is promised, one part of it each |
//!
//! Each test has a cluster of its own on free ports of the loopback, and removes that cluster's containers. What a
//! machine lacks skips the tests that need it, and says so; with `EKIDEN_E2E=require` it fails them.

mod backups;
mod bad_days;
mod bad_input;
mod browser;
mod clients;
mod containers;
mod data;
mod databases;
mod demo_path;
mod deploys;
mod discovery;
mod draining;
mod engines;
mod events;
mod exec;
mod harness;
mod identity;
mod images;
mod jobs;
mod lab;
mod layers;
mod living;
mod locks;
mod login;
mod logs;
mod members;
mod monitoring;
mod perf;
mod previews;
mod releases;
mod residents;
mod restart;
mod rolling;
mod secrets;
mod secure;
mod shipping;
mod silent;
mod upgrade;
mod users;
mod verbs;
mod volumes;
mod watching;
mod whole_way;
