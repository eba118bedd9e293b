//! The codes of what `/v3` can say no with: stable names, each with a page that says what it means and what to do.
//!
//! The pages are `docs/errors/*.md`, one for each code, and are in the program: `ekiden explain E0142` works offline, and
//! every server shows them below `/v3/errors`. What is told of a code in short, its title and its hint, stands in its
//! page as well.

/// Declares the codes: `Variant = "E0123"`.
macro_rules! codes {
    ($($(#[$doc:meta])* $code:ident = $name:literal,)*) => {
        /// What went wrong, as programs tell it apart. A code never changes its meaning, and none is used again.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $($(#[$doc])* $code,)*
        }

        impl Code {
            /// All of them, by number.
            pub const ALL: &'static [Self] = &[$(Self::$code,)*];

            /// The letter E and four digits. The first two tell the kind: 01 what was asked, 02 what is there, 03 what is
            /// held, 04 the cluster, 05 nodes and instances.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)*
                }
            }

            /// Its page, as Markdown: a heading, what it means, and what to do.
            pub const fn page(self) -> &'static str {
                match self {
                    $(Self::$code => include_str!(concat!("../../../docs/errors/", $name, ".md")),)*
                }
            }
        }
    };
}

codes! {
    /// The path, the query, a header or the body can be read in no way, or in two.
    Malformed = "E0101",
    /// There is nothing at this path.
    NoRoute = "E0102",
    /// The path has other methods.
    Method = "E0103",
    /// The client accepts nothing that can be given.
    NotAcceptable = "E0104",
    /// The body comes in a form that is not taken.
    MediaType = "E0105",
    /// The body is too long.
    TooLarge = "E0106",
    /// The body did not come in time.
    BodyTimeout = "E0107",
    /// There is no body.
    NoBody = "E0108",
    /// The body is no JSON.
    NotJson = "E0109",
    /// A parameter is wrong.
    Parameter = "E0110",
    /// The API is called by a name that could be anybody's.
    Misdirected = "E0111",
    /// A page that is not ours asks for a change.
    Foreign = "E0112",
    /// The operator has not allowed it.
    Forbidden = "E0113",
    /// What is asked for is a WebSocket.
    NoWebSocket = "E0114",
    /// Who asks is not known.
    Unknown = "E0115",
    /// Who asks may not do that.
    NotAllowed = "E0116",
    /// There must be somebody who can make tokens.
    NoMaster = "E0117",
    /// There are as many tokens as there may be.
    TooManyTokens = "E0118",
    /// Members of an earlier version could not read it.
    NotYet = "E0119",
    /// The control plane cannot have these members.
    NoSuchGroup = "E0120",
    /// Another request had this name.
    KeyTaken = "E0121",
    /// What is asked for is told by TLS alone.
    Plain = "E0125",
    /// No such secret.
    NoSecret = "E0130",
    /// An app has a secret that is not there, or not for it.
    SecretMissing = "E0131",
    /// An app has the secret.
    SecretUsed = "E0132",
    /// There are as many secrets as there may be.
    TooManySecrets = "E0133",
    /// The member cannot seal a value.
    Unsealed = "E0134",
    /// Nobody logs in by an identity provider.
    NoLogin = "E0135",
    /// The identity provider does not answer.
    ProviderSilent = "E0136",
    /// The identity provider is otherwise than it is set up here.
    ProviderUnfit = "E0137",
    /// A login that was begun cannot be brought to its end.
    LoginUnfinished = "E0138",
    /// None of somebody's groups may do anything.
    NoGroupsRole = "E0139",
    /// The body's content is wrong, in some places.
    Invalid = "E0142",
    /// Apps depend on each other in a circle.
    Cyclic = "E0143",
    /// Too many apps would wait for each other.
    TooDeep = "E0144",
    /// A run policy does not allow it.
    Barred = "E0145",
    /// No such run policy.
    NoRunPolicy = "E0146",
    /// There are as many run policies as there may be.
    TooManyRunPolicies = "E0147",
    /// A variable names a service that has no address.
    Misnamed = "E0148",
    /// There are as many environments as there may be.
    TooManyEnvironments = "E0149",
    /// A container cannot be an instance again.
    Unadoptable = "E0150",
    /// The breaker does not hold the node.
    NotHeld = "E0151",
    /// Another commit has the release of this name.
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
    /// Something else is not there.
    Nothing = "E0208",
    /// No such lock, or it has ended.
    NoLock = "E0209",
    /// There is something of this name.
    Exists = "E0211",
    /// The path is an app's, a pod's or a group's.
    PathTaken = "E0212",
    /// The app has another version than was expected.
    Changed = "E0213",
    /// Persistent volumes would change.
    Resident = "E0214",
    /// An external volume has another app.
    VolumeTaken = "E0215",
    /// A service in Consul has another app.
    ServiceTaken = "E0216",
    /// The deployment is over.
    Ended = "E0217",
    /// What was planned would be something else now.
    StalePlan = "E0218",
    /// No such environment.
    NoEnvironment = "E0219",
    /// A group cannot be this environment.
    NoSuchEnvironment = "E0220",
    /// No such persistent volume.
    NoVolume = "E0221",
    /// The volumes cannot be changed in their current state.
    VolumeConflict = "E0222",
    /// The app cannot load the snapshot.
    NotImportable = "E0223",
    /// Deployments under way hold the app.
    Locked = "E0301",
    /// Somebody else has locked it.
    Guarded = "E0302",
    /// Its definition is pinned.
    Pinned = "E0303",
    /// There are as many locks as there may be.
    TooManyLocks = "E0304",
    /// Nobody leads.
    NoLeader = "E0401",
    /// The leader was not reached, or did not answer.
    LeaderSilent = "E0402",
    /// The control plane cannot answer now.
    Unavailable = "E0403",
    /// Whether the change was made is not known.
    OutcomeUnknown = "E0405",
    /// Others have taken all that there is of something.
    Busy = "E0406",
    /// A fault of the program.
    Fault = "E0407",
    /// Too many deployments are under way.
    TooManyDeployments = "E0408",
    /// No service port is left.
    NoServicePort = "E0409",
    /// It is so already.
    NothingToDo = "E0410",
    /// The node is not lost.
    NodeAlive = "E0501",
    /// Another agent has the node's name.
    NameTaken = "E0502",
    /// Users may run no commands in the node's containers.
    NoExec = "E0503",
    /// The instance does not run.
    NotRunning = "E0504",
    /// A command did not run inside of a container.
    NotRun = "E0505",
    /// Data of an app cannot be taken.
    NoData = "E0506",
}

