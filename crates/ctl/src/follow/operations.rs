//! Follows an operation of any kind to its end.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::progress::Progress;
use crate::text;
use std::time::{Duration, Instant};
use wire::v3::Operation;

/// Shows an operation's progress until it has ended, and then calls `result` until that has a value. Returns `None`
/// after the timeout. A leader change does not interrupt this. Fails if apps are still restarting at the timeout or,
/// without one, at the operation's deadline.
///
/// A cluster has no operations until all its servers are upgraded. Without an `id`, only `result` is called.
pub(crate) async fn until_ended<T>(
    session: &mut Session<'_>,
    id: Option<&str>,
    timeout: Option<Duration>,
    mut result: impl AsyncFnMut(&mut Session<'_>, Option<Operation>) -> Result<Option<T>>,
) -> Result<Option<T>> {
    let (begun, mut progress) = (Instant::now(), Progress::new(session, false));
    loop {
        let operation = match id {
            Some(id) => fetch(session, id).await.map(Some),
            None => Ok(None),
        };
        let is_timed_out = timeout.is_some_and(|timeout| begun.elapsed() >= timeout);
        let polled = match operation {
            Ok(Some(operation)) if operation.ended_at.is_none() => {
                let line = describe(&operation, session.draws_in_place());
                progress.show(session, &[line], &[]);
                let is_late = timeout.map_or(operation.stuck, |_| is_timed_out);
                restart_failure(&operation).filter(|_| is_late).map_or(Ok(None), Err)
            }
            Ok(ended) => {
                progress.clear(session);
                result(session, ended).await
            }
            Err(error) => Err(error),
        };
        let polled = polled.or_else(|error| {
            if matches!(error.kind, Kind::Unreachable | Kind::Temporary) { Ok(None) } else { Err(error) }
        });
        if !matches!(polled, Ok(None)) || is_timed_out {
            progress.clear(session);
            return polled;
        }
        tokio::time::sleep(session.intervals().poll).await;
    }
}

pub(crate) async fn fetch(session: &Session<'_>, id: &str) -> Result<Operation> {
    Ok(session.request(Request::get(format!("/v3/operations/{id}"))).await?.0)
}

/// Returns the error for an operation that has ended without success.
pub(crate) fn failure(ended: &Operation) -> Option<Error> {
    let kind = if ended.status == "failed" { Kind::Failed } else { Kind::Superseded };
    (ended.status != "succeeded")
        .then(|| Error::new(kind, format!("the {} did not succeed: {}", ended.title, describe(ended, true))))
}

/// Describes the progress. Unless `is_exact`, bytes advance in tenths, because each change adds a line to a log.
pub(crate) fn describe(operation: &Operation, is_exact: bool) -> String {
    let detail = operation.detail.as_ref().unwrap_or(&operation.status);
    match &operation.progress {
        Some(bytes) if bytes.unit == "bytes" => {
            let step = if is_exact { 1 } else { (bytes.total / 10).max(1) };
            format!("{detail}: {} of {}", text::bytes(bytes.done / step * step), text::bytes(bytes.total))
        }
        Some(count) => format!("{detail}; {} of {} {} done", count.done, count.total, count.unit),
        None => detail.clone(),
    }
}

fn restart_failure(operation: &Operation) -> Option<Error> {
    let (app, first, names) = (operation.app.as_ref()?, operation.restarting.first()?, operation.restarting.join(", "));
    let what = format!("{app} has its new volume, but these apps are not healthy yet: {names}");
    Some(Error::new(Kind::TimedOut, what).hint(format!("run `ekiden explain {first}`")))
}
