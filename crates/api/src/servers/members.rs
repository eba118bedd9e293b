//! `GET /v3/members`: each server's self-reported status. Works without a leader, so that it can be used during an
//! outage.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::proxy;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::{IntoResponse as _, Response};
use background::cluster_backups::Backups;
use background::problem_list::ServerQuery;
use cluster::Command;
use control::Freshness;
use futures::future::join_all;
use http::{HeaderMap, StatusCode};
use std::sync::Arc;
use wire::{time, v3};

/// `GET /v3/members?own=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let others = if request.query.flag("own", false)? { Vec::new() } else { api.control.others() };
    ok(&statuses(api, &others, &request.headers).await)
}

impl Api {
    /// Returns the query with which the leader watches the servers. They accept it from each other without a token.
    pub fn server_query(&self) -> ServerQuery {
        let api = Arc::new(self.clone());
        Arc::new(move || {
            let api = Arc::clone(&api);
            Box::pin(async move {
                let mut members = statuses(&api, &api.control.others(), &HeaderMap::new()).await.members;
                // Servers up to 0.4.0 require a token, but their rejection shows that they run.
                let rejection = proxy::describe_status(StatusCode::UNAUTHORIZED);
                for member in members.iter_mut().filter(|member| member.reason.as_ref() == Some(&rejection)) {
                    (member.status, member.reason) = ("following".to_owned(), Some("it needs an upgrade".to_owned()));
                }
                members
            })
        })
    }
}

async fn statuses(api: &Api, others: &[String], caller: &HeaderMap) -> v3::MemberList {
    let mut members = vec![local_status(api).await];
    members.extend(join_all(others.iter().map(|address| peer_status(api, address, caller))).await);
    let mut format_version = None;
    // Look up the IDs of unreachable servers too: they are usually the ones to remove.
    if let Ok(state) = api.control.view(Freshness::Local).await {
        let number = |address: &str| state.members().iter().find(|(_, it)| it.http == address).map(|(id, _)| *id);
        for member in &mut members {
            member.id = member.id.or_else(|| number(&member.address));
            // Servers up to 0.4.0 report their format version only in the log.
            if let Some(reported) = &mut member.state {
                reported.format_version = reported.format_version.or_else(|| state.announced_format(reported.id));
            }
        }
        format_version = Some(state.format_version());
    }
    members.sort_by(|a, b| a.address.cmp(&b.address));
    set_lag(&mut members);
    v3::MemberList { members, format_version }
}

/// `DELETE /v3/members/{member}`: removes a server permanently.
pub(crate) async fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = &request.params.name;
    let unknown = || Error::NotFound(Missing::Other, format!("There is no server '{}'", name.escape_debug()));
    let member = name.parse().map_err(|_| unknown())?;
    api.submit(request, Command::RemoveMember { member }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn local_status(api: &Api) -> v3::Member {
    let leadership = api.control.leadership();
    let state = api.control.member().await;
    let mib = |bytes: u64| wire::v2::Number((bytes >> 20) as f64);
    let status = match (leadership.leading, &leadership.leader_http) {
        (true, _) => "leading",
        (false, Some(_)) => "following",
        (false, None) => "leaderless",
    };
    v3::Member {
        address: leadership.this_http,
        id: Some(state.id),
        status: status.to_owned(),
        reason: None,
        state: Some(v3::MemberState {
            id: state.id,
            role: if state.is_voter { "voter" } else { "learner" }.to_owned(),
            version: api.config.version.clone(),
            commit: api.config.commit.map(str::to_owned),
            format_version: Some(wire::FORMAT_VERSION),
            time: time::print(api.control.now()),
            clock_ahead_ms: state.clock_ahead_ms,
            term: state.term,
            applied: state.applied,
            behind: 0,
            data_dir: state.data_dir,
            disk_free: state.disk.map(|it| mib(it.0)),
            disk_size: state.disk.map(|it| mib(it.1)),
            disk_full: state.is_full,
            backup: api.backups.as_ref().map(Backups::state),
        }),
    }
}

async fn peer_status(api: &Api, address: &str, caller: &HeaderMap) -> v3::Member {
    let asked = api.proxy.query(address, "/v3/members?own=true", caller).await;
    let read = asked.and_then(|text| serde_json::from_slice::<v3::MemberList>(&text).map_err(|it| it.to_string()));
    let reported = read.and_then(|mut it| it.members.pop().ok_or_else(|| "the server returned no status".to_owned()));
    match reported {
        // Use the address by which the other servers know it.
        Ok(member) => v3::Member { address: address.to_owned(), ..member },
        Err(reason) => v3::Member {
            address: address.to_owned(),
            id: None,
            status: "unreachable".to_owned(),
            reason: Some(reason),
            state: None,
        },
    }
}

/// Sets each server's replication lag.
fn set_lag(members: &mut [v3::Member]) {
    let states = || members.iter().filter_map(|it| it.state.as_ref());
    let most = states().map(|it| it.applied).max().unwrap_or_default();
    for it in members.iter_mut().filter_map(|it| it.state.as_mut()) {
        it.behind = most - it.applied;
    }
}
