//! Resolves the settings of a route's options, and checks that they fit together.

use super::problem::{Invalid, invalid};
use crate::gateway::address::{ANY_HOST, is_certifiable, parse_host, parse_path};
use crate::gateway::option_values::{identity_header, rate, request_path, response_headers, service_url};
use crate::gateway::{
    Auth, AuthMethod, AuthService, ForwardAuth, Hsts, HttpRoute, IpRange, Maintenance, RateLimit, RouteOptions, Tls,
};
use crate::settings::{Declaration, Kind, List, RouteSettings, SECONDS_MAX, Setting, SettingsTable};
use crate::{AppId, PathId};
use std::collections::BTreeMap;

/// The most hosts that redirect to one route. Each needs a certificate.
const REDIRECTS_MAX: usize = 20;

/// Returns the options of an HTTP route of `app`. `redirects` says whether plain HTTP is redirected to HTTPS.
pub(super) fn resolve(app: &AppId, settings: &RouteSettings, redirects: bool) -> Result<RouteOptions, Invalid> {
    let declared = RouteSettings::DECLARED;
    let auth = auth(app, settings)?;
    if auth.is_some() && !redirects && !settings.redirect.is_set() {
        let why = "leaves `auth` on plain HTTP, where credentials can be read: use HTTPS, set `redirect: true` if a \
                   proxy in front terminates TLS, or accept the risk with `redirect: false`";
        return Err(invalid(if settings.tls.is_set() { &declared.tls } else { &declared.host }, why));
    }
    let has_login = auth.as_ref().is_some_and(|it| matches!(it.method, AuthMethod::Oidc { .. }));
    if has_login && settings.host.get().is_some_and(|host| host == ANY_HOST) {
        return Err(invalid(
            &declared.host,
            "cannot be '*' with `auth.oidc`, since a login could then return to any site",
        ));
    }
    let headers = parsed(&declared.response_headers, &settings.response_headers, response_headers)?.unwrap_or_default();
    let hsts = hsts(settings)?;
    if hsts.is_some() && headers.iter().any(|(name, _)| name == "strict-transport-security") {
        return Err(invalid(&declared.response_headers, "cannot have Strict-Transport-Security together with `hsts`"));
    }
    Ok(RouteOptions {
        redirect_to: None,
        allow: allow(settings)?,
        auth: auth.into_iter().collect(),
        shared_cache: settings.shared_cache(),
        response_headers: headers,
        hsts,
        compress: settings.compress(),
        rate_limit: rate_limit(settings)?,
        max_body_bytes: settings.max_body_bytes.value(),
        timeout_ms: settings.timeout_s.value().map(|seconds| seconds * 1000),
        maintenance: maintenance(settings)?,
        error_pages: error_pages(settings),
    })
}

/// Returns the route's allow list.
pub(super) fn allow(settings: &RouteSettings) -> Result<Option<Vec<IpRange>>, Invalid> {
    each(&RouteSettings::DECLARED.allow, &settings.allow, str::parse)
}

/// Returns a route for each host that redirects to `route`.
pub(super) fn redirects(settings: &RouteSettings, route: &HttpRoute) -> Result<Vec<HttpRoute>, Invalid> {
    let setting = &RouteSettings::DECLARED.redirect_from;
    let parse = |text: &str| parse_host(text).map_err(|why| format!("has '{text}', but each entry {why}"));
    let Some(hosts) = each(setting, &settings.redirect_from, parse)? else { return Ok(Vec::new()) };
    if route.host.starts_with('*') {
        return Err(invalid(setting, "needs a `host` without a wildcard to redirect to"));
    }
    if hosts.len() > REDIRECTS_MAX {
        return Err(invalid(setting, format!("may have at most {REDIRECTS_MAX} hosts")));
    }
    let hsts = route.options.as_ref().and_then(|it| it.hsts);
    let options = RouteOptions { redirect_to: Some(route.host.clone()), hsts, ..RouteOptions::default() }.shared();
    let redirect = |host: String| {
        let tls = match &route.tls {
            Tls::Auto | Tls::Passthrough if is_certifiable(&host) => Tls::Auto,
            Tls::Secret(path) => Tls::Secret(path.clone()),
            _ => Tls::Off,
        };
        HttpRoute { host, tls, strip_path: false, sticky: false, options: options.clone(), ..route.clone() }
    };
    Ok(hosts.into_iter().map(redirect).collect())
}

fn auth(app: &AppId, settings: &RouteSettings) -> Result<Option<Auth>, Invalid> {
    let declared = RouteSettings::DECLARED;
    let basic = parsed(&declared.auth_basic_secret, &settings.auth_basic_secret, |name| {
        let path = PathId::parse(name).ok().filter(|path| !path.is_root());
        path.ok_or_else(|| "must name a secret, such as 'pay/users'".to_owned())
    })?;
    let forward =
        if settings.auth_forward_url.is_set() { &declared.auth_forward_url } else { &declared.auth_forward_app };
    let users = each(&declared.auth_oidc_allow, &settings.auth_oidc_allow, str::parse)?;
    let oidc = if users.is_some() { &declared.auth_oidc_allow } else { &declared.auth_oidc };
    let methods = [
        basic.map(|secret| (&declared.auth_basic_secret, AuthMethod::Basic { secret })),
        forward_auth(app, settings)?.map(|it| (forward, AuthMethod::Forward(it))),
        switched(oidc, &settings.auth_oidc, users)?.map(|allow| (oidc, AuthMethod::Oidc { allow })),
    ];
    let mut methods = methods.into_iter().flatten();
    let parse = |text: &str| match parse_path(text) {
        Ok(path) if path == "/" => Err("cannot have '/', which would exempt every request".to_owned()),
        parsed => parsed.map_err(|why| format!("has '{text}', but each path {why}")),
    };
    match (methods.next(), methods.next(), each(&declared.auth_except, &settings.auth_except, parse)?) {
        (_, Some((setting, _)), _) => Err(invalid(setting, "is a second kind of authentication: a route can have one")),
        (Some((_, method)), None, except) => Ok(Some(Auth { method, except: except.unwrap_or_default() })),
        (None, None, Some(_)) => Err(invalid(&declared.auth_except, "needs `basic`, `forward` or `oidc`")),
        (None, None, None) => Ok(None),
    }
}

