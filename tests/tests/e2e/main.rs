//! End-to-end tests with the real binary, Docker, Consul, Prometheus and the Python Marathon client.
//!
//! [`harness`] starts, queries and cleans up clusters. Each other module tests one feature.
//!
//! Every test has its own cluster on free loopback ports and removes that cluster's containers. A test whose tools are
//! missing is skipped with a message, or fails with `EKIDEN_E2E=require`.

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
