//! Reads the user's files: app files, and Marathon definitions of groups, pods and updates.
//!
//! Errors point to their position in the file, including errors that only the server detects.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::{mounted_files, service_templates};
use crate::output::table::Tone;
use crate::text::input;
use appfile::{App, BuildSources, Declaration, Diagnostic, Node, Overrides, Templates};
use clap::Args;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::path::Path;
use wire::definition::ReleaseCommand;

/// The default app file names.
pub(crate) const DEFAULT_NAMES: [&str; 3] = ["ekiden.yaml", "ekiden.yml", "ekiden.json"];

/// Options for reading an app file.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct AppFileOptions {
    /// Apply the overrides of this environment from the file
    #[arg(long, value_name = "NAME")]
    pub(crate) env: Option<String>,
    /// Override an app's image, such as `web=registry/web:2`; the app name is optional if there is only one app;
    /// repeatable
    #[arg(long = "image", value_name = "[APP=]IMAGE")]
    pub(crate) images: Vec<String>,
    #[command(flatten)]
    pub(crate) care: Strictness,
    /// The directory that is applied, if the file is part of one.
    #[arg(skip)]
    pub(crate) root: Option<std::path::PathBuf>,
    /// Leaves each `source` in `files` as it is written, instead of reading it.
    #[arg(skip)]
    pub(crate) keeps_sources: bool,
}

/// How to treat fields that have no effect.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Strictness {
    /// Warn instead of failing on fields that have no effect, such as misspelled ones
    #[arg(long)]
    pub(crate) lenient: bool,
    /// Accepted for compatibility; strict is the default
    #[arg(long, hide = true, conflicts_with = "lenient")]
    strict: bool,
}

impl Strictness {
    /// Asks the server to reject fields that have no effect, unless `--lenient` is set.
    pub(crate) fn apply_to(&self, request: Request) -> Request {
        request.with_flag("strict", !self.lenient)
    }
}

impl AppFileOptions {
    fn overrides(&self, templates: Templates) -> Overrides {
        // An image reference never contains `=`.
        let image = |it: &String| match it.split_once('=') {
            Some((app, image)) => (Some(app.to_owned()), image.to_owned()),
            None => (None, it.clone()),
        };
        Overrides { environment: self.env.clone(), images: self.images.iter().map(image).collect(), templates }
    }
}

/// A file's text and parsed content.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The file name for messages.
    pub(crate) file: String,
    text: String,
    content: Content,
}

#[derive(Clone, Debug)]
enum Content {
    Apps(Vec<App>),
    /// A single Marathon object.
    Object(Node),
}

impl Source {
    pub(crate) fn apps(&self) -> &[App] {
        if let Content::Apps(apps) = &self.content { apps } else { &[] }
    }

