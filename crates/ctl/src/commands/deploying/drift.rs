//! `ekiden drift`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::directory::{DirectoryName, known_environments};
use crate::output::table::{Cell, Table, Tone};
use crate::{diff, text};
use clap::Args;
use wire::v3::{self, DriftChange};

/// List what was changed by hand since a directory was applied, and by whom.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Drift {
    /// The directory
    #[arg(id = "file", value_name = "DIR", default_value = ".")]
    dir: String,
    /// The environment that the directory was applied with
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
    #[command(flatten)]
    name: DirectoryName,
}

const AFTER_HELP: &str = "\
The exit code is 2 if anything was changed, and 0 otherwise. Restarts, assigned ports and autoscaled counts are not \
changes.

The cluster is compared with the last `ekiden apply`, so no key is needed. `ekiden plan DIR` compares it with the files.";

impl Drift {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get("/v3/drift").with("directory", self.name.of(session, &self.dir)?);
        let request = self.env.iter().fold(request, |request, it| request.with("environment", it));
        let dir = text::shell_path(&self.dir);
        let options = self.env.iter().map(|it| format!(" --env {}", text::shell_word(it)));
        let options = options.chain(self.name.given.iter().map(|name| format!(" --name {}", text::shell_word(name))));
        let apply = format!("ekiden apply {dir}{}", options.collect::<String>());
        let (drift, value) = session.request::<v3::Drift>(request).await.map_err(|err| match err.kind {
            Kind::NotFound => err.hint(self.not_applied_hint(session, &apply)),
            _ => err,
        })?;
        let printed = if session.is_json() { session.json(&value) } else { print(session, &drift) };
        if !drift.unmanaged.is_empty() {
            session.note(&format!("in the same groups, but in no directory: {}", drift.unmanaged.join(", ")));
        }
        if let Some(scope) = &drift.scope {
            let warning = format!("your token is limited to {scope}, so objects outside it were not compared");
            session.note_toned("warning: ", Tone::Busy, &warning);
        }
        if drift.changes.is_empty() {
            return printed;
        }
        let what = format!("{} since the last apply", text::count(drift.changes.len(), "change"));
        session.note(&format!("{what}; `{apply}` restores what the files define"));
        Err(Error::new(Kind::HasChanges, what))
    }

    /// Advises `apply` only if its environment cannot be a forgotten or misspelled one.
    fn not_applied_hint(&self, session: &Session<'_>, apply: &str) -> String {
        const OPTIONS: &str = "pass the --env and --name that it was applied with";
        let known = known_environments(session, &self.dir);
        if self.env.as_ref().map_or(known.is_empty(), |env| known.contains(env)) {
            format!("run `{apply}` first, or {OPTIONS}")
        } else if known.is_empty() {
            OPTIONS.to_owned()
        } else {
            format!("{OPTIONS}; its environments are {}", known.join(", "))
        }
    }
}

fn print(session: &mut Session<'_>, drift: &v3::Drift) -> Result<()> {
    let mut table = Table::new(&["PATH", "KIND", "CHANGE", "BY", "WHEN"]);
    for it in &drift.changes {
        let by = it.by.name.as_deref().or(it.by.address.as_deref()).unwrap_or("ekiden");
        let when = Cell::from(session.age(&it.at)).in_csv(&it.at);
        table.row(vec![it.path.as_str().into(), it.kind.as_str().into(), describe(it).into(), by.into(), when]);
    }
    let within = drift.scope.as_ref().map(|scope| format!(" within {scope}")).unwrap_or_default();
    session.table(&table, &format!("no drift in {}{within}", text::count(drift.objects as usize, "object")))
}

fn describe(it: &DriftChange) -> String {
    match (&it.field, it.action.as_str()) {
        (Some(field), _) => diff::lines(std::slice::from_ref(field)).into_iter().next().unwrap_or_default(),
        (None, "changed") => "set to a new value".to_owned(),
        (None, "recreated") => "removed and created again".to_owned(),
        (None, action) => action.to_owned(),
    }
}
