//! Decides which route a visitor logs in to, and whether it admits them.

use super::{OidcConfig, OidcUser, Purpose};
use cluster::{AppId, State};
use model::gateway::login::{Audience, CALLBACK_PATH, RouteSession};
use model::gateway::{AuthMethod, HttpRoute, LoginRule, Route, parse_path};

/// The most that a session's groups may take as JSON, so that its cookie stays below the browsers' 4 KiB.
const GROUPS_BYTES_MAX: usize = 1500;
/// The longest email address (RFC 5321).
const EMAIL_BYTES_MAX: usize = 254;

/// A route with an OIDC login, at one host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProtectedRoute {
    app: AppId,
    host: String,
    path: String,
    allow: Vec<LoginRule>,
}

impl ProtectedRoute {
    /// Finds the route with this path at `origin`, which is written as `https://host:port`.
    ///
    /// Anyone can make a link with these values, so this succeeds only if the callback at `origin` leads to an edge, and
    /// there to this route. A route for the host `*` never matches, since it would make any site a valid origin.
    ///
    /// # Errors
    /// Returns a reason that is the same for a route without a login as for none.
    pub(crate) fn find(state: &State, origin: &str, path: &str) -> Result<Self, &'static str> {
        const UNKNOWN: &str = "this address has no route with an OIDC login";
        let (is_https, host, port) = parse_origin(origin).ok_or(UNKNOWN)?;
        let path = parse_path(path).map_err(|_| UNKNOWN)?;
        let (app, route) = serving(state, host, &callback_path(&path)).filter(|it| it.1.path == path).ok_or(UNKNOWN)?;
        let checks = route.options.iter().flat_map(|it| &it.auth);
        let mut rules =
            checks.filter_map(|it| if let AuthMethod::Oidc { allow } = &it.method { Some(allow) } else { None });
        let allow = rules.next().ok_or(UNKNOWN)?.clone();
        if route.redirect && !is_https {
            return Err("the route requires HTTPS");
        }
        let edges = state.edges().filter_map(|agent| state.gateway(agent));
        let mut ports = edges.filter_map(|it| if is_https { it.https_port } else { it.http_port });
        if port.is_some_and(|port| !ports.any(|it| it == port)) {
            return Err("a login works only on the default ports and on those of an edge gateway");
        }
        Ok(Self { app, host: host.to_owned(), path, allow })
    }

    pub(crate) fn audience(&self) -> Audience<'_> {
        Audience { app: &self.app, host: &self.host, path: &self.path, allow: &self.allow }
    }

    pub(crate) fn callback_path(&self) -> String {
        callback_path(&self.path)
    }

    pub(crate) fn purpose(&self) -> Purpose {
        Purpose::Route { lists_groups: self.allow.iter().any(|it| matches!(it, LoginRule::Group(_))) }
    }

    /// Returns the session of a user who has logged in at `now_s`.
    ///
    /// # Errors
    /// Returns why the route does not admit them, without revealing whom it admits.
    pub(crate) fn admit(&self, config: &OidcConfig, person: &OidcUser, now_s: u64) -> Result<RouteSession, String> {
        if let Some(reason) = self.denial_reason(config, person) {
            return Err(reason);
        }
        Ok(RouteSession {
            user: person.name.clone(),
            email: person.email.clone().filter(|it| it.len() <= EMAIL_BYTES_MAX && is_printable(it)),
            groups: self.forwarded_groups(person),
            issued_s: now_s,
            expires_s: now_s.saturating_add(config.session_ttl.as_secs()),
        })
    }

    fn denial_reason(&self, config: &OidcConfig, person: &OidcUser) -> Option<String> {
        if self.allow.is_empty() {
            let may_read = config.grant_for(person).is_some_and(|it| it.scope.covers(self.app.as_str()));
            return (!may_read).then(|| "it admits only users who have a role for its app in the cluster".to_owned());
        }
        if self.allow.iter().any(|rule| matches(rule, person)) {
            return None;
        }
        Some(if person.email.is_some() {
            "its allow list has neither your address, your domain nor any of your groups".to_owned()
        } else {
            format!("its allow list has none of your groups, and {} has not verified your email address", config.name)
        })
    }

    /// Returns the groups that fit in a cookie and in a comma-separated header, starting with those in the rules.
    fn forwarded_groups(&self, person: &OidcUser) -> Vec<String> {
        let is_listed =
            |group: &&String| self.allow.iter().any(|it| matches!(it, LoginRule::Group(it) if it == *group));
        let usable = person.groups.iter().filter(|it| is_printable(it) && !it.contains(',') && it.trim() == *it);
        let (listed, others): (Vec<&String>, Vec<_>) = usable.partition(is_listed);
        let mut bytes = 0;
        let fitting = listed.into_iter().chain(others).take_while(|group| {
            bytes += group.len() + group.matches(['"', '\\']).count() + "\"\",".len();
            bytes <= GROUPS_BYTES_MAX
        });
        fitting.cloned().collect()
    }
}

fn matches(rule: &LoginRule, person: &OidcUser) -> bool {
    match rule {
        LoginRule::Domain(domain) => person.domain.as_ref() == Some(domain),
        // Unicode case folding would make some distinct addresses equal.
        LoginRule::Email(email) => person.email.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(email)),
        LoginRule::Group(group) => person.groups.contains(group),
    }
}

