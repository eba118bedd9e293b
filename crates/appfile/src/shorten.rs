//! Converts a Marathon definition to the shortest equivalent app file entry.
//!
//! Each rule proposes a shorter form, which is accepted only if it parses back to the same definition. A faulty rule
//! therefore cannot lose information.

mod declared;

use super::expand::expand;
use super::ports::unpublished;
use super::tree::{Node, Position};
use super::units::time;
use super::version::Version;
use serde::ser::{Serialize, SerializeMap as _, SerializeSeq as _, Serializer};
use serde_json::{Map, Value, json};
use serde_saphyr::{FlowMap, FlowSeq};
use wire::definition;
use wire::parse::Problems;
use wire::settings::{AppSettings, PortSettings};
use wire::v2;

pub(super) type Fields = Map<String, Value>;

/// The output order of fields. Other fields follow.
const ORDER: [&str; 33] = [
    "id",
    "image",
    "build",
    "run",
    "job",
    "instances",
    "autoscale",
    "cpus",
    "mem",
    "resourceLimits",
    "disk",
    "network",
    "ports",
    "ingress",
    "health",
    "routeUnhealthy",
    "env",
    "labels",
    "files",
    "volumes",
    "data",
    "backup",
    "place",
    "update",
    "drainTimeout",
    "stopDelay",
    "restart",
    "dependencies",
    "startsAfter",
    "requireServiceNames",
    "networks",
    "container",
    "healthChecks",
];

/// Fields whose entries have no defaults to prune.
const UNPRUNED_FIELDS: [&str; 3] = ["args", "env", "labels"];

/// Converts a definition to the short forms of version 1, keeping its ID.
///
/// # Errors
///
/// Fails if the definition is invalid.
pub fn shorten(definition: &Fields) -> Result<Fields, Problems> {
    let (meant, _) = definition::check(definition)?;
    let Ok(Value::Object(mut app)) = serde_json::to_value(&meant) else { return Ok(definition.clone()) };
    app.shift_remove("version");
    let means_the_same = |it: &Fields| read(it, Version::V1).as_ref() == Some(&meant) && !has_warnings(it);
    if !means_the_same(&app) {
        return Ok(definition.clone());
    }
    prune(&mut app, &means_the_same);
    for rule in
        [image, run, sizes, volumes, declared::seeds, health, exec_health, place, update, restart, declared::routes]
    {
        if let Some(shorter) = rule(&app).filter(&means_the_same) {
            app = shorter;
        }
    }
    for key in declared::top_level_keys() {
        if let Some(shorter) = declared::settings_under(&app, key).filter(&means_the_same) {
            app = shorter;
        }
    }
    prune(&mut app, &means_the_same);
    Ok(in_order(app))
}

/// Returns the definition that an entry means, with all defaults filled in.
pub(super) fn read(app: &Fields, version: Version) -> Option<v2::App> {
    let mut faults = Vec::new();
    let mut app = Node::from_json(Position::default(), &Value::Object(app.clone()));
    version.add_defaults(&mut app);
    let app = expand(app, &mut faults);
    let Value::Object(app) = app.to_json() else { return None };
    if faults.is_empty() { definition::check(&app).ok().map(|it| it.0) } else { None }
}

/// Sorts an app's fields into output order.
pub fn in_order(mut app: Fields) -> Fields {
    let first: Vec<_> = ORDER.iter().filter_map(|it| Some(((*it).to_owned(), app.shift_remove(*it)?))).collect();
    first.into_iter().chain(app).collect()
}

/// Removes fields that have their default value, at any depth.
pub(super) fn prune(app: &mut Fields, means_the_same: &impl Fn(&Fields) -> bool) {
    for path in paths(&Value::Object(app.clone()), "") {
        let mut shorter = Value::Object(app.clone());
        let (parent, name) = path.rsplit_once('/').unwrap_or_default();
        let Some(Value::Object(fields)) = shorter.pointer_mut(parent) else { continue };
        let name = name.replace("~1", "/").replace("~0", "~");
        if name == "id" && parent.is_empty() || fields.shift_remove(&name).is_none() {
            continue;
        }
        if let Value::Object(shorter) = shorter
            && means_the_same(&shorter)
        {
            *app = shorter;
        }
    }
}

