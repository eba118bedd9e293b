//! Creates the app file of a project from its source, Procfile and Dockerfile, and the Dockerfile if it has none.

use super::app_file::{App, AppFile, Health};
use super::dockerfile::Dockerfile;
use super::procfile::{self, Procfile};
use super::stack::{GENERATED, Stack, Tree};
use super::{Init, dockerignore};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::output::table::Tone;
use crate::text::{self, input};
use clap::Args;
use std::fs::File;
use std::path::Path;

/// The options for a starter app file.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct StarterOptions {
    /// Run this image instead of building the project
    #[arg(long)]
    image: Option<String>,
    /// The port that the app listens on; `0` for none
    #[arg(long)]
    port: Option<u16>,
    /// The HTTP health check path, such as `/healthz`
    #[arg(long, value_name = "PATH")]
    health: Option<String>,
    /// The desired number of instances
    #[arg(long, default_value_t = 1, value_parser = text::instances, allow_negative_numbers = true)]
    instances: u32,
}

/// What the directory reveals about the project.
struct Project {
    procfile: Procfile,
    dockerfile: Dockerfile,
    has_dockerfile: bool,
    /// `None` for an image, and for the user's own Dockerfile.
    stack: Option<Stack>,
    /// Why there is neither an image nor a way to build one. The app file then gets a placeholder.
    obstacle: Option<Error>,
}

/// Where the apps go.
struct Names {
    project: Option<String>,
    /// The name of the first app, if the user chose it.
    app: Option<String>,
    host: String,
}

/// The usual ports of mail, DNS, databases, caches and message brokers, which get no `ingress`.
const NON_HTTP_PORTS: [u16; 12] = [22, 25, 53, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 11_211, 27_017];

/// Process types that are run by hand, and so get no instances.
const ONE_OFF_TYPES: [&str; 5] = ["console", "rake", "shell", "test", "migrate"];

/// Compose's default file names.
const COMPOSE_FILES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

const DEFAULT_PORT: u16 = 8080;

impl StarterOptions {
    /// Returns whether an option was given that only a starter app file has.
    pub(super) const fn is_customized(&self) -> bool {
        self.image.is_some() || self.port.is_some() || self.health.is_some()
    }

    /// Writes the files. `procfile` is the file that `--from` names.
    pub(super) fn run(&self, init: &Init, procfile: Option<&str>, session: &mut Session<'_>) -> Result<()> {
        // An existing app file stays as it is, but still gets the Dockerfile that it builds from.
        let kept = match init.check_writable(session) {
            Ok(()) => None,
            Err(err) => Some(app_without_dockerfile(init, session).filter(|_| !self.is_customized()).ok_or(err)?),
        };
        let mut project = self.inspect(init, session, procfile)?;
        if let Some(obstacle) = project.obstacle.take_if(|_| kept.is_some() || procfile.is_some()) {
            return Err(obstacle);
        }
        let mut notes = project.stack.as_ref().map(|it| it.notes.clone()).unwrap_or_default();
        let app_file = self.app_file(&project, self.names(init, &project, session)?, init, session, &mut notes);
        let mut files = Vec::new();
        if let (Some(stack), Some(first)) =
            (project.stack.as_ref().filter(|_| !project.has_dockerfile), app_file.apps.first())
        {
            let command = first.run.clone().or_else(|| Some(stack.command(stack.web.as_ref()?, true)));
            files.extend(dockerignore::ignore_file(session, stack)?);
            let port = kept.as_ref().and_then(container_port).or(first.port).unwrap_or(stack.port);
            let text = stack.dockerfile(&command.unwrap_or_default(), port)?;
            files.push(("Dockerfile", text));
        } else if app_file.image.is_none() && dockerignore::exposes_env_file(session)? {
            notes.push("the Dockerfile can copy .env into the image; add `.env` to .dockerignore".to_owned());
        }
        if let Some(obstacle) = &project.obstacle {
            let warning = format!("the image is a placeholder: {}", obstacle.message);
            session.note_toned("warning: ", Tone::Busy, &warning);
            for detail in &obstacle.details {
                session.note(&format!("  {detail}"));
            }
            if let Some(hint) = &obstacle.hint {
                session.note(&format!("  hint: {hint}"));
            }
        }
        if kept.is_none() && !init.save(session, &app_file.text())? {
            for (name, text) in files {
                session.note(&format!("would also write {name}:"));
                text.lines().for_each(|line| session.note(&format!("  | {line}")));
            }
            return Ok(());
        }
        for (name, text) in &files {
            let did = if session.path(name).exists() { "added lines to" } else { "wrote" };
            super::write(&session.path(name), name, text, *name != "Dockerfile")?;
            let purpose =
                project.stack.as_ref().filter(|_| *name == "Dockerfile").map(|it| format!(" for {}", it.name));
            session.note(&format!("{did} {name}{}", purpose.unwrap_or_default()));
        }
        if kept.is_some() {
            session.note(&format!("kept {}; deploy it with `{}`", init.file, init.deploy_command()));
            return Ok(());
        }
        if project.obstacle.is_some() {
            session.note(&format!("wrote {}; set its `image`, or follow the hint and add `--force`", init.file));
            return Ok(());
        }
        session.note(&format!("wrote {}; deploy it with `{}`", init.file, init.deploy_command()));
        for note in notes {
            session.note_toned("! ", Tone::Busy, &note);
        }
        self.print_next_steps(init, project.stack.as_ref(), session);
        Ok(())
    }

