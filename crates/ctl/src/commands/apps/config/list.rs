//! `ekiden config list`.

use super::selection::{Selection, SelectionOptions};
use super::variables;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::secret;
use crate::error::Result;
use crate::output::table::Table;
use clap::Args;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use wire::v3;

/// List the variables of apps, and where the app file and the cluster differ. Secrets show only their path.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct List {
    #[command(flatten)]
    selection: SelectionOptions,
}

/// A value of a variable, and the apps that have it.
#[derive(Serialize)]
struct Row {
    name: String,
    value: Option<String>,
    secret: Option<String>,
    note: Option<&'static str>,
    apps: Vec<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let selection = self.selection.select(session, false)?;
        let mut rows = rows(&selection, &selection.deployed(session).await?);
        for row in rows.iter_mut().filter(|row| row.note.is_none()) {
            if has_outdated_secret(session, row).await {
                row.note = Some("runs with an earlier value until it restarts");
            }
        }
        if session.is_json() {
            return session.json(&rows);
        }
        let mut table = Table::new(&["NAME", "VALUE", "APPS", "NOTE"]);
        for it in rows {
            let value = it.secret.map(|path| format!("(secret {path})")).or(it.value).unwrap_or_default();
            table.row(vec![it.name.into(), value.into(), it.apps.join(",").into(), it.note.unwrap_or("-").into()]);
        }
        session.table(&table, "No variables. Set one with `ekiden config set NAME=VALUE`.")
    }
}

async fn has_outdated_secret(session: &Session<'_>, row: &Row) -> bool {
    let Some(path) = &row.secret else { return false };
    let found = session.request::<v3::Secret>(Request::get(secret::path(path))).await;
    found.is_ok_and(|(secret, _)| secret.users.iter().any(|it| it.outdated.is_some() && row.apps.contains(&it.app)))
}

fn rows(selection: &Selection, deployed: &BTreeMap<String, Value>) -> Vec<Row> {
    let definitions = selection.written.values().chain(deployed.values());
    let names: BTreeSet<&String> =
        definitions.filter_map(|it| it["env"].as_object()).flat_map(serde_json::Map::keys).collect();
    let mut rows: Vec<Row> = Vec::new();
    for (name, app) in names.into_iter().flat_map(|name| selection.apps.iter().map(move |app| (name, app))) {
        let value_in = |all: &BTreeMap<String, Value>| {
            let definition = all.get(app)?;
            let value = definition["env"].get(name)?.as_str().map(str::to_owned);
            Some((value, variables::source(definition, name).map(str::to_owned)))
        };
        let ((value, secret), note) = match (value_in(deployed), value_in(&selection.written)) {
            (None, None) => continue,
            (None, Some(written)) => (written, Some("not deployed yet")),
            (Some(live), None) if selection.file.is_some() => (live, Some("not in the app file; a deploy removes it")),
            (Some(live), Some(written)) if live != written => {
                (live, Some("differs in the app file; a deploy changes it"))
            }
            (Some(live), _) => (live, None),
        };
        match rows.iter_mut().find(|it| (&it.name, &it.value, &it.secret, it.note) == (name, &value, &secret, note)) {
            Some(row) => row.apps.push(app.clone()),
            None => rows.push(Row { name: name.clone(), value, secret, note, apps: vec![app.clone()] }),
        }
    }
    rows
}
