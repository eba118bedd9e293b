//! Runs the Docker CLI. Arguments never pass through a shell, and its output goes to stderr.

use super::plan::Daemon;
use super::source;
use super::transcript::Transcript;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use appfile::{BuildSecret, LOCAL_REGISTRY, Recipe};
use image_build::SavedImage;
use serde_json::Value;
use std::ffi::OsString;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use wire::Redactor;

/// The Docker CLI on this machine.
pub(super) struct Docker {
    pub(super) daemon: Daemon,
    has_buildx: bool,
    redactor: Redactor,
}

impl Docker {
    /// Checks that the daemon responds, and finds out which builder to use.
    pub(super) async fn connect(session: &Session<'_>) -> Result<Self> {
        let info = query(session, &["info", "--format", "{{json .}}"]).await?;
        let info: Value = serde_json::from_str(&info).unwrap_or_default();
        // Older versions report an unreachable daemon only here.
        if let Some(error) = info["ServerErrors"][0].as_str() {
            return Err(Error::new(Kind::Unexpected, "`docker info` failed").detail(error));
        }
        let field = |name: &str| info[name].as_str().unwrap_or_default().to_owned();
        let has_buildx = session.var("DOCKER_BUILDKIT").as_deref() != Some("0")
            && query(session, &["buildx", "version"]).await.is_ok();
        let daemon = Daemon { id: field("ID"), architecture: field("Architecture") };
        Ok(Self { daemon, has_buildx, redactor: Redactor::default() })
    }

    /// Checks that a recipe's secrets are available, and hides them from all later output.
    pub(super) fn load_secrets(&mut self, session: &Session<'_>, recipe: &Recipe) -> Result<()> {
        if let Some(name) = recipe.secrets.keys().next().filter(|_| !self.has_buildx) {
            let err = Error::new(Kind::Usage, format!("the build secret `{name}` needs BuildKit"));
            return Err(err.hint("install Docker's buildx plugin, and do not set DOCKER_BUILDKIT=0"));
        }
        for value in source::secrets(session, recipe)?.values() {
            self.redactor.add(&String::from_utf8_lossy(value));
        }
        Ok(())
    }

    /// Builds an image, gives it the names that `names` derives from its ID, and returns the ID.
    pub(super) async fn build(
        &self,
        session: &mut Session<'_>,
        recipe: &Recipe,
        what: &str,
        names: impl Fn(&str) -> Vec<String>,
    ) -> Result<String> {
        // With some builders and image stores, `--iidfile` holds an ID that the daemon does not know.
        let temporary = format!("{LOCAL_REGISTRY}/building:{:016x}", RandomState::new().hash_one(()));
        let mut command = command(session);
        command.args(build_arguments(recipe, self.has_buildx, &temporary, |name| session.raw_var(name)));
        // Without buildx, Docker refuses to build if this asks for BuildKit.
        if session.var("DOCKER_BUILDKIT").as_deref() != Some("0") {
            command.env_remove("DOCKER_BUILDKIT");
        }
        // An attestation has a timestamp, which would give every build a new digest.
        command.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1");
        for secret in recipe.secrets.values() {
            if let BuildSecret::Env(name) = secret {
                command.env(name, session.raw_var(name).unwrap_or_default());
            }
        }
        self.stream(session, command, &format!("cannot build {what}"), |_| {}).await?;
        let named = name_image(session, &temporary, names).await;
        // The build is usable even if the temporary name stays.
        let _ = query(session, &["image", "rm", "--no-prune", &temporary]).await;
        named
    }

    /// Pushes an image and returns its digest in the registry.
    pub(super) async fn push(&self, session: &mut Session<'_>, name: &str) -> Result<String> {
        let mut command = command(session);
        command.args(["push", "--", name]);
        let (mut digest, failure) = (None, format!("cannot push {name}"));
        let pushed =
            self.stream(session, command, &failure, |line| digest = pushed_digest(line).or(digest.take())).await;
        let registry = name.split('/').next().unwrap_or(name);
        pushed.map_err(|err| err.hint(format!("check `image` in the app file, and run `docker login {registry}`")))?;
        digest.ok_or_else(|| Error::new(Kind::Unexpected, format!("`docker push` reported no digest for {name}")))
    }

    /// Saves an image to a temporary file.
    pub(super) async fn save(session: &Session<'_>, name: &str) -> Result<SavedImage> {
        let failed = |err: io::Error| Error::new(Kind::Unexpected, format!("cannot save the image {name}: {err}"));
        let file = tempfile::tempfile().map_err(failed)?;
        let mut command = command(session);
        command.args(["save", "--", name]).stdout(file.try_clone().map_err(failed)?);
        let output = command.spawn().map_err(|err| cannot_run(&err))?.wait_with_output().await.map_err(failed)?;
        if !output.status.success() {
            let err = Error::new(Kind::Unexpected, "`docker save` failed");
            return Err(String::from_utf8_lossy(&output.stderr).lines().fold(err, Error::detail));
        }
        SavedImage::read(file).map_err(failed)
    }

