//! `ekiden cluster prometheus`.

mod config;

use crate::client::remote::{Remote, Request};
use crate::client::session::Session;
use crate::client::token_store::TokenStore;
use crate::error::{Error, Kind, Result};
use crate::hosts::inventory::{Inventory, former_name};
use crate::output::Output;
use crate::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use config::{CA_FILE, Config, Endpoint, RULES_FILE, TOKEN_FILE};
use futures::{StreamExt as _, stream};
use http_client::tls::{self, Trust};
use hyper::Uri;
use serde_json::json;
use std::time::Duration;
use std::{fs, io};
use tokio::time::timeout;
use wire::v3;

const RULES: &str = include_str!("../../../../../deploy/prometheus/alerts.yml");

/// Prometheus's default for a scrape.
const TIMEOUT: Duration = Duration::from_secs(10);

/// This stays below the 256 open files that macOS allows by default.
const CONCURRENCY: usize = 128;

/// Print a Prometheus configuration for this cluster, and write the files that it needs to the current directory.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Prometheus {
    /// The name of the viewer token to create, unless the file ekiden-token exists
    #[arg(long, value_name = "NAME", default_value = "prometheus", value_parser = text::user)]
    token_name: String,
    /// The port of `listen` in agent.toml
    #[arg(long, value_name = "PORT", default_value_t = 9480)]
    agent_port: u16,
    /// The port of `metrics_listen` in gateway.toml
    #[arg(long, value_name = "PORT", default_value_t = 4804)]
    gateway_port: u16,
}

const AFTER_HELP: &str = "\
Run it on the host of Prometheus, because it leaves out the targets that it cannot reach. It writes ekiden-alerts.yml, \
and ekiden-ca.pem and ekiden-token if the servers need them. Run it again after you add or replace a host.

Example: cd /etc/prometheus && ekiden cluster prometheus > prometheus.yml";

impl Prometheus {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut inventory = Inventory::fetch(session).await?;
        inventory.nodes.retain(|node| former_name(node).is_none());
        let (trust, url) = (session.trust()?, session.server()?.parse::<Uri>().unwrap_or_default());
        let scheme = url.scheme_str().unwrap_or("https");
        let members =
            inventory.members.iter().map(|member| (format!("{scheme}://{}", member.address), member.state.is_some()));
        let servers = config::servers(&probe(members, &trust, "/ping", "pong").await, session.ping().await?);
        let (n_reached, n_servers) = (servers.len(), inventory.members.len());
        if n_reached == 0 {
            return Err(Error::new(Kind::Unreachable, "no server responds").hint("see `ekiden cluster doctor`"));
        }
        if n_reached < n_servers {
            session.warn(&format!(
                "only {n_reached} of {n_servers} servers are included, and alerts need the leader; pass the URL of \
                 each to --url"
            ));
        }
        let agents = inventory
            .nodes
            .iter()
            .map(|node| (http_url(&node.address, self.agent_port), !matches!(node.status.as_str(), "lost" | "silent")));
        let agents = scrapable(session, agents, "agent", "listen").await;
        let gateways = inventory.nodes.iter().filter_map(|node| inventory.gateway(&node.name));
        let gateways = gateways.map(|gateway| (http_url(&gateway.address, self.gateway_port), gateway.connected));
        let gateways = scrapable(session, gateways, "gateway", "metrics_listen").await;
        let ca = ca(&trust, &url).await.map_err(|error| {
            Error::new(Kind::Unexpected, format!("cannot get the CA certificate: {error}"))
                .hint("pass the output of `ekiden server ca` with --ca-file")
        })?;
        let has_token = session.request::<v3::Session>(Request::get("/v3/session")).await?.0.needs_token;
        if has_token {
            self.provide_token(session, &trust).await?;
        }
        if let Some(pem) = &ca {
            write(session, CA_FILE, pem)?;
        }
        match fs::read(session.path(RULES_FILE)) {
            Ok(found) if found == RULES.as_bytes() => {}
            Ok(_) => session
                .note(&format!("kept {RULES_FILE}; to get this version's rules, delete it and repeat the command")),
            Err(_) => write(session, RULES_FILE, RULES)?,
        }
        let document = Config { servers, agents, gateways, has_ca: ca.is_some(), has_token }.document();
        if session.is_json() {
            session.json(&document)
        } else {
            session.data(&Output::Yaml.format_document(&document)?)
        }
    }

    /// Checks the saved token, or creates one.
    async fn provide_token(&self, session: &mut Session<'_>, trust: &Trust) -> Result<()> {
        let (file, name) = (session.path(TOKEN_FILE), &self.token_name);
        let renewal = format!("`ekiden auth token create {} --replace > {TOKEN_FILE}`", text::shell_word(name));
        let advise = |error: Error| match error.kind {
            Kind::Denied | Kind::Locked => {
                error.hint(format!("as an admin, run {renewal}, which revokes any token of that name"))
            }
            _ => error,
        };
        match fs::read_to_string(&file) {
            Ok(token) => {
                let remote = Remote::new(&session.servers(), trust, None, Some(&format!("Bearer {}", token.trim())))?;
                return remote
                    .send(&Request::get("/metrics"))
                    .await
                    .map(drop)
                    .map_err(|error| advise(error.at(TOKEN_FILE)));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(Error::new(Kind::Unexpected, format!("cannot read {TOKEN_FILE}: {error}"))),
        }
        // A token is shown only once.
        tempfile::tempfile_in(session.path(".")).map_err(|error| unwritable(TOKEN_FILE, &error))?;
        let body = json!({ "name": name, "role": "viewer", "scope": "/" }).to_string();
        let (created, _) = session.request::<v3::Token>(Request::post("/v3/tokens", body)).await.map_err(advise)?;
        let token = created.token.ok_or_else(|| Error::new(Kind::Unexpected, "the server did not return the token"))?;
        TokenStore::File(file).save(&token)?;
        session.note(&format!("wrote {TOKEN_FILE} with the viewer token `{name}`; make Prometheus's user its owner"));
        Ok(())
    }
}

