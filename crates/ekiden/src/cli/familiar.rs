//! Leads from the commands of Heroku, Compose and Kubernetes to Ekiden's.

use clap::error::{ContextKind, ErrorKind};
use clap::{Command, Error};

/// Unknown commands, separated by commas, and what to do instead. A top-level entry also covers the commands below it,
/// such as `domains:add` and `domains add`, unless they have their own.
const COMMANDS: &[(&str, &str)] = &[
    ("up, push, launch, container, git", "`ekiden deploy --wait` builds and starts the apps in the app file"),
    ("create, new, apps:create", "`ekiden init` writes the app file, and `ekiden deploy --wait` creates its apps"),
    (
        "down, destroy, delete, rm, remove, apps:destroy, apps:delete",
        "`ekiden app remove APP` removes an app, and `ekiden group remove PROJECT` a whole project; `ekiden app stop \
         APP` only stops it",
    ),
    ("stop, pause, ps:stop", "`ekiden app stop APP` stops all instances of an app"),
    ("start, unpause", "`ekiden app start APP` starts a stopped app, and `ekiden deploy --wait` a new one"),
    ("kill, ps:kill", "`ekiden app kill APP` kills the instances of an app, which are then replaced"),
    ("ls, list, apps", "`ekiden app list` lists the apps"),
    (
        "get",
        "use `ekiden app list`, `ekiden task list` for instances, `ekiden route list`, `ekiden service list` for \
         databases, `ekiden secret list` or `ekiden node list`",
    ),
    ("pods, get pods, get pod, get po", "`ekiden task list` lists the instances of apps"),
    ("nodes, get nodes", "`ekiden node list` lists the nodes"),
    (
        "describe, inspect, info, show, apps:info",
        "`ekiden app show APP` shows an app, and `ekiden explain APP` why it is waiting or failing",
    ),
    (
        "edit, patch, set, update, label",
        "edit the app file and run `ekiden deploy --wait`, or use `ekiden app update APP KEY=VALUE`",
    ),
    ("diff", "`ekiden plan` shows what a deploy would change"),
    (
        "rollout, rollout status",
        "`ekiden deployment list` lists the rollouts, and `ekiden deployment watch ID` follows one",
    ),
    ("rollout undo, releases:rollback, undo", "`ekiden rollback APP` returns to the last successful version"),
    ("rollout restart, ps:restart, dyno:restart", "`ekiden app restart APP` replaces the instances of an app"),
    ("rollout history, releases, history", "`ekiden app versions APP` lists the versions of an app"),
    (
        "ps:scale, dyno:scale",
        "`ekiden app scale APP 3` sets the number of instances; to keep it, set `instances` in the app file",
    ),
    (
        "ps:type, ps:resize, dyno:resize, resize",
        "set `cpus` and `mem` in the app file; `ekiden recommend` suggests values",
    ),
    (
        "autoscale, ps:autoscale",
        "set `autoscale: { max: 5, cpu: 70% }` in the app file, and run `ekiden deploy --wait`",
    ),
    ("ssh, bash, sh, console, attach, enter, ps:exec", "`ekiden exec APP` opens a shell in a running instance"),
    ("run:detached", "`ekiden run APP --detach -- COMMAND` runs a command in the background"),
    ("proxy, tunnel, forward, ps:forward", "`ekiden port-forward APP` forwards a local port to an app or a database"),
    ("copy, scp, ps:copy", "`ekiden cp APP:PATH FILE` copies files from or to a container"),
    ("stats, metrics", "`ekiden top` shows the CPU and memory usage"),
    (
        "config:set, config:add, env set, env add, set env, setenv, vars, variables",
        "`ekiden config set NAME=VALUE` sets a variable, and `ekiden config set --secret NAME` a secret",
    ),
    ("config:unset, config:remove, env unset", "`ekiden config unset NAME` removes a variable"),
    ("config:get, config:list, config get, config show, env get", "`ekiden config list` lists the variables"),
    ("env import, env push, config:push", "`ekiden config import .env` sets the variables of a file"),
    (
        "config use-context, config get-contexts, config current-context, config view",
        "use `ekiden context list` and `ekiden context use NAME`",
    ),
    (
        "secrets, secret create, secret add, create secret",
        "`ekiden config set --secret NAME` gives an app a secret variable, and `ekiden secret list` lists the secrets",
    ),
    (
        "domains, domain, ingress, expose, port, route add, route create",
        "set `ingress: www.example.com` in the app file and run `ekiden deploy --wait`; `ekiden route list` shows the URLs",
    ),
    ("certs, ssl, letsencrypt", "each host in `ingress` gets a certificate; `ekiden cert list` shows them"),
    (
        "addons, db, database, pg, postgres, mysql, redis, services, service add, service create",
        "add `use: { db: postgres }` to the app file and run `ekiden deploy --wait`; `ekiden service list` lists the \
         databases, and `ekiden service connect NAME` opens a client",
    ),
    ("psql, pg:psql, redis:cli", "`ekiden service connect NAME` opens the client of a database"),
    (
        "pg:backups, backup, backups",
        "`ekiden data snapshot APP` takes a snapshot; `backup` in the app file schedules them",
    ),
    ("restore, pg:backups:restore", "`ekiden data list` lists the snapshots, and `ekiden data import` restores one"),
    (
        "cron, scheduler, jobs",
        "set `job: { schedule: \"0 3 * * *\" }` in the app file; `ekiden job list` lists the jobs",
    ),
    ("pipelines, review-apps, reviewapps", "see `ekiden release promote` and `ekiden preview up`"),
    (
        "compose, stack",
        "`ekiden init --from compose.yaml` converts a Compose file, and `ekiden deploy --wait` starts it",
    ),
    ("cordon, uncordon, drain", "use `ekiden node cordon`, `ekiden node uncordon` and `ekiden node drain`"),
    ("app logs, tail", "`ekiden logs APP --follow` streams the logs"),
];

