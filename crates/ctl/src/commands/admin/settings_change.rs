//! Sends a change of the cluster settings, with the keys that it needs.

use super::recovery_key;
use super::settings::{PATH, fetch, read};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::inventory;
use crate::output::table::Tone;
use crate::text;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::path::PathBuf;
use wire::v3::{ClusterSettings, ClusterSettingsChange, RecoveryKey};

/// A change whose files have been read.
pub(crate) struct SettingsChange {
    pub(crate) body: ClusterSettingsChange,
    /// Whether the store must also hold the cluster's state, which takes a recovery key.
    pub(crate) needs_recovery_key: bool,
    /// The file of the recovery key in `body`.
    pub(crate) recovery_key_file: Option<String>,
    pub(crate) force: bool,
}

impl SettingsChange {
    /// Fails for what the server would reject without a look at its state.
    pub(crate) fn validate(&self) -> Result<()> {
        let Value::Object(body) = json!(self.body) else { return Ok(()) };
        let Err(problems) = wire::parse::cluster_settings(&body) else { return Ok(()) };
        let lines = problems.details().into_iter().map(|found| format!("{}: {}", found.path, found.errors.join("; ")));
        Err(lines.fold(Error::new(Kind::Invalid, "invalid cluster settings; nothing was changed"), Error::detail))
    }

    /// Returns the new settings. After a change of the store or the recovery key, waits for a backup unless forced.
    pub(crate) async fn apply(mut self, session: &mut Session<'_>) -> Result<(ClusterSettings, Value)> {
        let (before, _) = fetch(session, false).await?;
        let generated = self.add_recovery_key(session, &before)?;
        let reminder = match &generated {
            Some(file) => Some(format!(
                "generated the recovery key in {}\nWithout it, nothing in the store can be restored on new hosts. Save a \
                 copy, such as in your password manager, and confirm that with `ekiden cluster settings set \
                 --recovery-key-file -`.\n",
                file.display()
            )),
            None => self.check_keys(session, &before)?,
        };
        let request = Request::patch(PATH, json!(self.body).to_string()).with_flag("force", self.force);
        let (after, json) = session.request::<ClusterSettings>(request).await.map_err(|error| match generated {
            Some(file) if matches!(error.kind, Kind::Invalid | Kind::Denied) => {
                let _ = std::fs::remove_file(file);
                error
            }
            Some(file) => error.detail(format!("if the change was made, its recovery key is in {}", file.display())),
            None => error,
        })?;
        session.note("changed the cluster settings");
        // These matter too much for `--quiet`.
        session.raw_error(reminder.unwrap_or_default().as_bytes())?;
        for channel in &after.notifications.channels {
            if let Some(secret) = &channel.signing_secret {
                let line = format!("the signing secret of {}, which is shown only now: {secret}\n", channel.name);
                session.raw_error(line.as_bytes())?;
            }
        }
        match (&before.recovery, &after.recovery) {
            (Some(old), Some(new)) if old.key_id != new.key_id => session.warn(&format!(
                "the recovery key {} replaces {}, which only the earlier backups of the cluster's state still need",
                new.key_id, old.key_id
            )),
            (Some(_), None) => session.warn("the cluster's state, keys and images are no longer copied to a store; keep the recovery key for the existing backups"),
            _ => {}
        }
        let moves_backups = self.body.snapshot_store.is_some() || self.body.recovery_key.is_some();
        if after.recovery.is_some() && moves_backups && !after.drill && !self.force {
            wait_for_backup(session).await?;
        }
        Ok((after, json))
    }

    /// Returns whether the change sets a store, and neither it nor the cluster has a recovery key.
    fn lacks_recovery_key(&self, before: &ClusterSettings) -> bool {
        self.body.snapshot_store.as_ref().is_some_and(|store| store.url != "none")
            && self.body.recovery_key.is_none()
            && before.recovery.is_none()
    }

    /// Generates the recovery key if one is needed, and returns its file. It is saved before the cluster can use it.
    fn add_recovery_key(&mut self, session: &Session<'_>, before: &ClusterSettings) -> Result<Option<PathBuf>> {
        if !self.needs_recovery_key || !self.lacks_recovery_key(before) {
            return Ok(None);
        }
        let (key, file) = recovery_key::generate(session, &before.cluster)?;
        self.body.recovery_key =
            Some(RecoveryKey { public_key: key.recipient().to_string(), ..RecoveryKey::default() });
        Ok(Some(file))
    }

    /// Checks the user's recovery key, or generates the snapshot key of a store without one. Returns a reminder.
    fn check_keys(&mut self, session: &mut Session<'_>, before: &ClusterSettings) -> Result<Option<String>> {
        if let Some((file, key)) = self.recovery_key_file.as_ref().zip(self.body.recovery_key.as_mut()) {
            key.confirmed = !recovery_key::is_generated(session, file);
            let reminder = format!("{file} is the original recovery key, so it confirms no copy; pass your copy\n");
            return Ok((!key.confirmed).then_some(reminder));
        }
        if !self.lacks_recovery_key(before) {
            return Ok(None);
        }
        if !self.body.snapshot_keys.is_empty() || !before.snapshot_key_ids.is_empty() {
            return Ok(None);
        }
        // The key is saved before the cluster can use it, and a repeated command finds it again.
        let file = session.contexts().with_file_name(format!("snapshot-key-{}", before.cluster));
        recovery_key::create_private(&file, random_line()?.as_bytes())?;
        let name = file.display().to_string();
        self.body.snapshot_keys = lines(&read(session, &name)?);
        Ok(Some(format!(
            "generated the snapshot key in {name}\nKeep a copy outside the cluster and the store: if the servers are \
             lost, volume snapshots cannot be restored without it.\n"
        )))
    }
}

/// Returns the keys in a file.
pub(super) fn lines(text: &str) -> Vec<String> {
    // In other files, a key may start with any character.
    let has_comments = text.contains("AGE-SECRET-KEY-");
    let is_key = |line: &&str| !(line.is_empty() || (has_comments && line.starts_with('#')));
    text.lines().map(str::trim).filter(is_key).map(str::to_owned).collect()
}

async fn wait_for_backup(session: &mut Session<'_>) -> Result<()> {
    let stored = inventory::wait_for(session, async || {
        let recovery = fetch(session, false).await?.0.recovery.unwrap_or_default();
        match (&recovery.backup_error, &recovery.last_backup) {
            (Some(error), _) => Err(Error::new(Kind::Failed, format!("the backup of the cluster failed: {error}"))),
            (None, None) => Err(Error::new(Kind::TimedOut, "the leader has not backed the cluster up yet")),
            (None, Some(_)) => Ok(recovery),
        }
    });
    let recovery = stored.await.map_err(|error| {
        error.detail("the settings were changed, and the leader keeps trying").hint("see `ekiden problem list`")
    })?;
    session.note_toned("✓ ", Tone::Good, "the cluster's state and keys are in the store");
    if recovery.pending_images > 0 {
        let images = text::count(recovery.pending_images as usize, "uploaded image");
        session.note(&format!("the leader is still copying {images}; see `ekiden cluster settings show`"));
    }
    Ok(())
}

fn random_line() -> Result<String> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
    let mut line = String::new();
    for byte in random {
        let _ = write!(line, "{byte:02x}");
    }
    Ok(line + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_of_age_keys_has_comments() {
        assert_eq!(lines("# created: today\r\n# public key: age1\r\nAGE-SECRET-KEY-1\r\n"), ["AGE-SECRET-KEY-1"]);
        assert_eq!(lines("#one\n\n two \n"), ["#one", "two"]);
    }
}
