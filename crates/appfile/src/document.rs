//! Extracts the apps from each supported file layout.

use super::build::{self, Build};
use super::diagnostic::Diagnostic;
use super::expand::{expand, unsupported_field};
use super::names;
use super::ports::{unpublished, unreachable_udp};
use super::release::release;
use super::secrets;
use super::services::{self, Declaration, Services, Templates};
use super::tree::{Data, Field, Node, Position};
use super::version::Version;
use crate::text;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use wire::definition::{READ_ONLY_FIELDS, nearest};

/// An app from a file, as a Marathon definition.
#[derive(Clone, Debug)]
pub struct App {
    /// The app ID, with a leading slash.
    pub id: String,
    /// The version of its file.
    pub version: Version,
    /// The definition, with source positions.
    pub definition: Node,
    /// Valid settings that probably do not do what the user expects.
    pub warnings: Vec<Diagnostic>,
    /// How to build the image. If set, the definition's image is not final.
    pub build: Option<Build>,
    /// The context directory of its `build`, even if an override has replaced the build with an image.
    pub(super) source: Option<PathBuf>,
    /// The entry of `use` that created the app, if it is a backing service.
    pub service: Option<Declaration>,
}

/// Overrides to apply when reading a file.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// The environment to apply.
    pub environment: Option<String>,
    /// Image overrides by app name or ID. The name is optional if the file has one app.
    pub images: Vec<(Option<String>, String)>,
    /// The types that `use` can name.
    pub templates: Templates,
}

/// Returns the apps in a file, and collects the errors that need no server-side rules.
pub(super) fn apps(root: Node, requested: &Overrides, faults: &mut Vec<Diagnostic>) -> Vec<App> {
    let version = Version::of(&root, faults);
    let named = named_apps(root, requested, faults);
    let mut apps: Vec<App> = Vec::new();
    let mut ids = BTreeSet::new();
    let mut releases = Vec::new();
    let mut services = Services::new(&requested.templates);
    for (group, name, mut app) in named {
        let Data::Map(fields) = &mut app.data else {
            let what = format!("an app must be a map, but this is {}", app.kind());
            faults.push(Diagnostic::new(app.at, what).hint(APP_EXAMPLE));
            continue;
        };
        // Drop the status fields that the API returns with a definition.
        fields.retain(|it| !READ_ONLY_FIELDS.contains(&it.name.as_str()));
        let release = fields.iter().position(|it| it.name == "release").map(|it| fields.remove(it));
        let Some(id) = id(&app, &group, name.as_ref()) else {
            faults.push(Diagnostic::new(app.at, "the app has no id").hint(APP_EXAMPLE));
            continue;
        };
        if !ids.insert(id.clone()) {
            faults.push(Diagnostic::new(app.at, format!("{id} is defined twice")));
            continue;
        }
        services.connect(&mut app, &id, &group, version, faults);
        let build = build::take(&mut app, &id, faults);
        let mut warnings = if version == Version::V1 { unpublished(&app) } else { Vec::new() };
        secrets::check_declarations(&app, faults);
        (if version == Version::V1 { &mut warnings } else { &mut *faults }).extend(secrets::undeclared(&app));
        version.add_defaults(&mut app);
        warnings.extend(unreachable_udp(&app));
        let mut definition = expand(app, faults);
        set_id(&mut definition, &id);
        releases.extend(release.filter(|it| !it.node.is_null()).map(|it| (apps.len(), it)));
        apps.push(App { id, version, definition, warnings, build, source: None, service: None });
    }
    share_builds(&mut apps);
    for app in &mut apps {
        app.source = app.build.as_ref().map(|build| build.recipe.context.clone());
    }
    for (service, app) in services.apps(faults) {
        let id = service.id.clone();
        if !ids.insert(id.clone()) {
            let fault = Diagnostic::new(service.at, format!("{id} is defined twice: `use` also creates it"));
            faults.push(fault.hint("rename the app or the service"));
            continue;
        }
        let mut definition = expand(app, faults);
        set_id(&mut definition, &id);
        let (warnings, service) = (Vec::new(), Some(service));
        apps.push(App { id, version, definition, warnings, build: None, source: None, service });
    }
    for (app, image) in &requested.images {
        choose_image(&mut apps, app.as_deref(), image, faults);
    }
    for (n, field) in releases {
        let id = format!("{}-release", apps[n].id);
        if !ids.insert(id.clone()) {
            faults.push(Diagnostic::new(field.at, format!("{id} is defined twice: `release` also creates it")));
            continue;
        }
        let mut definition = release(&mut apps[n].definition, &id, &field, faults);
        set_id(&mut definition, &id);
        let build = apps[n].build.clone().map(|it| Build { is_release_job: true, ..it });
        apps.push(App { id, version, definition, warnings: Vec::new(), build, source: None, service: None });
    }
    apps
}

