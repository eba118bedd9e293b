//! The agent on a real engine and a real Consul, and before engines that lie.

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
