//! Single sign-on with OpenID Connect.
//!
//! The identity provider supplies the user's name and groups, and the configuration maps groups to roles. A successful
//! login creates an ordinary, short-lived API token.
//!
//! - `provider`: the OIDC flows and token verification.
//! - `route_access`: which route a visitor logs in to, and whether it admits them.
//! - `client_auth`: how the server authenticates itself in the device flow.
//! - `claims`: checks of the audience and the domain in an ID token.
//! - `graph`: the groups that Entra ID leaves out of an ID token.
//! - `http_client`: the HTTP client for the provider.

mod claims;
mod client_auth;
mod graph;
mod http_client;
mod provider;
pub(crate) mod route_access;

pub(crate) use provider::{DevicePoll, Provider, ROUTE_STATE_PREFIX};

use cluster::{Hash128, PathId, Role, TokenOptions};
use serde_json::{Map, Value};
use std::path::PathBuf;
use std::time::Duration;

/// The group that matches every user.
const ANY_GROUP: &str = "*";
/// Maximum number of groups listed in a denial.
const LISTED_GROUPS_MAX: usize = 20;

/// Identity provider configuration.
#[derive(Clone, Debug)]
pub struct OidcConfig {
    /// Display name.
    pub name: String,
    /// Issuer URL, exactly as the provider reports it.
    pub issuer: String,
    /// OAuth client ID.
    pub client_id: String,
    /// OAuth client secret, if the provider requires one.
    pub client_secret: Option<String>,
    /// The client for `ekiden login`. If absent, the device flow uses `client_id` and `client_secret`.
    pub device_client: Option<DeviceClient>,
    /// The servers' URL for the visitors of routes, without a trailing slash. Defaults to the leader's.
    pub public_url: Option<String>,
    /// CA certificate for the provider. Defaults to the system's trust store.
    pub ca: Option<PathBuf>,
    /// Scopes to request in addition to `openid`.
    pub scopes: Vec<String>,
    /// The claim that holds the user's name.
    pub name_claim: String,
    /// The claim that holds the user's groups.
    pub groups_claim: String,
    /// Session lifetime.
    pub session_ttl: Duration,
    /// The age at which the provider must confirm a route's session again.
    pub recheck_interval: Duration,
    /// Role grants. The first that matches the user applies.
    pub groups: Vec<Grant>,
}

/// A separate OAuth client for the device flow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceClient {
    /// Its client ID.
    pub id: String,
    /// Its secret. A public client has none.
    pub secret: Option<String>,
}

/// Grants a role and a scope to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    group: String,
    role: Role,
    scope: PathId,
    /// Lowercase domains. If not empty, the grant applies only to users of these domains.
    domains: Vec<String>,
}

impl Grant {
    /// Parses a grant: a group name (or `*` for all users), a role, and the path of an app, pod or group.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if any part is invalid.
    pub fn parse(group: &str, role: &str, scope: &str) -> Result<Self, String> {
        if group.is_empty() {
            return Err("the group name is empty; use `*` to match every user".to_owned());
        }
        let names = Role::ALL.map(Role::name).join(", ");
        let role = Role::parse(role).ok_or_else(|| format!("unknown role `{role}`; expected one of {names}"))?;
        let scope = PathId::parse(scope).map_err(|why| format!("invalid scope `{scope}`: {why}"))?;
        Ok(Self { group: group.to_owned(), role, scope, domains: Vec::new() })
    }

    /// Limits the grant to users of these domains.
    ///
    /// # Errors
    /// The list is empty, or an entry is not a domain name.
    pub fn limit_to_domains(self, domains: &[String]) -> Result<Self, String> {
        if domains.is_empty() {
            return Err("`domains` is empty; list at least one domain, or remove the key".to_owned());
        }
        let is_label = |it: &str| !it.is_empty() && it.chars().all(|it| it.is_alphanumeric() || it == '-');
        if let Some(invalid) = domains.iter().find(|it| !it.split('.').all(is_label)) {
            return Err(format!("`{invalid}` is not a domain; write it like example.com, without `@` or `*`"));
        }
        Ok(Self { domains: domains.iter().map(|it| it.to_lowercase()).collect(), ..self })
    }

