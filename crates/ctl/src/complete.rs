//! Shell completion of commands, options and the names of cluster objects.

use crate::client::contexts::Contexts;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::io::Io;
use crate::{Color, Global, Output, text};
use clap::{Arg, Command, ValueHint};
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate};
use clap_complete::env::CompleteEnv;
use serde::Deserialize;
use std::ffi::OsStr;
use std::time::Duration;
use wire::{v2, v3};

/// Completion offers no names if the lookup takes longer.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(300);

/// The variable that the scripts from `ekiden completions` set to request completions.
pub(crate) const VARIABLE: &str = "COMPLETE";

/// Handles a completion request and exits, or does nothing if there is none. Call it before printing anything.
pub fn complete(program: fn() -> Command) {
    CompleteEnv::with_factory(move || with_completers(program(), &[])).var(VARIABLE).complete();
}

/// The kind of object that an argument names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ObjectKind {
    App,
    Pod,
    Group,
    /// An app, a pod or a group.
    Path,
    Deployment,
    Operation,
    Task,
    Node,
    Orphan,
    Environment,
    /// A preview environment, by its path below `/previews/`.
    Preview,
    Certificate,
    Channel,
    ProblemCode,
    ProblemSubject,
    Context,
    File,
}

/// Attaches completers to the arguments. The kind of object is inferred from the command and argument names, so new
/// commands that follow the naming convention get completion automatically.
fn with_completers(command: Command, path: &[String]) -> Command {
    // Modify all arguments at once, because modifying a single one moves it to the end.
    let command = command.mut_args(|it| match object_kind(path, &it) {
        None => it,
        Some(ObjectKind::File) => it.value_hint(ValueHint::FilePath),
        Some(noun) => it.add(ArgValueCompleter::new(move |typed: &OsStr| candidates(noun, typed))),
    });
    let below: Vec<String> = command.get_subcommands().map(|it| it.get_name().to_owned()).collect();
    below.into_iter().fold(command, |command, name| {
        let path = [path, std::slice::from_ref(&name)].concat();
        command.mut_subcommand(name, |it| with_completers(it, &path))
    })
}

fn object_kind(path: &[String], arg: &Arg) -> Option<ObjectKind> {
    let name = arg.get_id().as_str();
    match name {
        "file" | "files" | "ca" | "acme_ca_file" | "packages" => return Some(ObjectKind::File),
        "source" | "destination" if path == ["cp"] => return Some(ObjectKind::File),
        "channel" => return Some(ObjectKind::Channel),
        "context" => return Some(ObjectKind::Context),
        "host" if path.first().is_some_and(|it| it == "cert") => return Some(ObjectKind::Certificate),
        "node" | "host" => return Some(ObjectKind::Node),
        "deployment" => return Some(ObjectKind::Deployment),
        "instances" if !arg.is_positional() => return Some(ObjectKind::Task),
        "code" => return Some(ObjectKind::ProblemCode),
        "subject" => return Some(ObjectKind::ProblemSubject),
        "app" => return Some(ObjectKind::App),
        _ => {}
    }
    let is_name = matches!(name, "id" | "ids" | "name" | "names");
    let words: Vec<&str> = path.iter().map(String::as_str).collect();
    let command = match words[..] {
        ["app", "reset-backoff"] | ["marathon", "app", "reset-backoff"] => "delay",
        ["node", command @ ("rebalance" | "breaker" | "orphan"), ..]
        | ["marathon" | "cluster" | "auth", command, ..]
        | [command, ..] => command,
        [] => return None,
    };
    match command {
        _ if !is_name || !arg.is_positional() => None,
        "app" | "job" | "service" | "run" => Some(ObjectKind::App),
        "pod" => Some(ObjectKind::Pod),
        "group" => Some(ObjectKind::Group),
        "deployment" => Some(ObjectKind::Deployment),
        "operation" => Some(ObjectKind::Operation),
        "task" => Some(ObjectKind::Task),
        "node" | "upgrade" => Some(ObjectKind::Node),
        "orphan" => Some(ObjectKind::Orphan),
        "env" => Some(ObjectKind::Environment),
        "preview" => Some(ObjectKind::Preview),
        "context" => Some(ObjectKind::Context),
        "init" | "release" | "promote" => None,
        _ => Some(ObjectKind::Path),
    }
}