    /// Returns the content as a JSON request body.
    pub(crate) fn body(&self) -> String {
        self.json().to_string()
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the content as JSON: an object, an app or a list of apps.
    pub(crate) fn json(&self) -> Value {
        match &self.content {
            Content::Object(it) => it.to_json(),
            Content::Apps(apps) => match &apps[..] {
                [app] => app.definition.to_json(),
                apps => apps.iter().map(|it| it.definition.to_json()).collect(),
            },
        }
    }

    /// Maps a server error to its position in the file. `path` excludes the app's index.
    fn diagnostic_at(&self, app: usize, path: &str, error: &str) -> Diagnostic {
        match &self.content {
            Content::Apps(apps) => apps[app.min(apps.len() - 1)].diagnostic_at(path, error),
            Content::Object(it) => Diagnostic::new(it.position_of(path), format!("{path}: {error}")),
        }
    }
}

/// Reads the apps in a file. `-` is stdin.
pub(crate) fn apps(session: &mut Session<'_>, file: &str, reading: &AppFileOptions) -> Result<Source> {
    let templates = service_templates::load_within(
        session,
        reading.root.as_deref(),
        session.path(file).parent().unwrap_or(Path::new("/")),
    )?;
    let (file, text) = read(session, file)?;
    let (mut apps, mut faults) = appfile::read(&text, &reading.overrides(templates));
    if !reading.keeps_sources {
        faults.extend(appfile::files::resolve(&mut apps, &mut mounted_files::reader(session, &file)));
    }
    let source = Source { file, text, content: Content::Apps(apps) };
    report_diagnostics(session, &source, faults, reading.care.lenient)?;
    for warning in source.apps().iter().flat_map(|it| &it.warnings) {
        session.note_toned("warning: ", Tone::Busy, &warning.line(&source.file));
    }
    Ok(source)
}

/// Leaves each service that several files use only in the file with its most detailed declaration.
///
/// Fails if the declarations conflict.
pub(crate) fn share_services(sources: &mut [Source]) -> Result<()> {
    let mut declared: BTreeMap<String, Vec<(usize, Declaration)>> = BTreeMap::new();
    for (n, source) in sources.iter().enumerate() {
        for service in source.apps().iter().filter_map(|it| it.service.clone()) {
            declared.entry(service.id.clone()).or_default().push((n, service));
        }
    }
    for (id, all) in declared {
        let Some((owner, main)) = all.iter().rev().max_by_key(|it| it.1.detail()) else { continue };
        let place = format!("{}:{}", sources[*owner].file, main.at.line);
        for (n, other) in all.iter().filter(|it| it.0 != *owner) {
            let Source { file, text, content } = &mut sources[*n];
            if let Some(fault) = other.conflict_with(main, &place) {
                return Err(Error::in_file(file, text, &[fault]));
            }
            if let Content::Apps(apps) = content {
                apps.retain(|it| it.id != id);
            }
        }
    }
    Ok(())
}

/// Labels the apps that are built from the same directory, whichever files define them.
pub(crate) fn label_build_sources(session: &Session<'_>, sources: &mut [Source]) {
    let mut by_context = BuildSources::default();
    for Source { file, content, .. } in sources {
        let Content::Apps(apps) = content else { continue };
        let dir = session.path(".").join(Path::new(file).parent().unwrap_or(Path::new("")));
        by_context.add(apps, |context| dir.join(context).canonicalize().unwrap_or_else(|_| dir.join(context)));
    }
    by_context.label();
}

/// Reads a file that contains a single object, with or without an ID.
pub(crate) fn object(session: &mut Session<'_>, file: &str) -> Result<Source> {
    let (file, text) = read(session, file)?;
    let root = appfile::parse(&text).map_err(|fault| Error::in_file(&file, &text, &[fault]))?;
    if root.fields().is_none() {
        let fault = Diagnostic::new(root.at, format!("expected a map of fields, got {}", root.kind()));
        return Err(Error::in_file(&file, &text, &[fault]));
    }
    Ok(Source { file, text, content: Content::Object(root) })
}

/// Reads an update from a file or stdin. Fails instead of waiting for input from a terminal.
pub(crate) fn changes(session: &mut Session<'_>, file: Option<&str>) -> Result<Source> {
    if file.is_none() && session.is_interactive() {
        let err = Error::new(Kind::Usage, "no changes given");
        return Err(err.hint("pass key=value or --file, or pipe JSON to stdin"));
    }
    object(session, file.unwrap_or("-"))
}

/// Finds the default app file in the working directory.
pub(crate) fn default_app_file(session: &Session<'_>) -> Result<String> {
    let found = DEFAULT_NAMES.into_iter().find(|it| session.path(it).exists());
    found.map(str::to_owned).ok_or_else(|| {
        let err = Error::new(Kind::Usage, format!("no file given, and no {} in this directory", DEFAULT_NAMES[0]));
        err.hint("create one with `ekiden init`")
    })
}

/// Returns the apps that a file defines itself: no backing services and no release jobs.
pub(crate) fn own_apps(apps: &[App]) -> Vec<&App> {
    let is_release_job = |job: &App| {
        let owner = job.id.strip_suffix("-release").and_then(|id| apps.iter().find(|it| it.id == id));
        owner.is_some_and(|it| ReleaseCommand::of(&wire::settings::of(&it.definition.to_json())).is_some())
    };
    apps.iter().filter(|it| it.service.is_none() && !is_release_job(it)).collect()
}

/// Returns whether a file has a name such as `.env`, `.env.production` or `web.env`.
pub(crate) fn is_env_file(file: &str) -> bool {
    let name = file.rsplit(['/', '\\']).next().unwrap_or(file);
    let mut extensions = name.split('.').skip(1);
    extensions.clone().any(|it| it == "env") && !extensions.any(|it| matches!(it, "yaml" | "yml" | "json"))
}

/// Fails if there are errors. If `lenient`, fields that have no effect are only warnings.
pub(crate) fn report_diagnostics(
    session: &mut Session<'_>,
    source: &Source,
    faults: Vec<Diagnostic>,
    lenient: bool,
) -> Result<()> {
    let (void, wrong): (Vec<_>, Vec<_>) = faults.into_iter().partition(|it| it.is_ignorable && lenient);
    for it in void {
        session.note_toned("warning: ", Tone::Busy, &it.line(&source.file));
    }
    if wrong.is_empty() {
        return Ok(());
    }
    let err = Error::in_file(&source.file, &source.text, &wrong);
    // A field that has a suggestion was meant to have an effect, so ignoring it is no fix.
    let is_void = wrong.iter().all(|it| it.is_ignorable && it.hint.is_none());
    Err(if is_void { err.hint("use `--lenient` to ignore fields that have no effect") } else { err })
}

/// Maps a server's validation errors to positions in `sources`, whose apps were sent in order.
pub(crate) fn locate_errors(err: Error, sources: &[Source]) -> Error {
    let [first, ..] = sources else { return err };
    if err.kind != Kind::Invalid || err.violations.is_empty() {
        return err;
    }
    let mut faults: Vec<Vec<Diagnostic>> = vec![Vec::new(); sources.len()];
    for (path, error) in &err.violations {
        // `(1)/cpus` refers to the second app overall.
        let (mut app, path) = match path.strip_prefix('(').and_then(|it| it.split_once(')')) {
            Some((n, rest)) => (n.parse().unwrap_or(0), rest),
            None => (0, &**path),
        };
        let mut which = 0;
        while which + 1 < sources.len() && app >= sources[which].apps().len() {
            app -= sources[which].apps().len();
            which += 1;
        }
        faults[which].push(sources[which].diagnostic_at(app, path, error));
    }
    let all: Vec<_> = sources.iter().zip(&faults).filter(|it| !it.1.is_empty()).collect();
    match &all[..] {
        [(source, faults)] => Error::in_file(&source.file, &source.text, faults),
        [] => Error::in_file(&first.file, &first.text, &[]),
        _ => {
            let names: Vec<_> = all.iter().map(|it| it.0.file.as_str()).collect();
            let err = Error::new(Kind::Invalid, format!("errors in {}", names.join(", ")));
            all.iter().fold(err, |err, (source, faults)| {
                let reported = Error::in_file(&source.file, &source.text, faults);
                let head = format!("{}: {}", reported.at.as_deref().unwrap_or(&source.file), reported.message);
                reported.details.iter().fold(err.detail(head), Error::detail)
            })
        }
    }
}

/// Writes a file that only its owner can read, because environment variables may hold secrets.
pub(crate) fn write(path: &Path, text: &str) -> Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    let written = crate::platform::open_private(&mut options, path).and_then(|mut it| it.write_all(text.as_bytes()));
    written.map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", path.display())))
}

