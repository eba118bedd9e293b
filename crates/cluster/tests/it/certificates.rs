//! Which certificates the routes need, and when the leader obtains, serves and deletes them.

use crate::support::{Cluster, app, id, settings};
use cluster::certificates::{self, CertificatePlan, CertificateStatus, ORDERS_MAX, Obstacle};
use cluster::gateway::{
    CertificateChange, CertificateFacts, CertificateSource, IssuedCertificate, Issuers, PendingOrder,
};
use cluster::state::format_version::GATEWAYS;
use cluster::*;
use std::collections::BTreeSet;

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

fn acme() -> CertificateSource {
    CertificateSource::Acme("https://ca.test".to_owned())
}

fn issuers(dns: bool) -> Issuers {
    Issuers { acme: Some("https://ca.test".to_owned()), dns, local: None }
}

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn cluster(issuers: Issuers) -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(Command::RaiseFormatVersion { format_version: GATEWAYS.since() }).unwrap();
    change(&mut cluster, CertificateChange::Issuers(issuers));
    cluster
}

fn change(cluster: &mut Cluster, change: CertificateChange) {
    cluster.submit(Command::ChangeCertificates { change: Box::new(change) }).unwrap();
}

fn route(cluster: &mut Cluster, name: &str, host: &str, secret: Option<&str>) -> Result<Applied, Rejected> {
    let mut spec = app(name, 0);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", host)]);
    spec.policy.add_labels(secret.map(|it| ("EKIDEN_INGRESS_0_TLS_SECRET".to_owned(), it.to_owned())));
    let applied = cluster.put(spec);
    cluster.settle();
    applied
}

fn remove(cluster: &mut Cluster, name: &str) {
    cluster.submit(Command::RemoveApp { app: id(name), force: true }).unwrap();
    cluster.settle();
}

/// Sets a secret and returns its new value as a source.
fn set_secret(cluster: &mut Cluster, secret: &str) -> CertificateSource {
    let set = Command::SetSecret { path: path(secret), sealed: Ciphertext::new(vec![1]), restart: true, force: false };
    let applied = cluster.submit(set).unwrap();
    assert_eq!(applied.deployment, None, "a certificate restarts nothing");
    CertificateSource::Secret(path(secret), applied.version.unwrap())
}

/// Returns a certificate that is valid from day 0 to day 90.
fn certificate(source: CertificateSource) -> IssuedCertificate {
    let facts = CertificateFacts { not_after: Timestamp(90 * DAY), ..CertificateFacts::default() };
    let (renew_at, key) = (facts.default_renewal(), Ciphertext::new(Vec::new()));
    IssuedCertificate { source, chain: String::new(), key, facts, renew_at }
}

fn issue(cluster: &mut Cluster, name: &str, source: CertificateSource) {
    change(cluster, CertificateChange::Issued { name: name.to_owned(), certificate: certificate(source) });
}

/// Records a failure and returns the time of the retry.
fn fail(cluster: &mut Cluster, name: &str, source: CertificateSource, now: u64) -> u64 {
    let record = cluster.state.certificates().records.get(name).map(AsRef::as_ref);
    let failure = certificates::failure(record, source, "refused", None, Timestamp(now));
    let retry_at = failure.retry_at.0;
    change(cluster, CertificateChange::Failed { name: name.to_owned(), failure, keep_order: false });
    retry_at
}

fn plan_at(cluster: &Cluster, now: u64) -> CertificatePlan {
    let needs = certificates::needs(&cluster.state, Timestamp(now));
    certificates::plan(&cluster.state, &needs, &BTreeSet::new(), true, Timestamp(now))
}

fn due(cluster: &Cluster, now: u64) -> Vec<String> {
    plan_at(cluster, now).obtain.into_iter().map(|it| it.0).collect()
}

fn served(cluster: &Cluster, now: u64) -> Vec<String> {
    let needs = certificates::needs(&cluster.state, Timestamp(now));
    certificates::served(&cluster.state, &needs, Timestamp(now)).into_keys().map(str::to_owned).collect()
}

fn status(cluster: &Cluster, now: u64) -> Vec<CertificateStatus> {
    certificates::reports(&cluster.state, Timestamp(now)).iter().map(|it| it.status).collect()
}

