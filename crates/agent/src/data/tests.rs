//! Tests of archives, dump commands and the snapshot store.

mod archives;
mod commands;
mod stores;
