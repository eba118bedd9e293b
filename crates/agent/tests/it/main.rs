//! Integration tests of the agent against real Docker and Consul, and against a faulty mock daemon.

mod common;
mod consul;
mod diagnostics;
mod docker;
mod faulty_docker;
mod files;
mod health;
mod pods;
mod processes;
mod reconnect;
mod volumes;
