//! Words the cause of an app's failure and its fix.

use cluster::recovery::{self, Loss, Remedy};
use cluster::scheduling::diagnosis::{self, Diagnosis, Fault};
use cluster::scheduling::failing;
use cluster::scheduling::launch_hold::describe_missing;
use cluster::{App, AppSpec, ClosedPort, ClusterTime, Failure, HealthKind, StartFailureCause, State};
use std::net::SocketAddr;
use wire::shell::clip;
use wire::v3;

/// Quoted errors and log lines are truncated to this length.
const QUOTE_BYTES_MAX: usize = 300;

/// Diagnoses an app, or the failed job that blocks its new version.
pub(super) fn diagnosis(state: &State, app: &App, now: ClusterTime) -> Option<v3::Diagnosis> {
    let subject = failed_job(state, app).unwrap_or(app);
    let Diagnosis { fault, is_certain } = diagnosis::of(state, subject, now)?;
    let (kind, cause, fix) = describe(subject, &fault);
    let cause = if subject.id == app.id { cause } else { format!("job {} failed: {cause}", subject.id) };
    Some(v3::Diagnosis { app: app.id.to_string(), kind: kind.to_owned(), cause, fix, certain: is_certain })
}

/// Diagnoses an app whose deployment cannot finish until a user chooses its data.
pub(super) fn awaited_data(state: &State, app: &App) -> Option<v3::Diagnosis> {
    let id = &app.id;
    let Some(Loss::Missing(missing)) = recovery::losses(state, app).into_iter().next() else { return None };
    let fix = match recovery::remedy(state, app, Loss::Missing(missing)) {
        Remedy::RestoreVolume => {
            format!("run `ekiden volume restore {} --to {id}` to start it on that data", missing.id)
        }
        _ => format!("run `ekiden status {id}` to see how to get the data back"),
    };
    let cause = format!("it does not start on an empty volume, because {}", describe_missing(missing));
    let diagnosis = v3::Diagnosis { app: id.to_string(), kind: "data".to_owned(), cause, fix, certain: true };
    (app.desired_count() > 0).then_some(diagnosis)
}

/// Returns the failed job that blocks an app's new version.
pub(super) fn failed_job<'a>(state: &'a State, app: &App) -> Option<&'a App> {
    let jobs = app.awaited_jobs().filter(|_| app.deployment.is_none())?;
    let mut jobs = jobs.iter().filter_map(|id| state.live_app(id)).map(|it| &**it);
    jobs.find(|job| job.runs.as_ref().is_some_and(|it| it.has_failed()))
}

