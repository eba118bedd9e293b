//! People who log in by their company's identity provider, by OpenID Connect.
//!
//! The provider says who somebody is and in which groups, the operator what these groups may do here. Who has logged in has
//! a token as all others, for some hours: whatever holds for tokens holds for it.
//!
//! - `provider`: what the provider is asked, and what of its answers is believed.
//! - `client_auth`: how the server authenticates itself in the device flow.
//! - `claims`: checks of the audience and the domain in an ID token.
//! - `graph`: the groups that Entra ID leaves out of an ID token.
//! - `web`: the way to it.

mod claims;
mod client_auth;
mod graph;
mod provider;
mod web;

pub(crate) use provider::{Progress, Provider};

use cluster::{PathId, Principal, Role, Sum, TokenTerms};
use serde_json::{Map, Value};
use std::path::PathBuf;
use std::time::Duration;

/// The group that everybody is in.
const EVERYBODY: &str = "*";
/// So many groups are named to who has none that counts.
const NAMED_MAX: usize = 20;

/// The identity provider, as the operator has set it up.
#[derive(Clone, Debug)]
pub struct Login {
    /// What people call it.
    pub name: String,
    /// Its address, as it has it itself.
    pub issuer: String,
    /// As what it knows this cluster …
    pub client_id: String,
    /// … and by what; absent where it wants nothing.
    pub client_secret: Option<String>,
    /// The client for `ekiden login`. If absent, the device flow uses `client_id` and `client_secret`.
    pub device_client: Option<DeviceClient>,
    /// By which CA it is known; those that the system trusts if absent.
    pub ca: Option<PathBuf>,
    /// What it is asked for, beside who somebody is.
    pub scopes: Vec<String>,
    /// The claim that has a person's name here.
    pub name_claim: String,
    /// The claim that has a person's groups.
    pub groups_claim: String,
    /// So long a login is good.
    pub lasts: Duration,
    /// What groups may do: of those that somebody is in, the first counts.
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

/// What a group may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    group: String,
    role: Role,
    scope: PathId,
    /// Lowercase domains. If not empty, the grant applies only to users of these domains.
    domains: Vec<String>,
}

impl Grant {
    /// Reads what an operator writes: the group's name, or `*` for everybody who logs in; a role; an app, a pod or a group
    /// of these.
    ///
    /// # Errors
    /// What is wrong, for people.
    pub fn parse(group: &str, role: &str, scope: &str) -> Result<Self, String> {
        if group.is_empty() {
            return Err("a group has a name; `*` stands for everybody who logs in".to_owned());
        }
        let names = Role::ALL.map(Role::name).join(", ");
        let role = Role::parse(role).ok_or_else(|| format!("`{role}` is no role: there are {names}"))?;
        let scope = PathId::parse(scope).map_err(|why| format!("`{scope}` is no scope: {why}"))?;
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

    fn includes_group_of(&self, person: &Person) -> bool {
        self.group == EVERYBODY || person.groups.contains(&self.group)
    }

    fn includes_domain_of(&self, person: &Person) -> bool {
        self.domains.is_empty() || person.domain.as_ref().is_some_and(|it| self.domains.contains(it))
    }
}

/// Who has logged in, as the provider says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Person {
    pub(crate) name: String,
    groups: Vec<String>,
    /// The verified domain, in lower case.
    domain: Option<String>,
}

/// Why somebody is not logged in.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The operator has named no provider.
    #[error("nobody logs in here: people are known by tokens alone")]
    Unknown,
    /// The provider does not answer.
    #[error("{0}")]
    Away(String),
    /// The provider, or what it says, is not as the operator has it.
    #[error("{0}")]
    Unfit(String),
    /// What was begun cannot be brought to its end.
    #[error("{0}")]
    Unfinished(String),
    /// Nothing is for the groups that somebody is in.
    #[error("'{name}' may do nothing here: {reason}")]
    NoRole {
        /// Who.
        name: String,
        /// The groups or the domain that no grant matches.
        reason: String,
    },
}

fn groups_seen(groups: &[String]) -> String {
    let more = groups.len().saturating_sub(NAMED_MAX);
    let named: Vec<_> = groups.iter().take(NAMED_MAX).map(|it| format!("'{}'", it.escape_debug())).collect();
    match (groups, more) {
        ([], _) => "the provider names no group that he is in".to_owned(),
        (_, 0) => format!("no role is for his groups {}", named.join(", ")),
        _ => format!("no role is for his groups {} and {more} more", named.join(", ")),
    }
}

