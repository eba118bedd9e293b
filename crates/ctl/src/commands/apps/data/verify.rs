//! `ekiden data verify`. An agent runs the verification; this command starts and follows it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::Duration;
use wire::v3::{DataList, Verification, VerificationRequest};

/// Test a snapshot by restoring it into a temporary instance.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Verify {
    /// The snapshot: /shop/db for the latest of that name or app, or /shop/db@2026-12-24T13:05:00.000Z
    snapshot: String,
    /// Wait for the result [default]
    #[arg(long, overrides_with = "detach")]
    wait: bool,
    /// Return as soon as the verification has started
    #[arg(long, overrides_with = "wait")]
    detach: bool,
    /// Stop waiting after this time; the verification continues
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
The instance has the app's definition, but no network. It must pass the app's health checks, or `backup.check`, on the \
restored data. The app itself is not affected. The exit code is 3 if the verification fails, or 65 if `data list` \
already shows the snapshot as broken.";

impl Verify {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let body = json!(VerificationRequest { snapshot: self.snapshot.clone() }).to_string();
        let (mut verification, _) = session.request::<Verification>(Request::post("/v3/verifications", body)).await?;
        session.note(&format!("verifying {} on node {}", verification.snapshot, verification.node));
        if !self.detach || self.wait {
            verification = self.follow(session, verification).await?;
        }
        if session.is_json() {
            session.json(&verification)?;
        }
        let (id, took) = (&verification.snapshot, text::duration(Duration::from_millis(verification.duration_ms)));
        let reason = verification.reason.as_deref().unwrap_or_default();
        match verification.status.as_str() {
            "running" => session.note("`ekiden data list` shows the result"),
            "passed" => session.note_toned("✓ ", Tone::Good, &format!("{id} passed verification  {took}")),
            "readable" => session.note(&format!("warning: {id} is readable, but not fully verified: {reason}  {took}")),
            "skipped" => return Err(Error::new(Kind::Temporary, format!("{id} was not verified: {reason}"))),
            _ => {
                let error = Error::new(Kind::Failed, format!("{id} failed verification after {took}: {reason}"));
                return Err(error.hint("see `ekiden cluster runbook EkidenDataBackupVerificationFailed`"));
            }
        }
        Ok(())
    }

    async fn follow(&self, session: &mut Session<'_>, started: Verification) -> Result<Verification> {
        let id = &started.snapshot;
        let name = id.split_once('@').map_or(id.as_str(), |(name, _)| name);
        let ended = operations::until_ended(
            session,
            started.operation.as_deref(),
            Some(self.timeout),
            async |session, ended| {
                let (list, _) = session.request::<DataList>(Request::get("/v3/data").with("name", name)).await?;
                let snapshot = list.snapshots.into_iter().find(|snapshot| snapshot.id == *id);
                let is_listed = snapshot
                    .as_ref()
                    .map_or(list.unreachable.is_empty(), |snapshot| snapshot.nodes.contains(&started.node));
                Ok(
                    match snapshot
                        .and_then(|snapshot| snapshot.verification)
                        .filter(|result| result.started >= started.started)
                    {
                        Some(result) => (result.status != "running").then_some(Ok(result)),
                        None => (is_listed || ended.is_some_and(|ended| ended.status != "succeeded")).then(|| {
                            let error =
                                Error::new(Kind::Temporary, format!("the verification of {id} was interrupted"));
                            Err(error.hint("its agent may have restarted; run the command again"))
                        }),
                    },
                )
            },
        );
        ended.await?.unwrap_or_else(|| {
            let what = format!("the verification of {id} has no result after {}", text::duration(self.timeout));
            Err(Error::new(Kind::TimedOut, what).hint("`ekiden data list` shows the result when it has finished"))
        })
    }
}
