//! `ekiden auth policy list`.

use super::rules;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use clap::Args;
use wire::v3;

/// List run policies and their quota usage.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::RunPolicyList>(Request::get("/v3/policies")).await?;
        let rows = (&["GROUP", "RULES"][..], row);
        let nothing = "No run policies, so apps can use anything that the nodes allow. Create one with `ekiden auth policy set \
             GROUP`.";
        session.list((&list.policies, &value["policies"]), |_| true, rows, nothing)
    }
}

fn row(_: &Session<'_>, policy: &v3::RunPolicy) -> Vec<Cell> {
    let rules: Vec<String> = rules(policy).into_iter().map(|(name, rule)| format!("{name}: {rule}")).collect();
    let shown = rules.join("; ");
    // Scripts may match the released wording in CSV.
    let released = shown
        .replace("digests: required", "digests: images must have one")
        .replace("root: not allowed", "root: nobody");
    vec![(&policy.path).into(), Cell::from(shown).in_csv(released)]
}
