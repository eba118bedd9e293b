//! A route's OIDC login, with the test in the roles of the browser and the servers.

use crate::app::{App, full};
use crate::client::{Answer, Client, request};
use crate::cluster::{Cluster, EDGE, FAR, id, route};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use identity::Keyring;
use model::gateway::login::{Audience, LoginService, RouteSession, SERVICE_KEY};
use model::gateway::{
    AppProtocol, Auth, AuthMethod, HttpRoute, LOGOUTS_KEY, LoginRule, Route, RouteOptions, RouteSecret,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The route `*.a.test/admin`, which admits a group.
struct Site {
    cluster: Cluster,
    app: App,
    keys: Keyring,
}

fn protected(name: &str, group: &str) -> Route {
    let method = AuthMethod::Oidc { allow: vec![LoginRule::Group(group.to_owned())] };
    let auth = vec![Auth { method, except: vec!["/admin/health".to_owned()] }];
    let options = RouteOptions { auth, ..RouteOptions::default() }.shared();
    Route::Http(HttpRoute { strip_path: true, options, ..route(name) })
}

impl Site {
    async fn start() -> Self {
        let (mut cluster, app) = (Cluster::start(), App::start("a").await);
        cluster.define("a", AppProtocol::Http, vec![protected("*.a.test/admin", "ops")]);
        cluster.run("a", FAR, app.address);
        let mut site = Self { cluster, app, keys: Keyring::generate(SystemTime::now()).unwrap() };
        site.publish_keys();
        site
    }

    fn publish_keys(&mut self) {
        let keys = self.keys.public_keys(Duration::ZERO, SystemTime::now());
        let service = LoginService { url: "https://servers.test".to_owned(), keys, recheck_s: Some(1000) };
        let encoded = rmp_serde::to_vec_named(&service).unwrap();
        self.cluster.table.secrets.insert(SERVICE_KEY.to_owned(), Arc::new(RouteSecret(encoded)));
        self.cluster.publish();
    }

    async fn send(&self, method: &str, target: &str, headers: &[(&str, &str)]) -> Answer {
        Client::http2(self.cluster.http).await.send(request(method, target, headers, full(""))).await
    }

    /// Opens a page as a browser does.
    async fn open(&self, target: &str, cookies: &str) -> Answer {
        self.send("GET", target, &[("accept", "text/html,*/*"), ("cookie", cookies)]).await
    }

    /// Returns the grant for a login that has started, signed `age_s` ago and valid for an hour.
    fn grant(&self, started: &Answer, age_s: u64) -> String {
        let issued_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - age_s;
        let (email, groups) = (Some("anna@a.test".to_owned()), vec!["ops".to_owned(), "all".to_owned()]);
        let session = RouteSession { user: "anna".to_owned(), email, groups, issued_s, expires_s: issued_s + 3600 };
        let session = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&session).unwrap());
        let allow = [LoginRule::Group("ops".to_owned())];
        let audience = Audience { app: &id("a"), host: "x.a.test", path: "/admin", allow: &allow };
        let message = audience.message(&params(started)["challenge"], &session);
        format!("{session}.{}", URL_SAFE_NO_PAD.encode(self.keys.sign(message.as_bytes(), SystemTime::now()).unwrap()))
    }

    async fn finish(&self, grant: &str, target: &str, cookies: &str) -> Answer {
        self.open(&format!("x.a.test/admin/.ekiden/callback?grant={grant}&return={target}"), cookies).await
    }

    /// Returns the cookie of a session that the provider confirmed `age_s` ago.
    async fn aged_session(&self, age_s: u64) -> String {
        let started = self.open("x.a.test/admin", "").await;
        format!("ekiden_session={}.{}", self.grant(&started, age_s), cookie(&started).split_once('=').unwrap().1)
    }

    /// Returns a session cookie.
    async fn log_in(&self) -> String {
        let started = self.open("x.a.test/admin", "").await;
        cookie(&self.finish(&self.grant(&started, 0), "/admin", &cookie(&started)).await)
    }
}

fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.headers.get(name).map_or("", |it| it.to_str().unwrap())
}

fn cookie(answer: &Answer) -> String {
    header(answer, "set-cookie").split(';').next().unwrap().to_owned()
}

