//! The `--config` and `--data-dir` flags of the commands that work on a local data directory.

use super::{ServerArgs, Violations, read};
use std::path::PathBuf;

/// Selects a server's data directory.
#[derive(Debug, clap::Args)]
pub(crate) struct ServerDir {
    /// Read the data directory and other settings from the server's configuration file
    #[arg(short, long, env = "EKIDEN_CONFIG", value_name = "FILE", global = true)]
    config: Option<PathBuf>,
    /// The server's data directory [default: data_dir in --config, or /var/lib/ekiden/server]
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR", global = true)]
    data_dir: Option<PathBuf>,
}

/// Selects an agent's data directory.
#[derive(Debug, clap::Args)]
pub(crate) struct AgentDir {
    /// Read the data directory from the agent's configuration file
    #[arg(short, long, env = "EKIDEN_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// The agent's data directory [default: data_dir in --config, or /var/lib/ekiden/agent]
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

impl ServerDir {
    /// Returns the server's settings: the file's, with the flags applied.
    pub(crate) fn settings(&self) -> Result<ServerArgs, Violations> {
        ServerArgs { config: self.config.clone(), data_dir: self.data_dir.clone(), ..ServerArgs::default() }.with_file()
    }

    /// Returns the data directory.
    pub(crate) fn path(&self) -> Result<PathBuf, Violations> {
        Ok(self.settings()?.data_dir.unwrap_or_else(|| "/var/lib/ekiden/server".into()))
    }

    /// Returns the command that starts the server.
    pub(crate) fn start_command(&self) -> String {
        start_command("server", self.config.as_ref())
    }
}

impl AgentDir {
    /// Returns the data directory.
    pub(crate) fn path(&self) -> Result<PathBuf, Violations> {
        let file = self.config.as_deref().map(read::<agent::Args>).transpose()?.and_then(|it| it.data_dir);
        Ok(self.data_dir.clone().or(file).unwrap_or_else(|| "/var/lib/ekiden/agent".into()))
    }

    /// Returns the command that starts the agent.
    pub(crate) fn start_command(&self) -> String {
        start_command("agent", self.config.as_ref())
    }
}

fn start_command(role: &str, config: Option<&PathBuf>) -> String {
    format!("ekiden {role} --config {}", config.map_or_else(|| "FILE".into(), |it| it.to_string_lossy()))
}
