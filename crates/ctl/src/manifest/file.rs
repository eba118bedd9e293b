//! Files that users write: apps, with short forms or without; and what groups, pods and changes say in Marathon's words.
//!
//! Whatever is wrong with one is shown where it stands, also what only the server finds.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::appfile::{self, App, Fault, Node, Wish};
use crate::output::table::Tone;
use crate::text::input;
use clap::Args;
use serde_json::Value;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// What a directory's own app file is called.
pub(crate) const NAMES: [&str; 3] = ["ekiden.yaml", "ekiden.yml", "ekiden.json"];

/// How an app file is to be read.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Reading {
    /// The environment whose differences count, of those in the file
    #[arg(long, value_name = "NAME")]
    pub(crate) env: Option<String>,
    /// Another image than the file has, as `web=registry/web:2`; without a name where there is one app. May be given more
    /// than once
    #[arg(long = "image", value_name = "[APP=]IMAGE")]
    pub(crate) images: Vec<String>,
    #[command(flatten)]
    pub(crate) care: Care,
}

/// What becomes of fields that have no effect.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Care {
    /// Only warn of fields that have no effect, such as mistyped ones
    #[arg(long)]
    pub(crate) lenient: bool,
    /// Accepted for compatibility: it is so unless --lenient is given
    #[arg(long, hide = true, conflicts_with = "lenient")]
    strict: bool,
}

impl Care {
    /// Has the server refuse what has no effect, unless that is put up with.
    pub(crate) fn ask(&self, request: Request) -> Request {
        request.with_flag("strict", !self.lenient)
    }
}

impl Reading {
    fn wish(&self) -> Wish {
        // An image has a `=` in no place.
        let image = |it: &String| match it.split_once('=') {
            Some((app, image)) => (Some(app.to_owned()), image.to_owned()),
            None => (None, it.clone()),
        };
        Wish { environment: self.env.clone(), images: self.images.iter().map(image).collect() }
    }
}

/// The text of a file, and what it says.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The file, as people know it.
    pub(crate) file: String,
    text: String,
    content: Content,
}

#[derive(Clone, Debug)]
enum Content {
    Apps(Vec<App>),
    /// One object, in Marathon's words.
    Object(Node),
}

impl Source {
    /// Its apps, with their ids.
    pub(crate) fn apps(&self) -> &[App] {
        if let Content::Apps(apps) = &self.content { apps } else { &[] }
    }

    /// Its one object, in JSON.
    pub(crate) fn body(&self) -> String {
        self.json().to_string()
    }

    /// As it is written.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// What it says in JSON: the one object, the one app, or a list of apps.
    pub(crate) fn json(&self) -> Value {
        match &self.content {
            Content::Object(it) => it.to_json(),
            Content::Apps(apps) => match &apps[..] {
                [app] => app.definition.to_json(),
                apps => apps.iter().map(|it| it.definition.to_json()).collect(),
            },
        }
    }

    /// What a server says of a place, said of the place in the file. `path` is without the number of the app.
    fn fault(&self, app: usize, path: &str, error: &str) -> Fault {
        match &self.content {
            Content::Apps(apps) => apps[app.min(apps.len() - 1)].fault(path, error),
            Content::Object(it) => Fault::new(it.place_of(path), format!("{path}: {error}")),
        }
    }
}

/// The apps of a file, each with an id; `-` is stdin.
pub(crate) fn apps(session: &mut Session<'_>, file: &str, reading: &Reading) -> Result<Source> {
    let (file, text) = read(session, file)?;
    let (apps, faults) = appfile::read(&text, &reading.wish());
    let source = Source { file, text, content: Content::Apps(apps) };
    settle(session, &source, faults, reading.care.lenient)?;
    for warning in source.apps().iter().flat_map(|it| &it.warnings) {
        session.note_toned("warning: ", Tone::Busy, &warning.line(&source.file));
    }
    Ok(source)
}

/// The one object of a file, with an id or without.
pub(crate) fn object(session: &mut Session<'_>, file: &str) -> Result<Source> {
    let (file, text) = read(session, file)?;
    let root = appfile::parse(&text).map_err(|fault| appfile::refuse(&file, &text, &[fault]))?;
    if root.fields().is_none() {
        let fault = Fault::new(root.at, format!("a map of fields is expected; this is {}", root.kind()));
        return Err(appfile::refuse(&file, &text, &[fault]));
    }
    Ok(Source { file, text, content: Content::Object(root) })
}

