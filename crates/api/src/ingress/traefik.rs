//! Renders routes as dynamic configuration for the HTTP provider of Traefik 3.
//!
//! Hosts and paths were validated at deploy time and contain no quote or backtick, so they cannot alter a rule.

use cluster::state::routes::RouteSource;
use cluster::{App, State, routing_table};
use model::catalog::fnv1a;
use model::gateway::{ANY_HOST, AppProtocol, HttpRoute, Route, TcpRoute, Tls};
use serde_json::{Value, json};

/// The middleware that redirects to HTTPS.
const REDIRECT: &str = "ekiden-https";

/// Returns the configuration. It has no empty section, because Traefik rejects those.
pub(super) fn configuration<'a>(state: &State, apps: impl Iterator<Item = &'a App>, resolver: Option<&str>) -> Value {
    let redirect = json!({ "redirectScheme": { "scheme": "https", "permanent": true } });
    let mut config = json!({ "http": { "middlewares": { REDIRECT: redirect } } });
    for app in apps {
        for &(source, ref route) in &state.effective_routes(app) {
            let name = route.name();
            let name = format!("{}-{:08x}", name.replace(|it: char| !it.is_ascii_alphanumeric(), "-"), fnv1a(&name));
            // Without servers, a route that Traefik would serve unprotected fails, and no other route takes its requests.
            let is_open = !route.is_guarded();
            let addresses = |port| addresses(state, app, port).filter(move |_| is_open);
            match route {
                Route::Http(route) => {
                    let protocol = app.current.spec.run.ports.get(route.port).map(AppProtocol::of);
                    let scheme = match protocol {
                        Some(AppProtocol::H2c) => "h2c",
                        Some(AppProtocol::Https) => "https",
                        _ => "http",
                    };
                    let urls = addresses(route.port).map(|it| json!({ "url": format!("{scheme}://{it}") }));
                    add_http(&mut config["http"], &name, route, urls.collect(), resolver);
                }
                // Traefik would log an error for every service port without an entry point.
                Route::Tcp(_) if source == RouteSource::MarathonLb => {}
                Route::Tcp(route) => {
                    let servers = addresses(route.port).map(|it| json!({ "address": it }));
                    add_tcp(&mut config, &name, route, servers.collect());
                }
            }
        }
    }
    config
}

/// Returns the published addresses of a port on the instances that may receive traffic.
fn addresses(state: &State, app: &App, port: usize) -> impl Iterator<Item = String> {
    routing_table::endpoints(state, app).into_iter().filter_map(move |it| {
        let (host, port) = (&state.node(&it.node)?.description.address, (*it.host_ports.get(port)?)?);
        Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    })
}

fn add_http(http: &mut Value, name: &str, route: &HttpRoute, servers: Vec<Value>, resolver: Option<&str>) {
    let mut balancer = json!({ "passHostHeader": true });
    if !servers.is_empty() {
        balancer["servers"] = servers.into();
    }
    if route.sticky {
        balancer["sticky"] = json!({ "cookie": { "httpOnly": true } });
    }
    http["services"][name] = json!({ "loadBalancer": balancer });
    let strips = route.strip_path && route.path != "/";
    if strips {
        http["middlewares"][name] = json!({ "stripPrefix": { "prefixes": [route.path] } });
    }
    let (rule, priority) = rule(route);
    let router = |redirects: bool| {
        let mut router = json!({ "rule": rule, "priority": priority, "service": name });
        let middlewares: Vec<&str> = redirects.then_some(REDIRECT).into_iter().chain(strips.then_some(name)).collect();
        if !middlewares.is_empty() {
            router["middlewares"] = middlewares.into();
        }
        router
    };
    // A router matches either plain or TLS requests.
    http["routers"][name] = router(route.redirect);
    if route.tls != Tls::Off || route.redirect {
        let mut secure = router(false);
        secure["tls"] =
            resolver.filter(|_| route.tls == Tls::Auto).map_or(json!({}), |it| json!({ "certResolver": it }));
        // Traefik takes the names of certificates only from `Host` rules.
        if secure["tls"].get("certResolver").is_some() && route.host.starts_with("*.") {
            secure["tls"]["domains"] = json!([{ "main": route.host }]);
        }
        http["routers"][format!("{name}-tls")] = secure;
    }
}

/// Returns a route's rule, and a priority that orders routes as the gateway does.
fn rule(route: &HttpRoute) -> (String, usize) {
    let (host, rank) = match route.host.strip_prefix("*.") {
        _ if route.host == ANY_HOST => (None, 1),
        Some(domain) => (Some(format!("HostRegexp(`^[^.]+\\.{}$`)", domain.replace('.', "\\."))), 2),
        None => (Some(format!("Host(`{}`)", route.host)), 3),
    };
    // `PathPrefix` alone would let `/api` match `/apiary`.
    let path = (route.path != "/").then(|| format!("(Path(`{0}`) || PathPrefix(`{0}/`))", route.path));
    let parts: Vec<String> = host.into_iter().chain(path).collect();
    let rule = if parts.is_empty() { "PathPrefix(`/`)".to_owned() } else { parts.join(" && ") };
    (rule, rank * 1000 + route.path.len())
}

/// Adds a TCP route. Its entry point must be in Traefik's static configuration.
fn add_tcp(config: &mut Value, name: &str, route: &TcpRoute, servers: Vec<Value>) {
    if !servers.is_empty() {
        let entry_point = format!("tcp-{}", route.listen);
        config["tcp"]["routers"][name] =
            json!({ "entryPoints": [entry_point], "rule": "HostSNI(`*`)", "service": name });
        config["tcp"]["services"][name]["loadBalancer"]["servers"] = servers.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_certificate_of_a_wildcard() {
        for (host, domains) in [("*.example.com", json!([{ "main": "*.example.com" }])), ("example.com", Value::Null)] {
            let (host, path, tls) = (host.to_owned(), "/".to_owned(), Tls::Auto);
            let route =
                HttpRoute { host, path, tls, strip_path: false, port: 0, redirect: true, sticky: false, options: None };
            let mut http = json!({});
            add_http(&mut http, "web", &route, Vec::new(), Some("acme"));
            assert_eq!(http["routers"]["web-tls"]["tls"]["domains"], domains);
        }
    }
}