    fn inspect(&self, init: &Init, session: &Session<'_>, named: Option<&str>) -> Result<Project> {
        // A Procfile describes the source in this directory, which an image may have nothing to do with.
        let reads_source = self.image.is_none() && !init.compat.is_0_3();
        let found = (reads_source && session.path("Procfile").is_file()).then_some("Procfile");
        let procfile = match named.or(found) {
            Some(name) => {
                let text = file::read_file(session, name)?;
                Procfile::parse(&text).map_err(|fault| Error::in_file(name, &text, &[fault]))?
            }
            None => Procfile::default(),
        };
        let has_dockerfile = session.path("Dockerfile").symlink_metadata().is_ok();
        let mut text = String::new();
        if has_dockerfile {
            let bytes = File::open(session.path("Dockerfile")).and_then(input::read);
            text = input::decode(&bytes.map_err(|err| file::unreadable("Dockerfile", &err))?).text;
        }
        let mut project =
            Project { procfile, dockerfile: Dockerfile::read(&text), has_dockerfile, stack: None, obstacle: None };
        if reads_source && (!has_dockerfile || text.starts_with(GENERATED)) {
            project.stack = Stack::detect(&Tree(session.path(".")), &project.procfile)?;
        }
        let is_buildable = has_dockerfile || self.image.is_some();
        match &project.stack {
            Some(stack) if stack.is_static => project.procfile = Procfile::default(),
            _ if is_buildable => {}
            None if !reads_source => {
                let error = Error::new(Kind::Usage, "this directory has no Dockerfile");
                project.obstacle = Some(error.hint("add one, or pass `--image`"));
            }
            None => project.obstacle = Some(unknown_project(session)),
            Some(stack) if stack.web.is_none() && project.procfile.main_command().is_none() => {
                let what = format!("cannot tell which command starts this {} project", stack.name);
                let hint = "write it in a file named Procfile, as `web: COMMAND`, and make it listen on $PORT";
                project.obstacle = Some(Error::new(Kind::Usage, what).hint(hint));
            }
            Some(_) => {}
        }
        if project.obstacle.is_some() {
            (project.stack, project.procfile) = (None, Procfile::default());
        }
        Ok(project)
    }