fn forward_auth(app: &AppId, settings: &RouteSettings) -> Result<Option<ForwardAuth>, Invalid> {
    let declared = RouteSettings::DECLARED;
    let given = || {
        let entries = settings.entries().map(|entry| entry.declaration);
        entries.filter(|setting| setting.parent() == declared.auth_forward_app.parent())
    };
    let target = parsed(&declared.auth_forward_app, &settings.auth_forward_app, |name| {
        let id = AppId::parse_in(&app.group(), name).ok().filter(|_| !name.is_empty());
        id.ok_or_else(|| "must name an app, such as /authelia".to_owned())
    })?;
    let service = if let Some(url) = parsed(&declared.auth_forward_url, &settings.auth_forward_url, service_url)? {
        let own = [&declared.auth_forward_url, &declared.auth_forward_headers];
        if let Some(setting) = given().find(|setting| !own.contains(setting)) {
            return Err(invalid(setting, "must be omitted when `url` names the service"));
        }
        AuthService::Url(url)
    } else if let Some(app) = target {
        let path =
            request_path(&settings.auth_forward_path()).map_err(|why| invalid(&declared.auth_forward_path, why))?;
        AuthService::App { app, port: settings.auth_forward_port.value(), path }
    } else {
        return given().next().map_or(Ok(None), |setting| Err(invalid(setting, "needs the service's `app` or `url`")));
    };
    let headers = each(&declared.auth_forward_headers, &settings.auth_forward_headers, identity_header)?;
    Ok(Some(ForwardAuth { service, headers: headers.unwrap_or_default() }))
}

fn hsts(settings: &RouteSettings) -> Result<Option<Hsts>, Invalid> {
    let declared = RouteSettings::DECLARED;
    let (include_subdomains, preload) = (settings.hsts_include_subdomains(), settings.hsts_preload());
    let Some(max_age_seconds) = settings.hsts_max_age_s.value() else {
        let stray = settings.entries().find(|entry| entry.declaration.parent() == declared.hsts_preload.parent());
        return stray.map_or(Ok(None), |entry| Err(invalid(entry.declaration, "needs `maxAge`")));
    };
    if preload && (!include_subdomains || max_age_seconds < SECONDS_MAX) {
        let why = "needs `includeSubdomains` and a `maxAge` of at least 365d, as the browsers' preload list does";
        return Err(invalid(&declared.hsts_preload, why));
    }
    Ok(Some(Hsts { max_age_seconds, include_subdomains, preload }))
}

fn rate_limit(settings: &RouteSettings) -> Result<Option<RateLimit>, Invalid> {
    let declared = RouteSettings::DECLARED;
    match (parsed(&declared.rate_limit, &settings.rate_limit, rate)?, settings.rate_limit_burst.value()) {
        (Some((requests, period_ms)), burst) => {
            Ok(Some(RateLimit { requests, period_ms, burst: burst.unwrap_or(requests) }))
        }
        (None, Some(_)) => Err(invalid(&declared.rate_limit_burst, "needs `rate`")),
        (None, None) => Ok(None),
    }
}

fn maintenance(settings: &RouteSettings) -> Result<Option<Maintenance>, Invalid> {
    let setting = &RouteSettings::DECLARED.maintenance_allow;
    let allow = each(setting, &settings.maintenance_allow, str::parse)?;
    Ok(switched(setting, &settings.maintenance, allow)?.map(|allow| Maintenance { allow }))
}

fn error_pages(settings: &RouteSettings) -> BTreeMap<u16, String> {
    let pages = settings.entries().filter(|entry| entry.declaration.kind == Kind::Page);
    pages
        .filter_map(|entry| Some((entry.declaration.label.rsplit('_').next()?.parse().ok()?, entry.text.into())))
        .collect()
}

/// Returns the list of an option that either its flag or the list, whose declaration is `setting`, turns on.
fn switched<T>(
    setting: &'static Declaration,
    flag: &Setting<bool>,
    list: Option<Vec<T>>,
) -> Result<Option<Vec<T>>, Invalid> {
    match (flag.value(), list) {
        (Some(false), Some(_)) => Err(invalid(setting, "must be omitted while the option is false")),
        (Some(true), None) => Ok(Some(Vec::new())),
        (_, list) => Ok(list),
    }
}

fn parsed<T>(
    setting: &'static Declaration,
    value: &Setting<String>,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, Invalid> {
    value.text().map(parse).transpose().map_err(|why| invalid(setting, why))
}

fn each<T>(
    setting: &'static Declaration,
    list: &Setting<List>,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<Option<Vec<T>>, Invalid> {
    let all = |list: &List| list.0.iter().map(|item| parse(item)).collect::<Result<Vec<T>, String>>();
    list.get().map(all).transpose().map_err(|why| invalid(setting, why))
}