/// Returns the JSON pointers of all fields, parents first.
fn paths(value: &Value, at: &str) -> Vec<String> {
    match value {
        Value::Object(fields) => {
            let inside = |(name, it): (&String, &Value)| {
                let path = format!("{at}/{}", name.replace('~', "~0").replace('/', "~1"));
                let below = if UNPRUNED_FIELDS.contains(&name.as_str()) { Vec::new() } else { paths(it, &path) };
                std::iter::once(path).chain(below).collect::<Vec<_>>()
            };
            fields.iter().flat_map(inside).collect()
        }
        Value::Array(items) => items.iter().enumerate().flat_map(|(n, it)| paths(it, &format!("{at}/{n}"))).collect(),
        _ => Vec::new(),
    }
}

/// Returns whether deploying this app would print a warning.
fn has_warnings(app: &Fields) -> bool {
    let has_short_ports = app.get("ports").is_some_and(Value::is_object);
    let app = || Node::from_json(Position::default(), &Value::Object(app.clone()));
    has_short_ports && !unpublished(&app()).is_empty()
}

/// Shortens the image, network and ports, which depend on each other.
fn image(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let container = app.get_mut("container")?.as_object_mut()?;
    let docker = container.get_mut("docker")?.as_object_mut()?;
    let image = docker.shift_remove("image")?;
    if docker.is_empty() {
        container.shift_remove("docker");
    }
    container.shift_remove("type");
    let mappings = container.shift_remove("portMappings");
    let is_empty = container.is_empty();
    if is_empty {
        app.shift_remove("container");
    }
    let network = app.shift_remove("networks").unwrap_or_else(|| json!([{ "mode": "host" }]));
    let mode = network[0]["mode"].as_str().unwrap_or("container");
    let (number, listed) = match mode {
        "host" => ("port", app.shift_remove("portDefinitions")),
        _ => ("containerPort", mappings),
    };
    match mode {
        "container/bridge" => {}
        "host" => drop(app.insert("network".to_owned(), json!("host"))),
        _ => drop(app.insert("network".to_owned(), network[0]["name"].clone())),
    }
    app.insert("image".to_owned(), image);
    if mode == "host" {
        // The port numbers imply `requirePorts`.
        app.shift_remove("requirePorts");
    }
    if let Some(Value::Array(listed)) = listed.filter(|it| it != &json!([])) {
        app.insert("ports".to_owned(), Value::Object(ports(&listed, number, mode == "container")?));
    }
    Some(app)
}

fn ports(listed: &[Value], number: &str, is_on_named_network: bool) -> Option<Fields> {
    let publish = &PortSettings::DECLARED.publish;
    let port = |it: &Value| {
        let mut rest = it.as_object()?.clone();
        let name = rest.shift_remove("name")?.as_str()?.to_owned();
        let inside = rest.shift_remove(number).unwrap_or(json!(0));
        if is_on_named_network {
            rest.entry("hostPort").or_insert(json!(false));
        } else if number == "containerPort" && wire::settings::get(&rest, publish) == Some("false") {
            wire::settings::remove(&mut rest, publish);
            declared::drop_empty_labels(&mut rest);
            rest.insert("hostPort".to_owned(), json!(false));
        }
        let only_protocol = rest.len() == 1 && rest.contains_key("protocol");
        if rest.is_empty() {
            return Some((name, inside));
        }
        if only_protocol {
            return Some((name, json!(format!("{inside}/{}", rest["protocol"].as_str()?))));
        }
        let mut port = Fields::from_iter([("port".to_owned(), inside)]);
        port.extend(declared::port_keys(&mut rest));
        for (from, to) in
            [("hostPort", "host"), ("protocol", "protocol"), ("servicePort", "service"), ("labels", "labels")]
        {
            port.extend(rest.shift_remove(from).map(|it| (to.to_owned(), it)));
        }
        rest.is_empty().then_some((name, Value::Object(port)))
    };
    let ports: Option<Vec<_>> = listed.iter().map(port).collect();
    let ports = ports?;
    let n = ports.len();
    let ports: Fields = ports.into_iter().collect();
    (ports.len() == n).then_some(ports)
}