    fn includes_group_of(&self, person: &OidcUser) -> bool {
        self.group == ANY_GROUP || person.groups.contains(&self.group)
    }

    fn includes_domain_of(&self, person: &OidcUser) -> bool {
        self.domains.is_empty() || person.domain.as_ref().is_some_and(|it| self.domains.contains(it))
    }
}

/// A user authenticated by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OidcUser {
    pub(crate) name: String,
    groups: Vec<String>,
    /// The verified domain, in lower case.
    domain: Option<String>,
    /// The verified email address.
    email: Option<String>,
}

/// What a user logs in to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The API or the web UI.
    Api,
    /// An app's route, whose rules may name groups.
    Route { lists_groups: bool },
}

/// A login failure.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    /// No provider is configured.
    #[error("single sign-on is not configured; log in with a token")]
    NotConfigured,
    /// The provider is unavailable.
    #[error("{0}")]
    Unavailable(String),
    /// The provider or its response does not match the configuration.
    #[error("{0}")]
    Misconfigured(String),
    /// The login cannot be completed.
    #[error("{0}")]
    Incomplete(String),
    /// No grant matches the user.
    #[error("'{name}' has no access: {reason}")]
    NoRole {
        /// The user's name.
        name: String,
        /// The groups or the domain that no grant matches.
        reason: String,
    },
}

fn unmatched_groups_message(groups: &[String]) -> String {
    let more = groups.len().saturating_sub(LISTED_GROUPS_MAX);
    let named: Vec<_> = groups.iter().take(LISTED_GROUPS_MAX).map(|it| format!("'{}'", it.escape_debug())).collect();
    match (groups, more) {
        ([], _) => "the provider reported no groups for this user".to_owned(),
        (_, 0) => format!("no role is granted to the groups {}", named.join(", ")),
        _ => format!("no role is granted to the groups {} and {more} more", named.join(", ")),
    }
}

impl OidcConfig {
    /// Returns whether these claims contain everything needed to choose a grant.
    fn has_required_claims(&self, claims: &Map<String, Value>, purpose: Purpose) -> bool {
        let needs_domain = self.groups.iter().any(|it| !it.domains.is_empty());
        [&self.name_claim, &self.groups_claim].iter().all(|it| claim(claims, it).is_some())
            && (!needs_domain || claims::domain(&self.issuer, claims).is_some())
            && (purpose == Purpose::Api || claims::verified_email(claims).is_some())
    }

    /// Whether access depends on groups that the provider left out of these claims.
    fn needs_group_lookup(&self, claims: &Map<String, Value>, purpose: Purpose) -> bool {
        let needs_groups =
            purpose == Purpose::Route { lists_groups: true } || self.groups.iter().any(|it| it.group != ANY_GROUP);
        needs_groups && graph::has_overage(claims, &self.groups_claim)
    }

    /// Whether every Google account in the world gets a role.
    fn admits_any_google_account(&self) -> bool {
        self.issuer == claims::GOOGLE && self.groups.iter().any(|it| it.group == ANY_GROUP && it.domains.is_empty())
    }

    /// Explains why no grant applies to a user.
    fn denial_reason(&self, person: &OidcUser) -> String {
        match &person.domain {
            _ if !self.groups.iter().any(|it| it.includes_group_of(person)) => unmatched_groups_message(&person.groups),
            Some(domain) => format!("no role is granted to users of the domain '{}'", domain.escape_debug()),
            None => {
                format!("access is limited to certain domains, and {} did not verify this user's domain", self.name)
            }
        }
    }

