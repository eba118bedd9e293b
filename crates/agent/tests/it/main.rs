//! Integration tests of the agent against real Docker and Consul, and against a faulty mock daemon.

mod common;
mod consul;
mod docker;
mod evidence;
mod health;
mod hostile;
mod line;
mod pods;
mod processes;
mod volumes;