    /// Runs a command and prints its output as it arrives. `observe` sees each line of stdout.
    async fn stream(
        &self,
        session: &mut Session<'_>,
        mut command: Command,
        failure: &str,
        mut observe: impl FnMut(&str),
    ) -> Result<()> {
        let mut child = command.spawn().map_err(|err| cannot_run(&err))?;
        let pipes = child.stdout.take().zip(child.stderr.take());
        let (stdout, stderr) = pipes.ok_or_else(|| cannot_run(&io::ErrorKind::BrokenPipe.into()))?;
        let (mut stdout, mut stderr) = (BufReader::new(stdout).split(b'\n'), BufReader::new(stderr).split(b'\n'));
        let (mut is_stdout_open, mut is_stderr_open) = (true, true);
        let (mut transcript, mut cause) = (Transcript::new(&self.redactor), None);
        while is_stdout_open || is_stderr_open {
            let (read, is_stderr) = tokio::select! {
                biased;
                read = stdout.next_segment(), if is_stdout_open => (read, false),
                read = stderr.next_segment(), if is_stderr_open => (read, true),
            };
            let Some(bytes) = read.map_err(|err| cannot_run(&err))? else {
                *(if is_stderr { &mut is_stderr_open } else { &mut is_stdout_open }) = false;
                continue;
            };
            let raw = String::from_utf8_lossy(&bytes);
            if !is_stderr {
                observe(&raw);
            }
            // Docker Desktop prints a link after the error.
            let may_be_cause = |line: &String| is_stderr && !line.starts_with("View build details");
            cause = transcript.print(session, &raw).filter(may_be_cause).or(cause);
        }
        if child.wait().await.map_err(|err| cannot_run(&err))?.success() {
            return Ok(());
        }
        let details = transcript.hidden(session).chain(cause.filter(|_| !session.is_quiet()));
        Err(details.fold(Error::new(Kind::Unexpected, failure), Error::detail))
    }
}

async fn name_image(session: &Session<'_>, image: &str, names: impl Fn(&str) -> Vec<String>) -> Result<String> {
    let id = query(session, &["image", "inspect", "--format", "{{.Id}}", image]).await?;
    let mut names = names(&id);
    names.sort();
    names.dedup();
    for name in &names {
        query(session, &["tag", "--", image, name]).await?;
    }
    Ok(id)
}

/// Returns a command that is killed if the user interrupts the CLI.
fn command(session: &Session<'_>) -> Command {
    let mut command = Command::new("docker");
    command.envs(session.var("PATH").map(|it| ("PATH", it))).current_dir(session.path("."));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

/// Runs a short command and returns its stdout.
async fn query(session: &Session<'_>, args: &[&str]) -> Result<String> {
    let output = command(session).args(args).output().await.map_err(|err| cannot_run(&err))?;
    if !output.status.success() {
        let err = Error::new(Kind::Unexpected, format!("`docker {}` failed", args[0]));
        return Err(String::from_utf8_lossy(&output.stderr).lines().fold(err, Error::detail));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn cannot_run(err: &io::Error) -> Error {
    if err.kind() == io::ErrorKind::NotFound {
        return Error::new(Kind::NotFound, "the app file has `build`, but `docker` is not on PATH")
            .hint("install the Docker CLI, or deploy an existing image with `--image` or `--no-build`");
    }
    Error::new(Kind::Unexpected, format!("cannot run `docker`: {err}"))
}

/// Each value is joined to its option, so that it cannot be read as another option.
fn build_arguments(recipe: &Recipe, buildx: bool, tag: &str, var: impl Fn(&str) -> Option<String>) -> Vec<OsString> {
    let start: &[&str] =
        if buildx { &["buildx", "build", "--load", "--progress=plain"] } else { &["build", "--force-rm"] };
    let mut options = vec![format!("--tag={tag}")];
    options.extend(recipe.target.iter().map(|it| format!("--target={it}")));
    options.extend(recipe.platform.iter().map(|it| format!("--platform={it}")));
    options.extend(source::args(recipe, var).iter().map(|(name, value)| format!("--build-arg={name}={value}")));
    options.extend(recipe.secrets.iter().map(|(name, secret)| match secret {
        BuildSecret::Env(variable) => format!("--secret=id={name},env={variable}"),
        // Docker parses the option as CSV.
        BuildSecret::File(path) => {
            format!("--secret=id={name},\"src={}\"", path.to_string_lossy().replace('"', "\"\""))
        }
    }));
    let mut file = OsString::from("--file=");
    file.push(&recipe.dockerfile);
    let options = start.iter().map(OsString::from).chain(options.into_iter().map(OsString::from));
    options.chain([file, "--".into(), recipe.context.clone().into()]).collect()
}

/// Parses the last line of a push: `TAG: digest: sha256:… size: 528`.
fn pushed_digest(line: &str) -> Option<String> {
    let digest = line.split_once(": digest: ")?.1.split_whitespace().next()?;
    let hex = digest.strip_prefix("sha256:")?;
    (hex.len() == 64 && hex.bytes().all(|it| it.is_ascii_hexdigit())).then(|| digest.to_owned())
}