    /// Extracts the user from the claims.
    fn user_from_claims(&self, claims: &Map<String, Value>) -> Result<OidcUser, LoginError> {
        let Self { name: provider, name_claim, .. } = self;
        let name = claim(claims, name_claim).and_then(Value::as_str).ok_or_else(|| {
            let there: Vec<_> = claims.keys().map(String::as_str).collect();
            let there = there.join(", ");
            LoginError::Misconfigured(format!(
                "{provider} did not send the claim '{name_claim}', which holds the user name; it sent {there}"
            ))
        })?;
        if name_claim == "email" && claims::flag(claims, "email_verified") == Some(false) {
            return Err(LoginError::Incomplete(format!(
                "{provider} has not verified the address {name}; verify it with the provider"
            )));
        }
        if !model::Requester::is_name(name) {
            let (name, max) = (name.escape_debug(), model::Requester::NAME_CHARS_MAX);
            return Err(LoginError::Misconfigured(format!(
                "invalid user name '{name}': names have at most {max} printable characters"
            )));
        }
        let groups = match claim(claims, &self.groups_claim) {
            Some(Value::Array(groups)) => groups.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            Some(Value::String(group)) => vec![group.clone()],
            _ => Vec::new(),
        };
        let email = claims::verified_email(claims).map(str::to_owned);
        Ok(OidcUser { name: name.to_owned(), groups, domain: claims::domain(&self.issuer, claims), email })
    }

    /// Returns the first grant that matches a user.
    fn grant_for(&self, person: &OidcUser) -> Option<&Grant> {
        self.groups.iter().find(|it| it.includes_group_of(person) && it.includes_domain_of(person))
    }

    /// Returns the options for a logged-in user's token.
    ///
    /// # Errors
    ///
    /// Fails if no grant matches the user.
    pub(crate) fn token_options(&self, person: &OidcUser, sum: Hash128) -> Result<TokenOptions, LoginError> {
        let name = &person.name;
        let grant = self.grant_for(person);
        let grant =
            grant.ok_or_else(|| LoginError::NoRole { name: name.clone(), reason: self.denial_reason(person) })?;
        Ok(TokenOptions {
            name: name.clone(),
            sum,
            role: grant.role,
            scope: grant.scope.clone(),
            for_ms: Some(u64::try_from(self.session_ttl.as_millis()).unwrap_or(u64::MAX)),
            replaces: false,
            is_oidc_session: true,
        })
    }
}

