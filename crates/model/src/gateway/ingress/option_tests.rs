//! Tests of route options, from labels to routes.

use super::tests::{app, http};
use super::*;
use crate::AppId;
use crate::gateway::{Auth, AuthMethod, AuthService, ForwardAuth, Hsts, Maintenance, PreviewProtection, RateLimit};

const HOST: (&str, &str) = ("0_HOST", "a.b");

fn options(labels: &[(&str, &str)]) -> RouteOptions {
    http(&[&[HOST], labels].concat()).options.as_deref().cloned().unwrap_or_default()
}

#[test]
fn options_are_parsed() {
    let found = options(&[
        ("0_ALLOW", "10.0.0.0/8, 192.0.2.7"),
        ("0_AUTH_FORWARD_APP", "auth"),
        ("0_AUTH_FORWARD_HEADERS", "Remote-User"),
        ("0_AUTH_EXCEPT", "/healthz/"),
        ("0_RESPONSE_HEADERS", "Server:"),
        ("0_HSTS_MAX_AGE", "60"),
        ("0_COMPRESS", "true"),
        ("0_RATE_LIMIT", "30/m"),
        ("0_MAX_BODY_SIZE", "1024"),
        ("0_SHARED_CACHE", "true"),
        ("0_TIMEOUT", "5"),
        ("0_MAINTENANCE_ALLOW", "::1"),
        ("0_ERROR_PAGE_503", "<p>Soon"),
    ]);
    let service = AuthService::App { app: AppId::parse("/pay/auth").unwrap(), port: None, path: "/".to_owned() };
    let method = AuthMethod::Forward(ForwardAuth { service, headers: vec!["remote-user".to_owned()] });
    let expect = RouteOptions {
        redirect_to: None,
        allow: Some(vec!["10.0.0.0/8".parse().unwrap(), "192.0.2.7".parse().unwrap()]),
        auth: vec![Auth { method, except: vec!["/healthz".to_owned()] }],
        response_headers: vec![("server".to_owned(), String::new())],
        hsts: Some(Hsts { max_age_seconds: 60, include_subdomains: false, preload: false }),
        compress: true,
        rate_limit: Some(RateLimit { requests: 30, period_ms: 60_000, burst: 30 }),
        max_body_bytes: Some(1024),
        shared_cache: true,
        timeout_ms: Some(5000),
        maintenance: Some(Maintenance { allow: vec!["::1".parse().unwrap()] }),
        error_pages: [(503, "<p>Soon".to_owned())].into(),
    };
    assert_eq!(found, expect);
    assert_eq!(http(&[HOST, ("0_COMPRESS", "false"), ("0_MAINTENANCE", "false")]).options, None);
}

#[test]
fn redirected_hosts_become_routes_without_the_other_options() {
    let labels = [HOST, ("0_PATH", "/x"), ("0_REDIRECT_FROM", "WWW.a.b"), ("0_AUTH_OIDC", "true")];
    let [_, Route::Http(route)] = &ingress(&app(&labels)).routes[..] else { panic!("expected two routes") };
    assert_eq!((&*route.host, &*route.path, &route.tls), ("www.a.b", "/x", &Tls::Auto));
    assert_eq!(route.options, RouteOptions { redirect_to: Some("a.b".to_owned()), ..RouteOptions::default() }.shared());
}

