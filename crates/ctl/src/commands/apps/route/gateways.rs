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
        session.list((&list.gateways, &value["gateways"]), |_| true, (HEADING, row), nothing)
    }
}

pub(super) fn row(_: &Session<'_>, gateway: &Gateway) -> Vec<Cell> {
    let port = |it: Option<u16>| Cell::right(it.map_or_else(|| "-".to_owned(), |it| it.to_string()));
    vec![
        (&gateway.node).into(),
        if gateway.connected { Cell::toned("connected", Tone::Good) } else { Cell::toned("disconnected", Tone::Bad) },
        (&gateway.address).into(),
        port(gateway.http_port),
        port(gateway.https_port),
        (&gateway.names).into(),
        if gateway.problems.is_empty() { "-".into() } else { Cell::toned(gateway.problems.join("; "), Tone::Bad) },
    ]
}
