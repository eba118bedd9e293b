//! Tells a file that was meant for Ekiden but has a mistake from the files of other programs. This module does no I/O.

use super::scan::APP_KEYS;
use std::collections::BTreeSet;
use std::path::Path;
use wire::definition::nearest;

/// The rules of a run policy that other programs' policies rarely have, in lowercase.
const RULE_KEYS: [&str; 9] =
    ["quota", "noroot", "hostvolumes", "registries", "digests", "isolated", "domains", "budget", "enforcebudget"];

/// An unrecognized file that resembles one of Ekiden's.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Lookalike {
    /// It is Ekiden's. Applying the directory without it would drop limits or use the wrong secrets.
    Certain { problem: &'static str, fix: &'static str },
    /// It may belong to another program. The text says why it is skipped.
    Possible(&'static str),
}

/// The keys of a file, in lowercase.
struct Keys {
    top: BTreeSet<String>,
    all: BTreeSet<String>,
}

/// Examines a YAML or JSON file that was not recognized.
pub(super) fn classify(path: &str, text: &str) -> Option<Lookalike> {
    let stem = Path::new(path).file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
    let keys = Keys::of(text);
    if keys.top.contains("recipients") && keys.top.contains("secrets") {
        return Some(Lookalike::Certain {
            problem: "holds encrypted secrets, but has a name that Ekiden does not read",
            fix: "name it secrets.enc.yaml or secrets.ENV.enc.yaml",
        });
    }
    // Kubernetes has policies and quotas too.
    if keys.top.contains("apiversion") {
        return None;
    }
    let says_policies = stem.split('.').chain(keys.top.iter().map(String::as_str)).any(is_policies);
    let has_rules = RULE_KEYS.iter().any(|key| keys.all.contains(*key));
    if says_policies && has_rules {
        return Some(Lookalike::Certain {
            problem: "is not a valid policy file",
            fix: "check its keys and indentation against `policies: { GROUP: { quota: { mem: 8GiB } } }`, and use no other \
                  top-level key than `environments`",
        });
    }
    let is_blank = text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#') || line == "---");
    let why = if is_blank {
        "it is empty"
    } else if says_policies
        || (has_rules && words(&stem).any(is_policies))
        || keys.all.contains("noroot")
        || (keys.all.contains("quota") && keys.has_sizes())
    {
        "a policy file has only the maps `policies` and `environments`"
    } else if words(&stem).any(is_ekiden) || keys.may_define_apps(&stem) {
        "an app file has `project` and a map `apps`, or an app's `id` and `image`"
    } else if is_secrets_name(&stem) {
        "secrets are read from secrets.enc.yaml and secrets.ENV.enc.yaml"
    } else {
        return None;
    };
    Some(Lookalike::Possible(why))
}

/// Returns whether a file that is hidden or has an unknown extension is otherwise named like one of Ekiden's.
pub(super) fn is_misnamed(name: &str) -> bool {
    let name = name.trim_start_matches('.').to_lowercase();
    let name = name.strip_suffix(".txt").unwrap_or(&name);
    let Some((stem, extension)) = name.rsplit_once('.') else { return false };
    let is_yaml = extension == "json" || (extension.starts_with('y') && nearest(extension, &["yaml", "yml"]).is_some());
    let is_own = words(stem).any(|word| is_ekiden(word) || is_policies(word)) || is_secrets_name(stem);
    (is_yaml && is_own) || (extension == "enc" && is_secrets_name(name))
}

impl Keys {
    /// Works on text that does not parse, too.
    fn of(text: &str) -> Self {
        let last_word = |before: &str| {
            let before = before.trim_end().trim_end_matches(['"', '\'']);
            before.rsplit(|it: char| !it.is_alphanumeric() && it != '_' && it != '-').next().map(str::to_lowercase)
        };
        let all = text.split_inclusive(':').filter_map(|part| last_word(part.strip_suffix(':')?)).collect();
        let top = if let Ok(root) = appfile::parse(text) {
            root.fields().unwrap_or_default().iter().map(|field| field.name.to_lowercase()).collect()
        } else {
            let unindented = text.lines().filter(|line| line.starts_with(char::is_alphabetic));
            unindented.filter_map(|line| line.split([':', ' ']).next()).map(str::to_lowercase).collect()
        };
        Self { top, all }
    }

    fn has_sizes(&self) -> bool {
        ["instances", "cpus", "mem"].iter().any(|key| self.all.contains(*key))
    }

    fn may_define_apps(&self, stem: &str) -> bool {
        let has = |key: &str| self.top.contains(key);
        let has_project = self.top.iter().any(|key| key != "projects" && is_typo_of(key, "project"));
        let has_apps = ["apps", "app", "aps"].into_iter().any(has);
        let is_compose = stem.contains("compose");
        let is_one_app = APP_KEYS.into_iter().any(has) && ["id", "instances", "cpus", "mem"].into_iter().any(has);
        let runs = APP_KEYS.iter().any(|key| self.all.contains(*key));
        (has_project && has_apps)
            || is_one_app
            || (runs && (has_project || has_apps || (has("services") && !is_compose)))
    }
}

fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(['.', '-', '_', ' '])
}

fn is_typo_of(word: &str, known: &str) -> bool {
    word.get(..1) == known.get(..1) && word.len().abs_diff(known.len()) <= 1 && nearest(word, &[known]).is_some()
}

fn is_policies(word: &str) -> bool {
    word == "policy" || is_typo_of(word, "policies")
}

fn is_ekiden(word: &str) -> bool {
    is_typo_of(word, "ekiden")
}

fn is_secrets_name(name: &str) -> bool {
    words(name).any(|word| word.starts_with("secret")) && words(name).any(|word| word == "enc")
}
