//! The HTTP API: the Marathon-compatible `/v2` and the native `/v3`.
//!
//! Handlers parse requests with [`wire`], submit commands through [`control::ControlPlane`], and make no scheduling
//! decisions. Each feature module declares its routes in its own `routes.rs`. Periodic work is in [`background`].
//!
//! | Feature | Routes |
//! |---|---|
//! | `apps` | Apps, pods, groups and instances |
//! | `deployments` | Deployments, dry runs and locks |
//! | `operations` | The long-running changes of every kind |
//! | `delivery` | Releases, environments and performance reports |
//! | `conversions` | App files, converted for the web UI |
//! | `ingress` | Apps' public routes, gateways and the Traefik feed |
//! | `nodes` | Cordons, drains, rebalancing and orphans |
//! | `servers` | Membership, leadership, backups and log levels |
//! | `storage` | Volumes, data snapshots and imports |
//! | `uploads` | Images that are uploaded instead of pushed to a registry |
//! | `certificates` | The certificates of apps' routes |
//! | `secrets` | Secrets and run policies |
//! | `observability` | Events, logs, resource usage and exec |
//! | `problem_list` | Problems, their mutes and their runbooks |
//! | `cost` | Costs and budgets |
//! | `auth` | Tokens, sessions and the audit log; also authorizes every request |
//!
//! | Module | Purpose |
//! |---|---|
//! | [`server`] | The accept loop and connection limits |
//! | [`route`], [`router`] | Route declarations, dispatch and the OpenAPI document |
//! | [`transport`] | Requests, responses, errors, forwarding to the leader and the web UI's files |
//! | `context`, `scoped` | The handlers' state ([`Api`]), and the control plane restricted to a token's scope |
//! | [`shared`] | Caches, metrics, the audit log and other long-lived services |
//! | `preview_jobs` | Checks the jobs of previews against secrets' values |
//! | `route_auth` | Checks the authentication of routes against secrets' values and the server's configuration |
//! | [`login`], `images` | The OIDC client, and resolving image tags to digests |

mod apps;
mod auth;
mod certificates;
mod context;
mod conversions;
mod cost;
mod delivery;
mod deployments;
mod images;
mod ingress;
pub mod login;
mod nodes;
mod observability;
mod operations;
mod preview_jobs;
mod problem_list;
pub mod route;
mod route_auth;
pub mod router;
mod scoped;
mod secrets;
mod servers;
pub mod shared;
mod storage;
pub mod transport;
mod uploads;

pub mod server;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

pub use auth::local_token::LocalTokenError;
pub use context::{Api, Config, ConsulUse};