fn run(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let run = app.shift_remove("cmd").or_else(|| app.shift_remove("args"))?;
    app.insert("run".to_owned(), run);
    Some(app)
}

fn sizes(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    for name in ["mem", "disk"] {
        if let Some(it) = app.get_mut(name) {
            *it = size(it)?;
        }
    }
    Some(app)
}

/// Formats MiB: `512` as `512MiB`, `1536` as `1.5GiB`.
pub fn size(mib: &Value) -> Option<Value> {
    let number = mib.as_f64()?;
    let (number, unit) =
        if number >= 1024.0 && number % 512.0 == 0.0 { (number / 1024.0, "GiB") } else { (number, "MiB") };
    Some(json!(format!("{number}{unit}")))
}

fn volumes(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let container = app.get_mut("container")?.as_object_mut()?;
    let Value::Array(listed) = container.shift_remove("volumes")? else { return None };
    if container.is_empty() {
        app.shift_remove("container");
    }
    let kept = |it: &Value| it["persistent"]["size"].as_u64().is_some_and(|_| it["containerPath"].is_string());
    let mut volumes = Fields::new();
    for it in listed.iter().filter(|it| !kept(it)) {
        let path = it["containerPath"].as_str()?;
        let host = it["hostPath"].as_str();
        let directory = listed.iter().find(|it| kept(it) && it["containerPath"].as_str() == host);
        let external = it["external"]["name"].as_str().or(it["secret"].as_str());
        let last = path.rsplit('/').find(|it| !it.is_empty()).unwrap_or("root");
        let shared = it["shared"]["name"].as_str();
        let name = directory.and(host).or(external).or(shared).unwrap_or(last).to_owned();
        let mut volume = Fields::from_iter([("path".to_owned(), json!(path))]);
        match (directory, host) {
            (Some(directory), _) => drop(volume.insert("size".to_owned(), size(&directory["persistent"]["size"])?)),
            (None, Some(host)) => drop(volume.insert("from".to_owned(), json!(host))),
            _ if shared.is_some() => drop(volume.insert("app".to_owned(), it["shared"]["app"].clone())),
            _ if it["secret"].is_string() => drop(volume.insert("secret".to_owned(), it["secret"].clone())),
            _ => drop(volume.insert("driver".to_owned(), it["external"]["options"]["dvdi/driver"].clone())),
        }
        if it["mode"] == "RO" {
            volume.insert("readOnly".to_owned(), json!(true));
        }
        // Add a number to duplicate names.
        let name = if volumes.contains_key(&name) { format!("{name}-{}", volumes.len() + 1) } else { name };
        if let Some(shared) = shared.filter(|shared| *shared != name) {
            volume.insert("volume".to_owned(), json!(shared));
        }
        volumes.insert(name, Value::Object(volume));
    }
    app.insert("volumes".to_owned(), Value::Object(volumes));
    Some(app)
}

fn health(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let Value::Array(checks) = app.shift_remove("healthChecks")? else { return None };
    let names: Vec<String> =
        app.get("ports").and_then(Value::as_object).into_iter().flatten().map(|it| it.0.clone()).collect();
    let checks: Option<Vec<Value>> = checks.iter().map(|it| check(it.as_object()?.clone(), &names)).collect();
    let mut checks = checks?;
    let health = if checks.len() == 1 { checks.remove(0) } else { Value::Array(checks) };
    app.insert("health".to_owned(), health);
    Some(app)
}