impl Login {
    /// Whether all that is needed of somebody is among these claims.
    fn is_enough(&self, claims: &Map<String, Value>) -> bool {
        let needs_domain = self.groups.iter().any(|it| !it.domains.is_empty());
        [&self.name_claim, &self.groups_claim].iter().all(|it| claim(claims, it).is_some())
            && (!needs_domain || claims::domain(&self.issuer, claims).is_some())
    }

    /// Whether the role depends on groups that the provider left out of these claims.
    fn needs_group_lookup(&self, claims: &Map<String, Value>) -> bool {
        self.groups.iter().any(|it| it.group != EVERYBODY) && graph::has_overage(claims, &self.groups_claim)
    }

    /// Whether every Google account in the world gets a role.
    fn admits_any_google_account(&self) -> bool {
        self.issuer == claims::GOOGLE && self.groups.iter().any(|it| it.group == EVERYBODY && it.domains.is_empty())
    }

    /// Explains why no grant applies to a user.
    fn denial_reason(&self, person: &Person) -> String {
        match &person.domain {
            _ if !self.groups.iter().any(|it| it.includes_group_of(person)) => groups_seen(&person.groups),
            Some(domain) => format!("no role is granted to users of the domain '{}'", domain.escape_debug()),
            None => {
                format!("access is limited to certain domains, and {} did not verify this user's domain", self.name)
            }
        }
    }

    /// Reads who it is of what the provider says.
    fn person(&self, claims: &Map<String, Value>) -> Result<Person, Fault> {
        let Self { name: provider, name_claim, .. } = self;
        let name = claim(claims, name_claim).and_then(Value::as_str).ok_or_else(|| {
            let there: Vec<_> = claims.keys().map(String::as_str).collect();
            let there = there.join(", ");
            Fault::Unfit(format!(
                "{provider} does not say the claim '{name_claim}' of you, which is to be your name, but {there}"
            ))
        })?;
        if name_claim == "email" && claims::flag(claims, "email_verified") == Some(false) {
            return Err(Fault::Unfinished(format!(
                "{provider} does not know whether {name} is yours: have it verified there"
            )));
        }
        if !Principal::is_name(name) {
            let (name, max) = (name.escape_debug(), Principal::NAME_CHARS_MAX);
            return Err(Fault::Unfit(format!(
                "'{name}' is no name here: those have at most {max} characters that can be seen"
            )));
        }
        let groups = match claim(claims, &self.groups_claim) {
            Some(Value::Array(groups)) => groups.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            Some(Value::String(group)) => vec![group.clone()],
            _ => Vec::new(),
        };
        Ok(Person { name: name.to_owned(), groups, domain: claims::domain(&self.issuer, claims) })
    }

    /// What the token is to be of somebody who has logged in.
    ///
    /// # Errors
    /// Nothing is for him.
    pub(crate) fn terms(&self, person: &Person, sum: Sum) -> Result<TokenTerms, Fault> {
        let name = &person.name;
        let grant = self.groups.iter().find(|it| it.includes_group_of(person) && it.includes_domain_of(person));
        let grant = grant.ok_or_else(|| Fault::NoRole { name: name.clone(), reason: self.denial_reason(person) })?;
        Ok(TokenTerms {
            name: name.clone(),
            sum,
            role: grant.role,
            scope: grant.scope.clone(),
            for_ms: Some(u64::try_from(self.lasts.as_millis()).unwrap_or(u64::MAX)),
            replaces: false,
            of_login: true,
        })
    }
}

