//! `GET /v3/apps…`: summaries and statuses of apps and pods.

use super::selector::Selector;
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::{Query, Request};
use crate::transport::response::ok;
use crate::transport::stream;
use axum::response::Response;
use cluster::scheduling::status::StatusKind;
use cluster::{App, PathId};
use std::sync::Arc;

/// `GET /v3/apps?kind=&group=&status=&label=&text=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let filter = Filter::parse(&request.query)?;
    let state = api.state().await?;
    let now = api.control.moment();
    let apps: Vec<Arc<App>> = state.apps_in(&filter.group).filter(|it| filter.matches(it)).map(Arc::clone).collect();
    let parts = [Part::Fixed("{\"apps\":[")].into_iter().chain(apps.into_iter().map(Part::App));
    let mut is_first = true;
    let print = move |part, text: &mut Vec<u8>| match part {
        Part::Fixed(it) => {
            text.extend_from_slice(it.as_bytes());
            Ok(())
        }
        Part::App(app) => {
            let summary = render::summary(&state, &app, now, true);
            if !filter.matches_status(&summary.how.status) {
                return Ok(());
            }
            if !std::mem::take(&mut is_first) {
                text.push(b',');
            }
            serde_json::to_writer(text, &summary)
        }
    };
    Ok(stream::stream_json(parts.chain([Part::Fixed("]}")]), print).await)
}

/// `GET /v3/apps/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = request.app()?;
    let state = api.state().await?;
    let app = state.live_app(&id).ok_or_else(|| Error::no_app(&id))?;
    ok(&render::summary(&state, app, api.control.moment(), false))
}

/// A chunk of the streamed list.
enum Part {
    Fixed(&'static str),
    App(Arc<App>),
}

/// Filters from the query string.
struct Filter {
    /// `true` selects pods, `false` apps, `None` both.
    pods: Option<bool>,
    group: PathId,
    statuses: Vec<String>,
    labels: Selector,
    text: String,
}

impl Filter {
    fn parse(query: &Query) -> Result<Self, Error> {
        let non_empty = |name| query.first(name).filter(|it| !it.is_empty());
        let pods = match non_empty("kind") {
            None => None,
            Some("app") => Some(false),
            Some("pod") => Some(true),
            Some(other) => {
                return Err(Error::Argument(format!("parameter 'kind' must be app or pod, got '{other}'")));
            }
        };
        let group = non_empty("group").map_or(Ok(PathId::root()), PathId::parse);
        let group = group.map_err(|error| Error::Argument(format!("parameter 'group' {error}")))?;
        let statuses = query.all("status").flat_map(|it| it.split(',')).filter(|it| !it.is_empty());
        let statuses: Vec<String> = statuses.map(str::to_lowercase).collect();
        if let Some(other) = statuses.iter().find(|it| StatusKind::ALL.iter().all(|word| word.name() != it.as_str())) {
            let words = StatusKind::ALL.map(StatusKind::name).join(", ");
            return Err(Error::Argument(format!("parameter 'status' must be one of {words}, got '{other}'")));
        }
        Ok(Self {
            pods,
            group,
            statuses,
            labels: non_empty("label").map_or(Ok(Selector::default()), Selector::parse)?,
            text: non_empty("text").unwrap_or_default().to_lowercase(),
        })
    }

    /// Applies every filter except the status.
    fn matches(&self, app: &App) -> bool {
        let spec = &app.current.spec;
        let has_text = |it: &str| it.to_lowercase().contains(&self.text);
        !app.removing
            && self.pods.is_none_or(|it| it == spec.run.pod.is_some())
            && self.labels.matches(|name| spec.policy.marathon_label(name))
            && (self.text.is_empty()
                || has_text(app.id.as_str())
                || render::image(&spec.run).is_some_and(has_text)
                || spec.run.cmd.as_deref().is_some_and(has_text))
    }

    fn matches_status(&self, word: &str) -> bool {
        self.statuses.is_empty() || self.statuses.iter().any(|it| it == word)
    }
}
