//! `replicas` in `use`, and the part of a template that supports it.

use crate::diagnostic::Diagnostic;
use crate::expand::unknown_field;
use crate::tree::Node;
use wire::definition::REPLICAS_MAX;

const KEYS: [&str; 5] = ["minVersion", "url", "readUrl", "command", "app"];

/// How a replicated service differs from a single one.
#[derive(Clone, Debug)]
pub(super) struct ReplicaTemplate {
    /// The first major version that has replicas.
    min_version: u32,
    /// Replaces the template's URL. `{user}` stands for the user of the password.
    pub(super) url: String,
    /// The URL of the standbys.
    pub(super) read_url: String,
    /// The command that gives an instance its role.
    pub(super) command: String,
    /// Settings that override the template's.
    pub(super) app: Node,
}

impl ReplicaTemplate {
    pub(super) fn parse(node: &Node) -> Result<Self, Diagnostic> {
        if let Some(field) = node.fields().unwrap_or_default().iter().find(|field| !KEYS.contains(&field.name.as_str()))
        {
            return Err(unknown_field(field, &KEYS));
        }
        let lacks = |key: &str| Diagnostic::new(node.at, format!("`replicas` in a template needs `{key}`"));
        let text = |key: &str| node.get(key).and_then(Node::as_written).map(str::to_owned).ok_or_else(|| lacks(key));
        Ok(Self {
            min_version: text("minVersion")?.parse().map_err(|_| lacks("minVersion"))?,
            url: text("url")?,
            read_url: text("readUrl")?,
            command: text("command")?,
            app: node.get("app").filter(|app| app.fields().is_some()).ok_or_else(|| lacks("app"))?.clone(),
        })
    }
}

/// Returns the template's part for replicas if a declaration's `settings` ask for them.
pub(super) fn requested<'a>(
    settings: &Node,
    kind: &str,
    major: &str,
    template: Option<&'a ReplicaTemplate>,
) -> Result<Option<&'a ReplicaTemplate>, Diagnostic> {
    let Some(count) = settings.get("replicas") else { return Ok(None) };
    let Some(replicas) = template else {
        let hint = "remove `replicas`; only postgres has them, unless a template replaces its `run`";
        return Err(Diagnostic::new(count.at, format!("{kind} has no replicas")).hint(hint));
    };
    if !count.as_written().and_then(|text| text.parse().ok()).is_some_and(|n: u32| (1..=REPLICAS_MAX).contains(&n)) {
        let what = format!("`replicas` must be a whole number from 1 to {REPLICAS_MAX}");
        return Err(Diagnostic::new(count.at, what).hint("it counts the primary too"));
    }
    if major.parse().is_ok_and(|major: u32| major < replicas.min_version) {
        return Err(Diagnostic::new(count.at, format!("`replicas` needs {kind} {} or later", replicas.min_version)));
    }
    let is_root = |user: &&Node| matches!(user.as_text().and_then(|user| user.split(':').next()), Some("root" | "0"));
    match settings.get("user").filter(is_root) {
        Some(user) => Err(Diagnostic::new(user.at, "a replicated service cannot run as root")
            .hint("to change the owner of its files, deploy it once without `replicas`")),
        None => Ok(Some(replicas)),
    }
}
