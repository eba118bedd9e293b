//! The flags of `ekiden cluster create` for Consul.

use crate::client::session::Session;
use crate::commands::admin::settings;
use crate::error::{Error, Kind, Result};
use crate::hosts::consul::Requested;
use clap::Args;
use std::collections::BTreeMap;
use std::path::Path;

/// The limit on the files of `--consul-config`, which every server stores.
const CONFIG_BYTES_MAX: u64 = 256 * 1024;

#[derive(Clone, Debug, Args)]
pub(super) struct ConsulOptions {
    /// Register apps in Consul: use the agents that the hosts run, or else install a datacenter with TLS and ACLs
    #[arg(long)]
    consul: bool,
    /// Join an existing datacenter: give each host a client agent with the configuration files and certificates in DIR
    #[arg(long, value_name = "DIR", requires = "consul")]
    consul_config: Option<String>,
    /// Read the ACL token for an existing datacenter from this file; `-` is stdin
    #[arg(long, value_name = "FILE", requires = "consul")]
    consul_token_file: Option<String>,
}

impl ConsulOptions {
    /// Reads the files. Returns `None` without `--consul`.
    pub(super) fn read(&self, session: &mut Session<'_>) -> Result<Option<Requested>> {
        let token = self.consul_token_file.as_ref().map(|file| settings::read(session, file)).transpose()?;
        if token.as_ref().is_some_and(|token| !token.chars().all(|c| c.is_ascii_graphic())) {
            return Err(Error::new(Kind::Invalid, "the file of --consul-token-file must contain only the token"));
        }
        let read = |dir: &String| {
            read_config(&session.path(dir))
                .map_err(|why| Error::new(Kind::Invalid, format!("cannot use {dir} for --consul-config: {why}")))
        };
        let files = self.consul_config.as_ref().map(read).transpose()?;
        Ok(self.consul.then_some(Requested { files, token }))
    }
}

/// Returns the files in a directory by name, apart from hidden ones.
fn read_config(dir: &Path) -> Result<BTreeMap<String, String>, String> {
    let (mut files, mut n_bytes) = (BTreeMap::new(), 0);
    for entry in std::fs::read_dir(dir).map_err(|err| err.to_string())? {
        let path = entry.map_err(|err| err.to_string())?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        let metadata = path.metadata().map_err(|err| format!("{name}: {err}"))?;
        if !metadata.is_file() || name.contains(char::is_control) {
            return Err(format!("{} is not a plain file", name.escape_debug()));
        }
        n_bytes += metadata.len();
        if n_bytes > CONFIG_BYTES_MAX {
            return Err(format!("its files exceed the limit of {} KiB", CONFIG_BYTES_MAX / 1024));
        }
        let decoded = appfile::input::decode(&std::fs::read(&path).map_err(|err| format!("{name}: {err}"))?);
        if decoded.invalid_line.is_some() {
            return Err(format!("{name} is not a text file"));
        }
        files.insert(name, decoded.text);
    }
    let is_config = |name: &String| matches!(name.rsplit('.').next(), Some("hcl" | "json"));
    if files.keys().any(is_config) { Ok(files) } else { Err("it has no .hcl or .json file".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_must_have_a_configuration_and_only_small_text_files() {
        let large = vec![b'a'; 300 * 1024];
        for (name, bytes, expected) in [
            ("client.hcl", &b"\xef\xbb\xbfa = 1"[..], Ok("a = 1")),
            ("ca.pem", b"pem", Err("no .hcl or .json")),
            ("client.hcl", b"\xff", Err("not a text file")),
            ("client.hcl", &large, Err("256 KiB")),
        ] {
            let dir = tempfile::tempdir().unwrap();
            std::fs::write(dir.path().join(name), bytes).unwrap();
            std::fs::write(dir.path().join(".DS_Store"), b"\xff").unwrap();
            match (read_config(dir.path()), expected) {
                (Ok(files), Ok(text)) => assert_eq!(files, [(name.to_owned(), text.to_owned())].into()),
                (Err(why), Err(cause)) => assert!(why.contains(cause), "{why}"),
                (found, _) => panic!("{name}: {found:?}"),
            }
        }
    }
}