/// Writes the commands of health checks as lists if they run without a shell.
fn exec_health(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    wire::settings::remove(&mut app, &AppSettings::DECLARED.health_exec)?;
    declared::drop_empty_labels(&mut app);
    let checks = match app.get_mut("health")? {
        Value::Array(checks) => &mut checks[..],
        check => std::slice::from_mut(check),
    };
    for command in checks.iter_mut().filter_map(|it| it.get_mut("command")) {
        *command = json!(shlex::split(command.as_str()?)?);
    }
    Some(app)
}

fn check(mut check: Fields, ports: &[String]) -> Option<Value> {
    let port = match check.shift_remove("portIndex") {
        Some(index) => Some(json!(ports.get(index.as_u64()? as usize)?)),
        None => None,
    };
    let protocol = check.shift_remove("protocol");
    let protocol = protocol.as_ref().map_or(Some("HTTP"), Value::as_str)?;
    let mut short = Fields::new();
    match protocol {
        "HTTP" | "HTTPS" => {
            let path = check.shift_remove("path").unwrap_or(json!("/"));
            short.insert(protocol.to_lowercase(), path);
            short.extend(port.map(|it| ("port".to_owned(), it)));
        }
        "TCP" => drop(short.insert("tcp".to_owned(), port.unwrap_or(json!(true)))),
        "COMMAND" => drop(short.insert("command".to_owned(), check.shift_remove("command")?["value"].clone())),
        _ => return None,
    }
    let times = [
        ("intervalSeconds", "interval"),
        ("timeoutSeconds", "timeout"),
        ("gracePeriodSeconds", "grace"),
        ("delaySeconds", "delay"),
    ];
    for (from, to) in times {
        if let Some(it) = check.shift_remove(from) {
            short.insert(to.to_owned(), json!(time(it.as_u64()?)));
        }
    }
    short.extend(check.shift_remove("maxConsecutiveFailures").map(|it| ("maxFailures".to_owned(), it)));
    check.is_empty().then_some(Value::Object(short))
}

fn place(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let Value::Array(constraints) = app.shift_remove("constraints")? else { return None };
    let mut place = Fields::new();
    for it in &constraints {
        let words: Vec<&str> = it.as_array()?.iter().filter_map(Value::as_str).collect();
        let (name, value) = match words[..] {
            [field, "GROUP_BY"] => ("spread", json!([field])),
            [field, "UNIQUE"] => ("unique", json!([field])),
            [field, "CLUSTER"] => ("together", json!([field])),
            [field, "IS", value] => ("only", json!({ field: value })),
            [field, "MAX_PER", value] => ("max", json!({ field: value.parse::<u64>().ok()? })),
            [field, "LIKE", value] => ("only", json!({ field: value.split('|').collect::<Vec<_>>() })),
            [field, "UNLIKE", value] => ("not", json!({ field: value.split('|').collect::<Vec<_>>() })),
            _ => return None,
        };
        match (place.entry(name).or_insert(Value::Null), value) {
            (there @ Value::Null, value) => *there = value,
            (Value::Array(there), Value::Array(more)) => there.extend(more),
            (Value::Object(there), Value::Object(more)) => there.extend(more),
            _ => return None,
        }
    }
    // Unwrap single-element lists.
    let alone = |it: &mut Value| {
        if let Value::Array(items) = it
            && items.len() == 1
        {
            *it = items.remove(0);
        }
    };
    for it in place.values_mut() {
        alone(it);
        it.as_object_mut().into_iter().flat_map(|it| it.values_mut()).for_each(alone);
    }
    app.insert("place".to_owned(), Value::Object(place));
    Some(app)
}

fn update(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let mut update = Fields::new();
    let percent = |it: &Value| it.as_f64().map(|it| json!(format!("{}%", (it * 1e6).round() / 1e4)));
    if let Some(Value::Object(strategy)) = app.shift_remove("upgradeStrategy") {
        for (from, to) in [("minimumHealthCapacity", "minHealthy"), ("maximumOverCapacity", "maxExtra")] {
            if let Some(it) = strategy.get(from) {
                update.insert(to.to_owned(), percent(it)?);
            }
        }
    }
    app.insert("update".to_owned(), Value::Object(update.clone()));
    (!update.is_empty()).then_some(app)
}

