//! Generates the reference pages of the commands and the configuration files, and checks that they are current.

mod commands;
mod configuration;
mod pages;