/// Reads a text file in any supported encoding; `-` is stdin.
fn read_text(session: &mut Session<'_>, file: &str) -> Result<String> {
    if file == "-" { decode("stdin", input::read(session.take_stdin())) } else { read_file(session, file) }
}

/// Reads a text file from disk in any supported encoding.
pub(crate) fn read_file(session: &Session<'_>, file: &str) -> Result<String> {
    decode(file, File::open(session.path(file)).and_then(input::read))
}

fn decode(name: &str, bytes: io::Result<Vec<u8>>) -> Result<String> {
    let decoded = input::decode(&bytes.map_err(|err| unreadable(name, &err))?);
    let Some(line) = decoded.invalid_line else { return Ok(decoded.text) };
    let err = Error::new(Kind::Invalid, format!("{name} is not UTF-8 text")).at(format!("{name}:{line}"));
    Err(err.hint("save the file with the UTF-8 encoding"))
}

/// Returns the error for a file that is missing, unreadable or too large.
pub(crate) fn unreadable(name: &str, err: &io::Error) -> Error {
    let kind = if err.kind() == io::ErrorKind::FileTooLarge { Kind::Invalid } else { Kind::NotFound };
    Error::new(kind, format!("cannot read {name}: {err}"))
}

/// Returns the file's display name and text.
fn read(session: &mut Session<'_>, file: &str) -> Result<(String, String)> {
    let shown = if file == "-" { "stdin" } else { file }.to_owned();
    let text = read_text(session, file)?;
    if text.trim().is_empty() {
        let hint = "expected an app in YAML or JSON; create one with `ekiden init`";
        return Err(Error::new(Kind::Invalid, format!("{shown} is empty")).hint(hint));
    }
    Ok((shown, text))
}