/// A claim by its name; `realm_access.roles` is the one that lies in another.
fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let inner = || name.split_once('.').and_then(|(outer, rest)| claim(claims.get(outer)?.as_object()?, rest));
    claims.get(name).or_else(inner).filter(|it| !it.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn login() -> Login {
        let grant = |(group, role, scope)| Grant::parse(group, role, scope).unwrap();
        Login {
            name: "Example".to_owned(),
            issuer: "https://id.example".to_owned(),
            client_id: "ekiden".to_owned(),
            client_secret: None,
            device_client: None,
            ca: None,
            scopes: Vec::new(),
            name_claim: "email".to_owned(),
            groups_claim: "groups".to_owned(),
            lasts: Duration::from_hours(12),
            groups: [("sre", "admin", "/"), ("pay", "deployer", "/pay")].map(grant).to_vec(),
        }
    }

    fn may(login: &Login, claims: &Value) -> Result<(String, Role, String), String> {
        let person = login.person(claims.as_object().unwrap()).map_err(|it| it.to_string())?;
        let terms = login.terms(&person, Sum(1, 2)).map_err(|it| it.to_string())?;
        assert!(terms.of_login && terms.for_ms == Some(12 * 60 * 60 * 1000));
        Ok((terms.name, terms.role, terms.scope.to_string()))
    }

    #[test]
    fn the_first_group_that_somebody_is_in_says_what_he_may() {
        let login = login();
        let anna = |groups: Value| may(&login, &json!({ "email": "anna@pay.example", "groups": groups }));
        let expect = |role, scope: &str| Ok(("anna@pay.example".to_owned(), role, scope.to_owned()));
        assert_eq!(anna(json!(["all", "pay"])), expect(Role::Deployer, "/pay"));
        assert_eq!(anna(json!(["pay", "sre"])), expect(Role::Admin, "/"));
        assert_eq!(anna(json!("pay")), expect(Role::Deployer, "/pay"), "some say one without a list");
        let refused = "'anna@pay.example' may do nothing here: no role is for his groups 'all', 'x\\n'";
        assert_eq!(anna(json!(["all", "x\n"])).unwrap_err(), refused);
        assert!(anna(Value::Null).unwrap_err().contains("names no group"));

        let mut open = login.clone();
        open.groups.push(Grant::parse("*", "viewer", "/").unwrap());
        let role = may(&open, &json!({ "email": "ben@pay.example" })).map(|it| it.1);
        assert_eq!(role, Ok(Role::Viewer));
    }

    fn limited_to(domain: &str) -> Login {
        let grant = Grant::parse("*", "viewer", "/").unwrap().limit_to_domains(&[domain.to_owned()]).unwrap();
        Login { groups: vec![grant], ..login() }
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
            let result = may(&login, &json!({ "email": email, claim: verified }));
            assert_eq!(result.is_ok(), is_admitted, "{email} {claim} {verified}: {result:?}");
        }
        let error = may(&login, &json!({ "email": "a@b.example", "email_verified": true })).unwrap_err();
        assert!(error.ends_with("no role is granted to users of the domain 'b.example'"), "{error}");
    }

    #[test]
    fn a_domain_limit_uses_the_hosted_domain_of_a_google_account() {
        let mut login = Login { issuer: claims::GOOGLE.to_owned(), ..limited_to("pay.example") };
        let with = |hd: Value| may(&login, &json!({ "email": "anna@pay.example", "email_verified": true, "hd": hd }));
        assert!(with(json!("pay.example")).is_ok());
        assert!(with(json!("other.example")).is_err());
        assert!(with(Value::Null).unwrap_err().contains("did not verify"), "a personal account with a work address");
        assert!(!login.admits_any_google_account());
        login.groups.push(Grant::parse("*", "viewer", "/").unwrap());
        assert!(login.admits_any_google_account());
    }

    #[test]
    fn names_and_groups_are_where_the_operator_says() {
        let claims = json!({
            "sub": "7",
            "email": "anna@pay.example",
            "email_verified": false,
            "preferred_username": "anna",
            "realm_access": { "roles": ["pay"] },
            "https://pay.example/groups": ["sre"],
        });
        assert!(may(&login(), &claims).unwrap_err().contains("have it verified there"));
        let by = |name_claim: &str, groups_claim: &str| {
            let claims_of = (name_claim.to_owned(), groups_claim.to_owned());
            may(&Login { name_claim: claims_of.0, groups_claim: claims_of.1, ..login() }, &claims)
        };
        assert_eq!(by("preferred_username", "realm_access.roles").map(|it| it.1), Ok(Role::Deployer));
        assert_eq!(by("preferred_username", "https://pay.example/groups").map(|it| it.1), Ok(Role::Admin));
        let missing = by("nickname", "groups").unwrap_err();
        assert!(missing.contains("'nickname'") && missing.contains("preferred_username"), "{missing}");
    }

    #[test]
    fn what_an_operator_gives_a_group_is_a_role_and_a_scope() {
        for (group, role, scope) in [("", "admin", "/"), ("a", "root", "/"), ("a", "admin", "/A b")] {
            assert!(Grant::parse(group, role, scope).is_err(), "{group} {role} {scope}");
        }
    }
}
