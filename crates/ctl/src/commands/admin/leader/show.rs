//! `ekiden cluster leader show`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v2::LeaderInfo;

/// Print the leader's API address.
#[derive(Clone, Debug, Args)]
pub struct Show {}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let asked = session.request::<LeaderInfo>(Request::get("/v2/leader")).await;
        let (info, value) = asked.map_err(|err| match err.kind {
            Kind::NotFound => Error { kind: Kind::Unreachable, ..err },
            _ => err,
        })?;
        if session.is_json() {
            return session.json(&value);
        }
        session.data(&format!("{}\n", text::line(&info.leader)))
    }
}
