//! Protection behind a load balancer or a cache, and on an app's other paths.

use super::{Site, WAYS, ranges, with_options};
use crate::app::App;
use crate::auth::{basic, get_with, login, set_users};
use crate::client::raw;
use crate::cluster::{EDGE, route};
use model::gateway::{Auth, AuthMethod, AuthService, ForwardAuth, HttpRoute, Maintenance, RateLimit, RouteOptions};

fn allow(range: &str) -> RouteOptions {
    RouteOptions { allow: Some(ranges(&[range])), ..RouteOptions::default() }
}

fn maintenance(range: &str) -> RouteOptions {
    RouteOptions { maintenance: Some(Maintenance { allow: ranges(&[range]) }), ..RouteOptions::default() }
}

fn one_per_hour() -> RouteOptions {
    RouteOptions {
        rate_limit: Some(RateLimit { requests: 1, period_ms: 3_600_000, burst: 1 }),
        ..RouteOptions::default()
    }
}

fn auth(method: AuthMethod) -> RouteOptions {
    RouteOptions { auth: vec![Auth { method, ..basic() }], ..RouteOptions::default() }
}

#[tokio::test]
async fn connection_cannot_remove_the_address_that_a_proxy_adds() {
    let app = App::start("app").await;
    for (options, status) in [(allow("192.0.2.7"), 403), (maintenance("192.0.2.7"), 503), (one_per_hour(), 429)] {
        let site = Site::start(WAYS[0], app.address, options);
        site.get_from("203.0.113.9", "a.test/").await;
        let request = "GET / HTTP/1.1\r\nhost: a.test\r\nconnection: close, X-Forwarded-For\r\n\
                       x-real-ip: 192.0.2.7\r\nx-forwarded-for: 203.0.113.9\r\n\r\n";
        let response = raw(site.cluster.http, request).await;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{response}");
    }
}

#[tokio::test]
async fn an_allow_list_that_contains_an_untrusted_proxy_is_reported() {
    let app = App::start("app").await;
    for (options, is_trusted, is_reported) in [
        (allow("127.0.0.0/8"), false, true),
        (maintenance("127.0.0.0/8"), false, true),
        (allow("127.0.0.0/8"), true, false),
        (allow("192.0.2.7"), false, false),
    ] {
        let site = Site::with(WAYS[1], app.address, options, |config| config.trusted_proxies.retain(|_| is_trusted));
        let has_problem = || site.cluster.nodes[EDGE].proxy.problems().concat().contains("trusted_proxies");
        site.get("a.test/").await;
        assert!(!has_problem());
        site.get_from("203.0.113.9", "a.test/").await;
        assert_eq!(has_problem(), is_reported);
    }
}

#[tokio::test]
async fn no_route_of_an_app_accepts_its_identity_headers() {
    let service = AuthService::App { app: crate::cluster::id("login"), port: None, path: "/".to_owned() };
    let forward = ForwardAuth { service, headers: vec!["remote-user".to_owned(), "authorization".to_owned()] };
    for way in WAYS {
        let mut site = Site::start(way, App::start("app").await.address, RouteOptions::default());
        for (method, names) in [
            (AuthMethod::Forward(forward.clone()), ["Remote-User", "Remote_User", "remote.user"]),
            (basic().method, ["X-Forwarded-User", "x_forwarded_user", "x_forwarded_for"]),
            (AuthMethod::Oidc { allow: Vec::new() }, ["x-forwarded-email", "x-forwarded-groups", "x_real_ip"]),
        ] {
            site.set_routes([route("a.test/"), with_options("a.test/staff", auth(method)), route("b.test/")]);
            let headers = [&names.map(|name| (name, "forged"))[..], &[("authorization", "Bearer own")]].concat();
            for target in ["a.test/profile", "b.test/"] {
                let response = get_with(&mut site.client().await, target, &headers).await;
                assert!(!response.text().contains("forged") && response.text().contains("Bearer own"), "{response:?}");
            }
        }
    }
}

#[tokio::test]
async fn protected_responses_are_private_unless_the_route_opts_out() {
    const PUBLIC: &str = "public, max-age=9";
    const PRIVATE: &str = "private, max-age=9";
    let shared = |options| RouteOptions { shared_cache: true, ..options };
    for way in WAYS {
        let mut site = Site::start(way, App::start("app").await.address, RouteOptions::default());
        set_users(&mut site.cluster, "ada:pw");
        for (mut options, target, expect) in [
            (allow("127.0.0.1"), "a.test/", PRIVATE),
            (auth(basic().method), "a.test/", PRIVATE),
            (auth(basic().method), "a.test/open", PUBLIC),
            (shared(allow("127.0.0.1")), "a.test/", PUBLIC),
            (shared(maintenance("127.0.0.1")), "a.test/", PRIVATE),
            (one_per_hour(), "a.test/", PUBLIC),
        ] {
            options.response_headers.push(("cache-control".to_owned(), PUBLIC.to_owned()));
            site.set_routes([with_options("a.test/", options.clone())]);
            let response = get_with(&mut site.client().await, target, &[("authorization", &login("ada:pw"))]).await;
            assert_eq!(response.headers["cache-control"], expect, "{target} {options:?}");
        }
    }
}

#[tokio::test]
async fn an_alias_of_a_protected_path_is_checked_or_rejected() {
    let users = |options| with_options("a.test/users", options);
    let (open, password) = (RouteOptions::default, || auth(basic().method));
    for way in WAYS {
        let mut site = Site::start(way, App::start("app").await.address, open());
        set_users(&mut site.cluster, "ada:pw");
        for target in ["a.test/users.json", "a.test/index.php/users"] {
            // The statuses without and with the password.
            for (root, protected, expect) in [
                (open(), users(password()), [401, 200]),
                (open(), users(allow("192.0.2.7")), [403, 403]),
                (open(), users(one_per_hour()), [200, 429]),
                (password(), users(one_per_hour()), [401, 200]),
                (allow("192.0.2.7"), users(password()), [400, 400]),
                (open(), HttpRoute { strip_path: true, ..users(password()) }, [400, 400]),
                (open(), users(auth(AuthMethod::Oidc { allow: Vec::new() })), [400, 400]),
            ] {
                site.set_routes([with_options("a.test/", root), protected.clone()]);
                let anonymous = site.get(target).await;
                let known = get_with(&mut site.client().await, target, &[("authorization", &login("ada:pw"))]).await;
                assert_eq!([anonymous.status, known.status], expect, "{target} {protected:?}");
            }
        }
    }
}
