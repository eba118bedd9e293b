//! Embeds the scripts of the built-in templates, which are separate files so that they can be shared and linted.

use crate::tree::{Data, Node};

macro_rules! scripts {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../../services/scripts/", $name)))),*] };
}

const SCRIPTS: &[(&str, &str)] = scripts![
    "check-owner.sh",
    "entrypoint.sh",
    "mysql-client.sh",
    "mysql-dump.sh",
    "mysql-restore.sh",
    "mysql-rows.sql",
    "mysql-run.sh",
    "postgres-client.sh",
    "postgres-dump.sh",
    "postgres-health.sh",
    "postgres-prepare.sh",
    "postgres-replica-health.sh",
    "postgres-replica-primary.sh",
    "postgres-replica-run.sh",
    "postgres-replica-server.sh",
    "postgres-replica-standby.sh",
    "postgres-replica.sh",
    "postgres-restore.sh",
    "postgres-role-settings.sql",
    "postgres-run.sh",
    "postgres-sort-order-setup.sh",
    "postgres-sort-order.sh",
    "postgres-sort-order.sql",
    "postgres-user.sh",
    "redis-run.sh",
    "restart.sh",
    "supervise.sh"
];

/// Starts a line that stands for a script, as in a shell.
const INCLUDE: &str = ". ./";

/// Replaces each line `. ./NAME` in a template's strings with that script.
pub(super) fn embed(node: &mut Node) {
    match &mut node.data {
        Data::Text(text) if text.contains(INCLUDE) => *text = lines(text).join("\n"),
        Data::Map(fields) => fields.iter_mut().for_each(|field| embed(&mut field.node)),
        _ => {}
    }
}

/// Omits comments and indentation, so that editing those does not restart every database.
fn lines(text: &str) -> Vec<&str> {
    let is_code = |line: &&str| !line.is_empty() && !line.starts_with("# ") && !line.starts_with("-- ");
    let expand = |line| match str::strip_prefix(line, INCLUDE) {
        Some(name) => lines(SCRIPTS.iter().find(|script| script.0 == name).expect("the script is listed").1),
        None => vec![line],
    };
    text.lines().map(str::trim_start).filter(is_code).flat_map(expand).collect()
}