fn params(started: &Answer) -> BTreeMap<String, String> {
    let query = header(started, "location").strip_prefix("https://servers.test/ui/login/route?").unwrap();
    form_urlencoded::parse(query.as_bytes()).into_owned().collect()
}

#[tokio::test]
async fn login_gives_the_app_the_identity_but_not_the_session() {
    let site = Site::start().await;
    let started = site.open("X.a.test:8080/admin/b?c=d", "").await;
    let sent = params(&started);
    assert_eq!([&sent["origin"], &sent["route"], &sent["return"]], ["http://x.a.test:8080", "/admin", "/admin/b?c=d"]);
    let finished = site.finish(&site.grant(&started, 0), "/admin/b%3Fc=d", &cookie(&started)).await;
    assert_eq!((finished.status, header(&finished, "location")), (302, "http://x.a.test/admin/b?c=d"));
    let stored = header(&finished, "set-cookie");
    assert!(stored.contains("; Path=/admin; Max-Age=3") && stored.ends_with("; HttpOnly; SameSite=Lax"), "{stored}");
    assert_eq!(site.app.requests(), 0);

    let cookies = format!("{}; theme=dark; {}", cookie(&started), cookie(&finished));
    let headers = [("cookie", cookies.as_str()), ("x-forwarded-user", "root")];
    let names = ["cookie", "x-forwarded-user", "x-forwarded-email", "x-forwarded-groups"];
    let seen = site.send("POST", "x.a.test/admin/b", &headers).await.seen();
    assert_eq!(json!(names.map(|it| &seen["headers"][it])), json!(["theme=dark", "anna", "anna@a.test", "ops,all"]));
    let exempt = site.send("GET", "x.a.test/admin/health", &headers).await.seen();
    assert_eq!((&exempt["headers"]["cookie"], &exempt["headers"][names[1]]), (&json!("theme=dark"), &Value::Null));

    let out = site.open("x.a.test/admin/.ekiden/logout", &cookies).await;
    let removed = out.headers.get_all("set-cookie").iter().filter(|it| it.to_str().unwrap().contains("=; Path=/admin"));
    assert_eq!((out.status, removed.count()), (200, 2), "{out:?}");
    assert_eq!(params(&site.open("x.a.test/admin/.ekiden/login", "").await)["prompt"], "login");
}

#[tokio::test]
async fn only_a_browser_that_opens_a_page_is_redirected() {
    let mut site = Site::start().await;
    for (method, accept, mode) in
        [("GET", "*/*", "navigate"), ("GET", "text/html", "cors"), ("POST", "text/html", "navigate")]
    {
        let answer = site.send(method, "x.a.test/admin", &[("accept", accept), ("sec-fetch-mode", mode)]).await;
        assert_eq!((answer.status, header(&answer, "set-cookie")), (401, ""), "{method} {accept} {mode}");
    }
    site.cluster.table.secrets.clear();
    site.cluster.publish();
    let answer = site.open("x.a.test/admin", "").await;
    assert!(answer.status == 503 && answer.text().contains("no [oidc] configuration"), "{answer:?}");
    assert_eq!(site.app.requests(), 0);
}

#[tokio::test]
async fn grant_works_only_briefly_and_in_the_browser_that_asked() {
    let site = Site::start().await;
    let (first, second) = (site.open("x.a.test/admin", "").await, site.open("x.a.test/admin", "").await);
    for (age_s, cookies) in [(0, String::new()), (0, cookie(&second)), (600, cookie(&first))] {
        let answer = site.finish(&site.grant(&first, age_s), "/admin", &cookies).await;
        assert_eq!((answer.status, header(&answer, "set-cookie")), (403, ""), "{age_s} {cookies}");
    }
    // Two tabs that started at the same moment both finish, and a later one shares a secret.
    let both = format!("{}; {}", cookie(&first), cookie(&second));
    assert_ne!(cookie(&first).split('=').next(), cookie(&second).split('=').next());
    assert_eq!(cookie(&site.open("x.a.test/admin", &both).await), cookie(&first));
    for started in [&first, &second] {
        let answer = site.finish(&site.grant(started, 0), "https://other.test/", &both).await;
        assert_eq!(header(&answer, "location"), "http://x.a.test/admin");
        assert_eq!(site.open("x.a.test/admin", &cookie(&answer)).await.status, 200);
    }
}

