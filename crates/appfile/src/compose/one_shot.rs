//! Tells the services that run once and exit from those that keep running.
//!
//! Only some Compose files say so. `restart: "no"` does not, because it is also the default for servers. The rest is a
//! guess, which the import reports. A wrong guess fails the deploy: a job never ends, or an app keeps exiting.

use super::forms::{has_check, is_true, texts};
use super::mentions::Mentions;
use super::relations::{Condition, dependencies};
use crate::{Field, Node};
use std::collections::{BTreeMap, BTreeSet};

/// Words in the name or the command of a service that prepares something.
const TASK_WORDS: &str = "bootstrap chown collectstatic configurator createbucket createbuckets init initdb initialize \
    initializer install loaddata migrate migration migrations migrator permissions prepare provision seed seeder setup";

/// Programs that exit by themselves.
const EXITING_PROGRAMS: &str = "alembic aws chmod chown cp createdb curl echo exit false flyway ln mc mkdir mongosh mv printf psql rm touch true wget";

/// Words in a command that keeps running.
const SERVER_WORDS: &str =
    "beat cron crond daemon dev gunicorn httpd infinity runserver serve server start tail uvicorn wait watch worker";

/// Returns the services that the file declares as jobs: others wait for them to complete, or `deploy.mode` says so.
pub(super) fn declared(services: &[(&Field, Node)]) -> BTreeSet<String> {
    let mut jobs = awaited(services, Condition::Completed);
    for (service, node) in services {
        let mode = node.get("deploy").and_then(|it| it.get("mode")).and_then(Node::as_written).unwrap_or_default();
        jobs.extend(mode.ends_with("-job").then(|| service.name.clone()));
    }
    jobs
}

/// Returns the services that look like jobs, each with the reason.
pub(super) fn guessed(services: &[(&Field, Node)], mentions: &Mentions<'_>) -> BTreeMap<String, &'static str> {
    let checked = awaited(services, Condition::Healthy);
    let others_restart = services.iter().any(|it| always_restarts(&it.1));
    let guess = |(service, node): &(&Field, Node)| {
        let name = &service.name;
        if is_server(node) || checked.contains(name) || mentions.by_others(name, name) {
            return None;
        }
        let command = last_command(node);
        let program = command.first().map(|it| it.rsplit('/').next().unwrap_or(it)).unwrap_or_default();
        let why = if has_word(EXITING_PROGRAMS, program) {
            "its command ends with a program that exits"
        } else if program == "sleep" || command.iter().any(|it| mentions_any(SERVER_WORDS, it)) {
            return None;
        } else if command.iter().filter(|it| !it.starts_with('-')).any(|it| mentions_any(TASK_WORDS, it)) {
            "its command suggests a task"
        } else if mentions_any(TASK_WORDS, name) {
            "its name suggests a task"
        } else if others_restart && !command.is_empty() && restart_policy(node) == Some("no") {
            "it has `restart: \"no\"`, unlike other services"
        } else {
            return None;
        };
        Some((name.clone(), why))
    };
    services.iter().filter_map(guess).collect()
}

fn awaited(services: &[(&Field, Node)], condition: Condition) -> BTreeSet<String> {
    let all = services.iter().flat_map(|it| dependencies(&it.1));
    all.filter(|it| it.condition == condition).map(|it| it.target).collect()
}

/// Returns whether a service has a key that only makes sense if it keeps running.
fn is_server(service: &Node) -> bool {
    let replicas = service.get("deploy").and_then(|it| it.get("replicas")).or_else(|| service.get("scale"));
    always_restarts(service)
        || has_check(service)
        || ["ports", "expose"].iter().any(|key| service.get(key).is_some_and(|it| !super::forms::items(it).is_empty()))
        || ["tty", "stdin_open"].iter().any(|key| service.get(key).is_some_and(is_true))
        || replicas.and_then(Node::as_written).is_some_and(|it| it != "1")
}

fn restart_policy(service: &Node) -> Option<&str> {
    let condition = || service.get("deploy")?.get("restart_policy")?.get("condition");
    let policy = service.get("restart").or_else(condition)?.as_written()?;
    Some(if matches!(policy, "none" | "false") { "no" } else { policy })
}

fn always_restarts(service: &Node) -> bool {
    matches!(restart_policy(service), Some("always" | "unless-stopped" | "any"))
}

/// Returns the words of the last command that a service runs. One that ends in an endless loop is a `sleep`.
fn last_command(service: &Node) -> Vec<String> {
    let script = ["entrypoint", "command"].iter().filter_map(|key| service.get(key)).flat_map(texts);
    let script = script.collect::<Vec<_>>().join(" ").replace("\\\n", " ").replace("2>&1", "").replace(">&2", "");
    let script = script.replace(['"', '\''], " ");
    let is_endless = ["while true", "while :", "while sleep", "while [ 1"].iter().any(|it| script.contains(it));
    if is_endless && !script.contains("break") && !script.contains("exit") {
        return vec!["sleep".to_owned()];
    }
    // What follows `||` runs only after a failure.
    let mut commands = script.rsplit([';', '\n', '&']).filter_map(|it| it.split("||").next());
    let last = commands.find(|it| !it.trim().is_empty() && !it.trim().starts_with('#')).unwrap_or_default();
    let words = last.rsplit('|').next().unwrap_or_default().split_whitespace();
    let is_wrapper =
        |word: &&str| word.starts_with('-') || has_word("ash bash exec sh", word.rsplit('/').next().unwrap_or(word));
    words.skip_while(is_wrapper).map(str::to_owned).collect()
}

fn has_word(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|it| it.eq_ignore_ascii_case(word))
}

/// Returns whether a part of a name, such as `migrate` in `db:migrate`, is in the list.
fn mentions_any(list: &str, name: &str) -> bool {
    // A directory, as in `/dev/null` or `/opt/server/migrate`, says nothing about the command.
    name.rsplit('/').next().unwrap_or(name).split(|it: char| !it.is_ascii_alphanumeric()).any(|it| has_word(list, it))
}