#[test]
fn orders_once_with_an_edge_and_renews_at_two_thirds() {
    let mut cluster = cluster(issuers(false));
    route(&mut cluster, "/web", "a.example.com", None).unwrap();
    let needs = certificates::needs(&cluster.state, Timestamp(0));
    let obtain = |busy: &[&str], has_edge| {
        let busy = busy.iter().map(|&it| it.to_owned()).collect();
        certificates::plan(&cluster.state, &needs, &busy, has_edge, Timestamp(0)).obtain
    };
    assert_eq!(obtain(&[], true), [("a.example.com".to_owned(), acme())]);
    assert_eq!((obtain(&[], false), obtain(&["a.example.com"], true)), (vec![], vec![]));
    assert_eq!(status(&cluster, 0), [CertificateStatus::Pending]);

    issue(&mut cluster, "a.example.com", acme());
    assert_eq!(plan_at(&cluster, DAY), CertificatePlan { next: Some(Timestamp(60 * DAY)), ..Default::default() });
    assert_eq!(due(&cluster, 60 * DAY), ["a.example.com"]);
    let expected = [CertificateStatus::Valid, CertificateStatus::Expiring, CertificateStatus::Expired];
    assert_eq!([75, 76, 90].map(|day| status(&cluster, day * DAY)[0]), expected);

    change(&mut cluster, CertificateChange::Issuers(Issuers { acme: Some("other".to_owned()), ..issuers(false) }));
    assert_eq!((due(&cluster, DAY).len(), served(&cluster, DAY).len()), (1, 1), "another CA replaces it");
    change(&mut cluster, CertificateChange::Issuers(Issuers::default()));
    assert_eq!((plan_at(&cluster, 70 * DAY), served(&cluster, 70 * DAY).len()), (CertificatePlan::default(), 1));
}

#[test]
fn unused_certificate_is_kept_until_it_expires() {
    let mut cluster = cluster(issuers(false));
    route(&mut cluster, "/web", "a.example.com", None).unwrap();
    issue(&mut cluster, "a.example.com", acme());
    remove(&mut cluster, "/web");
    assert_eq!((plan_at(&cluster, 89 * DAY), served(&cluster, DAY)), (CertificatePlan::default(), vec![]));
    assert_eq!(status(&cluster, DAY), [CertificateStatus::Unused]);
    assert_eq!(plan_at(&cluster, 90 * DAY).delete, ["a.example.com"]);
    route(&mut cluster, "/other", "a.example.com", None).unwrap();
    assert_eq!((due(&cluster, DAY).len(), served(&cluster, DAY).len()), (0, 1));
}

#[test]
fn failures_back_off_keep_the_certificate_and_survive_a_redeploy() {
    let mut cluster = cluster(issuers(false));
    route(&mut cluster, "/web", "a.example.com", None).unwrap();
    issue(&mut cluster, "a.example.com", acme());
    let order = PendingOrder { directory: String::new(), url: String::new(), key: Ciphertext::new(Vec::new()) };
    change(&mut cluster, CertificateChange::Ordered { name: "a.example.com".to_owned(), order });
    let mut attempts = vec![60 * DAY];
    for n in 0..10 {
        let retry = fail(&mut cluster, "a.example.com", acme(), attempts[n]);
        assert_eq!((due(&cluster, retry - 1).len(), due(&cluster, retry).len()), (0, 1));
        attempts.push(retry);
    }
    assert!(attempts.windows(5).all(|it| it[4] - it[0] > 60 * MINUTE), "at most four failures in any hour");
    assert_eq!(cluster.state.certificates().records["a.example.com"].order, None);
    assert_eq!((served(&cluster, 61 * DAY).len(), status(&cluster, 61 * DAY)[0]), (1, CertificateStatus::Failing));

    route(&mut cluster, "/new", "b.example.com", None).unwrap();
    fail(&mut cluster, "b.example.com", acme(), DAY);
    remove(&mut cluster, "/new");
    assert!(plan_at(&cluster, DAY).delete.is_empty());
    route(&mut cluster, "/new", "b.example.com", None).unwrap();
    assert!(due(&cluster, DAY).is_empty());
    cluster.submit(Command::RenewCertificate { name: "b.example.com".to_owned() }).unwrap();
    assert_eq!(due(&cluster, DAY), ["b.example.com"]);
}

