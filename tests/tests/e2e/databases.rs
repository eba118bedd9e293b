//! Apps with real PostgreSQL, MariaDB and Redis, in images that `scripts/stack-images` builds.

mod documented;
mod interrupted;
mod project;
mod tutorials;
mod web_postgres;
mod writer;
