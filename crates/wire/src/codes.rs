//! Stable error codes for `/v3`, each with a page that explains the cause and the fix.
//!
//! The pages are `docs/errors/*.md` and are compiled into the binary, so `ekiden explain E0142` works offline and every
//! server serves them under `/v3/errors`. A code's title and hint are extracted from its page.

/// Declares the codes: `Variant = "E0123"`.
macro_rules! codes {
    ($($(#[$doc:meta])* $code:ident = $name:literal,)*) => {
        /// A machine-readable error code. Codes never change meaning and are never reused.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $($(#[$doc])* $code,)*
        }

        impl Code {
            /// All codes, in numeric order.
            pub const ALL: &'static [Self] = &[$(Self::$code,)*];

            /// Returns the letter E and four digits. The first two give the category: 01 request, 02 resource state, 03
            /// locks, 04 cluster, 05 nodes and instances.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)*
                }
            }

            /// Returns the code's Markdown page: a heading, the meaning, and what to do.
            pub const fn page(self) -> &'static str {
                match self {
                    $(Self::$code => include_str!(concat!("../../../docs/errors/", $name, ".md")),)*
                }
            }
        }
    };
}

codes! {
    /// The path, query, a header or the body is malformed or ambiguous.
    Malformed = "E0101",
    /// No such route.
    NoRoute = "E0102",
    /// The route does not support this method.
    Method = "E0103",
    /// The client accepts none of the available media types.
    NotAcceptable = "E0104",
    /// The body's media type is unsupported.
    MediaType = "E0105",
    /// The body is too large.
    TooLarge = "E0106",
    /// The body timed out.
    BodyTimeout = "E0107",
    /// The body is missing.
    NoBody = "E0108",
    /// The body is not valid JSON.
    NotJson = "E0109",
    /// A parameter is invalid.
    Parameter = "E0110",
    /// The request's host name is not allowed.
    Misdirected = "E0111",
    /// A cross-origin page requested a change.
    CrossOrigin = "E0112",
    /// The configuration does not allow the operation.
    Forbidden = "E0113",
    /// The endpoint requires a WebSocket.
    NoWebSocket = "E0114",
    /// The caller is not authenticated.
    Unauthenticated = "E0115",
    /// The caller lacks permission.
    NotAllowed = "E0116",
    /// The change would leave no one who can create tokens.
    NoRootAdmin = "E0117",
    /// The token limit is reached.
    TooManyTokens = "E0118",
    /// Servers with an older version could not read the change.
    UpgradeRequired = "E0119",
    /// The server membership would be invalid.
    InvalidMembership = "E0120",
    /// Another request used this idempotency key.
    KeyTaken = "E0121",
    /// The request requires TLS.
    TlsRequired = "E0125",
    /// No such secret.
    NoSecret = "E0130",
    /// An app uses a secret that does not exist or is not available to it.
    SecretMissing = "E0131",
    /// The secret is in use by an app.
    SecretUsed = "E0132",
    /// The secret limit is reached.
    TooManySecrets = "E0133",
    /// The server cannot encrypt the value.
    EncryptionFailed = "E0134",
    /// OIDC login is not configured.
    NoLogin = "E0135",
    /// The identity provider is not responding.
    ProviderUnavailable = "E0136",
    /// The identity provider does not match the configuration.
    ProviderMisconfigured = "E0137",
    /// A login cannot be completed.
    LoginUnfinished = "E0138",
    /// None of the user's groups has a role.
    NoGroupsRole = "E0139",
    /// The body failed validation.
    Invalid = "E0142",
    /// App dependencies form a cycle.
    Cyclic = "E0143",
    /// The dependency chain is too long.
    TooDeep = "E0144",
    /// A run policy is violated.
    PolicyViolation = "E0145",
    /// No such run policy.
    NoRunPolicy = "E0146",
    /// The run policy limit is reached.
    TooManyRunPolicies = "E0147",
    /// A variable refers to a service that has no address.
    UnresolvedService = "E0148",
    /// The environment limit is reached.
    TooManyEnvironments = "E0149",
    /// The container cannot be adopted.
    Unadoptable = "E0150",
    /// The node-loss circuit breaker is not protecting the node.
    NotHeld = "E0151",
    /// A release with this name exists for another commit.
    ReleaseExists = "E0152",
    /// A release command cannot run, or has not succeeded.
    ReleaseCommand = "E0160",
    /// An app uses a secret of another group.
    SecretOutOfScope = "E0161",
    /// No such app.
    NoApp = "E0201",
    /// No such deployment.
    NoDeployment = "E0202",
    /// No such node.
    NoNode = "E0203",
    /// No such group.
    NoGroup = "E0204",
    /// No such version.
    NoVersion = "E0205",
    /// No such instance.
    NoInstance = "E0206",
    /// No such orphan.
    NoOrphan = "E0207",
    /// Some other resource was not found.
    NotFound = "E0208",
    /// No such lock, or it has expired or been released.
    NoLock = "E0209",
    /// The name is already in use.
    Exists = "E0211",
    /// The path belongs to an app, pod or group.
    PathTaken = "E0212",
    /// The app's version is not the expected one.
    Changed = "E0213",
    /// Persistent volumes would change.
    Resident = "E0214",
    /// Another app uses the external volume.
    VolumeTaken = "E0215",
    /// Another app uses the Consul service.
    ServiceTaken = "E0216",
    /// The deployment has finished.
    Ended = "E0217",
    /// The plan is stale.
    StalePlan = "E0218",
    /// No such environment.
    NoEnvironment = "E0219",
    /// The group cannot be used as this environment.
    EnvironmentConflict = "E0220",
    /// No such persistent volume.
    NoVolume = "E0221",
    /// The volumes cannot be changed in their current state.
    VolumeConflict = "E0222",
    /// The app cannot load the snapshot.
    NotImportable = "E0223",
    /// A backing service's type or major version would change.
    ServiceVersion = "E0224",
    /// A new password would lock out an app whose last deployment failed.
    RotationBlocked = "E0225",
    /// Another app uses the route.
    RouteTaken = "E0230",
    /// The gateway is still running.
    GatewayRunning = "E0231",
    /// A backing service cannot use the value as its password.
    UnusablePassword = "E0232",
    /// A database would get an image that sorts text differently.
    SortOrder = "E0233",
    /// An apply would change an object of another environment.
    OtherEnvironment = "E0240",
    /// The secrets file of the environment is missing.
    SecretsFileMissing = "E0241",
    /// An apply would change a backing service of another directory.
    ForeignService = "E0242",
    /// The verification of a snapshot cannot start.
    NotVerifiable = "E0255",
    /// A backing service cannot have these instances.
    ServiceInstances = "E0270",
    /// The app's old instance may still accept writes.
    WriterMayRun = "E0271",
    /// A secret has changed since the backup that the cluster was restored from.
    SecretChanged = "E0272",
    /// The deployment has no canary to promote.
    NoCanary = "E0280",
    /// No gateway could judge a canary.
    CanaryWithoutGateway = "E0281",
/// The operation has ended, or cannot be cancelled.
NotCancellable = "E0283",
    /// The mute limit is reached.
    TooManyMutes = "E0285",
    /// Deployments in progress have locked the app.
    Locked = "E0301",
    /// Another user holds a lock.
    LockConflict = "E0302",
    /// The definition is pinned.
    Pinned = "E0303",
    /// The lock limit is reached.
    TooManyLocks = "E0304",
    /// The cluster has no leader.
    NoLeader = "E0401",
    /// The leader is unreachable or did not respond.
    LeaderUnreachable = "E0402",
    /// The control plane is temporarily unavailable.
    Unavailable = "E0403",
    /// The change may or may not have been applied.
    OutcomeUnknown = "E0405",
    /// A shared resource is exhausted.
    Busy = "E0406",
    /// An internal error.
    Internal = "E0407",
    /// Too many deployments are in progress.
    TooManyDeployments = "E0408",
    /// No service port is left.
    NoServicePort = "E0409",
    /// The request would change nothing.
    NothingToDo = "E0410",
    /// The node is not lost.
    NodeAlive = "E0501",
    /// Another agent uses the node's name.
    NameTaken = "E0502",
    /// Exec is disabled on the node.
    NoExec = "E0503",
    /// The instance is not running.
    NotRunning = "E0504",
    /// The command could not be run in the container.
    NotRun = "E0505",
    /// The app's data cannot be snapshotted.
    NoData = "E0506",
}

