//! `ekiden plan`: what `ekiden deploy` would do.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::diff;
use crate::error::{Error, Kind, Result};
use crate::manifest::order::Order;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::Value;
use std::fmt::Write as _;
use wire::v3::{Plan as Answer, PlannedApp};

/// Say what a deploy would do, and change nothing.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Plan {
    #[command(flatten)]
    order: Order,
    /// Save the plan: `ekiden deploy --plan FILE` does exactly that, or nothing
    #[arg(long, value_name = "FILE")]
    out: Option<String>,
    /// End with 2 where something would change, and with 0 where nothing would
    #[arg(long, alias = "detailed-exitcode")]
    detailed_exit_code: bool,
}

const AFTER_HELP: &str = "\
The cluster plays the deployment through on a copy of itself, by the rules by which it would carry it out: where \
instances would go, how many are replaced at once, and what it would wait for.";

impl Plan {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let wanted = self.order.read(session)?;
        let request = Request::post("/v3/plan", Value::Object(wanted.body.clone()).to_string());
        let answer = session.ask::<Answer>(self.order.reading.care.ask(request)).await;
        let (plan, value) = answer.map_err(|err| wanted.blame(err))?;
        if session.is_json() {
            session.json(&value)?;
        } else {
            let text = print(session, &plan);
            session.data(&text)?;
        }
        let changes = plan.changes;
        if let Some(file) = &self.out {
            wanted.save(session, file, plan)?;
            let file = text::shell_path(file);
            session.note(&format!("`ekiden deploy --plan {file}` does exactly that, or nothing"));
        }
        if self.detailed_exit_code && changes > 0 {
            return Err(Error::new(Kind::Differs, "something would change"));
        }
        Ok(())
    }
}

/// What would happen, in lines.
pub(crate) fn print(session: &Session<'_>, plan: &Answer) -> String {
    let mut said = String::new();
    for it in &plan.apps {
        let _ = writeln!(said, "{}", app(session, it));
    }
    for id in &plan.unchanged {
        let _ = writeln!(said, "{}  {}", text::line(id), session.paint(Tone::Muted, "unchanged"));
    }
    let mut warn = |line: &str| {
        let _ = writeln!(said, "{} {}", session.paint(Tone::Busy, "!"), text::line(line));
    };
    plan.warnings.iter().for_each(|it| warn(&format!("{}: {}", it.path, it.message)));
    plan.waiting.iter().for_each(|it| warn(&format!("it would wait: {it}")));
    if let Some(why) = &plan.refused {
        warn(&format!("it would be refused now: {}", why.detail));
    }
    said
}

/// What happens to an app, and below it what changes.
fn app(session: &Session<'_>, it: &PlannedApp) -> String {
    let tone = match it.action.as_str() {
        "create" => Tone::Good,
        "remove" => Tone::Bad,
        _ => Tone::Busy,
    };
    let mut said = format!("{}  {}  {}", text::line(&it.id), session.paint(tone, &it.action), instances(it));
    let changes = diff::lines(&it.diff).into_iter();
    for line in changes.chain(it.warnings.iter().map(|it| format!("! {it}"))) {
        let _ = write!(said, "\n  {}", text::line(&line));
    }
    said
}

/// `4 launched, 2 at once: vm-1 ×2, vm-2 ×2; 4 end`
fn instances(it: &PlannedApp) -> String {
    let mut parts = Vec::new();
    if it.launches > 0 {
        let at_once = if it.at_once < it.launches { format!(", {} at once", it.at_once) } else { String::new() };
        let nodes: Vec<String> = it.nodes.iter().map(|(node, n)| format!("{node} ×{n}")).collect();
        parts.push(format!("{} launched{at_once}: {}", it.launches, nodes.join(", ")));
    }
    let said = [(it.ends, "end"), (it.stays, "stay")].into_iter().filter(|it| it.0 > 0);
    parts.extend(said.map(|(n, what)| format!("{n} {what}")));
    if parts.is_empty() { "no instance".to_owned() } else { text::line(&parts.join("; ")).into_owned() }
}
