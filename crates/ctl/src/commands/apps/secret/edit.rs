//! `ekiden secret edit`.

use super::editor::Draft;
use super::secrets_file::{self, SecretsFile};
use super::set;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::encrypted_secrets::{self, Document, Values, plaintext};
use crate::output::table::Table;
use crate::text;
use clap::Args;
use serde_json::json;
use wire::definition;

/// Edit the encrypted secrets file that `ekiden apply` reads. This does not contact the cluster.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Edit {
    #[command(flatten)]
    target: SecretsFile,
    /// Set one secret from stdin instead of opening an editor; needs no private key
    #[arg(long, value_name = "PATH", value_parser = definition::secret_path)]
    set: Option<String>,
    /// Remove one secret instead of opening an editor; needs no private key
    #[arg(long, value_name = "PATH", value_parser = definition::secret_path, conflicts_with = "set")]
    remove: Option<String>,
}

const AFTER_HELP: &str = "\
Opens $VISUAL or $EDITOR on a decrypted copy that is kept in memory. Your private key comes from EKIDEN_AGE_KEY, from the \
file named by EKIDEN_AGE_KEY_FILE, or from ekiden/age-key.txt in your configuration directory. The first edit creates the \
secrets file, and a key if you have none.";

/// A secret's path with its new value, or `None` to remove it.
type Change = (String, Option<String>);

impl Edit {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let file = self.target.path(session)?;
        if self.remove.is_none() {
            secrets_file::check_environment(session, &file)?;
        }
        let changes = match (&self.set, &self.remove) {
            (Some(path), _) => vec![(path.clone(), Some(value_from_stdin(session)?))],
            (None, Some(path)) => {
                if !encrypted_secrets::load(session, &file)?.remove(path) {
                    return Err(Error::new(Kind::NotFound, format!("{file} has no secret {path}")));
                }
                vec![(path.clone(), None)]
            }
            (None, None) => {
                let document = secrets_file::load_or_new(session, &file)?;
                changes_from_editor(session, &document).await?
            }
        };
        // Read the file again, because a Git checkout or another edit may have changed it while the editor was open.
        let mut document = secrets_file::load_or_new(session, &file)?;
        let mut results = Vec::new();
        for (path, value) in &changes {
            let result = match value {
                Some(value) if document.set(path, value)? => "changed",
                Some(_) => "added",
                None if document.remove(path) => "removed",
                None => continue,
            };
            results.push((path.as_str(), result));
        }
        if !results.is_empty() {
            secrets_file::save(session, &document)?;
        }
        print(session, &file, &results)
    }
}

fn value_from_stdin(session: &mut Session<'_>) -> Result<String> {
    let value = String::from_utf8(set::read_stdin(session, "pipe the value to stdin")?).map_err(|_| {
        Error::new(Kind::Invalid, "the value is not UTF-8 text")
            .hint("encode it with base64, or store it in the cluster with `ekiden secret set --file`")
    })?;
    plaintext::check_value(&value).map_err(|problem| Error::new(Kind::Invalid, problem))?;
    Ok(value)
}

async fn changes_from_editor(session: &mut Session<'_>, document: &Document) -> Result<Vec<Change>> {
    let before = encrypted_secrets::decrypt(session, document)?;
    let draft = Draft::new(session, &plaintext::render(&before))?;
    loop {
        let text = draft.edit(session).await?;
        // An editor that crashes or a full file system leaves an empty file, which must not remove every secret.
        let after = if text.trim().is_empty() { Err("the file is empty".to_owned()) } else { plaintext::parse(&text) };
        match after {
            Ok(after) => return Ok(difference(&before, &after)),
            Err(problem) if session.prompt_yes_no(&format!("{problem}. Edit again?")) => {}
            Err(problem) => {
                return Err(Error::new(Kind::Invalid, format!("{} was not changed: {problem}", document.file())));
            }
        }
    }
}

/// Returns only what changed, so that the other values keep their ciphertext and stay out of the diff.
fn difference(before: &Values, after: &Values) -> Vec<Change> {
    let set = after.iter().filter(|it| before.get(it.0) != Some(it.1)).map(|it| (it.0.clone(), Some(it.1.clone())));
    set.chain(before.keys().filter(|it| !after.contains_key(*it)).map(|it| (it.clone(), None))).collect()
}

fn print(session: &mut Session<'_>, file: &str, results: &[(&str, &str)]) -> Result<()> {
    if session.is_json() {
        return session.json(&results.iter().map(|it| json!({ "path": it.0, "result": it.1 })).collect::<Vec<_>>());
    }
    let mut table = Table::new(&["SECRET", "RESULT"]);
    for &(path, result) in results {
        table.row(vec![path.into(), result.into()]);
    }
    session.table(&table, "No changes.")?;
    if !results.is_empty() {
        let env = encrypted_secrets::environment_of(file).map(|env| format!(" --env {}", text::shell_word(env)));
        session.note(&format!("saved {file}; run `ekiden apply{}` to update the cluster", env.unwrap_or_default()));
    }
    Ok(())
}
