//! Chooses the targets of a Prometheus configuration, and builds it.

use hyper::Uri;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const RULES_FILE: &str = "ekiden-alerts.yml";
pub(super) const CA_FILE: &str = "ekiden-ca.pem";
pub(super) const TOKEN_FILE: &str = "ekiden-token";

/// A process that may serve metrics.
#[derive(Clone, Debug)]
pub(super) struct Endpoint {
    pub(super) url: String,
    /// Whether the cluster sees it running.
    pub(super) is_running: bool,
    /// Whether it responds to this machine.
    pub(super) responds: bool,
}

/// Returns the URLs that respond once the cluster is healthy. A process that is down is assumed to be set up like the
/// running ones.
pub(super) fn usable(endpoints: &[Endpoint]) -> Vec<String> {
    let is_uniform = endpoints.iter().any(|endpoint| endpoint.responds)
        && endpoints.iter().all(|endpoint| endpoint.responds || !endpoint.is_running);
    endpoints.iter().filter(|endpoint| endpoint.responds || is_uniform).map(|endpoint| endpoint.url.clone()).collect()
}

/// Prefers the servers' own addresses, which may be private, to those of the context, which may be a load balancer's.
pub(super) fn servers(own: &[Endpoint], pings: Vec<(String, Option<String>)>) -> Vec<String> {
    let direct = usable(own);
    let known: Vec<String> = pings.into_iter().filter(|(_, error)| error.is_none()).map(|(url, _)| url).collect();
    if direct.len() >= known.len().min(own.len()) { direct } else { known }
}

/// The URLs to scrape, and the files that the servers need.
#[derive(Debug, Default)]
pub(super) struct Config {
    pub(super) servers: Vec<String>,
    pub(super) agents: Vec<String>,
    pub(super) gateways: Vec<String>,
    pub(super) has_ca: bool,
    pub(super) has_token: bool,
}

impl Config {
    /// The alert rules and the dashboards depend on the job names.
    pub(super) fn document(&self) -> Value {
        let mut servers = job("ekiden-members", &self.servers);
        if let Some(job) = &mut servers {
            if self.has_ca {
                job["tls_config"] = json!({ "ca_file": CA_FILE });
            }
            if self.has_token {
                job["authorization"] = json!({ "credentials_file": TOKEN_FILE });
            }
        }
        let jobs = [servers, job("ekiden-agents", &self.agents), job("ekiden-gateways", &self.gateways)];
        let jobs: Vec<Value> = jobs.into_iter().flatten().collect();
        json!({ "global": { "scrape_interval": "15s" }, "rule_files": [RULES_FILE], "scrape_configs": jobs })
    }
}

fn job(name: &str, urls: &[String]) -> Option<Value> {
    let urls: Vec<Uri> = urls.iter().filter_map(|url| url.parse().ok()).collect();
    let targets: BTreeSet<&str> = urls.iter().filter_map(|url| Some(url.authority()?.as_str())).collect();
    let first = urls.first()?;
    let path = format!("{}/metrics", first.path().trim_end_matches('/'));
    Some(json!({
        "job_name": name, "scheme": first.scheme_str(), "metrics_path": path, "static_configs": [{ "targets": targets }],
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints(states: &[&str]) -> Vec<Endpoint> {
        let endpoint = |state: &&str| Endpoint {
            url: (*state).to_owned(),
            is_running: *state != "down",
            responds: *state == "open",
        };
        states.iter().map(endpoint).collect()
    }

    #[test]
    fn no_target_stays_down_on_a_healthy_cluster() {
        assert_eq!(usable(&endpoints(&["open", "down"])), ["open", "down"]);
        assert_eq!(usable(&endpoints(&["open", "closed", "down"])), ["open"]);
        assert_eq!(usable(&endpoints(&["down"])), [""; 0]);
    }

    #[test]
    fn context_is_used_if_the_servers_addresses_are_private() {
        let pings = vec![("public".to_owned(), None), ("stale".to_owned(), Some("refused".to_owned()))];
        assert_eq!(servers(&endpoints(&["closed", "closed"]), pings.clone()), ["public"]);
        assert_eq!(servers(&endpoints(&["open", "down"]), pings), ["open", "down"]);
    }

    #[test]
    fn only_servers_get_the_token_and_empty_jobs_are_omitted() {
        let (servers, gateways) = (vec!["https://a:8080".to_owned()], vec!["http://a:4804".to_owned()]);
        let document = Config { servers, gateways, has_token: true, ..Config::default() }.document();
        let [members, gateways] = &document["scrape_configs"].as_array().unwrap()[..] else { panic!("{document}") };
        assert_eq!(members["authorization"]["credentials_file"], TOKEN_FILE);
        assert_eq!((&gateways["job_name"], gateways.get("authorization")), (&json!("ekiden-gateways"), None));
    }
}
