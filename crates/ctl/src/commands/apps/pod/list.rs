//! `ekiden pod list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use clap::Args;
use std::collections::BTreeMap;
use wire::v2::PodStatus;
use wire::v3::AppStatus;

/// List pods.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only pods whose ID contains this text
    id: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<Vec<PodStatus>>(Request::get("/v2/pods::status")).await?;
        let wanted = |it: &PodStatus| self.id.as_ref().is_none_or(|id| it.id.contains(id.as_str()));
        let how = status::in_group(session, "/").await?;
        let nothing = "No pods. Create one with `ekiden pod add FILE`.";
        session.list(
            (&list, &value),
            wanted,
            (&["ID", "STABLE", "IMAGES", "STATUS", "VERSION"], |session: &_, it: &_| row(session, it, &how)),
            nothing,
        )
    }
}

fn row(session: &Session<'_>, pod: &PodStatus, how: &BTreeMap<String, AppStatus>) -> Vec<Cell> {
    vec![
        (&pod.id).into(),
        Cell::right(super::counts(pod)),
        super::images(&pod.spec).into(),
        status::cell_of(how, &pod.id),
        Cell::toned(session.age(&pod.spec.version), Tone::Muted),
    ]
}