#[test]
fn retry_waits_as_long_as_the_ca_asks_and_its_text_is_one_line() {
    let retry = |after| certificates::failure(None, acme(), "a\r\n\u{1b}b", Some(Timestamp(after)), Timestamp(0));
    assert_eq!([1, DAY, u64::MAX].map(|it| retry(it).retry_at.0), [MINUTE, DAY, 7 * DAY]);
    assert_eq!(retry(1).reason, "a b");
}

#[test]
fn failing_names_leave_room_for_new_ones() {
    let mut cluster = cluster(issuers(false));
    for n in 0..=ORDERS_MAX {
        route(&mut cluster, &format!("/app-{n}"), &format!("h{n}.example.com"), None).unwrap();
    }
    assert_eq!(due(&cluster, 0).len(), ORDERS_MAX);
    for n in 0..=ORDERS_MAX {
        fail(&mut cluster, &format!("h{n}.example.com"), acme(), 0);
    }
    let busy: BTreeSet<String> = due(&cluster, DAY).into_iter().collect();
    route(&mut cluster, "/new", "z.example.com", None).unwrap();
    let needs = certificates::needs(&cluster.state, Timestamp(DAY));
    let plan = certificates::plan(&cluster.state, &needs, &busy, true, Timestamp(DAY));
    assert_eq!(plan.obtain, [("z.example.com".to_owned(), acme())]);
}