/// Commands, their unknown options, and what to do instead.
const OPTIONS: [(&str, &[&str], &str); 3] = [
    ("run", &["--rm", "--app", "-a"], "write `ekiden run APP -- COMMAND`; its container is removed afterwards"),
    ("logs", &["--app", "-a"], "write `ekiden logs APP`, or `ekiden logs` in the project's directory"),
    ("deploy", &["--file", "-f"], "write `ekiden deploy FILE`"),
];

/// Returns an error that names Ekiden's command, if `err` is about a command or option of another tool.
pub(super) fn redirect(program: &Command, words: &[String], err: &Error) -> Option<Error> {
    let (noun, typed, hint) = match err.kind() {
        ErrorKind::InvalidSubcommand => {
            let typed = err.get(ContextKind::InvalidSubcommand)?.to_string();
            let (typed, hint) = command_hint(program, words, &typed)?;
            ("command", typed, hint)
        }
        ErrorKind::UnknownArgument => {
            let typed = err.get(ContextKind::InvalidArg)?.to_string();
            let hint = option_hint(top_command(program, words)?, &typed)?;
            ("argument", typed, hint)
        }
        _ => return None,
    };
    Some(Error::raw(err.kind(), format!("unknown {noun} `{}`\n  hint: {hint}\n", typed.escape_debug())))
}

/// Returns the unknown command in full, with its hint.
fn command_hint(program: &Command, words: &[String], typed: &str) -> Option<(String, &'static str)> {
    let find = |name: &str| COMMANDS.iter().find(|it| it.0.split(", ").any(|it| it == name)).map(|it| it.1);
    let (before, rest) = words.split_at(words.iter().position(|it| it == typed)?);
    if let Some(parent) = top_command(program, before).filter(|it| *it != "help") {
        let name = format!("{parent} {typed}");
        return find(&name).map(|hint| (name, hint));
    }
    let with_next = rest.get(1).and_then(|next| find(&format!("{typed} {next}")));
    let above = typed.rmatch_indices(':').map(|it| &typed[..it.0]);
    let hint = with_next.or_else(|| [typed].into_iter().chain(above).find_map(find))?;
    Some((typed.to_owned(), hint))
}

fn option_hint(command: &str, typed: &str) -> Option<&'static str> {
    if command == "run" && !typed.starts_with('-') {
        return Some("put the app first and `--` before the command, as in `ekiden run web -- python manage.py check`");
    }
    OPTIONS.iter().find(|it| it.0 == command && it.1.contains(&typed)).map(|it| it.2)
}

fn top_command<'a>(program: &Command, words: &'a [String]) -> Option<&'a str> {
    words.iter().skip(1).map(String::as_str).find(|it| program.find_subcommand(it).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;

    fn error(line: &str) -> String {
        let err = Cli::from_words(format!("ekiden {line}").split(' ')).unwrap_err();
        assert!(err.use_stderr(), "{line}");
        err.to_string()
    }

    #[test]
    fn every_entry_is_reached() {
        // Building the parser is slow, so all lines share one.
        let mut program = Cli::command();
        let mut check = |line: &str, hint: &str| {
            let words: Vec<String> = format!("ekiden {line}").split(' ').map(str::to_owned).collect();
            let err = program.try_get_matches_from_mut(&words).unwrap_err();
            assert!(redirect(&program, &words, &err).is_some_and(|it| it.to_string().contains(hint)), "{line}: {err}");
        };
        for &(names, hint) in COMMANDS {
            for name in names.split(", ") {
                check(name, hint);
            }
        }
        for (command, options, hint) in OPTIONS {
            for option in options {
                check(&format!("{command} {option} web"), hint);
            }
        }
    }

    #[test]
    fn hints_name_commands_and_options_that_exist() {
        let program = Cli::command();
        let hints = COMMANDS.iter().map(|it| it.1).chain(OPTIONS.iter().map(|it| it.2));
        for line in hints.flat_map(|it| it.split('`')).filter_map(|it| it.strip_prefix("ekiden ")) {
            let mut command = &program;
            for word in line.split(' ') {
                if command.has_subcommands() {
                    command = command.find_subcommand(word).unwrap_or_else(|| panic!("{line}"));
                } else if let Some(long) = word.strip_prefix("--").filter(|it| !it.is_empty()) {
                    assert!(command.get_arguments().any(|it| it.get_long() == Some(long)), "{line}");
                }
            }
            assert!(!command.has_subcommands(), "{line}");
        }
    }

    #[test]
    fn a_hint_covers_arguments_and_subcommands() {
        for (line, expect) in [
            ("-o json domains:add www.example.com", "ingress: www.example.com"),
            ("pg:backups:capture", "ekiden data snapshot"),
            ("up -d", "ekiden deploy --wait"),
            ("run --rm web -- sh", "removed afterwards"),
            ("run python manage.py migrate", "`--` before the command"),
            ("node up", "unrecognized subcommand"),
            ("deplyo", "'deploy'"),
        ] {
            assert!(error(line).contains(expect), "{line}: {}", error(line));
        }
    }
}
