//! `ekiden release create`.

use super::{name_in, project};
use crate::changes::{self, Bump, Commit};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::appfile;
use crate::manifest::file::{self, Reading};
use clap::Args;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use wire::v3::{AppSummary, Release, ReleaseContent, ReleaseList};

/// A first release is called so.
const FIRST: &str = "0.1.0";
/// Without a release before it a change log has so many commits.
const COMMITS_MAX: &str = "200";
/// Another build may take the same version meanwhile: so often the next one is tried.
const TRIES: u32 = 5;

/// Keep what a build has made: app file, images and change log, under the next version.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Create {
    /// Its name; the next version by what the commits since the last release say
    #[arg(value_parser = crate::text::id)]
    new: Option<String>,
    /// The app file; the ekiden.yaml of this directory
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    #[command(flatten)]
    reading: Reading,
    /// How far the version goes up, whatever the commits say
    #[arg(long, value_enum, conflicts_with = "new")]
    bump: Option<Bump>,
    /// Also write release.json and release.md into this directory, for the build to keep
    #[arg(long, value_name = "DIR")]
    out: Option<String>,
}

const AFTER_HELP: &str = "\
For the build of what was merged: `ekiden release create --image api=registry.example/pay-api:$SHA` prints the name, such \
as 1.4.0. A commit has one release: called once more, it prints the same. `ekiden promote 1.4.0 --to production` brings it \
somewhere.

Commits that begin with `feat:` count the version up by a minor number, those with `!` before the colon by a major one, \
all others by a patch. Where the cluster runs an image already, its digest is kept with the release, and no tag can lead \
elsewhere later.";

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let named = match &self.file {
            Some(file) => file.clone(),
            None => file::own(session)?,
        };
        let source = file::apps(session, &named, &self.reading)?;
        let text = source.text().to_owned();
        let project = project(&text, self.reading.env.as_deref());
        let images = images(session, &project, source.apps()).await?;
        let facts = session.provenance();
        let sha = facts.get("git").and_then(|it| it["sha"].as_str()).unwrap_or_default().to_owned();
        let mut taken = Vec::new();
        for _ in 0..TRIES {
            let request = Request::get("/v3/releases").with("project", if project.is_empty() { "/" } else { &project });
            let (before, _) = session.ask::<ReleaseList>(request).await?;
            if let Some(same) = before.releases.iter().find(|it| !sha.is_empty() && sha_of(it) == sha) {
                session.note(&format!("{} is of this commit already", same.name));
                return self.tell(session, &project, &same.name).await;
            }
            let last = before.releases.first();
            let commits = commits(session, last.map(sha_of).unwrap_or_default());
            let name = self.name(last.map(|it| it.name.as_str()), &commits, &taken)?;
            let notes = changes::notes(&name, &commits);
            let content = ReleaseContent { notes, file: text.clone(), images: images.clone() };
            let mut body = Map::from_iter([("content".to_owned(), json!(content))]);
            body.extend(facts.clone());
            body.extend(committed_at(session).map(|it| ("committedAt".to_owned(), it.into())));
            let request = Request::put(format!("/v3/releases{project}/{name}"), Value::Object(body).to_string());
            match session.ask::<Release>(request).await {
                Ok((made, _)) => return self.tell(session, &project, &made.name).await,
                // Another build was faster.
                Err(err) if err.kind == Kind::Locked && self.new.is_none() => taken.push(name),
                Err(err) => return Err(err),
            }
        }
        Err(Error::new(Kind::Temporary, "other builds take each version first").hint("try again, or give a name"))
    }

    fn name(&self, last: Option<&str>, commits: &[Commit], taken: &[String]) -> Result<String> {
        if let Some(name) = &self.new {
            return Ok(name.trim_matches('/').to_owned());
        }
        let Some(last) = taken.last().map(String::as_str).or(last) else { return Ok(FIRST.to_owned()) };
        let bump = if taken.is_empty() { self.bump.unwrap_or_else(|| changes::bump(commits)) } else { Bump::Patch };
        changes::next(last, bump).ok_or_else(|| {
            let what = format!("nobody knows which version comes after '{last}'");
            Error::new(Kind::Usage, what).hint("give the release a name, such as 1.4.0")
        })
    }

    async fn tell(&self, session: &mut Session<'_>, project: &str, name: &str) -> Result<()> {
        let (release, value) = session.ask::<Release>(Request::get(format!("/v3/releases{project}/{name}"))).await?;
        if let Some(dir) = &self.out {
            let dir = session.path(dir);
            let text = serde_json::to_string_pretty(&value).unwrap_or_default() + "\n";
            let notes = release.content.map(|it| it.notes).unwrap_or_default();
            for (file, text) in [("release.json", text), ("release.md", notes)] {
                let path = dir.join(file);
                let written = std::fs::create_dir_all(&dir).and_then(|()| std::fs::write(&path, text));
                written
                    .map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", path.display())))?;
            }
        }
        if session.is_json() {
            return session.json(&value);
        }
        session.data(&format!("{name}\n"))?;
        let name = crate::text::shell_word(name);
        session.note(&format!("`ekiden promote {name} --to ENVIRONMENT` brings it somewhere"));
        Ok(())
    }
}

/// The commits since then, the newest first; none where there is no git, or no clone.
fn commits(session: &Session<'_>, since: &str) -> Vec<Commit> {
    const FORM: &str = "--format=%H%x1f%s%x1f%b%x1e";
    let range = format!("{since}..HEAD");
    let told = if since.is_empty() { None } else { session.git(&["log", FORM, &range]) };
    let told = told.or_else(|| session.git(&["log", FORM, "-n", COMMITS_MAX]));
    let told = told.unwrap_or_default();
    let commit = |it: &str| {
        let mut parts = it.trim_start().split('\u{1f}').map(str::to_owned);
        Some(Commit { sha: parts.next().filter(|it| !it.is_empty())?, subject: parts.next()?, body: parts.next()? })
    };
    told.split('\u{1e}').filter_map(commit).collect()
}

fn committed_at(session: &Session<'_>) -> Option<String> {
    let seconds: u64 = session.git(&["log", "-1", "--format=%ct"])?.trim().parse().ok()?;
    Some(wire::time::of_seconds(seconds))
}

fn sha_of(it: &Release) -> &str {
    it.provenance.git.as_ref().and_then(|it| it.sha.as_deref()).unwrap_or_default()
}

/// The image of each app by its name, with its digest where the cluster knows it.
async fn images(session: &mut Session<'_>, project: &str, apps: &[appfile::App]) -> Result<BTreeMap<String, String>> {
    let (mut images, mut open) = (BTreeMap::new(), String::new());
    for app in apps {
        let definition = app.definition.to_json();
        let Some(image) = definition["container"]["docker"]["image"].as_str() else { continue };
        let there = session.ask_if_there::<AppSummary>(Request::get(format!("/v3/apps{}", app.id))).await?;
        let there = there.map(|it| it.0).filter(|it| it.image.as_deref() == Some(image));
        let pinned = match there.and_then(|it| it.digest) {
            Some(digest) => format!("{image}@{digest}"),
            None => image.to_owned(),
        };
        if !pinned.contains('@') {
            let _ = write!(open, "{}{image}", if open.is_empty() { "" } else { ", " });
        }
        images.insert(name_in(project, &app.id).to_owned(), pinned);
    }
    if !open.is_empty() {
        session.note(&format!("kept by their tags, which may lead elsewhere later: {open}"));
    }
    Ok(images)
}