/// The heading of a page's last part, which begins with the hint.
const TO_DO: &str = "\n## What to do\n\n";

impl Code {
    /// The code of this name, as people write it: `E0142`, `e142`, `142`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(['E', 'e']).unwrap_or(text);
        let is_number = digits.len() <= 4 && digits.bytes().all(|it| it.is_ascii_digit());
        let number: u16 = digits.parse().ok().filter(|_| is_number)?;
        let name = format!("E{number:04}");
        Self::ALL.iter().copied().find(|it| it.name() == name)
    }

    /// What it means, in a few words.
    pub fn title(self) -> &'static str {
        let heading = self.page().lines().next().unwrap_or_default();
        heading.split_once(": ").map_or(heading, |(_, title)| title)
    }

    /// What helps mostly, in a sentence.
    pub fn hint(self) -> &'static str {
        let to_do = self.page().split_once(TO_DO).map_or("", |(_, it)| it);
        to_do.lines().next().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_code_has_a_page_and_every_page_a_code() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/errors");
        let pages = std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        let named: BTreeSet<String> = Code::ALL.iter().map(|it| format!("{}.md", it.name())).collect();
        assert_eq!(pages.collect::<BTreeSet<_>>(), named);
        assert_eq!(named.len(), Code::ALL.len(), "none is there twice");
        assert!(Code::ALL.is_sorted_by_key(|it| it.name()));
    }

    #[test]
    fn every_page_says_what_it_means_and_what_to_do() {
        for code in Code::ALL {
            let (name, page) = (code.name(), code.page());
            assert!(page.starts_with(&format!("# {name}: {}\n\n", code.title())), "{name}");
            let (meaning, to_do) = page.split_once(TO_DO).expect(name);
            assert!(meaning.lines().count() > 2 && to_do.ends_with(".\n"), "{name}");
            assert!(!code.title().ends_with('.') && code.hint().ends_with('.'), "{name}: {}", code.hint());
        }
    }

    #[test]
    fn codes_are_read_as_people_write_them() {
        for text in ["E0142", "e0142", "0142", "142", "E142"] {
            assert_eq!(Code::parse(text), Some(Code::Invalid), "{text}");
        }
        for text in ["", "E", "E9999", "E00142", "/pay/api", "-142", "+142"] {
            assert_eq!(Code::parse(text), None, "{text}");
        }
    }
}
