//! Gives the first host the backup's state, keys and server configuration.

use super::backup::Found;
use super::record::Record;
use crate::client::session::Session;
use crate::error::Result;
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{Assignment, ServerSettings};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use store::cluster_backup::{CA_FILE, CONFIG_FILE, ClusterBackup, SECRET_KEYS_FILE, STATE_FILE, named_files};
use toml::Table;

/// The keys of `server.toml` that a drill keeps. Others make a server order certificates or call outside services.
const DRILL_KEYS: [&str; 2] = ["settings", "heartbeat_timeout"];

pub(super) async fn restore(
    session: &mut Session<'_>,
    first: &Assignment<'_>,
    Found { backup, .. }: &Found,
    record: &Record,
) -> Result<()> {
    let (settings, dropped) = settings(backup, record.drill);
    for key in dropped {
        session.warn(&format!("server.toml does not get [{key}], which names a file that is not in the backup"));
    }
    let mut arguments = vec![record.hosts.clone(), json!(record).to_string()];
    arguments.extend([STATE_FILE, SECRET_KEYS_FILE, CA_FILE].map(|path| STANDARD.encode(backup.file(path))));
    arguments.extend(record.drill.then(|| "--drill".to_owned()));
    let script = first.configure_server(Script::changing(&[script::SERVER, script::RESTORE]), &settings);
    for warning in first.host.ssh.run(&script.call("restore_server", arguments)).await?.lines() {
        session.warn(warning);
    }
    Ok(())
}

/// Returns the new server's settings, and the sections without which it has to start.
fn settings(backup: &ClusterBackup, is_drill: bool) -> (ServerSettings, Vec<String>) {
    let mut table: Table = String::from_utf8_lossy(backup.file(CONFIG_FILE)).parse().unwrap_or_default();
    table.retain(|key, _| !is_drill || DRILL_KEYS.contains(&key));
    let content = |path: &str| backup.files.get(path.trim_start_matches('/'));
    let lacks_file =
        |(key, value): (&String, &toml::Value)| key.ends_with("_file") && value.as_str().and_then(content).is_none();
    let is_broken = |value: &toml::Value| value.as_table().is_some_and(|section| section.iter().any(lacks_file));
    let dropped: Vec<String> = table.iter().filter(|(_, value)| is_broken(value)).map(|(key, _)| key.clone()).collect();
    table.retain(|_, value| !is_broken(value));
    let files =
        named_files(&table).into_iter().filter_map(|path| Some((path.to_owned(), STANDARD.encode(content(path)?))));
    let files = files.collect();
    let settings = ServerSettings { table, files };
    (if is_drill { settings } else { settings.with_backups() }, dropped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_gets_only_settings_that_can_work_and_a_drill_none_that_reach_outside() {
        let config = "event_callbacks = ['hooks.example']\n\
                      acme = { email = 'ops@a.test', ca_file = '/etc/ekiden/acme-ca.pem' }\n\
                      tls = { key_file = '/etc/ssl/private/api.key' }\n\
                      settings = { volume_retention = '1d' }";
        let files = [(CONFIG_FILE, config), ("etc/ekiden/acme-ca.pem", "ca")];
        let files = files.map(|(path, text)| (path.to_owned(), text.as_bytes().to_vec())).into();
        let backup = ClusterBackup { files, ..ClusterBackup::default() };
        let keys =
            |settings: &ServerSettings| settings.table.keys().cloned().collect::<std::collections::BTreeSet<_>>();

        let (real, dropped) = settings(&backup, false);
        assert!(keys(&real).iter().eq(["acme", "backup", "event_callbacks", "settings"]));
        assert_eq!(
            (real.files, dropped),
            (vec![("/etc/ekiden/acme-ca.pem".into(), "Y2E=".into())], vec!["tls".into()])
        );
        let (drill, dropped) = settings(&backup, true);
        assert!(keys(&drill).iter().eq(["settings"]) && drill.files.is_empty() && dropped.is_empty());
    }
}
