//! `GET /v3/audit`: the merged audit logs of all servers.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use crate::transport::times::parse_time_ns;
use axum::response::Response;
use cluster::Timestamp;
use futures::future::join_all;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::fmt::Write as _;
use wire::{time, v3};

/// Limit on the entries returned per server.
const TAIL_MAX: usize = 1_000;

/// `GET /v3/audit?user=&denied=&since=&tail=&own=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let given = &request.query;
    let (user, denied, is_own) =
        (given.first("user").map(str::to_owned), given.flag("denied", false)?, given.flag("own", false)?);
    let mut wrong = Vec::new();
    let tail = given.first("tail").map_or(Ok(TAIL_MAX), str::parse);
    let tail = tail.ok().filter(|it| (1..=TAIL_MAX).contains(it)).unwrap_or_else(|| {
        wrong.push(format!("parameter 'tail' must be a number from 1 to {TAIL_MAX}"));
        TAIL_MAX
    });
    let since = given.first("since").map(|text| {
        let at = parse_time_ns(text, api.control.now().0.saturating_mul(1_000_000));
        at.map_or_else(
            || {
                wrong.push(format!(
                    "parameter 'since' must be a timestamp such as 2026-11-28T12:00:00Z or a duration such as 10m; got \
                 '{text}'"
                ));
                String::new()
            },
            |it| time::print(Timestamp(it / 1_000_000)),
        )
    });
    if !wrong.is_empty() {
        return Err(Error::Argument(wrong.join("; ")));
    }

    let mut target = format!("/v3/audit?own=true&tail={tail}&denied={denied}");
    for (name, value) in [("user", &user), ("since", &since)] {
        if let Some(value) = value {
            let _ = write!(target, "&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
        }
    }
    let is_wanted = move |it: &v3::AuditEntry| {
        (user.is_none() || user == it.user)
            && (!denied || matches!(it.status, 401 | 403))
            && since.as_ref().is_none_or(|since| it.at >= *since)
    };
    let mut all = local_entries(api, tail, is_wanted).await;
    if !is_own {
        let ask = async |member: &String| {
            let text = api.proxy.query(member, &target, &request.headers).await?;
            serde_json::from_slice::<v3::Audit>(&text).map_err(|it| it.to_string())
        };
        let others = join_all(api.control.others().into_iter().map(|it| async { (ask(&it).await, it) })).await;
        for (reported, member) in others {
            match reported {
                Ok(reported) => {
                    all.entries.extend(reported.entries);
                    all.problems.extend(reported.problems);
                }
                Err(reason) => all.problems.push(format!("cannot read the audit log of {member}: {reason}")),
            }
        }
        all.entries.sort_by(|a, b| a.at.cmp(&b.at));
        all.entries.drain(..all.entries.len().saturating_sub(tail));
    }
    ok(&all)
}

/// Reads this server's audit log.
async fn local_entries(
    api: &Api,
    tail: usize,
    is_wanted: impl Fn(&v3::AuditEntry) -> bool + Send + 'static,
) -> v3::Audit {
    let Some(audit) = api.audit.clone() else { return v3::Audit::default() };
    let member = api.control.leadership().this_http;
    let read = tokio::task::spawn_blocking(move || audit.last(tail, is_wanted)).await;
    let (entries, broken) = read.unwrap_or_default();
    let problems = broken.map(|at| {
        format!(
            "the audit log of {member} was altered: a line before {at} was changed, removed or inserted in \
                 audit.0.ndjson or a rotated file"
        )
    });
    v3::Audit { entries: entries.into(), problems: problems.into_iter().collect() }
}