/// Looks up a claim. A dotted name such as `realm_access.roles` refers to a nested claim.
fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let inner = || name.split_once('.').and_then(|(outer, rest)| claim(claims.get(outer)?.as_object()?, rest));
    claims.get(name).or_else(inner).filter(|it| !it.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    pub(super) fn login() -> OidcConfig {
        let grant = |(group, role, scope)| Grant::parse(group, role, scope).unwrap();
        OidcConfig {
            name: "Example".to_owned(),
            issuer: "https://id.example".to_owned(),
            client_id: "ekiden".to_owned(),
            client_secret: None,
            device_client: None,
            public_url: None,
            ca: None,
            scopes: Vec::new(),
            name_claim: "email".to_owned(),
            groups_claim: "groups".to_owned(),
            session_ttl: Duration::from_hours(12),
            recheck_interval: Duration::from_hours(1),
            groups: [("sre", "admin", "/"), ("pay", "deployer", "/pay")].map(grant).to_vec(),
        }
    }

    fn authorize(login: &OidcConfig, claims: &Value) -> Result<(String, Role, String), String> {
        let person = login.user_from_claims(claims.as_object().unwrap()).map_err(|it| it.to_string())?;
        let options = login.token_options(&person, Hash128(1, 2)).map_err(|it| it.to_string())?;
        assert!(options.is_oidc_session && options.for_ms == Some(12 * 60 * 60 * 1000));
        Ok((options.name, options.role, options.scope.to_string()))
    }

    #[test]
    fn first_matching_group_determines_role() {
        let login = login();
        let anna = |groups: Value| authorize(&login, &json!({ "email": "anna@pay.example", "groups": groups }));
        let expect = |role, scope: &str| Ok(("anna@pay.example".to_owned(), role, scope.to_owned()));
        assert_eq!(anna(json!(["all", "pay"])), expect(Role::Deployer, "/pay"));
        assert_eq!(anna(json!(["pay", "sre"])), expect(Role::Admin, "/"));
        assert_eq!(
            anna(json!("pay")),
            expect(Role::Deployer, "/pay"),
            "some providers send a single group as a string"
        );
        let refused = "'anna@pay.example' has no access: no role is granted to the groups 'all', 'x\\n'";
        assert_eq!(anna(json!(["all", "x\n"])).unwrap_err(), refused);
        assert!(anna(Value::Null).unwrap_err().contains("reported no groups"));

        let mut open = login.clone();
        open.groups.push(Grant::parse("*", "viewer", "/").unwrap());
        let role = authorize(&open, &json!({ "email": "ben@pay.example" })).map(|it| it.1);
        assert_eq!(role, Ok(Role::Viewer));
    }

    fn limited_to(domain: &str) -> OidcConfig {
        let grant = Grant::parse("*", "viewer", "/").unwrap().limit_to_domains(&[domain.to_owned()]).unwrap();
        OidcConfig { groups: vec![grant], ..login() }
    }

    #[test]
    fn a_domain_limit_requires_a_verified_email_address_of_that_domain() {
        let login = limited_to("Pay.example");
        for (email, claim, verified, is_admitted) in [
            ("anna@PAY.example", "email_verified", json!(true), true),
            ("anna@pay.example", "email_verified", json!("true"), true),
            ("anna@pay.example", "xms_edov", json!(true), true),
            ("anna@pay.example", "email_verified", json!("false"), false),
            ("anna@pay.example", "email_verified", Value::Null, false),
            ("anna@notpay.example", "email_verified", json!(true), false),
            ("anna@sub.pay.example", "email_verified", json!(true), false),
            ("pay.example@other.example", "email_verified", json!(true), false),
            ("pay.example", "email_verified", json!(true), false),
        ] {
            let result = authorize(&login, &json!({ "email": email, claim: verified }));
            assert_eq!(result.is_ok(), is_admitted, "{email} {claim} {verified}: {result:?}");
        }
        let error = authorize(&login, &json!({ "email": "a@b.example", "email_verified": true })).unwrap_err();
        assert!(error.ends_with("no role is granted to users of the domain 'b.example'"), "{error}");
    }

    #[test]
    fn a_domain_limit_uses_the_hosted_domain_of_a_google_account() {
        let mut login = OidcConfig { issuer: claims::GOOGLE.to_owned(), ..limited_to("pay.example") };
        let with =
            |hd: Value| authorize(&login, &json!({ "email": "anna@pay.example", "email_verified": true, "hd": hd }));
        assert!(with(json!("pay.example")).is_ok());
        assert!(with(json!("other.example")).is_err());
        assert!(with(Value::Null).unwrap_err().contains("did not verify"), "a personal account with a work address");
        assert!(!login.admits_any_google_account());
        login.groups.push(Grant::parse("*", "viewer", "/").unwrap());
        assert!(login.admits_any_google_account());
    }

    #[test]
    fn uses_configured_name_and_groups_claims() {
        let claims = json!({
            "sub": "7",
            "email": "anna@pay.example",
            "email_verified": false,
            "preferred_username": "anna",
            "realm_access": { "roles": ["pay"] },
            "https://pay.example/groups": ["sre"],
        });
        assert!(authorize(&login(), &claims).unwrap_err().contains("verify it with the provider"));
        let by = |name_claim: &str, groups_claim: &str| {
            let claims_of = (name_claim.to_owned(), groups_claim.to_owned());
            authorize(&OidcConfig { name_claim: claims_of.0, groups_claim: claims_of.1, ..login() }, &claims)
        };
        assert_eq!(by("preferred_username", "realm_access.roles").map(|it| it.1), Ok(Role::Deployer));
        assert_eq!(by("preferred_username", "https://pay.example/groups").map(|it| it.1), Ok(Role::Admin));
        let missing = by("nickname", "groups").unwrap_err();
        assert!(missing.contains("'nickname'") && missing.contains("preferred_username"), "{missing}");
    }

    #[test]
    fn rejects_invalid_grants() {
        for (group, role, scope) in [("", "admin", "/"), ("a", "root", "/"), ("a", "admin", "/A b")] {
            assert!(Grant::parse(group, role, scope).is_err(), "{group} {role} {scope}");
        }
    }
}
