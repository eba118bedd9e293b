//! Daemon configuration.
//!
//! Each role has an `…Args` type with optional fields. Flags override the environment, which overrides the file, which
//! overrides the defaults. `check` turns it into a `Config` or reports all errors at once.

mod acme;
mod agent;
mod aliases;
mod backup;
mod data_dir;
mod dev;
mod gateway;
mod log;
mod oidc;
mod server;
mod settings;
mod tls;
mod violations;

pub(crate) use acme::AcmeArgs;
pub(crate) use agent::{AgentArgs, AgentConfig};
pub(crate) use backup::BackupArgs;
pub(crate) use data_dir::{AgentDir, ServerDir};
pub(crate) use dev::{DevArgs, DevConfig, DevGateway};
pub(crate) use gateway::{GatewayArgs, Redirect};
pub(crate) use log::{LogConfig, LogFormat};
pub(crate) use oidc::OidcArgs;
pub(crate) use server::{ServerArgs, ServerConfig};
pub(crate) use settings::SettingsArgs;
pub(crate) use tls::{Tls, TlsArgs};
pub(crate) use violations::Violations;

use ::agent::config::PortArgs;
use aliases::{ConfigFile, FormerKeys, hide_former_keys};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// Reads a configuration file.
pub(crate) fn read<T: ConfigFile>(path: &Path) -> Result<T, Violations> {
    read_with_former_keys(path).map(|(file, _)| file)
}

/// Reads a configuration file, and also returns the keys that it sets under their former names.
fn read_with_former_keys<T: ConfigFile>(path: &Path) -> Result<(T, FormerKeys), Violations> {
    let shown = path.display();
    let text = std::fs::read_to_string(path)
        .map_err(|err| Violations::one("config", format!("cannot read {shown}: {err}")))?;
    let invalid = |err: toml::de::Error| {
        Violations::one("config", format!("{shown}: {}", hide_former_keys::<T>(err.to_string().trim_end())))
    };
    let former_keys = FormerKeys::find::<T>(&toml::from_str(&text).map_err(invalid)?)?;
    Ok((toml::from_str(&text).map_err(invalid)?, former_keys))
}

/// Parses a listen address: `IP:port` or `localhost:port`.
fn address(key: &str, typed: &str, violations: &mut Violations) -> SocketAddr {
    let local = typed.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    local.as_deref().unwrap_or(typed).parse().unwrap_or_else(|_| {
        violations.add(key, format!("`{typed}` is not a listen address; use IP:port, such as 127.0.0.1:8080"));
        SocketAddr::from((Ipv4Addr::LOCALHOST, 0))
    })
}

/// Validates an advertised address: `host:port`.
fn check_advertised_address(key: &str, typed: &str, violations: &mut Violations) {
    let port =
        typed.rsplit_once(':').filter(|(host, _)| !host.is_empty()).and_then(|(_, port)| port.parse::<u16>().ok());
    if port.is_none_or(|it| it == 0) {
        violations.add(key, format!("`{typed}` is not a valid address; use host:port, such as 10.0.0.1:8080"));
    }
}

/// Parses an inclusive port range.
fn range(key: &str, typed: &str, violations: &mut Violations) -> PortArgs {
    let ends = typed.split_once('-').and_then(|(first, last)| Some((first.parse().ok()?, last.parse().ok()?)));
    let ends = ends.filter(|(first, last): &(u16, u16)| *first > 0 && first <= last);
    if ends.is_none() {
        violations.add(key, format!("`{typed}` is not a port range; use FIRST-LAST, such as 31000-32000"));
    }
    PortArgs { first: ends.map(|it| it.0), last: ends.map(|it| it.1) }
}

/// Parses a duration such as `30s` or `5m`.
fn duration(key: &str, typed: &str, violations: &mut Violations) -> Duration {
    ctl::parse_duration(typed).unwrap_or_else(|why| {
        violations.add(key, why);
        // Avoids a second error about the value being too short.
        Duration::MAX
    })
}
