//! `ekiden release create`.

use crate::builds;
use crate::changelog::{self, Bump, Commit};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions};
use crate::manifest::{mounted_files, service_templates};
use appfile::promotion::{name_in, project, read_sources};
use clap::Args;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use wire::v3::{AppSummary, Release, ReleaseContent, ReleaseList};

/// The version of a project's first release.
const FIRST_VERSION: &str = "0.1.0";
/// The number of commits in the notes if there is no earlier release.
const COMMITS_MAX: &str = "200";
/// The number of versions to try, because concurrent builds may claim the same one.
const TRIES: u32 = 5;

/// Create a release from the app file, its images and the commit log.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Create {
    /// The release name [default: the next version, derived from the commits since the last release]
    #[arg(value_parser = crate::text::id)]
    new: Option<String>,
    /// The app file [default: ekiden.yaml]
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    #[command(flatten)]
    reading: AppFileOptions,
    /// The part of the version to increment, regardless of the commits
    #[arg(long, value_enum, conflicts_with = "new")]
    bump: Option<Bump>,
    /// Also write release.json and release.md to this directory, as build artifacts
    #[arg(long, value_name = "DIR")]
    out: Option<String>,
}

const AFTER_HELP: &str = "\
Run this in the build of a merged commit. `ekiden release create --image api=registry.example/pay-api:$SHA` prints \
the release name, such as 1.4.0. Each commit has one release, so running it again prints the same name. Deploy it \
with `ekiden release promote 1.4.0 --to production`.

Commits that start with `feat:` bump the minor version, those with `!` before the colon the major version, and all \
others the patch version. If the cluster already runs an image, the release records its digest, so a later push to \
the tag has no effect.";

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let named = match &self.file {
            Some(file) => file.clone(),
            None => file::default_app_file(session)?,
        };
        let source = file::apps(session, &named, &self.reading)?;
        builds::reject(source.apps(), "run `ekiden build --push`, then pass its images with `--image APP=IMAGE`")?;
        let text = source.text().to_owned();
        let project = project(&text, self.reading.env.as_deref());
        let images = images(session, &project, source.apps()).await?;
        let templates = service_templates::load(session, session.path(&named).parent().unwrap_or(Path::new("/")))?;
        let files = read_sources(&text, &templates, &mut mounted_files::reader(session, &named))?;
        let facts = session.provenance();
        let sha = facts.get("git").and_then(|it| it["sha"].as_str()).unwrap_or_default().to_owned();
        let mut taken = Vec::new();
        for _ in 0..TRIES {
            let request = Request::get("/v3/releases").with("project", if project.is_empty() { "/" } else { &project });
            let (before, _) = session.request::<ReleaseList>(request).await?;
            if let Some(same) = before.releases.iter().find(|it| !sha.is_empty() && sha_of(it) == sha) {
                session.note(&format!("this commit is already released as {}", same.name));
                return self.print_release(session, &project, &same.name).await;
            }
            let last = before.releases.first();
            let commits = commits(session, last.map(sha_of).unwrap_or_default());
            let name = self.name(last.map(|it| it.name.as_str()), &commits, &taken)?;
            let notes = changelog::notes(&name, &commits);
            let content = ReleaseContent { notes, file: text.clone(), images: images.clone(), files: files.clone() };
            let mut body = Map::from_iter([("content".to_owned(), json!(content))]);
            body.extend(facts.clone());
            body.extend(committed_at(session).map(|it| ("committedAt".to_owned(), it.into())));
            let request = Request::put(format!("/v3/releases{project}/{name}"), Value::Object(body).to_string());
            match session.request::<Release>(request).await {
                Ok((made, _)) => return self.print_release(session, &project, &made.name).await,
                // Another build claimed this version.
                Err(err) if err.kind == Kind::Locked && self.new.is_none() => taken.push(name),
                Err(err) => return Err(err),
            }
        }
        Err(Error::new(Kind::Temporary, "other builds claimed every version that was tried")
            .hint("try again, or specify a name"))
    }

    fn name(&self, last: Option<&str>, commits: &[Commit], taken: &[String]) -> Result<String> {
        if let Some(name) = &self.new {
            return Ok(name.trim_matches('/').to_owned());
        }
        let Some(last) = taken.last().map(String::as_str).or(last) else { return Ok(FIRST_VERSION.to_owned()) };
        let bump = if taken.is_empty() { self.bump.unwrap_or_else(|| changelog::bump(commits)) } else { Bump::Patch };
        changelog::next(last, bump).ok_or_else(|| {
            let what = format!("cannot derive the version after '{last}'");
            Error::new(Kind::Usage, what).hint("specify a release name, such as 1.4.0")
        })
    }

    async fn print_release(&self, session: &mut Session<'_>, project: &str, name: &str) -> Result<()> {
        let (release, value) =
            session.request::<Release>(Request::get(format!("/v3/releases{project}/{name}"))).await?;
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
        session.note(&format!("deploy it with `ekiden release promote {name} --to ENVIRONMENT`"));
        Ok(())
    }
}

/// Returns the commits after `since`, newest first. Empty without git or a repository.
fn commits(session: &Session<'_>, since: &str) -> Vec<Commit> {
    const FORM: &str = "--format=%H%x1f%s%x1f%b%x1e";
    let range = format!("{since}..HEAD");
    let reported = if since.is_empty() { None } else { session.git(&["log", FORM, &range]) };
    let reported = reported.or_else(|| session.git(&["log", FORM, "-n", COMMITS_MAX]));
    let reported = reported.unwrap_or_default();
    let commit = |it: &str| {
        let mut parts = it.trim_start().split('\u{1f}').map(str::to_owned);
        Some(Commit { sha: parts.next().filter(|it| !it.is_empty())?, subject: parts.next()?, body: parts.next()? })
    };
    reported.split('\u{1e}').filter_map(commit).collect()
}

fn committed_at(session: &Session<'_>) -> Option<String> {
    let seconds: u64 = session.git(&["log", "-1", "--format=%ct"])?.trim().parse().ok()?;
    Some(wire::time::format_seconds(seconds))
}

fn sha_of(it: &Release) -> &str {
    it.provenance.git.as_ref().and_then(|it| it.sha.as_deref()).unwrap_or_default()
}

/// Returns each app's image by app name, with its digest if the cluster knows it.
async fn images(session: &mut Session<'_>, project: &str, apps: &[appfile::App]) -> Result<BTreeMap<String, String>> {
    let (mut images, mut open) = (BTreeMap::new(), String::new());
    for app in apps {
        let definition = app.definition.to_json();
        let Some(image) = definition["container"]["docker"]["image"].as_str() else { continue };
        let there = session.request_optional::<AppSummary>(Request::get(format!("/v3/apps{}", app.id))).await?;
        let there = there.map(|it| it.0).filter(|it| it.image.as_deref() == Some(image));
        let pinned = match there.and_then(|it| it.digest) {
            Some(digest) => format!("{image}@{digest}"),
            None => image.to_owned(),
        };
        if !pinned.contains('@') && !wire::v3::is_uploaded_image(image) {
            let _ = write!(open, "{}{image}", if open.is_empty() { "" } else { ", " });
        }
        images.insert(name_in(project, &app.id).to_owned(), pinned);
    }
    if !open.is_empty() {
        session.note(&format!("no digest is known for these images, so their tags may change later: {open}"));
    }
    Ok(images)
}
