//! Shared helpers that start, query, wait for and clean up clusters.

pub(crate) mod app;
pub(crate) mod cluster;
pub(crate) mod consul;
pub(crate) mod docker;
pub(crate) mod ekiden;
pub(crate) mod http;
pub(crate) mod process;
pub(crate) mod stall;
pub(crate) mod tools;
pub(crate) mod wait;
pub(crate) mod world;

pub(crate) use app::{demo_app, web};
pub(crate) use cluster::Cluster;
pub(crate) use consul::Consul;
pub(crate) use ekiden::Dev;
pub(crate) use tools::{Tool, have};
pub(crate) use wait::{eventually, seconds};