fn candidates(noun: ObjectKind, typed: &OsStr) -> Vec<CompletionCandidate> {
    let typed = typed.to_string_lossy();
    let names = runtime().map(|it| {
        let names = it.block_on(async { tokio::time::timeout(LOOKUP_TIMEOUT, names(noun)).await });
        // A DNS lookup may still be in progress.
        it.shutdown_background();
        names
    });
    let names = names.ok().and_then(|it| it.ok()?.ok()).unwrap_or_default();
    let matching = names.iter().filter_map(|it| matching(it, &typed));
    matching.map(CompletionCandidate::new).collect()
}

/// Matches a name against a prefix, which may omit the leading slash.
fn matching<'a>(name: &'a str, typed: &str) -> Option<&'a str> {
    let name = if typed.is_empty() || typed.starts_with('/') { name } else { name.trim_start_matches('/') };
    name.starts_with(typed).then_some(name)
}

fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Any object with an ID.
#[derive(Deserialize)]
struct Named {
    id: String,
}

#[derive(Deserialize)]
struct Group {
    id: String,
    #[serde(default)]
    groups: Vec<Group>,
}

impl Group {
    fn ids(self) -> Vec<String> {
        std::iter::once(self.id).chain(self.groups.into_iter().flat_map(Self::ids)).collect()
    }
}

async fn names(noun: ObjectKind) -> Result<Vec<String>> {
    let mut io = Io::from_process();
    let global = global(std::env::args());
    let session = Session::new(&global, &mut io);
    let ids = |all: Vec<Named>| all.into_iter().map(|it| it.id).collect::<Vec<_>>();
    Ok(match noun {
        ObjectKind::ProblemCode => wire::problem_kinds::Kind::ALL.iter().map(|kind| kind.code().to_owned()).collect(),
        ObjectKind::ProblemSubject => {
            let (list, _) = session.request::<v3::ProblemList>(Request::get("/v3/problems")).await?;
            list.all().map(|problem| problem.subject.id.clone()).collect()
        }
        ObjectKind::Certificate => {
            let (list, _) = session.request::<v3::CertificateList>(Request::get("/v3/certificates")).await?;
            list.certificates.into_iter().map(|it| it.name).collect()
        }
        ObjectKind::Channel => {
            let (settings, _) = session.request::<v3::ClusterSettings>(Request::get("/v3/settings")).await?;
            settings.notifications.channels.into_iter().map(|channel| channel.name).collect()
        }
        ObjectKind::App => {
            let (list, _) = session.request::<v2::AppList>(Request::get("/v2/apps")).await?;
            list.apps.into_iter().map(|it| it.app.id).collect()
        }
        ObjectKind::Pod => ids(session.request(Request::get("/v2/pods")).await?.0),
        ObjectKind::Group => {
            session.request::<Group>(Request::get("/v2/groups").with("embed", "group.groups")).await?.0.ids()
        }
        ObjectKind::Path => {
            let [apps, pods, groups] =
                [ObjectKind::App, ObjectKind::Pod, ObjectKind::Group].map(|it| Box::pin(names(it)));
            let (apps, pods, groups) = tokio::try_join!(apps, pods, groups)?;
            [apps, pods, groups].concat()
        }
        ObjectKind::Operation => {
            let (list, _) = session.request::<v3::OperationList>(Request::get("/v3/operations")).await?;
            list.operations.into_iter().map(|operation| operation.id).collect()
        }
        ObjectKind::Deployment => {
            let (list, _) = session.request::<v3::DeploymentList>(Request::get("/v3/deployments")).await?;
            // Active and recent deployments.
            list.deployments.into_iter().rev().take(20).map(|it| it.id).collect()
        }
        ObjectKind::Task => {
            let (list, _) = session.request::<v2::TaskList>(Request::get("/v2/tasks")).await?;
            list.tasks.iter().map(|it| text::short_id(&it.id).to_owned()).collect()
        }
        ObjectKind::Node => {
            let (list, _) = session.request::<v3::NodeList>(Request::get("/v3/nodes")).await?;
            list.nodes.into_iter().map(|it| it.name).collect()
        }
        ObjectKind::Orphan => {
            let (list, _) = session.request::<v3::OrphanList>(Request::get("/v3/orphans")).await?;
            list.orphans.into_iter().map(|it| it.id).collect()
        }
        ObjectKind::Environment => {
            let (list, _) = session.request::<v3::EnvironmentList>(Request::get("/v3/environments")).await?;
            list.environments.into_iter().map(|it| it.path).collect()
        }
        ObjectKind::Preview => {
            let all = Box::pin(names(ObjectKind::Environment)).await?;
            all.iter().filter_map(|it| it.strip_prefix("/previews/")).map(str::to_owned).collect()
        }
        ObjectKind::Context => Contexts::read(&session.contexts())?.contexts.into_keys().collect(),
        ObjectKind::File => Vec::new(),
    })
}