fn is_printable(text: &str) -> bool {
    !text.is_empty() && !text.contains(char::is_control)
}

fn callback_path(route_path: &str) -> String {
    format!("{}{CALLBACK_PATH}", route_path.trim_end_matches('/'))
}

/// Returns whether the scheme is HTTPS, the host name, and the port unless it is the scheme's default.
fn parse_origin(origin: &str) -> Option<(bool, &str, Option<u16>)> {
    let (is_https, default_port, rest) = match origin.split_once("://")? {
        ("https", rest) => (true, 443, rest),
        ("http", rest) => (false, 80, rest),
        _ => return None,
    };
    let (host, port) = match rest.split_once(':') {
        Some((host, port)) if port.bytes().all(|it| it.is_ascii_digit()) => (host, port.parse().ok()?),
        Some(_) => return None,
        None => (rest, default_port),
    };
    let host = host.strip_suffix('.').unwrap_or(host);
    let is_label =
        |it: &str| !it.is_empty() && it.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_'));
    let is_valid = host.len() <= 253 && host.split('.').all(is_label);
    is_valid.then_some((is_https, host, Some(port).filter(|it| *it != default_port)))
}

/// Returns the route that a gateway chooses among those of the host and of its wildcard.
fn serving(state: &State, host: &str, path: &str) -> Option<(AppId, HttpRoute)> {
    let wildcard = host.find('.').map(|dot| format!("*{}", &host[dot..]));
    let ends = || [path.len()].into_iter().chain(path.rmatch_indices('/').map(|(slash, _)| slash.max(1)));
    let hosts = [Some(host), wildcard.as_deref()].into_iter().flatten();
    let names: Vec<String> = hosts.flat_map(|host| ends().map(move |end| format!("{host}{}", &path[..end]))).collect();
    let app = names.iter().find_map(|name| state.route_winner(name))?;
    // A preview's app can inherit a route with a longer path than those that it declares.
    let routes = state.routes_of(app);
    match names.iter().find_map(|name| routes.iter().find(|route| route.name() == *name))?.clone() {
        Route::Http(route) => Some((app.id.clone(), route)),
        Route::Tcp(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::login::tests::login;
    use serde_json::{Value, json};

    fn admit(app: &str, allow: &[LoginRule], claims: &Value) -> Result<RouteSession, String> {
        let config = OidcConfig { name_claim: "sub".to_owned(), ..login() };
        let mut claims = claims.as_object().unwrap().clone();
        claims.insert("sub".to_owned(), json!("anna"));
        let (app, allow) = (AppId::parse(app).unwrap(), allow.to_vec());
        let route = ProtectedRoute { app, host: "pay.example".to_owned(), path: "/".to_owned(), allow };
        route.admit(&config, &config.user_from_claims(&claims).unwrap(), 100)
    }

    #[test]
    fn allow_list_admits_verified_addresses_domains_and_groups() {
        let allow = [
            LoginRule::Domain("pay.example".to_owned()),
            LoginRule::Email("kim@partner.example".to_owned()),
            LoginRule::Group("ops".to_owned()),
        ];
        for (email, verified, group, is_admitted) in [
            ("anna@PAY.example", json!(true), "", true),
            ("anna@pay.example", json!(false), "", false),
            ("anna@pay.example", Value::Null, "", false),
            ("anna@sub.pay.example", json!(true), "", false),
            ("Kim@partner.example", json!(true), "", true),
            ("\u{212a}im@partner.example", json!(true), "", false),
            ("kim@partner.example", Value::Null, "", false),
            ("ben@partner.example", json!(true), "sre", false),
            ("ben@partner.example", Value::Null, "ops", true),
        ] {
            let result = admit("/a", &allow, &json!({ "email": email, "email_verified": verified, "groups": [group] }));
            assert_eq!(result.is_ok(), is_admitted, "{email} {verified} {group}: {result:?}");
        }
    }

    #[test]
    fn empty_allow_list_admits_the_readers_of_the_app() {
        for (app, group, is_admitted) in
            [("/pay/web", "pay", true), ("/payroll", "pay", false), ("/payroll", "sre", true), ("/pay/web", "x", false)]
        {
            assert_eq!(admit(app, &[], &json!({ "groups": [group] })).is_ok(), is_admitted, "{app} {group}");
        }
    }

    #[test]
    fn session_has_only_what_fits_in_a_cookie_and_a_header() {
        let mut groups = vec!["a,admin".to_owned(), "a\r\nb".to_owned(), " admin".to_owned()];
        groups.extend((0..500).map(|n| format!("group-{n}")));
        let claims = json!({ "email": "unverified@pay.example", "groups": groups });
        let session = admit("/a", &[LoginRule::Group("group-499".to_owned())], &claims).unwrap();
        assert_eq!(session.groups[..2], ["group-499", "group-0"]);
        assert!(serde_json::to_string(&session).unwrap().len() < 1700);
        assert_eq!((session.email, session.expires_s), (None, 100 + 12 * 3600));
    }
}