    fn names(&self, init: &Init, project: &Project, session: &Session<'_>) -> Result<Names> {
        // Scripts for 0.3.0 expect one app with the given name, and 0.4.0 never wrote a placeholder.
        let names_app = init.compat.is_0_3() || project.obstacle.is_some();
        let id = match (&init.id, &init.name) {
            (Some(id), _) if names_app || id.contains('/') || self.image.is_some() => text::app_id(id),
            (Some(project), _) | (None, Some(project)) => format!("{}/", text::app_id(project)),
            (None, None) if names_app => format!("/{}", app_name_from_dir(session, "")?),
            (None, None) => format!("/{}/", app_name_from_dir(session, "")?),
        };
        let (project, app) = id.rsplit_once('/').unwrap_or_default();
        if wire::definition::secret_path(id.trim_end_matches('/')).is_err() {
            let err = Error::new(Kind::Usage, format!("`{}` is not a valid name", id.trim_matches('/')));
            return Err(err.hint("use up to 63 lowercase letters, digits and dashes, as in `ekiden init my-shop`"));
        }
        let labels: Vec<&str> = id.rsplit('/').filter(|it| !it.is_empty()).collect();
        let some = |name: &str| (!name.is_empty()).then(|| name.trim_start_matches('/').to_owned());
        Ok(Names { project: some(project), app: some(app), host: format!("{}.localhost", labels.join(".")) })
    }

    fn app_file(
        &self,
        project: &Project,
        names: Names,
        init: &Init,
        session: &Session<'_>,
        notes: &mut Vec<String>,
    ) -> AppFile {
        let Project { procfile, stack, .. } = project;
        let stack = stack.as_ref();
        let mut run = |name: &str, typed: &str| {
            let command = stack.map_or_else(|| typed.to_owned(), |it| it.command(typed, name == "web"));
            procfile::with_exec(&command).unwrap_or_else(|| {
                notes.push(format!("`{name}` runs under a shell that does not pass on SIGTERM; simplify its `run`"));
                command
            })
        };
        let mut apps = Vec::new();
        if procfile.web.is_some() || procfile.workers.is_empty() {
            apps.push(App { run: procfile.web.as_ref().map(|it| run("web", it)), ..self.main_app(project, &names) });
        }
        for (name, command) in &procfile.workers {
            let instances = u32::from(!ONE_OFF_TYPES.contains(&name.as_str()));
            let prefix = names.app.as_ref().filter(|_| !apps.is_empty()).map(|it| format!("{it}-"));
            let own = names.app.clone().filter(|_| apps.is_empty());
            let full_name = own.unwrap_or_else(|| prefix.unwrap_or_default() + name);
            apps.push(App { name: full_name, run: Some(run(name, command)), instances, ..App::default() });
        }
        let is_static = stack.is_some_and(|it| it.is_static);
        // A Procfile's author has decided whether a release migrates the database.
        let migration = stack.and_then(|it| it.release.clone()).filter(|_| procfile.main_command().is_none());
        let placeholder = project.obstacle.as_ref().zip(apps.first());
        let image =
            self.image.clone().or_else(|| placeholder.map(|(_, app)| format!("registry.example/{}:1", app.name)));
        let is_small = is_static || image.is_some() || init.compat.is_0_3();
        AppFile {
            is_unversioned: init.compat.is_0_3(),
            project: names.project,
            image,
            context: init.working_dir_from_file(session),
            mem: if is_small { "128MiB" } else { "512MiB" },
            has_init: !is_static && (stack.is_some() || procfile.main_command().is_some()),
            database: stack.and_then(|it| it.database).unwrap_or("postgres"),
            env: stack.and_then(|it| it.hosts_variable.clone()).map(|it| (it, names.host)).into_iter().collect(),
            apps,
            release: procfile.release.clone().or(migration),
        }
    }

