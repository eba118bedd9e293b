//! `ekiden recommend`: CPU and memory from measured usage, as a patch for the app file.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::{file, service_templates};
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use appfile::Patch;
use clap::Args;
use serde_json::{Value, json};
use std::fmt::Write as _;
use wire::v2::Number;
use wire::v3::{self, RecommendationStatus};

/// Recommend CPU and memory from the last 14 days of usage.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Recommend {
    /// An app or group [default: all apps]
    #[arg(value_name = "APP", value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// The app file to write the patch for [default: ekiden.yaml]
    #[arg(short, long, value_name = "FILE")]
    file: Option<String>,
    /// Write the patch for this environment of the app file
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
    /// Print only the patch
    #[arg(long)]
    patch: bool,
}

const AFTER_HELP: &str = "\
Recommends the 95th percentile of an instance's CPU usage and its peak memory, each plus 15%. That needs 24 hours of \
data; an out-of-memory kill raises memory immediately. The command changes nothing. To edit the app file, run \
`ekiden recommend --patch | git apply --allow-empty`.";

const HEADING: [&str; 9] =
    ["APP", "STATUS", "CPUS", "MEM", "CPU P95", "MEM PEAK", "OOM KILLS", "HOURS", "SAVING/MONTH"];

/// The file to patch, and how to read it.
struct AppFile {
    name: String,
    text: String,
    overrides: appfile::Overrides,
}

impl Recommend {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let app_file = self.app_file(session)?;
        let request = Request::get("/v3/recommendations");
        let request = self.id.iter().fold(request, |request, id| request.with("app", text::app_id(id)));
        let (list, value) = session.request::<v3::RecommendationList>(request).await?;
        if session.is_json() && !self.patch {
            return session.json(&value);
        }
        for notice in &list.notices {
            session.note_toned("warning: ", Tone::Busy, &notice.message);
        }
        let mut patch = app_file.as_ref().map(|file| Patch::new(&file.text, file.overrides.clone()));
        let resized = list.recommendations.iter().filter(|it| it.status == RecommendationStatus::Resize);
        let unpatched: Vec<_> =
            resized.filter(|it| !patch.as_mut().is_some_and(|patch| patch.set(&it.app, &changes(it)))).collect();
        let diff = patch.zip(app_file.as_ref()).map(|(patch, file)| patch.diff(&file.name)).unwrap_or_default();
        if self.patch {
            for it in &unpatched {
                let what = format!("the patch omits {}; set {} where it is defined", it.app, settings(it).join(", "));
                session.note_toned("warning: ", Tone::Busy, &what);
            }
            if diff.is_empty() {
                session.note("nothing to change in the app file");
            }
            // Sanitizing would change the user's own lines, so that the patch no longer applies.
            return session.raw(diff.as_bytes());
        }
        session.table(&table(&list), "no apps; pods and jobs get no recommendations")?;
        if session.is_human_readable() {
            print_details(session, &list, &diff, &unpatched)?;
        }
        Ok(())
    }

    /// Reads the app file. It is optional unless an option refers to it.
    fn app_file(&self, session: &Session<'_>) -> Result<Option<AppFile>> {
        let read = || {
            let name = self.file.clone().map_or_else(|| file::default_app_file(session), Ok)?;
            let text = file::read_file(session, &name)?;
            let path = session.path(&name);
            let templates = service_templates::load(session, path.parent().unwrap_or(&path))?;
            let overrides = appfile::Overrides { environment: self.env.clone(), images: Vec::new(), templates };
            let (_, mut faults) = appfile::read(&text, &overrides);
            faults.retain(|it| !it.is_ignorable);
            if !faults.is_empty() {
                return Err(Error::in_file(&name, &text, &faults));
            }
            // A patch must match the file's bytes, which may start with a byte order mark.
            let bytes = std::fs::read(&path).map_err(|err| file::unreadable(&name, &err))?;
            let text = String::from_utf8(bytes).map_err(|_| {
                let error = Error::new(Kind::Invalid, format!("cannot write a patch for {name}: it is UTF-16"));
                error.hint("save the file with the UTF-8 encoding")
            })?;
            Ok(AppFile { name, text, overrides })
        };
        if self.patch || self.file.is_some() || self.env.is_some() { read().map(Some) } else { Ok(read().ok()) }
    }
}

/// Returns the app file keys that change, with their values in an app definition.
fn changes(it: &v3::Recommendation) -> Vec<(&'static str, Value)> {
    let all = [("cpus", it.current.cpus, it.recommended.cpus), ("mem", it.current.mem, it.recommended.mem)];
    all.into_iter().filter(|(_, before, after)| before != after).map(|(key, _, after)| (key, json!(after))).collect()
}

/// Returns the changes as lines of an app file.
fn settings(it: &v3::Recommendation) -> Vec<String> {
    changes(it).iter().map(|(key, value)| format!("{key}: {}", Patch::spelling(key, value))).collect()
}

fn table(list: &v3::RecommendationList) -> Table {
    let mut table = Table::new(&HEADING);
    let optional = |text: Option<String>| Cell::right(text.unwrap_or_else(|| "-".to_owned()));
    let change = |before: Number, after: Number, format: fn(f64) -> String| {
        Cell::right(if before == after {
            format(before.0)
        } else {
            format!("{} → {}", format(before.0), format(after.0))
        })
    };
    for it in &list.recommendations {
        let status = match it.status {
            RecommendationStatus::Resize => Cell::toned("resize", Tone::Busy),
            RecommendationStatus::Keep => Cell::toned("keep", Tone::Good),
            RecommendationStatus::InsufficientData => "too little data".into(),
        };
        let saving = it.monthly_saving.filter(|_| it.status == RecommendationStatus::Resize);
        table.row(vec![
            it.app.clone().into(),
            status,
            change(it.current.cpus, it.recommended.cpus, text::number),
            change(it.current.mem, it.recommended.mem, text::mebibytes),
            optional(it.usage.cpus_p95.map(|it| text::number(it.0))),
            optional(it.usage.memory_peak_bytes.map(|it| text::mebibytes(it.div_ceil(1 << 20) as f64))),
            Cell::right(it.usage.oom_kills.to_string()),
            Cell::right(it.usage.hours.to_string()),
            optional(saving.map(|it| format!("{:.2}", it.0))),
        ]);
    }
    table
}

/// Prints the reasons, the total saving and the changes to make.
fn print_details(
    session: &mut Session<'_>,
    list: &v3::RecommendationList,
    diff: &str,
    unpatched: &[&v3::Recommendation],
) -> Result<()> {
    let mut out = String::new();
    // Writing to a string cannot fail.
    for it in list.recommendations.iter().filter(|it| !it.reasons.is_empty()) {
        let _ = writeln!(out, "\n{}", it.app);
        for reason in &it.reasons {
            let _ = writeln!(out, "  {reason}");
        }
    }
    if !diff.is_empty() || !unpatched.is_empty() {
        let _ = match list.monthly_saving {
            None => writeln!(out, "\nSet the agents' `price_per_hour` to see the saving."),
            Some(Number(saving)) if saving < 0.0 => writeln!(out, "\nThe changes cost {:.2} more per month.", -saving),
            Some(Number(saving)) => writeln!(out, "\nThe changes release capacity worth {saving:.2} per month."),
        };
    }
    if !diff.is_empty() {
        let _ = write!(out, "\n{}", diff.replace("\r\n", "\n"));
    }
    for it in unpatched {
        let _ = writeln!(out, "\n# In the app file of {}:\n{}", it.app, settings(it).join("\n"));
    }
    session.data(&text::block(&out))
}