/// Extracts the connection options from the command line being completed.
fn global(words: impl Iterator<Item = String>) -> Global {
    let words: Vec<String> = words.collect();
    let value = |option: &str| {
        let at = words.iter().rposition(|it| it == option || it.starts_with(&format!("{option}=")))?;
        match words[at].split_once('=') {
            Some((_, value)) => Some(value.to_owned()),
            None => words.get(at + 1).cloned(),
        }
    };
    Global {
        url: value("--url"),
        context: value("--context"),
        ca_file: value("--ca-file").map(Into::into),
        ca_fingerprint: value("--ca-fingerprint").and_then(|it| it.parse().ok()),
        token_file: value("--token-file").map(Into::into),
        output: Output::Json,
        json: true,
        no_headers: false,
        quiet: true,
        color: Color::Never,
        yes: false,
        wait_for_lock: None,
        wait_for_manual: false,
        user: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completes_with_or_without_leading_slash() {
        for (typed, expect) in
            [("", Some("/demo/web")), ("/de", Some("/demo/web")), ("demo/", Some("demo/web")), ("web", None)]
        {
            assert_eq!(matching("/demo/web", typed), expect, "{typed}");
        }
    }

    #[test]
    fn reads_cluster_options_from_the_line() {
        let words = "ekiden -- ekiden --url=http://a --context b app show".split(' ').map(str::to_owned);
        let global = global(words);
        assert_eq!((global.url.as_deref(), global.context.as_deref()), (Some("http://a"), Some("b")));
    }

    #[test]
    fn grouped_commands_complete_like_their_aliases() {
        let kind = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            object_kind(&words, &Arg::new("id"))
        };
        for (old, new, expect) in [
            ("orphan adopt", "node orphan adopt", ObjectKind::Orphan),
            ("rebalance", "node rebalance", ObjectKind::Path),
            ("events", "cluster events", ObjectKind::Path),
            ("policy show", "auth policy show", ObjectKind::Path),
            ("delay reset", "app reset-backoff", ObjectKind::Path),
        ] {
            assert_eq!((kind(old), kind(new)), (Some(expect), Some(expect)), "{new}");
        }
    }

    #[test]
    fn every_name_argument_has_a_completer() {
        fn missing(command: &Command, path: &[String], found: &mut Vec<String>) {
            for it in command.get_positionals().filter(|it| object_kind(path, it).is_none()) {
                found.push(format!("{} {}", path.join(" "), it.get_id()));
            }
            for it in command.get_subcommands().filter(|it| !it.is_hide_set()) {
                missing(it, &[path, &[it.get_name().to_owned()]].concat(), found);
            }
        }
        let mut found = Vec::new();
        missing(&crate::client_cli("ekiden"), &[], &mut found);
        // Numbers, new names, assignments, shells, commands, images and SSH destinations.
        let known = [
            "init id",
            "app update properties",
            "app scale instances",
            "app start instances",
            "group update properties",
            "group scale factor",
            "pod kill instances",
            "node add targets",
            "node replace target",
            "cluster create targets",
            "cluster restore targets",
            "cluster migrate marathon",
            "exec command",
            "port-forward ports",
            "run command",
            "data verify snapshot",
            "data import snapshot",
            "data rm snapshot",
            "release create new",
            "release promote release",
            "release list project",
            "release show release",
            "release notes release",
            "release diff before",
            "release diff after",
            "preview swap images",
            "config set assignments",
            "config unset variables",
            "service connect arguments",
            "context add servers",
            "perf compare parent",
            "perf compare child",
            "perf calibrate command",
            "completions shell",
            "man words",
        ];
        assert_eq!(found, known);
    }
}