/// Returns a fault's kind, cause and fix.
fn describe(app: &App, fault: &Fault<'_>) -> (&'static str, String, String) {
    let (id, spec) = (&app.id, &app.target_version().unwrap_or(&app.current).spec);
    match fault {
        Fault::Image { failure, is_rejected } => ("image", quote(&failure.text), image_fix(failure, *is_rejected)),
        Fault::Command(failure) => {
            let (cause, fix) = command(app, failure);
            ("command", cause, fix)
        }
        Fault::Start(failure) => ("start", quote(&failure.text), start_fix(failure)),
        Fault::OutOfMemory(failure) if spec.run.unlimited_memory => {
            let cause = format!("node {} ran out of memory and killed the process", failure.node);
            ("memory", cause, "set `mem` to what the app needs, so that it gets a node with enough".to_owned())
        }
        Fault::OutOfMemory(_) => {
            let limit = spec.run.resources.memory_bytes >> 20;
            let cause = format!("the process exceeded its memory limit of {limit} MiB and was killed");
            ("memory", cause, format!("raise `mem`, for example to `mem: {}MiB`, and deploy again", limit * 2))
        }
        Fault::Exit(failure) if failure.exit_code == Some(0) => {
            let fix = "run the server in the foreground, or declare the app as a `job` if it is meant to finish";
            ("exit", "the process exited with code 0, but an app must keep running".to_owned(), fix.to_owned())
        }
        Fault::Exit(failure) => {
            let ended = failure.exit_code.map_or_else(|| quote(&failure.text), |it| format!("exit code {it}"));
            let cause = error_line(failure).map_or_else(|| ended.clone(), |line| format!("{ended} after `{line}`"));
            let is_set = |name: &str| spec.run.env.contains_key(name) || spec.run.secret_env.contains_key(name);
            let fix = error_line(failure).and_then(|line| missing_setting_fix(&line, is_set));
            let read_logs = || format!("correct the error that `ekiden logs {id}` shows, and deploy again");
            ("exit", cause, fix.unwrap_or_else(read_logs))
        }
        Fault::Port { closed, instead, is_host_port } => {
            let (cause, fix) = port(app, closed, *instead, *is_host_port);
            ("port", cause, fix)
        }
        Fault::Check(cause) => {
            let check = checked_path(spec).map_or_else(String::new, |path| format!(" of {path}"));
            let fix = match failing::http_status(cause) {
                Some(401 | 403 | 404 | 405) => "set `health` to a path that returns 200 without a login".to_owned(),
                _ => {
                    format!("look for the reason in `ekiden logs {id}`; if the app starts slowly, raise `health.grace`")
                }
            };
            ("health", format!("the health check{check} fails: {}", quote(cause)), fix)
        }
    }
}

/// Returns how to set the variable or add the database that an error line says is missing.
fn missing_setting_fix(line: &str, is_set: impl Fn(&str) -> bool) -> Option<String> {
    const ABSENT: [&str; 9] =
        ["keyerror", "not set", "not found", "not defined", "undefined", "missing", "required", "must ", "improperly"];
    let is_variable = |word: &&str| {
        let is_plain = word.starts_with(|it: char| it.is_ascii_uppercase()) && *word == word.to_ascii_uppercase();
        is_plain && word.contains('_') && !word.starts_with("ERR_") && !word.ends_with("_NOT_FOUND") && !is_set(word)
    };
    if !ABSENT.iter().any(|phrase| line.to_ascii_lowercase().contains(phrase)) {
        return None;
    }
    let of_django = (line.contains("settings.DATABASES") && !is_set("DATABASE_URL")).then_some("DATABASE_URL");
    let mut words = line.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    Some(match of_django.or_else(|| words.find(is_variable))? {
        "DATABASE_URL" => "add a database with `use: { db: postgres }` in the app file, and deploy again".to_owned(),
        "REDIS_URL" => "add Redis with `use: { cache: redis }` in the app file, and deploy again".to_owned(),
        name => format!(
            "{name} is not set; run `ekiden config set {name}=VALUE`, or `ekiden config set --generate {name}` for a \
             random secret"
        ),
    })
}

fn image_fix(failure: &Failure, is_rejected: bool) -> String {
    match is_rejected {
        _ if failure.text.contains(model::LOCAL_REGISTRY) => "run `ekiden deploy` or `ekiden apply` to build it again",
        true => "correct the name or tag in `image`, or push the image; a private one needs the secret `docker-config`",
        false => "correct the registry's name in `image`, or make the registry reachable from the nodes",
    }
    .to_owned()
}

fn start_fix(failure: &Failure) -> String {
    let node = &failure.node;
    match StartFailureCause::of(&failure.text) {
        StartFailureCause::Port => format!("choose another host port, or stop the process that uses it on {node}"),
        StartFailureCause::Disk => format!("free disk space on {node}"),
        _ => format!("correct the setting that the error names, or check the node with `ekiden explain {node}`"),
    }
}