fn restart(app: &Fields) -> Option<Fields> {
    let mut app = app.clone();
    let mut restart = Fields::new();
    let (first, last) = (app.shift_remove("backoffSeconds"), app.shift_remove("maxLaunchDelaySeconds"));
    if first.is_some() || last.is_some() {
        let first = time(first.map_or(Some(1), |it| it.as_u64())?);
        let last = last.map(|it| it.as_u64().map(time)).map_or(Some(None), |it| it.map(Some))?;
        let backoff = last.map_or(first.clone(), |last| format!("{first}..{last}"));
        restart.insert("backoff".to_owned(), json!(backoff));
    }
    restart.extend(app.shift_remove("backoffFactor").map(|it| ("factor".to_owned(), it)));
    app.insert("restart".to_owned(), Value::Object(restart.clone()));
    (!restart.is_empty()).then_some(app)
}

/// Formats an app file as YAML, with small values inside an app in flow style.
pub fn to_yaml(file: &Value) -> String {
    // JSON is valid YAML, so it works as a fallback.
    serde_saphyr::to_string(&YamlValue(file, 0)).unwrap_or_else(|_| format!("{file}\n"))
}

/// Longer collections use block style.
const LINE_MAX: usize = 76;

/// Block style is always used down to this depth: the file, `apps` and each app.
const BLOCK_STYLE_DEPTH: u32 = 2;

/// A value and its nesting depth.
struct YamlValue<'a>(&'a Value, u32);

impl Serialize for YamlValue<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(value, depth) = *self;
        let is_flat = |it: &Value| !it.is_object() && !it.is_array();
        let is_short = depth > BLOCK_STYLE_DEPTH && value.to_string().len() <= LINE_MAX;
        match value {
            Value::Object(fields) if is_short && !fields.is_empty() && fields.values().all(is_flat) => {
                FlowMap(value).serialize(serializer)
            }
            Value::Array(items) if is_short && !items.is_empty() && items.iter().all(is_flat) => {
                FlowSeq(value).serialize(serializer)
            }
            Value::Object(fields) => {
                let mut map = serializer.serialize_map(Some(fields.len()))?;
                fields.iter().try_for_each(|(name, it)| map.serialize_entry(name, &YamlValue(it, depth + 1)))?;
                map.end()
            }
            Value::Array(items) => {
                let mut list = serializer.serialize_seq(Some(items.len()))?;
                items.iter().try_for_each(|it| list.serialize_element(&YamlValue(it, depth + 1)))?;
                list.end()
            }
            other => other.serialize(serializer),
        }
    }
}

/// Builds an app file from exported apps. If they share a group, it becomes the project.
pub fn build_app_file(apps: Vec<(String, Fields)>) -> Value {
    build_app_file_as(apps, Version::V2)
}

/// Like [`build_app_file`], for any version. A file of version 1 has no `version` key.
pub fn build_app_file_as(apps: Vec<(String, Fields)>, version: Version) -> Value {
    let group = |id: &str| id.rsplit_once('/').map(|it| it.0.to_owned()).unwrap_or_default();
    let first = apps.first().map(|it| group(&it.0)).unwrap_or_default();
    let is_project = !first.is_empty() && apps.iter().all(|it| group(&it.0) == first);
    let named = apps.into_iter().map(|(id, mut app)| {
        app.shift_remove("id");
        let name = if is_project { id[first.len() + 1..].to_owned() } else { id };
        (name, Value::Object(app))
    });
    let apps: Fields = named.collect();
    let mut file = if version == Version::V1 { json!({}) } else { json!({ "version": 2 }) };
    if is_project {
        file["project"] = first.trim_start_matches('/').into();
    }
    file["apps"] = apps.into();
    file
}
