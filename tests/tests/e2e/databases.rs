//! Apps with real PostgreSQL, MariaDB, Redis and memcached, in images that `scripts/stack-images` builds.

mod applied;
mod backups;
mod documented;
mod interrupted;
pub(crate) mod project;
mod restores;
mod services;
mod tutorials;
mod verification;
mod web_postgres;
mod writer;
