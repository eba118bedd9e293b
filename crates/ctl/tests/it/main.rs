//! CLI tests that check the complete stdout, stderr and exit code of each command.

mod all_commands;
mod apps;
mod cluster;
mod contexts;
mod delivery;
mod deploying;
mod events;
mod exit_codes;
mod fake;
mod hosts;
mod login;
mod no_effect;
mod operations;
mod output;
mod problems;
mod right_sizing;
mod runbook;
mod secrets_file;
mod short_names;
mod snapshots;
mod status;
