//! Lists, shows and cancels operations.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::volume_moves::Activity;
use cluster::{Command, Operation, OperationKind, PathId, State};
use model::operation::{OperationChange, Work};
use wire::v3;

/// The default and maximum number of ended operations in a list.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// `GET /v3/operations?app=&kind=&all=&limit=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map_or(Ok(PathId::root()), PathId::parse);
    let path = path.map_err(|error| Error::Argument(format!("parameter 'app' is invalid: {error}")))?;
    let kind = request.query.first("kind").map(parse_kind).transpose()?;
    let limit = match request.query.first("limit").map(str::parse::<usize>) {
        None => LIMIT,
        Some(Ok(limit @ 1..=LIMIT_MAX)) => limit,
        Some(_) => return Err(Error::Argument(format!("parameter 'limit' must be a number from 1 to {LIMIT_MAX}"))),
    };
    let mut room = 0..if request.query.flag("all", false)? { limit } else { 0 };
    let state = api.state().await?;
    let listed = state.operations().rev().filter(|operation| {
        kind.is_none_or(|kind| kind == operation.kind)
            && (path.is_root() || operation.concerns(&path))
            && (operation.is_active() || room.next().is_some())
    });
    ok(&v3::OperationList { operations: listed.map(|operation| report(api, &state, operation)).collect() })
}

/// `GET /v3/operations/{operation}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    ok(&report(api, &state, find(&state, request)?))
}

/// `POST /v3/operations/{operation}/cancel`
pub(crate) async fn cancel(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = find(&*api.state().await?, request)?.id;
    api.submit(request, Command::ChangeOperation { change: Box::new(OperationChange::Cancel(id)) }).await?;
    get(api, request).await
}

fn parse_kind(name: &str) -> Result<OperationKind, Error> {
    let kinds =
        || OperationKind::ALL.into_iter().filter(|kind| !matches!(kind, OperationKind::Start | OperationKind::Job));
    kinds().find(|kind| kind.name() == name).ok_or_else(|| {
        let names: Vec<&str> = kinds().map(OperationKind::name).collect();
        Error::Argument(format!("parameter 'kind' must be one of {}", names.join(", ")))
    })
}

fn find<'a>(state: &'a State, request: &Request) -> Result<&'a Operation, Error> {
    let name = &request.params.name;
    let found = name.parse().ok().and_then(|id| state.operation(id)).map(|operation| &**operation);
    found.ok_or_else(|| {
        Error::NotFound(Missing::Other, format!("operation {name} does not exist; see `ekiden operation list --all`"))
    })
}

/// Renders an operation, with what the leader has seen of a move's copy.
fn report(api: &Api, state: &State, operation: &Operation) -> v3::Operation {
    let mut rendered = render::operation(state, operation, api.control.moment());
    let Work::Move { target } = operation.work else { return rendered };
    match api.moves.of(target).filter(|_| operation.is_running() && !operation.is_restarting()) {
        Some(Activity::Waiting(reason)) => rendered.detail = Some(reason),
        Some(Activity::Copying(copy)) if copy.received_bytes > 0 => {
            let (done, total) = (copy.received_bytes.min(copy.changed_bytes), copy.changed_bytes);
            rendered.progress = Some(v3::OperationProgress { done, total, unit: "bytes".to_owned() });
        }
        _ => {}
    }
    rendered
}
