//! Agent configuration. The [`agent`] crate defines what the keys mean.

use super::range;
use super::{LogConfig, LogFormat, Violations, address, read_with_former_keys};
use clap::ValueEnum;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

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
                let place = self.config.as_deref().filter(|_| key == "price_per_hour").and_then(price_place);
                violations.add(&key, place.map_or_else(|| problem.clone(), |it| format!("{it}: {problem}")));
                Err(violations)
            }
        }
    }
}

/// Returns the `FILE:LINE` of the price in a configuration file.
fn price_place(path: &Path) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct File {
        price_per_hour: toml::Spanned<toml::Value>,
    }
    let text = std::fs::read_to_string(path).ok()?;
    let start = toml::from_str::<File>(&text).ok()?.price_per_hour.span().start;
    Some(format!("{}:{}", path.display(), text.get(..start)?.split('\n').count()))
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
    fn reports_an_invalid_price_with_its_file_and_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("agent.toml");
        let check = |line: &str| {
            std::fs::write(&path, format!("servers = ['a:1']\r\n# price_per_hour\r\n{line}\r\n")).unwrap();
            AgentArgs { config: Some(path.clone()), ..AgentArgs::default() }
                .check()
                .map(drop)
                .map_err(|it| it.to_string())
        };
        for price in ["$0.10", "0,10", "-1", "1e3", ""] {
            let err = check(&format!("price_per_hour = '{price}'")).unwrap_err();
            assert!(err.contains(&format!("agent.toml:3: '{price}' must be a decimal number")), "{err}");
        }
        for price in ["-0.1", "nan", "inf"] {
            let err = check(&format!("price_per_hour = {price}")).unwrap_err();
            assert!(err.contains("agent.toml:3: "), "{err}");
        }
        let err = check("price_per_hour = true").unwrap_err();
        assert!(err.contains("line 3") && err.contains("expected a decimal number"), "{err}");
        for price in ["0.096", "2", "0.000001"] {
            assert_eq!(check(&format!("price_per_hour = {price}")), Ok(()));
        }
        assert_eq!(check("price_per_hour = '0.008219178'"), Ok(()));
        assert_eq!(check("attributes = { price_per_hour = 'spot' }"), Ok(()), "an attribute may have any value");
    }

    #[test]
    fn requires_at_least_one_server() {
        let err = AgentArgs::default().check().unwrap_err().to_string();
        assert!(err.contains("servers: specify at least one server"), "{err}");
    }
}