#[test]
fn options_that_do_not_fit_name_their_label() {
    let basic = ("0_AUTH_BASIC_SECRET", "users");
    let passthrough = ("0_TLS", "passthrough");
    for (labels, wrong) in [
        (&[("0_ALLOW", "10.0.0.0/33")][..], "0_ALLOW"),
        (&[("0_ALLOW", "")], "0_ALLOW"),
        (&[("0_REDIRECT_FROM", "a.b")], "0_REDIRECT_FROM"),
        (&[("0_REDIRECT_FROM", "https://c.d")], "0_REDIRECT_FROM"),
        (&[basic, ("0_AUTH_OIDC", "true")], "0_AUTH_OIDC"),
        (&[("1_HOST", "*"), ("1_REDIRECT", "true"), ("1_AUTH_OIDC", "true")], "1_HOST"),
        (&[basic, ("0_TLS", "off")], "0_TLS"),
        (&[basic, ("0_AUTH_EXCEPT", "/")], "0_AUTH_EXCEPT"),
        (&[("0_AUTH_EXCEPT", "/a")], "0_AUTH_EXCEPT"),
        (&[("0_AUTH_FORWARD_PORT", "80")], "0_AUTH_FORWARD_PORT"),
        (&[("0_AUTH_FORWARD_URL", "http://c.d"), ("0_AUTH_FORWARD_APP", "/a")], "0_AUTH_FORWARD_APP"),
        (&[("0_AUTH_OIDC", "false"), ("0_AUTH_OIDC_ALLOW", "@a.b")], "0_AUTH_OIDC_ALLOW"),
        (&[("0_HSTS_MAX_AGE", "60"), ("0_HSTS_PRELOAD", "true")], "0_HSTS_PRELOAD"),
        (&[("0_RATE_LIMIT", "100")], "0_RATE_LIMIT"),
        (&[("0_RATE_LIMIT_BURST", "5")], "0_RATE_LIMIT_BURST"),
        (&[("0_ERROR_PAGE_503", "x".repeat(70_000).as_str())], "0_ERROR_PAGE_503"),
        (&[passthrough, basic], "0_AUTH_BASIC_SECRET"),
        (&[passthrough, ("0_PATH", "/x")], "0_PATH"),
        (&[passthrough, ("1_HOST", "a.b"), ("1_PATH", "/x")], "1_HOST"),
        (&[("1_TCP", "22"), ("1_COMPRESS", "true")], "1_COMPRESS"),
        (&[("1_TCP", "22"), ("1_ALLOW", ",")], "1_ALLOW"),
    ] {
        let found: Vec<String> =
            ingress(&app(&[&[HOST], labels].concat())).errors.into_iter().map(|it| it.label).collect();
        assert_eq!(found, [format!("{ROUTE_LABEL_PREFIX}{wrong}")], "{labels:?}");
    }
    assert_eq!(options(&[basic, ("0_TLS", "off"), ("0_REDIRECT", "false")]).auth.len(), 1);
}

#[test]
fn previews_cannot_loosen_the_clusters_protection() {
    let method = AuthMethod::Basic { secret: PathId::parse("/previews").unwrap() };
    let protection = PreviewProtection { auth: Some(method.clone()), allow: vec!["10.0.0.0/8".parse().unwrap()] };
    let protect = |labels: &[(&str, &str)]| {
        let mut route = ingress(&app(labels)).routes.remove(0);
        protection.apply(&mut route);
        route
    };
    let loose = [("0_AUTH_BASIC_SECRET", "own"), ("0_AUTH_EXCEPT", "/a"), ("0_ALLOW", "0.0.0.0/0")];
    let route = protect(&[&[HOST, ("0_TLS", "off"), ("0_REDIRECT", "false")], &loose[..]].concat());
    assert_eq!(route.options().unwrap().auth, [Auth { method: method.clone(), except: Vec::new() }]);
    assert_eq!(route.options().unwrap().allow.as_ref(), Some(&protection.allow));
    assert!(matches!(route, Route::Http(HttpRoute { tls: Tls::Auto, redirect: true, .. })));

    let both = protect(&[HOST, ("0_AUTH_OIDC", "true")]);
    let methods: Vec<_> = both.options().unwrap().auth.iter().map(|it| it.method.clone()).collect();
    assert_eq!(methods, [method, AuthMethod::Oidc { allow: Vec::new() }]);

    for labels in [&[("0_TCP", "22")][..], &[HOST, ("0_TLS", "passthrough")], &[HOST, ("0_ALLOW", "192.0.2.7")]] {
        assert_eq!(protect(labels).options().unwrap().allow, Some(Vec::new()), "{labels:?}");
    }
}
