//! A folder of a template: made once, and later brought to what is newer.

use super::{Init, begin};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::template::{self, Change, Ci, LOCK, Lock, Template, Wish};
use crate::text;
use clap::{ArgGroup, Args};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// What the folder is made of.
#[derive(Clone, Debug, Default, Args)]
#[command(group = ArgGroup::new("made").args(["template", "update"]).multiple(true))]
pub(super) struct Folder {
    /// Fill a folder: program, Dockerfile, app file with a health check, CI recipe and a page about them
    #[arg(long, value_enum, conflicts_with_all = ["from", "image", "port", "health"])]
    template: Option<Template>,
    /// With --template: whose CI the recipe is for [default: github]
    #[arg(long, value_enum, requires = "made")]
    ci: Option<Ci>,
    /// Bring a folder of a template to what is newer in it
    #[arg(long, conflicts_with_all = ["from", "image", "port", "health"])]
    update: bool,
}

/// So many lines of each file are shown beforehand.
const SHOWN: usize = 4;

impl Folder {
    pub(super) const fn is_wanted(&self) -> bool {
        self.template.is_some() || self.update
    }

    pub(super) fn run(&self, init: &Init, session: &mut Session<'_>) -> Result<()> {
        let dir = init.id.as_deref().unwrap_or("");
        let path = session.path(dir);
        if self.update {
            return self.renew(init, session, &path);
        }
        let name = match &init.name {
            Some(name) if is_name(name) => name.clone(),
            Some(name) => {
                let err = Error::new(Kind::Usage, format!("`{name}` is no name of an app"));
                return Err(err.hint("small letters, digits and hyphens are: `--name hello`"));
            }
            None => begin::name_of(session, dir)?,
        };
        let wish = Wish { template: self.template.unwrap_or(Template::Backend), name, ci: self.ci.unwrap_or_default() };
        let mut files = render(&wish)?;
        files.insert(LOCK.to_owned(), lock(&wish, &files)?);
        if init.dry_run {
            return session.data(&shown(dir, &files));
        }
        let is_other = |(name, text): &(&String, &String)| read(&path, name).is_some_and(|it| it != **text);
        let there: Vec<&str> = files.iter().filter(is_other).map(|it| it.0.as_str()).collect();
        if !there.is_empty() && !init.force {
            let what = format!("{} there already, and nothing was written", list(&there));
            return Err(Error::new(Kind::Locked, what)
                .hint("`--force` writes over them; `--update` renews a folder of a template"));
        }
        for (name, text) in &files {
            put(&path, name, text)?;
        }
        let into = if dir.is_empty() { String::new() } else { format!("cd {} && ", text::shell_path(dir)) };
        let n = text::count(files.len(), "file");
        session.note(&format!("{n} written; README.md says what each is for. To run it:"));
        session.note(&format!("  {into}docker build --tag {0}:1 . && ekiden deploy --wait", wish.name));
        Ok(())
    }

    /// Brings a folder to what the templates of this release say, by what it was made as.
    fn renew(&self, init: &Init, session: &mut Session<'_>, path: &Path) -> Result<()> {
        let text = std::fs::read_to_string(path.join(LOCK)).map_err(|err| {
            Error::new(Kind::NotFound, format!("cannot read {LOCK}, which says what a folder was made of: {err}"))
                .hint("`ekiden init --template backend` makes a folder that can be updated")
        })?;
        let made: Lock = serde_json::from_str(&text)
            .map_err(|err| Error::new(Kind::Invalid, format!("{LOCK} is not understood: {err}")))?;
        let wish = Wish {
            template: self.template.unwrap_or(made.wish.template),
            name: init.name.clone().unwrap_or(made.wish.name),
            ci: self.ci.unwrap_or(made.wish.ci),
        };
        let newer = render(&wish)?;
        let changes = template::update(&made.files, &newer, |name| read(path, name));
        if changes.is_empty() {
            session.note("nothing in it is newer");
        }
        let mut conflicts = Vec::new();
        for (name, change) in &changes {
            let did = match change {
                Change::Write(_) => "is brought to what is newer",
                Change::Conflict(_) => "has lines that both sides have changed",
                Change::Remove => "is removed: the template has it no more",
                Change::Keep => "stays as it is, though the template has it otherwise",
            };
            session.note(&format!("{name}  {did}"));
            match change {
                _ if init.dry_run => {}
                Change::Write(text) => put(path, name, text)?,
                Change::Conflict(text) => {
                    put(path, name, text)?;
                    conflicts.push(name.as_str());
                }
                Change::Remove => std::fs::remove_file(path.join(name)).map_err(|err| cannot_write(name, &err))?,
                Change::Keep => {}
            }
        }
        if !init.dry_run {
            put(path, LOCK, &lock(&wish, &newer)?)?;
        }
        if conflicts.is_empty() {
            return Ok(());
        }
        let what = format!("{} to be decided by you: both sides have changed the same lines", list(&conflicts));
        Err(Error::new(Kind::Locked, what).hint("look for `<<<<<<<`: yours stand first, below `=======` what is newer"))
    }
}

/// It stands in addresses, in names of images and in YAML.
fn is_name(name: &str) -> bool {
    let is_in = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-';
    name.chars().all(is_in) && name.starts_with(|it: char| it.is_ascii_lowercase()) && !name.ends_with('-')
}

fn render(wish: &Wish) -> Result<BTreeMap<String, String>> {
    template::render(wish).map_err(|err| Error::new(Kind::Unexpected, format!("a template cannot be read: {err:#}")))
}

/// What the folder keeps of what it was made as.
fn lock(wish: &Wish, files: &BTreeMap<String, String>) -> Result<String> {
    let lock = Lock { wish: wish.clone(), release: env!("CARGO_PKG_VERSION").to_owned(), files: files.clone() };
    let text = serde_json::to_string_pretty(&lock).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
    Ok(text + "\n")
}

/// The tree, and how each file begins.
fn shown(dir: &str, files: &BTreeMap<String, String>) -> String {
    let mut shown = String::new();
    for (name, text) in files {
        let path = Path::new(dir).join(name);
        let n = text.lines().count();
        let _ = writeln!(shown, "{}  {}", path.display(), text::count(n, "line"));
        if name == LOCK {
            continue;
        }
        for line in text.lines().take(SHOWN) {
            let _ = writeln!(shown, "{}", format!("  | {line}").trim_end());
        }
    }
    shown
}

fn read(dir: &Path, name: &str) -> Option<String> {
    std::fs::read_to_string(dir.join(name)).ok()
}

fn put(dir: &Path, name: &str, text: &str) -> Result<()> {
    let path: PathBuf = dir.join(name);
    let made = path.parent().map_or(Ok(()), std::fs::create_dir_all);
    made.and_then(|()| std::fs::write(&path, text)).map_err(|err| cannot_write(name, &err))
}

fn cannot_write(name: &str, err: &std::io::Error) -> Error {
    Error::new(Kind::Unexpected, format!("cannot write {name}: {err}"))
}

/// `a, b and c are`
fn list(names: &[&str]) -> String {
    match names {
        [] => "nothing is".to_owned(),
        [one] => format!("{one} is"),
        [rest @ .., last] => format!("{} and {last} are", rest.join(", ")),
    }
}
