//! Cluster endpoints: nodes, leader, info and monitoring.

use crate::context::Api;
use crate::shared::metrics;
use crate::transport::error::{Error, Missing, json};
use crate::transport::proxy;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cluster::Settings;
use control::{Freshness, SubmitError, snapshot};
use http::{HeaderValue, StatusCode, header};
use prometheus::proto::MetricFamily;
use wire::v2;

/// The Marathon version that this API implements. Clients check it.
const MARATHON_VERSION: &str = "1.11.24";
/// How many versions of an app are kept.
const VERSIONS_KEPT: u32 = 50;

/// `GET /ping`
pub(crate) fn ping(request: &Request) -> Response {
    let (kind, text) = if request.accepts("text/plain") {
        ("text/plain", "pong")
    } else if request.accepts("text/html") {
        ("text/html", "pong")
    } else if request.accepts("application/json") {
        ("application/json", "\"pong\"")
    } else {
        return StatusCode::NO_CONTENT.into_response();
    };
    typed(kind, text.to_owned())
}

/// `GET /ready`: whether this server can serve requests. A server that is partitioned from the quorum loses its leader
/// within a second or two, but still responds to `/ping`.
pub(crate) fn ready(api: &Api) -> Result<Response, Error> {
    match api.control.leadership().leader_http {
        Some(leader) => ok(&v2::LeaderInfo { leader }),
        None => Err(SubmitError::Unavailable { why: "this server knows of no leader".to_owned() }.into()),
    }
}

/// `GET /metrics`: the registry's metrics and gauges derived from the local state. Uses Marathon's JSON format unless
/// the client prefers text, as Prometheus does.
pub(crate) async fn metrics(api: &Api, request: &Request) -> Response {
    let wants_text = request.preference(&["text/plain", "text/*", "application/openmetrics-text"]);
    let families = gather_metrics(api).await;
    if wants_text > request.preference(&["application/json"]) {
        text(&families)
    } else {
        json(StatusCode::OK, &metrics::to_json(&families))
    }
}

/// `GET /metrics/prometheus`: the same metrics, always as text.
pub(crate) async fn metrics_as_text(api: &Api) -> Response {
    text(&gather_metrics(api).await)
}

async fn gather_metrics(api: &Api) -> Vec<MetricFamily> {
    let mut families = api.metrics.gather();
    if let Ok(state) = api.control.view(Freshness::Local).await {
        families.extend(metrics::state_metrics(&state, api.control.held().as_ref(), api.control.moment()));
        let autoscale = metrics::autoscale::gauges(&state, |id| api.autoscale.decision(state.app(id)?));
        families.extend(autoscale.iter().flatten().flat_map(prometheus::core::Collector::collect));
        if api.control.leadership().leading {
            let reports = api.data_backups.reports(&state, &cluster::PathId::root(), api.control.now());
            let gauges = [
                metrics::backups::gauges(&reports),
                metrics::volumes::gauges(&state, &api.volume_usages),
                metrics::replicas::gauges(&state, &api.monitors),
            ];
            families.extend(gauges.iter().flatten().flatten().flat_map(prometheus::core::Collector::collect));
        }
    }
    if api.control.leadership().leading
        && let Ok((state, allocation)) = api.costs.latest().await
        && let Ok(gauges) = metrics::cost::gauges(&state, &allocation, &api.control.scope(), api.control.now())
    {
        families.extend(gauges.iter().flat_map(prometheus::core::Collector::collect));
    }
    if let Ok(list) = api.problems.list(Freshness::Local).await
        && let Ok(gauge) = metrics::problem_list::gauge(&list.within(&api.control.scope()))
    {
        families.extend(prometheus::core::Collector::collect(&gauge));
    }
    families
}

fn text(families: &[MetricFamily]) -> Response {
    typed("text/plain; version=0.0.4", metrics::render(families))
}

