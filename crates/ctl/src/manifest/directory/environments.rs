//! Finds environment names that are misspelled, in the options or in a directory's files. This module does no I/O.

use super::scan::{Content, Listing, shown_path};
use crate::error::{Error, Kind, Result};
use crate::manifest::encrypted_secrets;
use std::collections::BTreeSet;
use std::path::Path;
use wire::definition::nearest;

/// An environment that a secrets file or a policy file has values for.
struct Mention<'a> {
    environment: &'a str,
    /// The file's path from the working directory.
    file: String,
    /// Whether the applied environment has values of its own in the same place.
    has_own_values: bool,
}

/// Fails if the applied environment would miss values because of a misspelled name. Returns warnings about values that
/// no environment gets.
pub(super) fn check(dir: &str, listing: &Listing, env: Option<&str>) -> Result<Vec<String>> {
    let app_files = listing.entries.iter().filter(|entry| matches!(entry.content, Content::Apps { .. }));
    let defined: BTreeSet<&str> = app_files.flat_map(|entry| &entry.environments).map(String::as_str).collect();
    let mut warnings = Vec::new();
    for Mention { environment, file, has_own_values } in mentions(dir, listing, env) {
        if defined.contains(environment) || env == Some(environment) {
            continue;
        }
        if let Some(env) = env.filter(|env| !has_own_values && is_similar(env, environment)) {
            let what = format!("{file} has values for `{environment}`, but none for `{env}`; nothing was changed");
            let hint =
                "correct the misspelled name; if both environments exist, list them in an app file's `environments`";
            return Err(Error::new(Kind::Invalid, what).hint(hint));
        }
        if !defined.is_empty() {
            warnings.push(format!("{file} has values for the environment `{environment}`, which no app file defines"));
        } else if env.is_none() {
            warnings.push(format!("skipped the values for `{environment}` in {file}, because `--env` is not set"));
        }
    }
    Ok(warnings)
}

/// Returns the environments that the files have values for, apart from the secrets files of the applied one.
pub(super) fn names(listing: &Listing) -> Vec<String> {
    let in_files = listing.entries.iter().flat_map(|entry| &entry.environments).map(String::as_str);
    let of_secrets = listing.other_secrets.iter().filter_map(|name| encrypted_secrets::environment_of(name));
    in_files.chain(of_secrets).collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect()
}

/// Returns whether one name may be a misspelling or an abbreviation of the other.
pub(crate) fn is_similar(one: &str, other: &str) -> bool {
    nearest(one, &[other]).is_some() || one.starts_with(other) || other.starts_with(one)
}

fn mentions<'a>(dir: &str, listing: &'a Listing, env: Option<&str>) -> Vec<Mention<'a>> {
    let mut mentions = Vec::new();
    for name in &listing.other_secrets {
        let own = Path::new(name).with_file_name(encrypted_secrets::file_name(env));
        let has_own_values = listing.entries.iter().any(|entry| Path::new(&entry.name) == own);
        let environment = encrypted_secrets::environment_of(name).unwrap_or_default();
        mentions.push(Mention { environment, file: shown_path(dir, name), has_own_values });
    }
    for entry in listing.entries.iter().filter(|entry| matches!(entry.content, Content::Policies { .. })) {
        let has_own_values = entry.environments.iter().any(|name| Some(name.as_str()) == env);
        for environment in &entry.environments {
            mentions.push(Mention { environment, file: entry.shown.clone(), has_own_values });
        }
    }
    mentions
}
