//! Generates the release job, which runs before each new version of an app.

use super::diagnostic::Diagnostic;
use super::expand::expand;
use super::settings;
use super::tree::{Data, Field, Node, Position, insert_at};
use wire::definition::{APP_ONLY_PARAMETERS, ReleaseCommand};
use wire::settings::{AppSettings, Entry, SettingsTable as _};

/// Fields that the job does not inherit from the app.
const APP_ONLY_FIELDS: [&str; 11] = [
    "args",
    "cmd",
    "healthChecks",
    "instances",
    "labels",
    "portDefinitions",
    "readinessChecks",
    "requirePorts",
    "residency",
    "unreachableStrategy",
    "upgradeStrategy",
];

/// Creates the job for an app's `release` command, with the app's image and environment but no ports. The app depends
/// on the job, so it rolls out after the job succeeds.
///
/// The app also gets the command as a label, from which servers generate the job themselves. The job in the request is
/// for servers that ignore the label.
pub(super) fn release(app: &mut Node, id: &str, release: &Field, faults: &mut Vec<Diagnostic>) -> Node {
    let (job, at) = (job(app, release, faults), release.at);
    if let Data::Map(fields) = &mut app.data {
        add(fields, at, "dependencies", Node::text(at, id));
        let mut stored = AppSettings::default();
        ReleaseCommand::store(parse_command(&release.node).as_ref(), &mut stored);
        for Entry { declaration, text, .. } in stored.entries() {
            if !settings::insert(fields, at, declaration, text) {
                let what = format!("`release` conflicts with the label {}; remove one of them", declaration.label);
                faults.push(Diagnostic::new(at, what));
            }
        }
    }
    job
}

/// Returns a job that runs `command` with the app's image, environment and secrets.
pub(super) fn job(app: &Node, command: &Field, faults: &mut Vec<Diagnostic>) -> Node {
    let at = command.at;
    let Data::Map(mut fields) = app.data.clone() else { return app.clone() };
    fields.retain(|it| !APP_ONLY_FIELDS.contains(&it.name.as_str()));
    let runtime_env = &AppSettings::DECLARED.runtime_env;
    if let Some(text) = app.get("labels").and_then(|labels| labels.get(runtime_env.label)?.as_text()) {
        settings::insert(&mut fields, at, runtime_env, text);
    }
    if let Some(container) = nested_fields(&mut fields, "container") {
        for it in container {
            match it.name.as_str() {
                "portMappings" => it.node = Node::list(at, Vec::new()),
                "volumes" => remove_persistent_volumes(&mut it.node),
                "docker" => remove_app_parameters(&mut it.node),
                _ => {}
            }
        }
    }
    let mut command = command.node.clone();
    if let Data::List(words) = &mut command.data
        && !words.is_empty()
        && let Some(docker) = nested_fields(&mut fields, "container").and_then(|it| nested_fields(it, "docker"))
    {
        // The command replaces the image's entrypoint instead of being passed to it.
        let program = words.remove(0).as_written().unwrap_or_default().to_owned();
        set_entrypoint(docker, at, program);
    }
    let run = Field { name: "run".to_owned(), at, node: command };
    let job = Field { name: "job".to_owned(), at, node: Node::new(at, Data::Bool(true)) };
    fields.extend([run, job]);
    expand(Node::new(at, Data::Map(fields)), faults)
}

/// Parses a release command. `expand` reports one that is neither a string nor a list.
fn parse_command(node: &Node) -> Option<ReleaseCommand> {
    let Data::List(words) = &node.data else { return Some(ReleaseCommand::Shell(node.as_written()?.to_owned())) };
    let words: Option<Vec<String>> = words.iter().map(|it| it.as_written().map(str::to_owned)).collect();
    words.map(ReleaseCommand::Exec)
}

/// Removes the Docker parameters that would route the app's traffic to the job or collide with the app's container.
fn remove_app_parameters(docker: &mut Node) {
    let Data::Map(fields) = &mut docker.data else { return };
    let Some(Data::List(parameters)) = fields.iter_mut().find(|it| it.name == "parameters").map(|it| &mut it.node.data)
    else {
        return;
    };
    parameters
        .retain(|it| it.get("key").and_then(Node::as_written).is_none_or(|it| !APP_ONLY_PARAMETERS.contains(&it)));
}

/// Removes persistent volumes and their mounts.
fn remove_persistent_volumes(volumes: &mut Node) {
    let Data::List(items) = &mut volumes.data else { return };
    let is_kept = |it: &Node| it.get("persistent").is_some();
    let path = |it: &Node, name: &str| it.get(name).and_then(Node::as_written).map(str::to_owned);
    let kept: Vec<String> = items.iter().filter(|it| is_kept(it)).filter_map(|it| path(it, "containerPath")).collect();
    items.retain(|it| !is_kept(it) && path(it, "hostPath").is_none_or(|it| !kept.contains(&it)));
}

/// Overrides the image's entrypoint.
fn set_entrypoint(docker: &mut Vec<Field>, at: Position, program: String) {
    let program = Node::map(at, [("key", Node::text(at, "entrypoint")), ("value", Node::text(at, program))]);
    add(docker, at, "parameters", program);
}

/// Appends to a list, creating it if needed.
fn add(fields: &mut Vec<Field>, at: Position, name: &str, item: Node) {
    match fields.iter_mut().find(|it| it.name == name).map(|it| &mut it.node.data) {
        Some(Data::List(there)) => there.push(item),
        _ => drop(insert_at(fields, at, &[name], Node::list(at, vec![item]))),
    }
}

/// Returns the fields of the nested map `name`.
fn nested_fields<'a>(fields: &'a mut [Field], name: &str) -> Option<&'a mut Vec<Field>> {
    let field = fields.iter_mut().find(|it| it.name == name)?;
    if let Data::Map(fields) = &mut field.node.data { Some(fields) } else { None }
}