/// The one object with what to change, of a file or of stdin; but nobody is waited for to type it.
pub(crate) fn changes(session: &mut Session<'_>, file: Option<&str>) -> Result<Source> {
    if file.is_none() && session.has_person() {
        let err = Error::new(Kind::Usage, "nothing to change was given");
        return Err(err.hint("write key=value, name a --file, or pipe JSON to stdin"));
    }
    object(session, file.unwrap_or("-"))
}

/// The app file of the directory, where none is named.
pub(crate) fn own(session: &Session<'_>) -> Result<String> {
    let found = NAMES.into_iter().find(|it| session.path(it).exists());
    found.map(str::to_owned).ok_or_else(|| {
        let err = Error::new(Kind::Usage, format!("no file is named, and there is no {} here", NAMES[0]));
        err.hint("`ekiden init` writes one")
    })
}

/// Goes on without what has no effect, where that is wanted; refuses everything else that is wrong.
pub(crate) fn settle(session: &mut Session<'_>, source: &Source, faults: Vec<Fault>, lenient: bool) -> Result<()> {
    let (void, wrong): (Vec<_>, Vec<_>) = faults.into_iter().partition(|it| it.is_void && lenient);
    for it in void {
        session.note_toned("warning: ", Tone::Busy, &it.line(&source.file));
    }
    if wrong.is_empty() {
        return Ok(());
    }
    let err = appfile::refuse(&source.file, &source.text, &wrong);
    let is_void = wrong.iter().all(|it| it.is_void);
    Err(if is_void { err.hint("`--lenient` goes on without what has no effect") } else { err })
}

/// Says of a refusal of content where in these files it stands, of which the request had the apps one after another.
pub(crate) fn blame(err: Error, sources: &[Source]) -> Error {
    let [first, ..] = sources else { return err };
    if err.kind != Kind::Invalid || err.violations.is_empty() {
        return err;
    }
    let mut faults: Vec<Vec<Fault>> = vec![Vec::new(); sources.len()];
    for (path, error) in &err.violations {
        // `(1)/cpus` is about the second app of all.
        let (mut app, path) = match path.strip_prefix('(').and_then(|it| it.split_once(')')) {
            Some((n, rest)) => (n.parse().unwrap_or(0), rest),
            None => (0, &**path),
        };
        let mut which = 0;
        while which + 1 < sources.len() && app >= sources[which].apps().len() {
            app -= sources[which].apps().len();
            which += 1;
        }
        faults[which].push(sources[which].fault(app, path, error));
    }
    let all: Vec<_> = sources.iter().zip(&faults).filter(|it| !it.1.is_empty()).collect();
    match &all[..] {
        [(source, faults)] => appfile::refuse(&source.file, &source.text, faults),
        [] => appfile::refuse(&first.file, &first.text, &[]),
        _ => {
            let names: Vec<_> = all.iter().map(|it| it.0.file.as_str()).collect();
            let err = Error::new(Kind::Invalid, format!("something is wrong in {}", names.join(", ")));
            all.iter().fold(err, |err, (source, faults)| {
                let told = appfile::refuse(&source.file, &source.text, faults);
                let head = format!("{}: {}", told.at.as_deref().unwrap_or(&source.file), told.what);
                told.details.iter().fold(err.detail(head), Error::detail)
            })
        }
    }
}

/// Writes a file for whoever made it alone: environments hold secrets.
pub(crate) fn write(path: &Path, text: &str) -> Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let written = options.open(path).and_then(|mut it| it.write_all(text.as_bytes()));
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

/// The error for a file that is missing, unreadable or too large.
pub(crate) fn unreadable(name: &str, err: &io::Error) -> Error {
    let kind = if err.kind() == io::ErrorKind::FileTooLarge { Kind::Invalid } else { Kind::NotFound };
    Error::new(kind, format!("cannot read {name}: {err}"))
}

/// The file as people know it, and its text.
fn read(session: &mut Session<'_>, file: &str) -> Result<(String, String)> {
    let shown = if file == "-" { "stdin" } else { file }.to_owned();
    let text = read_text(session, file)?;
    if text.trim().is_empty() {
        let hint = "an app is expected, in YAML or JSON: `ekiden init` writes one";
        return Err(Error::new(Kind::Invalid, format!("{shown} is empty")).hint(hint));
    }
    Ok((shown, text))
}