    fn main_app(&self, project: &Project, names: &Names) -> App {
        let usual = project.stack.as_ref().map(|it| it.port);
        let port = Some(self.port.or(project.dockerfile.port).or(usual).unwrap_or(DEFAULT_PORT)).filter(|it| *it > 0);
        let is_web = port.is_some_and(|it| !NON_HTTP_PORTS.contains(&it));
        let health = match (&self.health, &project.dockerfile.health) {
            (Some(path), _) => Health::Path(path.clone()),
            (None, Some(command)) => Health::Command(command.clone()),
            (None, None) => Health::Port,
        };
        App {
            name: names.app.clone().unwrap_or_else(|| if is_web { "web" } else { "app" }.to_owned()),
            run: None,
            instances: self.instances,
            port,
            // Scripts that name an app and its image look up its port on the node.
            is_published: names.app.is_some() && (self.image.is_some() || project.obstacle.is_some()),
            host: is_web.then(|| names.host.clone()),
            health,
        }
    }

    fn print_next_steps(&self, init: &Init, stack: Option<&Stack>, session: &mut Session<'_>) {
        let option =
            if init.has_default_name() { String::new() } else { format!(" --file {}", text::shell_path(&init.file)) };
        if stack.is_some_and(|it| it.database.is_some()) {
            session.note(&format!("to give the app a database, first uncomment `use` in {}", init.file));
        }
        if let Some(name) = stack.and_then(|it| it.key_variable.as_ref()) {
            session.note(&format!(
                "the app reads {name}; first set it with `ekiden config set --generate {name}{option}`"
            ));
        }
        if self.image.is_none() && !stack.is_some_and(|it| it.is_static) && session.path(".env").is_file() {
            session.note(&format!("to give the app the variables in .env, run `ekiden config import .env{option}`"));
        }
        if let Some(file) = compose_file(session) {
            session.note(&format!("to import {file} instead, run `ekiden init --from {file} --force`"));
        }
    }
}

/// Derives an app name from a directory name.
pub(super) fn app_name_from_dir(session: &Session<'_>, dir: &str) -> Result<String> {
    let dir = std::path::absolute(session.path(dir)).unwrap_or_default();
    let name = dir.file_name().map(|it| it.to_string_lossy().to_lowercase()).unwrap_or_default();
    let name = name.replace(|it: char| !it.is_ascii_alphanumeric(), "-");
    let name = name.trim_matches('-');
    if name.is_empty() {
        let err = Error::new(Kind::Usage, "cannot derive an app name from this directory's name");
        return Err(err.hint("specify one, as in `ekiden init shop`"));
    }
    Ok(name.to_owned())
}

fn compose_file(session: &Session<'_>) -> Option<&'static str> {
    COMPOSE_FILES.into_iter().find(|it| session.path(it).exists())
}

/// Returns the first app of the existing app file that builds from this directory's Dockerfile, if that is missing.
fn app_without_dockerfile(init: &Init, session: &mut Session<'_>) -> Option<appfile::App> {
    if session.path("Dockerfile").symlink_metadata().is_ok() {
        return None;
    }
    let source = file::apps(session, &init.file, &file::AppFileOptions::default()).ok()?;
    let is_here = |path: &Path| path.strip_prefix(".").unwrap_or(path) == Path::new("Dockerfile");
    source.apps().iter().find(|app| app.build.as_ref().is_some_and(|it| is_here(&it.recipe.dockerfile))).cloned()
}

fn container_port(app: &appfile::App) -> Option<u16> {
    let port = app.definition.to_json().pointer("/container/portMappings/0/containerPort")?.as_u64()?;
    u16::try_from(port).ok()
}

fn unknown_project(session: &Session<'_>) -> Error {
    let err = Error::new(Kind::Usage, "this directory has no Dockerfile, and no project that Ekiden can write one for")
        .detail("looked for requirements.txt, pyproject.toml, package.json, go.mod, Gemfile and a static index.html");
    err.hint(match compose_file(session) {
        Some(file) => format!("import {file} with `ekiden init --from {file}`"),
        None => {
            "add a Dockerfile, run an image with `ekiden init --image nginx --port 80`, or start a new project with \
                 `ekiden init --template backend NAME`"
                .to_owned()
        }
    })
}
