//! `ekiden problem`: lists and mutes problems.

pub(crate) mod report;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::commands::deploying::lock;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Table};
use crate::text;
use clap::{Args, Subcommand};
use serde_json::json;
use wire::v3::{MuteRequest, ProblemMute};

const MUTES: &str = "/v3/problems/mutes";

/// The subcommands of `ekiden problem`.
#[derive(Clone, Debug, Subcommand)]
pub enum Problem {
    /// List all problems with their effects and fixes, including notices and muted ones
    #[command(alias = "ls")]
    List {
        /// Leave out the problems of apps outside this app or group
        #[arg(value_parser = text::id)]
        id: Option<String>,
    },
    /// Keep a problem and its effects out of status, alerts and notifications for a time
    Mute(Mute),
    /// End a mute
    Unmute(Target),
}

#[derive(Clone, Debug, Args)]
pub struct Target {
    /// The problem's code, such as node-lost
    code: String,
    /// Its subject, such as vm-2 or /shop/web. Optional if only one has this code
    #[arg(value_parser = text::id)]
    subject: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct Mute {
    #[command(flatten)]
    target: Target,
    /// The reason, which other users see
    #[arg(long, value_name = "TEXT", value_parser = text::reason)]
    reason: String,
    /// Unmute it after this time, such as 2h or 30d
    #[arg(long, alias = "for", value_name = "TIME", value_parser = lock::parse_ttl, required_unless_present = "until")]
    ttl: Option<String>,
    /// Unmute it at this time, such as 2027-01-04T08:00:00Z
    #[arg(long, value_name = "TIME", conflicts_with = "ttl")]
    until: Option<String>,
}

impl Problem {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List { id } => list(session, &id.as_deref().map_or_else(|| "/".to_owned(), text::app_id)).await,
            Self::Mute(mute) => mute.run(session).await,
            Self::Unmute(target) => {
                let mutes = report::fetch(session, "/").await?.mutes;
                let subject = target.choose(mutes.iter().map(|mute| (&mute.code, &mute.subject)), "mute")?;
                session
                    .request_empty(Request::delete(MUTES).with("code", &target.code).with("subject", &subject))
                    .await?;
                session.note(&format!("{} of {subject} is no longer muted", target.code));
                change::done(session, "unmuted")
            }
        }
    }
}

impl Mute {
    async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let Self { target, reason, ttl, until } = self.clone();
        let list = report::fetch(session, "/").await?;
        let known = || list.all().chain(&list.pending).map(|problem| (&problem.code, &problem.subject.id));
        let subject = target.choose(known(), "problem")?;
        let exists = known().any(|key| key == (&target.code, &subject));
        let body = json!(MuteRequest { code: target.code, subject, reason, ttl, until });
        let (mute, value) = session.request::<ProblemMute>(Request::post(MUTES, body.to_string())).await?;
        session.note(&format!("{} of {} is muted until {}", mute.code, mute.subject, mute.until));
        if !exists {
            session.note("no such problem exists now, so check the subject's spelling; the mute applies if it appears");
        }
        if session.is_json() { session.json(&value) } else { Ok(()) }
    }
}

impl Target {
    /// Returns the given subject, or else the only one among the `known` codes and subjects that has this code.
    fn choose<'a>(&self, known: impl Iterator<Item = (&'a String, &'a String)>, noun: &str) -> Result<String> {
        let subjects: Vec<_> = known.filter(|(code, _)| **code == self.code).map(|(_, subject)| subject).collect();
        let (kind, count) = match (&self.subject, &subjects[..]) {
            (Some(subject), _) | (None, &[subject]) => return Ok(subject.clone()),
            (None, []) => (Kind::NotFound, "no"),
            (None, _) => (Kind::Usage, "more than one"),
        };
        let error = Error::new(kind, format!("{count} {noun} has the code `{}`", self.code));
        Err(error.hint("name the subject after the code; see `ekiden problem list`"))
    }
}

async fn list(session: &mut Session<'_>, path: &str) -> Result<()> {
    let list = report::fetch(session, path).await?;
    if session.is_json() {
        return session.json(&list);
    }
    let mut table = Table::new(&["CODE", "SUBJECT", "SEVERITY", "SINCE", "PROBLEM"]);
    for cause in &list.problems {
        for problem in cause.with_effects() {
            let muted = if problem.mute.is_some() { " (muted)" } else { "" };
            table.row(vec![
                report::nested(session, &problem.code, problem.key != cause.key).into(),
                (&problem.subject.id).into(),
                Cell::toned(format!("{}{muted}", problem.severity.name()), report::tone(problem)),
                session.age(&problem.since).into(),
                (&problem.message).into(),
            ]);
        }
    }
    session.table(&table, "no problems were found")?;
    for problem in list.all().filter(|problem| problem.mute.is_none()) {
        session.note(&format!("{} of {}: {}", problem.code, problem.subject.id, report::fixes(problem)));
    }
    for ProblemMute { code, subject, until, reason, by } in &list.mutes {
        session.note(&format!("{code} of {subject} is muted until {until} by {by}: {reason}"));
    }
    report::note_uncertain(session, &list);
    Ok(())
}
