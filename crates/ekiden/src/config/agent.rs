//! Agent configuration. The [`agent`] crate defines what the keys mean.

use super::range;
use super::{LogConfig, LogFormat, Violations, address, read_with_former_keys};
use clap::ValueEnum;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The agent's flags. The configuration file has additional settings.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct AgentArgs {
    /// The configuration file; flags and environment variables override it
    #[arg(short, long, env = "EKIDEN_CONFIG", value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// The node name [default: the host name]
    #[arg(long, env = "EKIDEN_NAME", value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// The address at which others reach this node's ports [default: the local address used to reach the first server]
    #[arg(long, env = "EKIDEN_ADDRESS", value_name = "HOST")]
    pub(crate) address: Option<String>,
    /// A server's RPC address; repeatable or comma-separated
    #[arg(long = "server", env = "EKIDEN_SERVERS", value_delimiter = ',', value_name = "HOST:PORT")]
    pub(crate) servers: Option<Vec<String>>,
    /// The agent's data directory [default: /var/lib/ekiden/agent]
    #[arg(long, env = "EKIDEN_DATA_DIR", value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Serve `GET /metrics` on this address [default: disabled]
    #[arg(long, env = "EKIDEN_LISTEN", value_name = "IP:PORT")]
    pub(crate) listen: Option<String>,
    /// The local Consul agent, such as http://127.0.0.1:8500 [default: none]
    #[arg(long, env = "EKIDEN_CONSUL", value_name = "URL")]
    pub(crate) consul: Option<String>,
    /// The range of dynamically assigned host ports [default: 31000-32000]
    #[arg(long, env = "EKIDEN_PORTS", value_name = "FIRST-LAST")]
    pub(crate) ports: Option<String>,
    /// The log filter, such as `info,agent=debug`
    #[arg(long, env = "EKIDEN_LOG", value_name = "FILTER")]
    pub(crate) log: Option<String>,
    /// The log format
    #[arg(long, env = "EKIDEN_LOG_FORMAT", value_enum)]
    pub(crate) log_format: Option<LogFormat>,
}

/// The validated agent configuration.
#[derive(Debug)]
pub(crate) struct AgentConfig {
    /// The metrics address, if enabled.
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) agent: agent::Config,
}

impl AgentArgs {
    pub(crate) fn check(self) -> Result<(AgentConfig, LogConfig), Violations> {
        let (mut file, former_keys) =
            self.config.as_deref().map(read_with_former_keys::<agent::Args>).transpose()?.unwrap_or_default();
        let mut violations = Violations::naming(former_keys);
        let wrong = &mut violations;
        let in_file = file.log_format.as_deref().map(|it| {
            LogFormat::from_str(it, false).unwrap_or_else(|_| {
                wrong.add("log_format", format!("expected `text` or `json`, got `{it}`"));
                LogFormat::default()
            })
        });
        let log = LogConfig::check(self.log.as_deref().or(file.log.as_deref()), self.log_format.or(in_file), wrong);
        let listen = self.listen.or(file.listen.take()).map(|it| address("listen", &it, wrong));
        file.name = self.name.or(file.name);
        file.address = self.address.or(file.address);
        file.servers = self.servers.unwrap_or(file.servers);
        file.data_dir = self.data_dir.or(file.data_dir);
        file.consul.address = self.consul.or(file.consul.address);
        file.ports = self.ports.map_or(file.ports, |it| range("ports", &it, wrong));
        match file.check() {
            Ok(agent) => violations.or((AgentConfig { listen, agent }, log)),
            Err(agent::ConfigError::Invalid { key, problem }) => {
                violations.add(&key, problem);
                Err(violations)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/config/agent.toml");

    #[test]
    fn loads_example_file_and_flags_override_it() {
        let args = AgentArgs {
            config: Some(DOCUMENTED.into()),
            name: Some("vm-7".to_owned()),
            servers: Some(vec!["10.0.0.1:4800".to_owned(), "10.0.0.2:4800".to_owned()]),
            listen: Some("localhost:9480".to_owned()),
            ..AgentArgs::default()
        };
        let (config, _) = args.check().unwrap();
        assert_eq!(config.agent.name.as_str(), "vm-7");
        assert_eq!(config.agent.servers.len(), 2);
        assert_eq!(config.listen.map(|it| it.port()), Some(9480));
    }

    #[test]
    fn requires_at_least_one_server() {
        let err = AgentArgs::default().check().unwrap_err().to_string();
        assert!(err.contains("servers: specify at least one server"), "{err}");
    }
}
