//! Stores and lists releases, and reports their lead time.

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{add_location_of, ok, path_of};
use axum::response::Response;
use cluster::{Command, PathId, State, Timestamp};
use http::StatusCode;
use wire::parse::{self, Problems};
use wire::v3;

/// Default length of the reporting period.
const DEFAULT_DAYS: u32 = 30;
const DAYS_MAX: u32 = 3_650;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// `GET /v3/releases?project=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let project = request.query.first("project").map(PathId::parse).transpose();
    let project = project.map_err(|err| Error::Argument(format!("parameter 'project': {err}")))?;
    let wanted = state.releases().filter(|it| project.as_ref().is_none_or(|project| project == it.0));
    let mut releases: Vec<_> = wanted.collect();
    releases.sort_by_key(|it| std::cmp::Reverse(it.1.at));
    let releases = releases.into_iter().map(|(project, it)| render::release(project, it, false)).collect();
    ok(&v3::ReleaseList { releases })
}

/// `GET /v3/releases/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let (project, name) = name_of(request)?;
    ok(&render(&*api.state().await?, &project, &name)?)
}

/// `PUT /v3/releases/{id}`
pub(crate) async fn put(api: &Api, request: &Request) -> Result<Response, Error> {
    let (project, name) = name_of(request)?;
    let release = Box::new(parse::release(&name, &request.object()?)?);
    let sha = release.provenance.git.sha.clone();
    let applied = api.submit(request, Command::AddRelease { project: project.clone(), release }).await?;
    let state = api.state().await?;
    // If the commit already has a release, return that one.
    let there = state.releases().filter(|it| *it.0 == project && applied.repeated);
    let name = there.map(|it| it.1).find(|it| it.provenance.git.sha == sha).map_or(name, |it| it.name.clone());
    let status = if applied.repeated { StatusCode::OK } else { StatusCode::CREATED };
    let mut response = json(status, &render(&state, &project, &name)?);
    add_location_of(&mut response, request, &format!("/v3/releases{}", render::release_id(&project, &name)));
    Ok(response)
}

/// `GET /v3/flow?days=&to=`
pub(crate) async fn flow(api: &Api, request: &Request) -> Result<Response, Error> {
    let days = match request.query.first("days").map(str::parse::<u32>) {
        None => DEFAULT_DAYS,
        Some(Ok(days)) if (1..=DAYS_MAX).contains(&days) => days,
        Some(_) => return Err(Error::Argument(format!("parameter 'days': must be a number from 1 to {DAYS_MAX}"))),
    };
    let to = request.query.first("to").filter(|it| !it.is_empty());
    let (state, now) = (api.state().await?, api.control.now());
    let since = Timestamp(now.0.saturating_sub(u64::from(days) * DAY_MS));
    ok(&render::flow(&cluster::release_stats::compute(&state, since, to), now, days, to))
}

/// Splits the path into the project and the release name (the last segment).
fn name_of(request: &Request) -> Result<(PathId, String), Error> {
    let path = path_of(request)?;
    if let Some(name) = path.segments().next_back() {
        return Ok((path.parent(), name.to_owned()));
    }
    let mut problems = Problems::default();
    problems.invalid("/id", "must be a project followed by a release name, such as /pay/1.4.0");
    Err(problems.into())
}

fn render(state: &State, project: &PathId, name: &str) -> Result<v3::Release, Error> {
    let unknown = || {
        let message = format!("release {name} not found in project '{project}'; see `ekiden release list`");
        Error::NotFound(Missing::Other, message)
    };
    state.release(project, name).map(|it| render::release(project, it, true)).ok_or_else(unknown)
}