fn command(app: &App, failure: &Failure) -> (String, String) {
    // The runtime's error ends with `exec: "NAME": REASON`, after several layers of context.
    let of_runtime = failure.text.split_once("exec: ").map(|(_, it)| quote(it.trim_end_matches(": unknown")));
    let detail = of_runtime.or_else(|| error_line(failure)).unwrap_or_else(|| quote(&failure.text));
    let key = if app.id.release_owner().is_some() && app.is_job() { "release" } else { "run" };
    let fix = if detail.contains("exec format error") {
        "build the image for the nodes' architecture, or start the script with a `#!` line".to_owned()
    } else if detail.to_ascii_lowercase().contains("permission denied") {
        "make the file executable with `chmod +x`, and build the image again".to_owned()
    } else if detail.starts_with("\"/bin/sh\"") {
        format!("the image has no shell, so write `{key}` as a list: `[program, argument]`")
    } else {
        format!("correct `{key}` or the image's CMD, or install the program in the image")
    };
    (format!("the command cannot be run: {detail}"), fix)
}

fn port(app: &App, closed: &ClosedPort, instead: Option<SocketAddr>, is_host_port: bool) -> (String, String) {
    let wanted = match closed {
        ClosedPort::Loopback(address) => {
            let cause = format!("the process listens on {address}, which cannot be reached from outside its container");
            return (cause, format!("make it listen on 0.0.0.0:{}", address.port()));
        }
        ClosedPort::Unused { port, .. } => port,
    };
    let Some(address) = instead else {
        let fix = format!(
            "make the process listen on 0.0.0.0:{wanted}, or wait if it is still starting; see `ekiden logs {}`",
            app.id
        );
        return (closed.to_string(), fix);
    };
    let fix = if is_host_port {
        format!("`PORT` is the host port in this app; set `runtimeEnv: port` to make it {wanted}")
    } else if address.ip().to_canonical().is_loopback() {
        format!("make it listen on 0.0.0.0:{wanted}; a loopback address cannot be reached from outside the container")
    } else {
        format!("change {wanted} to {} in `ports`, or make the process listen on port {wanted}", address.port())
    };
    (format!("the process listens on {address}, not on port {wanted}"), fix)
}

/// Returns the path of the app's health check, if it has only one and that uses HTTP.
fn checked_path(spec: &AppSpec) -> Option<&str> {
    let [check] = &spec.policy.health_checks[..] else { return None };
    if let HealthKind::Http { path, .. } = &check.kind { Some(path) } else { None }
}

/// Returns the log line that most likely names the cause: the last one that reads like an error, or else the last one.
fn error_line(failure: &Failure) -> Option<String> {
    let all = &failure.evidence.as_ref()?.lines;
    let lines = || all.iter().rev().map(|it| it.text.as_str()).filter(|it| !it.trim().is_empty());
    // The frames of a stack trace are indented.
    let is_error = |line: &&str| {
        let lower = line.to_ascii_lowercase();
        !line.starts_with(char::is_whitespace)
            && ["panic", "fatal", "error", "exception"].iter().any(|it| lower.contains(it))
    };
    lines().find(is_error).or_else(|| lines().next()).map(quote)
}

fn quote(text: &str) -> String {
    clip(text.trim(), QUOTE_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_only_the_variables_that_are_missing() {
        for (line, expect) in [
            ("KeyError: 'SECRET_KEY'", Some("--generate SECRET_KEY")),
            ("Error: SESSION_SECRET is not set", Some("SESSION_SECRET=VALUE")),
            ("KeyError: 'DATABASE_URL'", Some("use: { db: postgres }")),
            ("ImproperlyConfigured: settings.DATABASES is improperly configured", Some("use: { db: postgres }")),
            ("IS_SET must be a URL", None),
            ("Error [ERR_MODULE_NOT_FOUND]: missing package", None),
            ("KeyError: 'name'", None),
            ("cannot parse MY_FILE", None),
        ] {
            let fix = missing_setting_fix(line, |name| name == "IS_SET");
            assert_eq!(fix.is_some(), expect.is_some(), "{line}: {fix:?}");
            assert!(fix.unwrap_or_default().contains(expect.unwrap_or_default()), "{line}");
        }
    }
}
