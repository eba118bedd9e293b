//! Apps with real PostgreSQL, MariaDB, Redis and memcached, in images that `scripts/stack-images` builds.

mod applied;
mod backups;
mod cancelled_dump;
mod documented;
mod interrupted;
mod point_in_time;
pub(crate) mod project;
mod restores;
mod role_settings;
mod sample_pipelines;
mod services;
mod sleeping;
mod sort_order;
mod tls_app;
mod tutorials;
mod verification;
mod web_postgres;
mod writer;