#[tokio::test]
async fn session_survives_a_restart_but_no_change_of_host_rules_or_keys() {
    let mut site = Site::start().await;
    let session = site.log_in().await;
    assert_eq!(site.open("x.a.test/admin", &session).await.status, 200);
    assert_eq!(site.open("y.a.test/admin", &session).await.status, 302);
    let started = site.open("x.a.test/admin", "").await;
    let secret = cookie(&started).split_once('=').unwrap().1.to_owned();
    let with = |grant: &str| format!("ekiden_session={grant}.{secret}");
    let (valid, expired) = (site.grant(&started, 3000), site.grant(&started, 3600));
    let edited = format!("{}.{}", valid.split_once('.').unwrap().0, expired.split_once('.').unwrap().1);
    for (grant, status) in [(valid.as_str(), 200), (expired.as_str(), 302), (edited.as_str(), 302), ("", 302)] {
        assert_eq!(site.open("x.a.test/admin", &with(grant)).await.status, status, "{grant}");
    }
    for (group, status) in [("sre", 302), ("ops", 200)] {
        site.cluster.service("a").routes = vec![protected("*.a.test/admin", group)];
        site.cluster.publish();
        assert_eq!(site.open("x.a.test/admin", &session).await.status, status, "{group}");
    }
    site.cluster.replace(EDGE).shutdown(Duration::ZERO).await;
    assert_eq!(site.open("x.a.test/admin", &session).await.status, 200);
    site.keys = Keyring::generate(SystemTime::now()).unwrap();
    site.publish_keys();
    assert_eq!(site.open("x.a.test/admin", &session).await.status, 302);
}

#[tokio::test]
async fn the_provider_must_confirm_an_old_session_while_the_servers_are_up() {
    let site = Site::start().await;
    for (age_s, has_leader, expect) in
        [(100, true, [200, 200]), (600, true, [302, 200]), (1000, true, [302, 401]), (1000, false, [200, 200])]
    {
        site.cluster.nodes[EDGE].proxy.set_leader(has_leader);
        let session = site.aged_session(age_s).await;
        let page = site.open("x.a.test/admin", &session).await;
        let form = site.send("POST", "x.a.test/admin", &[("cookie", &session)]).await;
        assert_eq!([page.status, form.status], expect, "{age_s} {has_leader}");
    }
}

#[tokio::test]
async fn a_logout_ends_every_copy_of_the_session_and_no_other() {
    let mut site = Site::start().await;
    site.cluster.nodes[EDGE].proxy.set_leader(true);
    let (copy, other) = (site.aged_session(600).await, site.log_in().await);
    let started = site.open("x.a.test/admin", &copy).await;
    let grant = site.grant(&started, 0);
    let renewed = cookie(&site.finish(&grant, "/admin", &cookie(&started)).await);
    let check = async |site: &Site, own_status: u16| {
        for (session, status) in [(&copy, own_status), (&renewed, own_status), (&other, 200)] {
            assert_eq!(site.send("POST", "x.a.test/admin", &[("cookie", session)]).await.status, status);
        }
    };
    check(&site, 200).await;
    site.open("x.a.test/admin/.ekiden/logout", &renewed).await;
    check(&site, 401).await;
    assert_eq!(site.finish(&grant, "/admin", &cookie(&started)).await.status, 403);
    assert_ne!(cookie(&site.open("x.a.test/admin", &cookie(&started)).await), cookie(&started));

    // Another process learns of the logout from the table.
    let logouts = site.cluster.nodes[EDGE].proxy.unpublished_logouts();
    let encoded = RouteSecret(rmp_serde::to_vec(&logouts).unwrap());
    site.cluster.table.secrets.insert(LOGOUTS_KEY.to_owned(), Arc::new(encoded));
    site.cluster.publish();
    site.cluster.replace(EDGE).shutdown(Duration::ZERO).await;
    check(&site, 401).await;
    assert!(site.cluster.nodes[EDGE].proxy.unpublished_logouts().is_empty());

    // A new leader learns of it from the edge.
    site.cluster.table.secrets.remove(LOGOUTS_KEY);
    site.cluster.publish();
    check(&site, 401).await;
    assert_eq!(site.cluster.nodes[EDGE].proxy.unpublished_logouts(), logouts);
}
