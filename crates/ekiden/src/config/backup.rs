//! Configuration of scheduled backups.

use super::{Violations, duration};
use background::cluster_backups::Schedule;
use serde::Deserialize;
use std::path::PathBuf;
use std::time::Duration;

/// Each backup reads the whole state.
const MIN_INTERVAL: Duration = Duration::from_secs(10);

/// The `[backup]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct BackupArgs {
    pub(crate) directory: Option<PathBuf>,
    #[serde(alias = "every")]
    pub(crate) interval: Option<String>,
    #[serde(alias = "keep")]
    pub(crate) retain: Option<usize>,
    #[serde(alias = "then")]
    pub(crate) post_command: Option<Vec<String>>,
    pub(crate) store: Option<String>,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
    pub(crate) access_key_id: Option<String>,
    pub(crate) secret_access_key_file: Option<PathBuf>,
}

impl BackupArgs {
    pub(super) fn check(self, violations: &mut Violations) -> Schedule {
        let interval = duration("backup.interval", self.interval.as_deref().unwrap_or("1h"), violations);
        if interval < MIN_INTERVAL {
            violations.add("backup.interval", format!("must be at least {MIN_INTERVAL:?}"));
        }
        if self.directory.as_ref().map_or(self.store.is_none(), |it| !it.is_absolute()) {
            violations.add("backup.directory", "must be an absolute path, such as /var/backups/ekiden");
        }
        let retain = self.retain.unwrap_or(48);
        if retain == 0 {
            violations.add("backup.retain", "must be at least 1");
        }
        let post_command = self.post_command.unwrap_or_default();
        if self.directory.is_none() && !post_command.is_empty() {
            violations.add("backup.post_command", "requires `directory`, because it runs on each file written there");
        }
        let Self { store, endpoint, region, access_key_id, secret_access_key_file, .. } = self;
        if store.as_ref().is_some_and(|it| !store::is_bucket(it)) {
            violations.add("backup.store", "must be s3://bucket/prefix; use `directory` for a local path");
        }
        let args = store::Args { store, endpoint, region, access_key_id, secret_access_key_file };
        if args.store.is_none() && args != store::Args::default() {
            violations.add("backup.store", "is required when other bucket settings are set");
        }
        let bucket = args.store.is_some().then(|| args.check("")).transpose().unwrap_or_else(|(key, why)| {
            violations.add(&format!("backup.{key}"), why);
            None
        });
        Schedule { interval, directory: self.directory, bucket, retain, post_command }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needs_only_a_destination_and_reports_errors() {
        let check = |text: &str| {
            let mut violations = Violations::default();
            let schedule = toml::from_str::<BackupArgs>(text).unwrap().check(&mut violations);
            violations.or(schedule).map_err(|it| it.to_string())
        };
        let directory = Some("/b".into());
        let expect = Schedule {
            interval: Duration::from_hours(1),
            directory,
            bucket: None,
            retain: 48,
            post_command: Vec::new(),
        };
        assert_eq!(check("directory = '/b'"), Ok(expect));
        let bucket = check("store = 's3://backups/ekiden'\nregion = 'eu'").unwrap().bucket.unwrap();
        assert_eq!((bucket.store.as_str(), bucket.region.as_deref()), ("s3://backups/ekiden", Some("eu")));
        for (text, keys) in [
            ("directory = 'b'\ninterval = '1s'\nretain = 0", &["directory", "interval", "retain"][..]),
            ("", &["directory"]),
            ("store = '/b'", &["store"]),
            ("directory = '/b'\nendpoint = 'https://s3.example'", &["store"]),
            ("store = 's3://b'\npost_command = ['true']\naccess_key_id = 'a'", &["post_command", "access_key_id"]),
        ] {
            let wrong = check(text).unwrap_err();
            assert!(keys.iter().all(|it| wrong.contains(&format!("backup.{it}: "))), "{wrong}");
        }
    }
}
