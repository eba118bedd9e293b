//! `ekiden app list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use clap::Args;
use wire::v2::{AppInfo, AppList};
use wire::v3::{AppSummary, AppSummaryList};

/// List apps.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only apps whose ID contains this text
    id: Option<String>,
    /// Filter by labels, such as `team=pay,tier in (web,api)`
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    label: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let with_label = |request: Request| match &self.label {
            Some(label) => request.with("label", selector(label)),
            None => request,
        };
        if session.is_json() {
            // Machine-readable output has the full Marathon definitions.
            let request = Request::get("/v2/apps");
            let request = self.id.iter().fold(request, |request, id| request.with("id", id));
            let (_, value) = session.request::<AppList>(with_label(request)).await?;
            return session.json(&value["apps"]);
        }
        let request = with_label(Request::get("/v3/apps").with("kind", "app"));
        let (list, _) = session.request::<AppSummaryList>(request).await?;
        let heading = ["ID", "RUNNING", "HEALTHY", "CPUS", "MEM", "IMAGE", "STATUS", "VERSION"];
        let wide = if session.is_wide() { &["SINCE", "RESTARTS", "DEPLOYMENT", "LABELS"][..] } else { &[] };
        let mut table = Table::new(&[&heading, wide].concat());
        for app in list.apps.iter().filter(|it| self.id.as_ref().is_none_or(|id| it.id.contains(id.as_str()))) {
            table.row(row(session, app));
        }
        let is_filtered = self.id.is_some() || self.label.is_some();
        let nothing = if is_filtered { "No apps match." } else { "No apps. Create one with `ekiden deploy FILE`." };
        session.table(&table, nothing)
    }
}

/// Converts `=` in a label selector to Marathon's `==`.
fn selector(typed: &str) -> String {
    let mut selector = String::new();
    let mut chars = typed.chars().peekable();
    while let Some(it) = chars.next() {
        selector.push(it);
        match it {
            // The next character is escaped.
            '\\' => selector.extend(chars.next()),
            '=' => {
                chars.next_if_eq(&'=');
                selector.push('=');
            }
            '!' => selector.extend(chars.next_if_eq(&'=')),
            _ => {}
        }
    }
    selector
}

fn row(session: &Session<'_>, app: &AppSummary) -> Vec<Cell> {
    let there = &app.instances;
    let version = if session.is_wide() { app.version.clone() } else { session.age(&app.version) };
    let mut row = vec![
        (&app.id).into(),
        Cell::right(format!("{}/{}", there.running, there.wanted)),
        Cell::right(if there.checked { there.healthy.to_string() } else { "-".to_owned() }),
        Cell::right(text::number(app.cpus.0)),
        Cell::right(text::mebibytes(app.mem.0)),
        status::images(app).into(),
        status::list_cell(app),
        Cell::toned(version, Tone::Muted),
    ];
    if session.is_wide() {
        row.extend([
            session.age(&app.how.since).into(),
            Cell::right(app.how.restarts.to_string()),
            app.deployment.as_deref().unwrap_or("-").into(),
            text::list(app.labels.iter().map(|(name, value)| format!("{name}={value}"))).into(),
        ]);
    }
    row
}

/// Returns an app's image, or `-`.
pub(super) fn image(info: &AppInfo) -> &str {
    let docker = info.app.container.as_ref().and_then(|it| it.docker.as_ref());
    docker.map_or("-", |it| &it.image)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selector_accepts_single_equals_sign() {
        for (typed, expect) in [
            ("team=pay,tier = web", "team==pay,tier == web"),
            ("team==pay", "team==pay"),
            ("team!=pay", "team!=pay"),
            ("tier in (web,api)", "tier in (web,api)"),
            (r"a\=b=c", r"a\=b==c"),
        ] {
            assert_eq!(selector(typed), expect, "{typed}");
        }
    }
}
