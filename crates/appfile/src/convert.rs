//! The CLI's conversions, for a server that performs them for the web UI.
//!
//! The input comes from API clients, so these functions read no files or environment variables, and have lower limits
//! than the CLI.

mod limits;

use crate::compose::{self, ImportContext, KeyOutcome};
use crate::{App, Diagnostic, Node, Overrides, Position, Templates, build_app_file, promotion};
use serde_json::{Map, Value};
use std::io;
use std::path::Path;
use std::time::Duration;
use wire::definition;
use wire::v3::{
    AppFileRequest, CommandRequest, ComposeRequest, Expansion, FileDiagnostic, GeneratedAppFile, PromotionRequest,
    SingleDefinition,
};

/// The most errors, and the most warnings, in a response.
const MAX_REPORTED: usize = 100;

/// The assumed name of a Compose file.
const COMPOSE_FILE: &str = "compose.yaml";
/// The assumed directory of a Compose file, which names the project and anchors relative host paths.
const COMPOSE_DIRECTORY: &str = "/srv/app";

/// Reads an app file as `ekiden deploy` does. An app with `build` is an error.
pub fn app_file(request: &AppFileRequest) -> Expansion {
    let AppFileRequest { text, environment, lenient } = request;
    let root = match limits::parse(text, environment.as_deref()) {
        Ok(root) => root,
        Err(fault) => return Expansion { errors: report(&[fault]), ..Expansion::default() },
    };
    let (apps, mut faults) = crate::read(text, &Overrides { environment: environment.clone(), ..Overrides::default() });
    faults.extend(apps.iter().filter_map(|it| it.build.as_ref()).map(|it| {
        Diagnostic::new(it.at, "only the CLI can build images").hint("set `image` instead, or run `ekiden deploy`")
    }));
    // A short form that failed to expand would also fail validation, with a less useful message.
    if faults.iter().all(|it| it.is_ignorable) {
        faults.extend(apps.iter().flat_map(crate::check));
    }
    let (mut warnings, errors): (Vec<_>, Vec<_>) = faults.into_iter().partition(|it| it.is_ignorable && *lenient);
    warnings.extend(apps.iter().flat_map(|it| it.warnings.clone()));
    let expansion = if errors.is_empty() { expansion(&apps, environment.as_deref()) } else { Expansion::default() };
    Expansion {
        environments: environments(&root),
        errors: report(&crate::in_file_terms(text, &errors)),
        warnings: report(&crate::in_file_terms(text, &warnings)),
        ..expansion
    }
}

/// Reads a release as `ekiden release promote` does.
pub fn release(request: &PromotionRequest) -> Expansion {
    let environment = Some(request.environment.as_str());
    let root = match limits::parse(&request.content.file, environment) {
        Ok(root) => root,
        Err(fault) => return Expansion { errors: report(&[fault]), ..Expansion::default() },
    };
    let failure = |message| Expansion {
        errors: vec![FileDiagnostic { message, ..FileDiagnostic::default() }],
        ..Expansion::default()
    };
    let expansion = match promotion::apps(&request.content, environment, Templates::default()) {
        Ok(apps) => match apps.iter().find(|app| app.build.is_some()) {
            Some(app) => failure(format!("{} has `build`, but {}", app.id, promotion::MISSING_IMAGE)),
            None => expansion(&apps, environment),
        },
        Err(error) => failure(error.to_string()),
    };
    Expansion { environments: environments(&root), ..expansion }
}

/// Writes a definition as `ekiden convert` does. One that is invalid or very large keeps Marathon's fields, which app
/// files also accept.
pub fn definition(request: &SingleDefinition) -> GeneratedAppFile {
    let mut app = request.app.clone();
    app.retain(|name, _| !definition::READ_ONLY_FIELDS.contains(&name.as_str()));
    let short = limits::can_shorten(&app).then(|| crate::export(&app).ok()).flatten();
    let id = short.as_ref().and_then(|it| it.get("id")?.as_str()).map(str::to_owned);
    let file = id.zip(short).map_or(Value::Object(app), |named| build_app_file(vec![named]));
    GeneratedAppFile { text: Some(crate::to_yaml(&file)), ..GeneratedAppFile::default() }
}

