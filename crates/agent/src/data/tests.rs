//! Tests of archives, incremental snapshots, dump commands and the snapshot store.

mod archives;
mod buckets;
mod commands;
mod incremental;
mod stores;
mod volumes;
