//! `ekiden version`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;
use serde_json::{Value, json};
use wire::build::Build;

/// Print the version of this binary and, if it is reachable, of the cluster.
#[derive(Clone, Debug, Args)]
pub struct Version {}

impl Version {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let own = Build::own(session.commit());
        let info = session.request::<Value>(Request::get("/v2/info")).await.ok().map(|it| it.1);
        if session.is_json() {
            return session.json(&json!({
                "ekiden": own.version, "commit": own.commit, "formatVersion": own.format_version, "cluster": info,
            }));
        }
        session.data(&format!("ekiden {own}\n"))?;
        match info {
            None => session.note(&format!("no server responded at {}", session.servers())),
            Some(info) => {
                let field = |name: &str| crate::text::line(info[name].as_str().unwrap_or("unknown")).into_owned();
                let line = format!("cluster {} (Marathon API {})\n", field("buildref"), field("version"));
                session.data(&line)?;
            }
        }
        Ok(())
    }
}