/// Imports a Compose file as `ekiden init --from` does in an empty directory, with no variables set.
pub fn compose(request: &ComposeRequest) -> GeneratedAppFile {
    let context = ImportContext {
        file: COMPOSE_FILE,
        dir: Path::new(COMPOSE_DIRECTORY),
        output_dir: Path::new(COMPOSE_DIRECTORY),
        name: None,
        profiles: &[],
        env_files: &[],
        secret_names: &[],
        plain_names: &[],
        import_command: "ekiden secret import --from compose.yaml",
        var: &|_| None,
        read: &|_| Err(io::ErrorKind::NotFound.into()),
        read_tree: &|_| Err(io::Error::other("only the CLI can read the project's files; run `ekiden init --from`")),
    };
    let import = match compose::import(&request.text, &context) {
        Ok(import) => import,
        Err(faults) => return GeneratedAppFile { errors: report(&faults), ..GeneratedAppFile::default() },
    };
    let blockers = import.blockers();
    if !blockers.is_empty() {
        return GeneratedAppFile { errors: report(&blockers), ..GeneratedAppFile::default() };
    }
    let remarks = import.remarks.iter().filter_map(|it| match it.outcome {
        KeyOutcome::Imported | KeyOutcome::Blocked => None,
        KeyOutcome::Differs => Some(Diagnostic::new(it.at, format!("{}: {}", it.key, it.message))),
        KeyOutcome::Skipped => Some(Diagnostic::new(it.at, format!("{} was skipped: {}", it.key, it.message))),
    });
    let warnings: Vec<_> =
        import.warnings.iter().map(|it| Diagnostic::new(Position::default(), it)).chain(remarks).collect();
    GeneratedAppFile {
        secrets: import.secrets.iter().map(|it| format!("/{}/{}", import.project, it.name)).collect(),
        text: Some(import.text),
        errors: Vec::new(),
        warnings: report(&warnings),
    }
}

/// Returns the job that `ekiden run APP -- COMMAND` deploys, with the app's ID.
///
/// # Errors
///
/// Fails with a message if the command or the definition is invalid.
pub fn command(request: &CommandRequest) -> Result<SingleDefinition, String> {
    if request.command.is_empty() {
        return Err("the command is empty".to_owned());
    }
    let mut app = request.app.clone();
    app.retain(|name, _| !definition::READ_ONLY_FIELDS.contains(&name.as_str()));
    definition::check(&app).map_err(|_| "the app's definition is invalid")?;
    let timeout = Duration::from_secs(request.timeout_seconds.into());
    match crate::one_off_job(&Value::Object(app), &request.command, timeout)? {
        Value::Object(app) => Ok(SingleDefinition { app }),
        _ => Err("the app's definition is not an object".to_owned()),
    }
}

fn expansion(apps: &[App], environment: Option<&str>) -> Expansion {
    let written: Vec<Value> = apps.iter().map(|it| it.definition.to_json()).collect();
    let definitions = written.iter().filter_map(with_defaults).collect();
    let mut request = Map::from_iter([("apps".to_owned(), written.into())]);
    request.extend(environment.map(|it| ("environment".to_owned(), it.into())));
    Expansion { request: Some(request), definitions, ..Expansion::default() }
}

/// Returns a valid definition with its default values filled in.
fn with_defaults(written: &Value) -> Option<Map<String, Value>> {
    let (app, _) = definition::check(written.as_object()?).ok()?;
    let Ok(Value::Object(mut app)) = serde_json::to_value(app) else { return None };
    app.shift_remove("version");
    Some(app)
}

fn environments(root: &Node) -> Vec<String> {
    root.get("environments").and_then(Node::fields).unwrap_or_default().iter().map(|it| it.name.clone()).collect()
}

fn report(faults: &[Diagnostic]) -> Vec<FileDiagnostic> {
    let convert = |it: &Diagnostic| {
        let Position { line, column, length } = it.at;
        let message = it.hint.as_ref().map_or_else(|| it.message.clone(), |hint| format!("{}; {hint}", it.message));
        FileDiagnostic { line, column, length, message }
    };
    faults.iter().take(MAX_REPORTED).map(convert).collect()
}

#[cfg(test)]
mod tests;
