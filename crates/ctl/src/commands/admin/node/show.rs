//! `ekiden node show`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::task;
use crate::error::Result;
use crate::output::table::{Card, Cell};
use crate::text;
use clap::Args;
use wire::v3;

/// Show a node's capacity, usage and instances.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (node, value) = session.request::<v3::Node>(Request::get(super::path(&self.id))).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let card = card(session, &node);
        session.card(&card)?;
        let tasks = node.tasks.unwrap_or_default();
        if tasks.is_empty() || !session.is_human_readable() {
            return Ok(());
        }
        session.data("\n")?;
        let table = task::table(session, &tasks);
        session.table(&table, "")
    }
}

fn card(session: &Session<'_>, node: &v3::Node) -> Card {
    let instances = text::count(node.n_instances as usize, "instance");
    let mut card = Card::new(&node.name, vec![Cell::toned(&node.status, super::tone(&node.status)), instances.into()]);
    if let Some(reason) = &node.reason {
        card.field("reason", reason);
    }
    if let Some(since) = &node.lost_since {
        card.field("lost", format!("{since} ({} ago)", session.age(since)));
    }
    for it in &node.conditions {
        let since = it.since.as_ref().map(|since| format!(" for {}", session.age(since))).unwrap_or_default();
        card.field("condition|wrong", format!("{}{since}: {}", it.name, it.message));
    }
    card.field("address", &node.address);
    let (used, capacity) = (&node.used, &node.capacity);
    card.field("cpus", format!("{} of {} used", text::number(used.cpus.0), text::number(capacity.cpus.0)));
    let mebibytes = |used: f64, of: f64| format!("{} of {} used", text::mebibytes(used), text::mebibytes(of));
    card.field("memory", mebibytes(used.mem.0, capacity.mem.0));
    card.field("disk", mebibytes(used.disk.0, capacity.disk.0));
    card.field("ports", format!("{} of {}-{} used", node.used_ports, node.ports.first, node.ports.last));
    for (name, version) in &node.versions {
        card.field("version", format!("{name} {version}"));
    }
    for (name, value) in &node.attributes {
        card.field("attribute", format!("{name}={value}"));
    }
    if !node.orphans.is_empty() {
        let n = text::count(node.orphans.len(), "container");
        card.field("orphans", format!("{n}; see `ekiden node orphan list`"));
    }
    card
}