fn http_url(host: &str, port: u16) -> String {
    if host.contains(':') { format!("http://[{host}]:{port}") } else { format!("http://{host}:{port}") }
}

/// Requests `path` from each URL, without a token. Each comes with whether its process runs.
async fn probe(urls: impl Iterator<Item = (String, bool)>, trust: &Trust, path: &str, expected: &str) -> Vec<Endpoint> {
    let attempts = urls.map(|(url, is_running)| async move {
        let request = async { Remote::new(&url, trust, None, None)?.send(&Request::get(path)).await };
        let responds = matches!(timeout(TIMEOUT, request).await, Ok(Ok(body)) if String::from_utf8_lossy(&body).contains(expected));
        Endpoint { url, is_running, responds }
    });
    stream::iter(attempts).buffered(CONCURRENCY).collect().await
}

/// Returns the agents or gateways to scrape, and says how to include the others.
async fn scrapable(
    session: &mut Session<'_>,
    urls: impl Iterator<Item = (String, bool)>,
    role: &str,
    key: &str,
) -> Vec<String> {
    let endpoints = probe(urls, &Trust::System, "/metrics", "ekiden_").await;
    let usable = config::usable(&endpoints);
    if let Some(first) = endpoints.iter().find(|endpoint| !usable.contains(&endpoint.url)) {
        session.note(&format!(
            "left out {} whose metrics this machine cannot reach, such as at {}; to include one, set `{key}` in its \
             {role}.toml and open the port",
            text::count(endpoints.len() - usable.len(), role),
            first.url
        ));
    }
    usable
}

/// Returns the CA certificates as PEM, unless the system's suffice.
async fn ca(trust: &Trust, server: &Uri) -> io::Result<Option<String>> {
    match trust {
        _ if server.scheme_str() != Some("https") => Ok(None),
        Trust::System => Ok(None),
        Trust::File(file) => fs::read_to_string(file).map(Some),
        Trust::Pinned(fingerprint) => {
            let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
            let der = timeout(TIMEOUT, tls::pinned_certificate(host, server.port_u16().unwrap_or(443), fingerprint))
                .await??;
            // 48 bytes fill a line of 64 characters.
            let lines: Vec<String> = der.chunks(48).map(|chunk| STANDARD.encode(chunk)).collect();
            Ok(Some(format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))))
        }
    }
}

fn write(session: &mut Session<'_>, file: &str, contents: &str) -> Result<()> {
    fs::write(session.path(file), contents).map_err(|error| unwritable(file, &error))?;
    session.note(&format!("wrote {file}"));
    Ok(())
}

fn unwritable(file: &str, error: &io::Error) -> Error {
    Error::new(Kind::Unexpected, format!("cannot write {file}: {error}"))
}