/// Gives an app without `build` the build of another app with the same image, so that both run the new code.
fn share_builds(apps: &mut [App]) {
    let builds = apps.iter().filter_map(|it| it.build.clone());
    let by_image: BTreeMap<String, Build> = builds.filter_map(|it| Some((it.image.clone()?, it))).collect();
    for app in apps.iter_mut().filter(|it| it.build.is_none() && !by_image.is_empty()) {
        let image = app.definition.get("container").and_then(|it| it.get("docker")?.get("image")?.as_written());
        app.build = image.and_then(|it| by_image.get(it)).cloned();
    }
}

const APP_EXAMPLE: &str = "an app looks like { id: /demo/web, image: nginx, instances: 3 }";

/// Apps with their group and name, before short forms are expanded.
type NamedApps = Vec<(String, Option<Field>, Node)>;

fn named_apps(root: Node, requested: &Overrides, faults: &mut Vec<Diagnostic>) -> NamedApps {
    let alone = |app| vec![("/".to_owned(), None, app)];
    let fields = match root.data {
        Data::List(items) if items.is_empty() => {
            faults.push(Diagnostic::new(root.at, "the list of apps is empty"));
            return NamedApps::new();
        }
        Data::List(items) => return items.into_iter().flat_map(alone).collect(),
        Data::Map(ref fields) => fields,
        _ => {
            faults.push(
                Diagnostic::new(root.at, format!("expected apps, but the file contains {}", root.kind()))
                    .hint(APP_EXAMPLE),
            );
            return NamedApps::new();
        }
    };
    let has = |name: &str| fields.iter().any(|it| it.name == name);
    match root.get("apps").or_else(|| root.get("app")).map(|it| &it.data) {
        Some(Data::List(_)) if has("id") || has("groups") => {
            let hint = "use `ekiden group update ID --file FILE` to apply a group definition";
            faults.push(Diagnostic::new(root.at, "this file defines a group, not apps").hint(hint));
            NamedApps::new()
        }
        None if has("services") && !has("id") && !has("project") => {
            let hint = "convert it with `ekiden init --from FILE`";
            faults.push(Diagnostic::new(root.at, "this looks like a Compose file").hint(hint));
            NamedApps::new()
        }
        // The responses of `GET /v2/apps` and `GET /v2/apps/{id}`.
        Some(Data::List(apps)) if !has("project") => apps.iter().cloned().flat_map(alone).collect(),
        Some(Data::Map(_)) if !has("apps") && fields.len() == 1 => {
            root.get("app").cloned().into_iter().flat_map(alone).collect()
        }
        _ if has("id") || !names::FILE.names().into_iter().any(|name| name != "version" && has(name)) => alone(root),
        _ => project(root, requested, faults),
    }
}

/// Returns the apps of an app file, with the defaults and the environment applied.
fn project(mut root: Node, requested: &Overrides, faults: &mut Vec<Diagnostic>) -> NamedApps {
    build::normalize_apps(&mut root, build::normalize);
    build::normalize_apps(&mut root, services::normalize);
    let at = root.at;
    let root = with_environment(root, requested, faults);
    let known = names::FILE.names();
    for field in root.fields().unwrap_or_default() {
        if !known.contains(&field.name.as_str()) && !field.name.starts_with("x-") && field.name != "$schema" {
            faults.push(unsupported_field(field, &known));
        }
    }
    let group = match root.get("project") {
        None => "/".to_owned(),
        Some(project) => project.as_written().map_or_else(
            || {
                faults.push(Diagnostic::new(
                    project.at,
                    "`project` must be the name of the group that contains the apps",
                ));
                "/".to_owned()
            },
            text::app_id,
        ),
    };
    let defaults = root.get("defaults").cloned();
    let Some(apps) = root.get("apps") else {
        faults.push(Diagnostic::new(at, "the file defines no apps").hint("write `apps: { web: { image: nginx } }`"));
        return NamedApps::new();
    };
    let Some(fields) = apps.fields().filter(|it| !it.is_empty()) else {
        let what = format!("`apps` must be a map of apps by name, but is {}", apps.kind());
        faults.push(Diagnostic::new(apps.at, what).hint("write `apps: { web: { image: nginx } }`"));
        return NamedApps::new();
    };
    faults.extend(fields.iter().filter_map(|it| build::check_inherited(defaults.as_ref()?, it)));
    let app = |field: &Field| {
        let app = field.node.clone();
        let app = match &defaults {
            // The caller reports apps that are not maps.
            Some(defaults) if app.fields().is_some() => defaults.clone().merged(app),
            _ => app,
        };
        (group.clone(), Some(field.clone()), app)
    };
    // An environment can remove an app by setting it to null.
    fields.iter().filter(|it| !it.node.is_null()).map(app).collect()
}

