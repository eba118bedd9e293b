//! Requests and formats the plan of a directory, for `ekiden plan DIR` and `ekiden apply`.

use crate::builds::Builds;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::directory::PreparedApply;
use crate::manifest::file::Strictness;
use crate::output::table::Tone;
use crate::{diff, text};
use serde_json::Value;
use wire::v3::{ApplyPlan, Plan};

/// Longer lists of names are cut short.
const NAMES_MAX: usize = 8;

/// Returns the plan, and the response that it came from.
pub(crate) async fn fetch(
    session: &Session<'_>,
    wanted: &PreparedApply,
    care: &Strictness,
) -> Result<(ApplyPlan, Value)> {
    let response = session.request::<ApplyPlan>(care.apply_to(Request::post("/v3/apply/plan", wanted.body()))).await;
    let (plan, value) = response.map_err(|err| wanted.locate_errors(err))?;
    wanted.check_dropped(&plan.dropped)?;
    Ok((plan, value))
}

/// Formats a plan as text. Unchanged objects are only counted.
pub(crate) fn print(session: &Session<'_>, wanted: &PreparedApply, plan: &ApplyPlan, builds: &Builds) -> String {
    let heading = |kind: &str, path: &str, tone, action: &str| {
        format!("{} {}  {}\n", text::line(kind), text::line(path), session.paint(tone, action))
    };
    let indented = |line: &str| format!("  {}\n", text::line(line));
    let (unchanged, changed): (Vec<_>, Vec<_>) = plan.objects.iter().partition(|it| it.action == "unchanged");
    let mut output = String::new();
    for it in changed {
        output += &heading(&it.kind, &it.path, if it.action == "create" { Tone::Good } else { Tone::Busy }, &it.action);
        output.extend(diff::lines(&it.diff).iter().map(|it| indented(it)));
    }
    for it in &plan.dropped {
        match &it.kept {
            Some(why) => output += &(heading(&it.kind, &it.path, Tone::Muted, "kept") + &indented(why)),
            None if it.kind != "app" => output += &heading(&it.kind, &it.path, Tone::Bad, "remove"),
            // The deployment's plan lists it.
            None => {}
        }
    }
    let built: Vec<String> = plan.plan.unchanged.iter().filter(|it| builds.includes(it)).cloned().collect();
    let n_built = built.len();
    output += &super::print_with_builds(session, &Plan { unchanged: built, ..plan.plan.clone() }, builds);
    if !plan.not_owned.is_empty() {
        let line = format!(
            "not created by this directory, so never pruned unless you pass --adopt: {}",
            names(&plan.not_owned)
        );
        output.extend([&session.paint(Tone::Busy, "!"), " ", &text::line(&line), "\n"]);
    }
    let changes = match plan.plan.changes {
        0 => "no changes".to_owned(),
        n => text::count(n as usize, "change"),
    };
    let n_unchanged = unchanged.len() + plan.plan.unchanged.len() - n_built;
    let to_build = if n_built == 0 { String::new() } else { format!("{n_built} to build, ") };
    output + &format!("{changes}, {to_build}{n_unchanged} unchanged, from {}\n", text::line(&names(&wanted.files)))
}

fn names(all: &[String]) -> String {
    match all.split_at_checked(NAMES_MAX).filter(|it| !it.1.is_empty()) {
        Some((first, rest)) => format!("{} and {} more", first.join(", "), rest.len()),
        None => all.join(", "),
    }
}
