//! `ekiden secret recipients`.

use super::secrets_file::{self, SecretsFile};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::directory;
use crate::manifest::encrypted_secrets::{self, Document, PrivateKeys, PublicKey};
use crate::output::table::{Table, Tone};
use crate::text;
use clap::Args;
use serde_json::json;
use std::collections::BTreeMap;

/// List or change the keys that can decrypt the secrets file. This does not contact the cluster.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Recipients {
    #[command(flatten)]
    target: SecretsFile,
    /// Add a recipient's age public key, as in ci=age1…; repeatable
    #[arg(long, value_name = "NAME=KEY")]
    add: Vec<String>,
    /// Remove a recipient; repeatable
    #[arg(long, value_name = "NAME")]
    remove: Vec<String>,
    /// Print your public key, for a recipient to add; creates a key if you have none
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    my_key: bool,
}

const AFTER_HELP: &str = "\
Adding or removing a recipient encrypts all values again, so it needs the private key of a current recipient.";

impl Recipients {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.my_key {
            let key = PrivateKeys::find_or_create(session)?.public_key().to_string();
            return if session.is_json() { session.json(&json!({ "key": key })) } else { session.data(&(key + "\n")) };
        }
        let file = self.target.path(session)?;
        let added = self.add.iter().map(|it| parse_recipient(it)).collect::<Result<Vec<_>>>()?;
        let document = if added.is_empty() {
            encrypted_secrets::load(session, &file)?
        } else {
            secrets_file::check_environment(session, &file)?;
            secrets_file::load_or_new(session, &file)?
        };
        if added.is_empty() && self.remove.is_empty() {
            return print(session, &document);
        }
        let recipients = changed(&document, added, &self.remove)?;
        let values = encrypted_secrets::decrypt(session, &document)?;
        let own = PrivateKeys::find(session)?;
        let includes_user =
            |all: &BTreeMap<String, PublicKey>| own.as_ref().is_some_and(|own| all.values().any(|it| own.matches(it)));
        if includes_user(document.recipients()) && !includes_user(&recipients) && !session.assumes_yes() {
            let consequence = format!("you will no longer be able to decrypt {file}");
            if !session.prompt_yes_no(&format!("This removes your own key, so {consequence}. Continue?")) {
                let err = Error::new(Kind::Interrupted, format!("your own key was not removed, because {consequence}"));
                return Err(err.hint("pass --yes to remove it"));
            }
        }
        let mut removed = document.recipients().clone();
        removed.retain(|_, key| !recipients.values().any(|kept| kept == key));
        let document = document.reencrypted(recipients, &values)?;
        secrets_file::save(session, &document)?;
        print(session, &document)?;
        session.note(&format!("saved {file} with {} encrypted again", text::count(values.len(), "secret")));
        if !self.remove.is_empty() && !values.is_empty() {
            session.note("a removed key still decrypts earlier versions of the file; change the values to revoke it");
        }
        if !removed.is_empty() {
            warn_about_other_files(session, &file, &removed);
        }
        Ok(())
    }
}

/// Names the secrets files beside and below `file` that a removed key still decrypts.
fn warn_about_other_files(session: &mut Session<'_>, file: &str, removed: &BTreeMap<String, PublicKey>) {
    for other in directory::secrets_files(session, &secrets_file::directory_of(file)) {
        let Ok(document) = encrypted_secrets::load(session, &other) else { continue };
        for (name, _) in document.recipients().iter().filter(|(_, key)| removed.values().any(|gone| gone == *key)) {
            let command =
                format!("ekiden secret recipients {} --remove {}", text::shell_path(&other), text::shell_word(name));
            session.note_toned(
                "warning: ",
                Tone::Busy,
                &format!("{name} is still a recipient of {other}; run `{command}`"),
            );
        }
    }
}

/// Parses `NAME=KEY`. Clap would print the argument with its error, and it may be a private key.
fn parse_recipient(argument: &str) -> Result<(String, PublicKey)> {
    let invalid = |problem: &str| Error::new(Kind::Usage, format!("invalid value for --add: {problem}"));
    let (name, key) = argument.split_once('=').ok_or_else(|| invalid("expected NAME=KEY, as in ci=age1…"))?;
    Ok((text::user(name).map_err(|it| invalid(&it))?, key.trim().parse().map_err(invalid)?))
}

/// Returns the recipients after the change.
fn changed(
    document: &Document,
    added: Vec<(String, PublicKey)>,
    removed: &[String],
) -> Result<BTreeMap<String, PublicKey>> {
    let (file, mut recipients) = (document.file(), document.recipients().clone());
    for name in removed {
        if recipients.remove(name).is_none() {
            let err = Error::new(Kind::NotFound, format!("{file} has no recipient with the name given to --remove"));
            return Err(err.hint("list the names with `ekiden secret recipients`"));
        }
    }
    for (name, key) in added {
        if recipients.get(&name).is_some_and(|it| *it != key) {
            let err = Error::new(Kind::Locked, format!("the recipient {name} already exists with another key"));
            return Err(err.hint(format!("to replace the key, also pass --remove {}", text::shell_word(&name))));
        }
        recipients.insert(name, key);
    }
    if recipients.is_empty() {
        let err = Error::new(Kind::Invalid, format!("cannot remove the last recipient of {file}"));
        return Err(err.hint("add another recipient first"));
    }
    Ok(recipients)
}

fn print(session: &mut Session<'_>, document: &Document) -> Result<()> {
    let rows = document.recipients().iter().map(|(name, key)| (name, key.to_string()));
    if session.is_json() {
        return session.json(&rows.map(|(name, key)| json!({ "name": name, "key": key })).collect::<Vec<_>>());
    }
    let mut table = Table::new(&["NAME", "KEY"]);
    for (name, key) in rows {
        table.row(vec![name.into(), key.into()]);
    }
    session.table(&table, "The file has no recipients.")
}