fn with_environment(root: Node, requested: &Overrides, faults: &mut Vec<Diagnostic>) -> Node {
    let Some(name) = &requested.environment else { return root };
    let environments = root.get("environments").and_then(Node::fields).unwrap_or_default();
    if let Some(it) = environments.iter().find(|it| it.name == *name) {
        let over = it.node.clone();
        if let Some(version) = over.get("version") {
            let fault = Diagnostic::new(version.at, "an environment cannot have its own `version`");
            faults.push(fault.hint("set it at the top of the file").ignorable());
        }
        return if over.is_null() { root } else { root.merged(over) };
    }
    let known: Vec<&str> = environments.iter().map(|it| it.name.as_str()).collect();
    let fault = Diagnostic::new(
        root.get("environments").map_or(Position::default(), |it| it.at),
        format!("unknown environment `{name}`"),
    );
    faults.push(match (nearest(name, &known), &known[..]) {
        (Some(it), _) => fault.hint(format!("did you mean `{it}`?")),
        (None, []) => fault.hint("the file has no `environments`"),
        (None, known) => fault.hint(format!("available environments: {}", known.join(", "))),
    });
    root
}

/// Returns an app's `id`, which may be relative to the group, or else its name in the file.
fn id(app: &Node, group: &str, name: Option<&Field>) -> Option<String> {
    let own = app.get("id").and_then(Node::as_written).or_else(|| name.map(|it| it.name.as_str()))?;
    if own.trim_matches('/').is_empty() {
        return None;
    }
    let is_absolute = own.starts_with('/') || group == "/";
    Some(if is_absolute { text::app_id(own) } else { format!("{group}/{}", own.trim_matches('/')) })
}

fn set_id(definition: &mut Node, id: &str) {
    let Data::Map(fields) = &mut definition.data else { return };
    if let Some(field) = fields.iter_mut().find(|it| it.name == "id") {
        field.node = Node::text(field.node.at, id);
    } else {
        let at = definition.at;
        fields.insert(0, Field { name: "id".to_owned(), at, node: Node::text(at, id) });
    }
}

fn choose_image(apps: &mut [App], app: Option<&str>, image: &str, faults: &mut Vec<Diagnostic>) {
    let is_meant = |it: &App| match app {
        None => it.service.is_none(),
        Some(name) => it.id == text::app_id(name) || it.id.ends_with(&format!("/{}", name.trim_matches('/'))),
    };
    let found: Vec<usize> = (0..apps.len()).filter(|it| is_meant(&apps[*it])).collect();
    let names = || apps.iter().map(|it| it.id.as_str()).collect::<Vec<_>>().join(", ");
    let &[at] = &found[..] else {
        let what = match app {
            None => format!("the image {image} is ambiguous: the file has {} apps", found.len()),
            Some(name) if found.is_empty() => format!("no app named `{name}` for the image {image}"),
            Some(name) => format!("`{name}` matches {} apps", found.len()),
        };
        let hint = format!("write `--image APP={image}`; the apps are {}", names());
        faults.push(Diagnostic::new(Position::default(), what).hint(hint));
        return;
    };
    set_image(&mut apps[at], image);
}

/// Replaces an app's image, which then needs no build.
pub fn set_image(app: &mut App, image: &str) {
    app.build = None;
    let definition = std::mem::replace(&mut app.definition, Node::new(Position::default(), Data::Null));
    let place = definition.at;
    let docker = Node::map(place, [("image", Node::text(place, image))]);
    let over = Node::map(place, [("container", Node::map(place, [("docker", docker)]))]);
    app.definition = definition.merged(over);
}

/// Returns whether the file defines environments.
pub fn has_environments(text: &str) -> bool {
    super::parse(text).is_ok_and(|it| it.get("environments").is_some_and(|it| !it.is_null()))
}

/// Returns the file's project, after applying `environment`.
pub fn project_of(text: &str, environment: Option<&str>) -> Option<String> {
    let root = super::parse(text).ok()?;
    let requested = Overrides { environment: environment.map(str::to_owned), ..Overrides::default() };
    let root = with_environment(root, &requested, &mut Vec::new());
    root.get("project")?.as_written().map(str::to_owned)
}
