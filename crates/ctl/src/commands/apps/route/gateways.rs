//! `ekiden route gateways`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use clap::Args;
use wire::v3::{Gateway, GatewayList};

/// List the nodes' gateways with their ports and problems.
#[derive(Clone, Debug, Args)]
pub struct Gateways {}

pub(super) const HEADING: &[&str] = &["GATEWAY", "STATUS", "ADDRESS", "HTTP", "HTTPS", "NAMES", "PROBLEMS"];

impl Gateways {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<GatewayList>(Request::get("/v3/gateways")).await?;
        let nothing = "No gateways. Run `ekiden gateway` on each node to add them.";
        session.list((&list.gateways, &value["gateways"]), |_| true, (HEADING, row), nothing)?;
        note_approvals(session, &list.gateways);
        Ok(())
    }
}

/// Prints how to approve the edges that wait for it.
pub(super) fn note_approvals(session: &mut Session<'_>, gateways: &[Gateway]) {
    for Gateway { node, .. } in gateways.iter().filter(|it| it.awaits_approval) {
        let text = format!("{node} receives no certificates until an admin runs `ekiden route approve-edge {node}`");
        session.note_toned("warning: ", Tone::Busy, &text);
    }
}

pub(super) fn row(_: &Session<'_>, gateway: &Gateway) -> Vec<Cell> {
    let port = |it: Option<u16>| Cell::right(it.map_or_else(|| "-".to_owned(), |it| it.to_string()));
    vec![
        (&gateway.node).into(),
        match (gateway.connected, gateway.awaits_approval) {
            (false, _) => Cell::toned("disconnected", Tone::Bad),
            (true, true) => Cell::toned("unapproved", Tone::Busy),
            (true, false) => Cell::toned("connected", Tone::Good),
        },
        (&gateway.address).into(),
        port(gateway.http_port),
        port(gateway.https_port),
        (&gateway.names).into(),
        if gateway.problems.is_empty() { "-".into() } else { Cell::toned(gateway.problems.join("; "), Tone::Bad) },
    ]
}