/// The heading of a page's last section, whose first line is the hint.
const FIX_HEADING: &str = "\n## What to do\n\n";

impl Code {
    /// Parses a code in any of the forms `E0142`, `e142` or `142`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(['E', 'e']).unwrap_or(text);
        let is_number = digits.len() <= 4 && digits.bytes().all(|it| it.is_ascii_digit());
        let number: u16 = digits.parse().ok().filter(|_| is_number)?;
        let name = format!("E{number:04}");
        Self::ALL.iter().copied().find(|it| it.name() == name)
    }

    /// Returns the short title.
    pub fn title(self) -> &'static str {
        let heading = self.page().lines().next().unwrap_or_default();
        heading.split_once(": ").map_or(heading, |(_, title)| title)
    }

    /// Returns the most common fix, in one sentence.
    pub fn hint(self) -> &'static str {
        let to_do = self.page().split_once(FIX_HEADING).map_or("", |(_, it)| it);
        to_do.lines().next().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_code_has_a_page_and_every_page_a_code() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/errors");
        let pages = std::fs::read_dir(directory).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        let named: BTreeSet<String> = Code::ALL.iter().map(|it| format!("{}.md", it.name())).collect();
        assert_eq!(pages.collect::<BTreeSet<_>>(), named);
        assert_eq!(named.len(), Code::ALL.len(), "codes are unique");
        assert!(Code::ALL.is_sorted_by_key(|it| it.name()));
    }

    #[test]
    fn every_page_has_meaning_and_fix() {
        for code in Code::ALL {
            let (name, page) = (code.name(), code.page());
            assert!(page.starts_with(&format!("# {name}: {}\n\n", code.title())), "{name}");
            let (meaning, to_do) = page.split_once(FIX_HEADING).expect(name);
            assert!(meaning.lines().count() > 2 && to_do.ends_with(".\n"), "{name}");
            assert!(!code.title().ends_with('.') && code.hint().ends_with('.'), "{name}: {}", code.hint());
        }
    }

    #[test]
    fn parses_abbreviated_codes() {
        for text in ["E0142", "e0142", "0142", "142", "E142"] {
            assert_eq!(Code::parse(text), Some(Code::Invalid), "{text}");
        }
        for text in ["", "E", "E9999", "E00142", "/pay/api", "-142", "+142"] {
            assert_eq!(Code::parse(text), None, "{text}");
        }
    }
}