fn typed(kind: &'static str, text: String) -> Response {
    let mut response = Response::new(Body::from(text));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// `GET /v2/info`
pub(crate) async fn info(api: &Api) -> Response {
    let leadership = api.control.leadership();
    let state = api.control.view(Freshness::Local).await.ok();
    let cluster = state.as_ref().map(|it| it.cluster().to_string());
    let service_ports = state.map_or_else(Settings::default, |it| it.settings().clone()).service_ports;
    let (host, port) = leadership.this_http.rsplit_once(':').unwrap_or((&leadership.this_http, ""));
    let port = port.parse().unwrap_or(0);
    let (http_port, https_port) = if api.config.is_secure { (0, port) } else { (port, 0) };
    let info = v2::Info {
        name: "marathon".to_owned(),
        version: MARATHON_VERSION.to_owned(),
        buildref: ["ekiden", &api.config.version].into_iter().chain(api.config.commit).collect::<Vec<_>>().join(" "),
        elected: leadership.leader_http.is_some(),
        leader: leadership.leader_http.clone(),
        framework_id: cluster,
        marathon_config: v2::MarathonConfig {
            framework_name: "ekiden".to_owned(),
            ha: !api.control.others().is_empty(),
            checkpoint: true,
            hostname: host.to_owned(),
            local_port_min: service_ports.first,
            // Exclusive, as in Marathon.
            local_port_max: service_ports.last.saturating_add(1),
            mesos_role: "*".to_owned(),
            mesos_bridge_name: "bridge".to_owned(),
            leader_proxy_connection_timeout_ms: proxy::CONNECT_TIMEOUT.as_millis() as u64,
            leader_proxy_read_timeout_ms: proxy::RESPONSE_TIMEOUT.as_millis() as u64,
            webui_url: leadership.leader_http.as_ref().map(|it| format!("{}/ui/", api.url_of(it))),
            ..v2::MarathonConfig::default()
        },
        zookeeper_config: v2::ZooKeeperConfig { zk_max_versions: VERSIONS_KEPT, ..v2::ZooKeeperConfig::default() },
        http_config: v2::HttpConfig { http_port, https_port },
    };
    json(StatusCode::OK, &info)
}

/// `GET /v2/leader`
pub(crate) fn leader(api: &Api) -> Result<Response, Error> {
    match api.control.leadership().leader_http {
        Some(leader) => ok(&v2::LeaderInfo { leader }),
        None => Err(Error::NotFound(Missing::Other, "There is no leader".to_owned())),
    }
}

/// `DELETE /v2/leader?backup=&restore=`: transfers leadership. The parameters are validated as in Marathon but have no
/// effect.
pub(crate) async fn step_down(api: &Api, request: &Request) -> Result<Response, Error> {
    for name in ["backup", "restore"] {
        if let Some(uri) = request.query.first(name).filter(|it| !is_uri(it)) {
            let uri = uri.escape_debug();
            return Err(Error::Argument(format!("parameter '{name}' must be a URI; got '{uri}'")));
        }
    }
    api.control.abdicate().await?;
    tracing::info!(by = request.peer, "stepped down as leader on request");
    ok(&v2::Message { message: "Leadership abdicated".to_owned() })
}

/// Returns whether `text` is a scheme, a colon and a non-empty rest.
fn is_uri(text: &str) -> bool {
    let Some((scheme, rest)) = text.split_once(':') else { return false };
    scheme.starts_with(|it: char| it.is_ascii_alphabetic())
        && scheme.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '+' | '-' | '.'))
        && !rest.is_empty()
        && rest.chars().all(|it| it.is_ascii_graphic())
}

/// `GET /v2/plugins`: always empty. Marathon's web UI requires the endpoint.
pub(crate) fn plugins() -> Response {
    json(StatusCode::OK, &v2::PluginList::default())
}

/// `GET /v3/snapshot`: downloads the full cluster state.
pub(crate) async fn snapshot(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let write = if request.is_from_early_cli() { snapshot::write_for_early_clis } else { snapshot::write };
    let (cluster, version, now) = (api.config.cluster.clone(), api.config.version.clone(), api.control.now());
    let encoded = tokio::task::spawn_blocking(move || write(&state, &cluster, &version, now));
    let bytes = encoded.await.map_err(|_| Error::Panicked)?;
    let mut response = Response::new(Body::from(bytes));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    Ok(response)
}
