//! `ekiden node list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use std::collections::BTreeMap;
use wire::v3;

/// List nodes with their status, capacity and usage.
#[derive(Clone, Debug, Args)]
pub struct List {}

/// The attributes that hold a node's machine type and price.
const PROFILE: &str = "profile";
const PRICE: &str = "price_per_hour";

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::NodeList>(Request::get("/v3/nodes")).await?;
        let has_profiles = list.nodes.iter().any(|it| it.attributes.contains_key(PROFILE));
        let heading = ["NAME", "STATUS", "CPUS", "MEM", "INSTANCES", "ADDRESS"];
        let profile = if has_profiles { &["PROFILE", "PER HOUR"][..] } else { &[] };
        let wide = if session.is_wide() { &["DISK", "PORTS", "VERSIONS", "ATTRIBUTES"][..] } else { &[] };
        let heading = [&heading, profile, wide, &[""]].concat();
        let rows = (&heading[..], |session: &Session<'_>, it: &v3::Node| row(session, it, has_profiles));
        let nothing = "No nodes. Run `ekiden agent` on a host to add one.";
        session.list((&list.nodes, &value["nodes"]), |_| true, rows, nothing)
    }
}

fn row(session: &Session<'_>, node: &v3::Node, has_profiles: bool) -> Vec<Cell> {
    let mut row = vec![
        (&node.name).into(),
        Cell::toned(&node.status, super::tone(&node.status)),
        Cell::right(format!("{}/{}", text::number(node.used.cpus.0), text::number(node.capacity.cpus.0))),
        Cell::right(format!("{}/{}", text::mebibytes(node.used.mem.0), text::mebibytes(node.capacity.mem.0))),
        Cell::right(node.n_instances.to_string()),
        (&node.address).into(),
    ];
    if has_profiles {
        let [profile, price] = [PROFILE, PRICE].map(|it| node.attributes.get(it).map_or("", String::as_str));
        row.extend([Cell::from(profile), Cell::right(price)]);
    }
    if session.is_wide() {
        let disk = format!("{}/{}", text::mebibytes(node.used.disk.0), text::mebibytes(node.capacity.disk.0));
        let ports = node.ports.last.saturating_sub(node.ports.first).saturating_add(1);
        let pairs =
            |it: &BTreeMap<String, String>| text::list(it.iter().map(|(name, value)| format!("{name}={value}")));
        row.extend([Cell::right(disk), Cell::right(format!("{}/{ports}", node.used_ports))]);
        row.extend([pairs(&node.versions), pairs(&node.attributes)].map(Cell::from));
    }
    row.push(node.reason.as_deref().unwrap_or_default().into());
    row
}
