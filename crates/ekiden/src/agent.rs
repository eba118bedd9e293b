//! `ekiden agent`: runs the node agent and serves its metrics.

use crate::config::{AgentArgs, AgentConfig, LogConfig, Violations};
use crate::server::{listen, registry};
use crate::{enrollment, files};
use anyhow::Context;
use api::server::Limits;
use api::shared::metrics::HttpMetrics;
use axum::Router;
use axum::routing::get;
use identity::Identity;
use prometheus::{Registry, TextEncoder};
use std::net::SocketAddr;
use tokio_util::sync::CancellationToken;

/// Validates the arguments and loads the agent's identity.
pub(crate) fn prepare(args: AgentArgs) -> Result<((AgentConfig, Option<Identity>), LogConfig), Violations> {
    let (config, log) = args.check()?;
    let identity = Identity::load(&config.agent.data_dir).map_err(|it| Violations::one("data_dir", it.to_string()))?;
    Ok(((config, identity), log))
}

/// Runs until `shutdown`.
pub(crate) async fn run(
    (config, identity): (AgentConfig, Option<Identity>),
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let registry = registry()?;
    if let Some(address) = config.listen {
        serve_metrics(address, &registry, shutdown.clone()).await?;
    }
    let agent::Config { data_dir, servers, .. } = &config.agent;
    let identity = match identity {
        Some(identity) => identity,
        None => match shutdown.run_until_cancelled(Box::pin(enrollment::agent(data_dir, servers))).await {
            Some(enrolled) => enrolled?,
            None => return Ok(()),
        },
    };
    tokio::spawn(crate::gateway::check_names(config.agent.gateway_socket.clone(), shutdown.clone()));
    let config = agent::Config { commit: crate::COMMIT, ..config.agent };
    agent::run(config, identity, registry, shutdown).await.context("cannot run the agent")
}

async fn serve_metrics(address: SocketAddr, registry: &Registry, shutdown: CancellationToken) -> anyhow::Result<()> {
    let listener = listen(address).await?;
    let metrics = HttpMetrics::register(registry).context("cannot register metrics")?;
    let registry = registry.clone();
    let print =
        move || async move { TextEncoder::new().encode_to_string(&registry.gather()).map_err(|it| it.to_string()) };
    let router = Router::new().route("/metrics", get(print)).route("/ping", get(|| async { "pong" }));
    tracing::info!(%address, "serving metrics");
    tokio::spawn(async move {
        if let Err(err) =
            api::server::serve(listener, router, Limits::for_file_limit(files::limit()), metrics, shutdown).await
        {
            tracing::error!(%err, "metrics server failed");
        }
    });
    Ok(())
}
