//! What is missing after a failure, as `data import` and `node remove` show it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use wire::v3::{RecoveryList, RecoveryStep};

/// Returns the recovery steps for the apps at or under `path`. Older servers have none.
pub(crate) async fn fetch(session: &Session<'_>, path: &str) -> Result<Vec<RecoveryStep>> {
    let list = session.request_optional::<RecoveryList>(Request::get("/v3/recovery").with("app", path)).await?;
    Ok(list.map(|(list, _)| list.steps).unwrap_or_default())
}

/// Prints each step's problem and advice.
pub(crate) fn print(session: &mut Session<'_>, steps: &[RecoveryStep]) {
    for RecoveryStep { id, message, advice, .. } in steps {
        session.note(&format!("{id}: {message}; {advice}"));
    }
}