#[test]
fn preview_wildcard_covers_hosts_unless_its_order_fails() {
    let mut cluster = cluster(issuers(false));
    let settings = Settings { preview_domain: Some("pr.example.com".to_owned()), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    route(&mut cluster, "/a", "a.pr.example.com", None).unwrap();
    assert_eq!(due(&cluster, 0), ["a.pr.example.com"]);
    issue(&mut cluster, "a.pr.example.com", acme());

    change(&mut cluster, CertificateChange::Issuers(issuers(true)));
    route(&mut cluster, "/b", "b.pr.example.com", None).unwrap();
    route(&mut cluster, "/c", "deep.c.pr.example.com", None).unwrap();
    assert_eq!(due(&cluster, 0), ["*.pr.example.com", "deep.c.pr.example.com"]);
    assert_eq!(served(&cluster, 0), ["a.pr.example.com"], "until the wildcard exists");
    fail(&mut cluster, "*.pr.example.com", acme(), 0);
    assert_eq!(due(&cluster, 0), ["b.pr.example.com", "deep.c.pr.example.com"]);
    issue(&mut cluster, "*.pr.example.com", acme());
    assert_eq!(served(&cluster, 0), ["*.pr.example.com"]);
    assert_eq!(due(&cluster, 0), ["deep.c.pr.example.com"]);
}

#[test]
fn previews_leave_part_of_the_weekly_limit_to_other_hosts() {
    let directory = "https://acme-v02.api.letsencrypt.org/directory".to_owned();
    let mut cluster = cluster(Issuers { acme: Some(directory.clone()), ..Issuers::default() });
    let settings = Settings { preview_domain: Some("pr.example.com".to_owned()), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    for n in 0..39 {
        issue(&mut cluster, &format!("old-{n}.pr.example.com"), CertificateSource::Acme(directory.clone()));
    }
    let options = DeploymentOptions::default();
    let request = Box::new(DeployCommand { apps: vec![], force: false, once: None, options, passwords: vec![] });
    let options = EnvironmentOptions::default();
    cluster.submit(Command::PutEnvironment { path: path("/pr"), options, request }).unwrap();
    for (name, host) in [("/pr/a", "a.pr.example.com"), ("/pr/b", "b.pr.example.com"), ("/shop", "shop.example.com")] {
        route(&mut cluster, name, host, None).unwrap();
    }
    let needs = certificates::needs(&cluster.state, Timestamp(DAY));
    let held: Vec<_> = needs.values().filter(|need| need.source == Err(Obstacle::PreviewLimit)).collect();
    assert_eq!((held.len(), due(&cluster, DAY).len()), (1, 2), "{needs:?}");
    assert!(due(&cluster, DAY).contains(&"shop.example.com".to_owned()));
    assert_eq!(due(&cluster, 7 * DAY).len(), 3);
}

#[test]
fn says_why_no_ca_can_sign_a_name() {
    let local = Issuers { local: Some("1".to_owned()), ..Issuers::default() };
    for (issuers, host, expected) in [
        (Issuers::default(), "a.example.com", Err(Obstacle::NoAcme)),
        (local.clone(), "a.example.com", Err(Obstacle::NotLocal)),
        (local, "a.localhost", Ok(CertificateSource::Local("1".to_owned()))),
        (issuers(false), "*.example.com", Err(Obstacle::NoDns)),
        (issuers(true), "a.localhost", Err(Obstacle::NotPublic)),
    ] {
        let mut cluster = cluster(issuers);
        route(&mut cluster, "/web", host, None).unwrap();
        assert_eq!(certificates::needs(&cluster.state, Timestamp(0))[host].source, expected);
        assert_eq!(due(&cluster, 0).len(), usize::from(expected.is_ok()), "{host}");
    }
}

#[test]
fn secret_must_be_available_and_its_bad_value_keeps_the_certificate() {
    let mut cluster = cluster(Issuers::default());
    let (app, secret) = (id("/pay/web"), path("/pay/tls"));
    let missing = Rejected::SecretMissing { app: app.clone(), path: secret.clone() };
    assert_eq!(route(&mut cluster, "/pay/web", "a.example.com", Some("/pay/tls")), Err(missing));
    let first = set_secret(&mut cluster, "/pay/tls");
    let foreign = Rejected::SecretOutOfScope { app: id("/shop/web"), path: secret.clone() };
    assert_eq!(route(&mut cluster, "/shop/web", "a.example.com", Some("/pay/tls")), Err(foreign));
    route(&mut cluster, "/pay/web", "a.example.com", Some("/pay/tls")).unwrap();
    issue(&mut cluster, "a.example.com", first);
    assert!(due(&cluster, 80 * DAY).is_empty());
    let remove_secret = || Command::RemoveSecret { path: path("/pay/tls") };
    assert_eq!(cluster.submit(remove_secret()), Err(Rejected::SecretUsed { app, path: secret }));

    let bad = set_secret(&mut cluster, "/pay/tls");
    fail(&mut cluster, "a.example.com", bad, 0);
    assert_eq!((served(&cluster, 0).len(), status(&cluster, 0)[0]), (1, CertificateStatus::Failing));
    let good = set_secret(&mut cluster, "/pay/tls");
    assert_eq!(plan_at(&cluster, 0).obtain, [("a.example.com".to_owned(), good)], "a new value has no backoff");

    remove(&mut cluster, "/pay/web");
    assert_eq!(plan_at(&cluster, 0).delete, ["a.example.com"], "the copy of the key goes with its route");
    cluster.submit(remove_secret()).unwrap();
}

#[test]
fn wildcard_from_a_secret_covers_only_apps_that_may_use_it() {
    let mut cluster = cluster(issuers(false));
    set_secret(&mut cluster, "/pay/tls");
    route(&mut cluster, "/pay/all", "*.example.com", Some("/pay/tls")).unwrap();
    route(&mut cluster, "/pay/web", "pay.example.com", None).unwrap();
    route(&mut cluster, "/shop/web", "shop.example.com", None).unwrap();
    assert_eq!(due(&cluster, 0), ["*.example.com", "shop.example.com"]);
}

#[test]
fn renewal_moves_into_the_suggested_window_but_never_close_to_expiry() {
    let moved = |start, end, random| {
        let window = (Timestamp(start * DAY), Timestamp(end * DAY));
        certificates::renewal_in_window(&certificate(acme()), window, random).map(|it| it.0 / DAY)
    };
    assert_eq!(moved(59, 61, 0), None);
    assert_eq!([moved(2, 4, 0), moved(2, 4, DAY), moved(2, 4, 2 * DAY + 1)], [Some(2), Some(3), Some(2)]);
    assert_eq!(moved(100, 200, 12_345), Some(76));
}
