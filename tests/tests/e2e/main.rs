//! End-to-end tests with the real binary, Docker, Consul, Prometheus and the Python Marathon client.
//!
//! [`harness`] starts, queries and cleans up clusters. Each other module tests one feature.
//!
//! Every test has its own cluster on free loopback ports and removes that cluster's containers. A test whose tools are
//! missing is skipped with a message, or fails in CI.

mod age;
mod autoscaling;
mod backups;
mod bad_input;
mod breaker;
mod browser;
mod canaries;
mod certificates;
mod cli;
mod clients;
mod compose;
mod containers;
mod cost;
mod data;
mod databases;
mod dependencies;
mod deploys;
mod dev_gateway;
mod directories;
mod discovery;
mod docker_conformance;
mod draining;
mod events;
mod exec;
mod failures;
mod harness;
mod identity;
mod images;
mod jobs;
mod lab;
mod lifecycle;
mod locks;
mod log_shipping;
mod login;
mod logs;
mod metrics_reference;
mod min_healthy_time;
mod monitoring;
mod node_builds;
mod notifications;
mod perf;
mod pipeline;
mod previews;
mod problem_views;
mod releases;
mod replacing;
mod residents;
mod restart;
mod rolling;
mod route_auth;
mod route_options;
mod secrets;
mod servers;
mod service_names;
mod stats;
mod tls;
mod tokens;
mod upgrade;
mod volumes;
