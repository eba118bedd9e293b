//! State shared by all commands: the API client, the streams and the output settings.

use crate::client::contexts::{Context, ContextSelector, Contexts};
use crate::client::provenance;
use crate::client::remote::{QueuePosition, Remote, Request, Socket};
use crate::client::token_store::TokenStore;
use crate::error::{Error, Kind, Result};
use crate::output::io::{Io, PollIntervals};
use crate::output::table::{Card, Cell, Table, Tone};
use crate::output::{self, Output};
use crate::platform::RawMode;
use crate::{Color, Global, text};
use bytes::Bytes;
use http_client::tls::{Fingerprint, Trust};
use hyper::body::Incoming;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::cell::{OnceCell, RefCell};
use std::future::Future;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::pin::Pin;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// The longest lock wait per request, because proxies close connections that are idle for a minute.
const LOCK_WAIT_PER_REQUEST: Duration = Duration::from_secs(20);

/// The context of one command invocation.
pub(crate) struct Session<'a> {
    /// Selects the cluster.
    selector: ContextSelector,
    /// The value of `--as`.
    user: Option<String>,
    /// The API client, created on first use.
    remote: OnceCell<Remote>,
    io: &'a mut Io,
    output: Output,
    with_heading: bool,
    quiet: bool,
    assume_yes: bool,
    /// Send requests without a token.
    is_anonymous: bool,
    color_out: bool,
    color_err: bool,
    /// How long to wait for a lock.
    lock_timeout: Option<Duration>,
    /// Also wait for locks set by users.
    waits_for_manual: bool,
    /// A second handle to stderr, for printing while a request is pending.
    shared_stderr: SharedWriter,
    /// The deployments being watched, for the message on interruption.
    following: Rc<RefCell<Vec<String>>>,
}

impl<'a> Session<'a> {
    /// Creates a session without connecting.
    pub(crate) fn new(global: &Global, io: &'a mut Io) -> Self {
        let colored = |terminal: bool| match global.color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => terminal && !io.no_color,
        };
        let shared_stderr =
            SharedWriter(Rc::new(RefCell::new(std::mem::replace(&mut io.stderr, Box::new(std::io::sink())))));
        io.stderr = Box::new(shared_stderr.clone());
        Self {
            selector: ContextSelector {
                url: global.url.clone(),
                context: global.context.clone(),
                ca: global.ca_file.clone(),
                ca_fingerprint: global.ca_fingerprint.clone(),
                token_file: global.token_file.clone(),
            },
            user: global.user.clone(),
            remote: OnceCell::new(),
            lock_timeout: global.wait_for_lock,
            waits_for_manual: global.wait_for_manual,
            shared_stderr,
            color_out: colored(io.stdout_is_terminal),
            color_err: colored(io.stderr_is_terminal),
            output: if global.json { Output::Json } else { global.output.clone() },
            with_heading: !global.no_headers,
            quiet: global.quiet,
            assume_yes: global.yes,
            is_anonymous: false,
            following: Rc::default(),
            io,
        }
    }

    fn remote(&self) -> Result<&Remote> {
        if let Some(remote) = self.remote.get() {
            return Ok(remote);
        }
        let context = self.selector.resolve(&*self.io.var, &self.contexts())?;
        let login = self.token(context.token_file.clone())?.map(|it| format!("Bearer {it}"));
        let remote = Remote::new(&context.url, &context.trust(), self.user()?.as_deref(), login.as_deref())?;
        Ok(self.remote.get_or_init(|| remote))
    }

    /// Uses this cluster and token from now on, whatever the flags and the environment select.
    pub(crate) fn connect_to(&mut self, context: &Context, token: &str) -> Result<()> {
        let login = format!("Bearer {token}");
        self.remote = Remote::new(&context.url, &context.trust(), self.user()?.as_deref(), Some(&login))?.into();
        Ok(())
    }

    /// Reads the context again before the next request.
    pub(crate) fn reconnect(&mut self) {
        self.remote.take();
    }

    /// Returns how the servers' certificates are verified.
    pub(crate) fn trust(&self) -> Result<Trust> {
        Ok(self.selector.resolve(&*self.io.var, &self.contexts())?.trust())
    }

    /// Returns the value of `--url`.
    pub(crate) fn explicit_url(&self) -> Option<String> {
        self.selector.url.clone()
    }

    /// Returns the name of the selected context, if any.
    pub(crate) fn context_name(&self, known: &Contexts) -> Option<String> {
        self.selector.name(&*self.io.var, known)
    }

    /// Stops sending the token, which may be missing or expired.
    pub(crate) const fn use_no_token(&mut self) {
        self.is_anonymous = true;
    }

    /// Reads the token. It is never a command line argument, which other users could see.
    fn token(&self, file: Option<PathBuf>) -> Result<Option<String>> {
        if self.is_anonymous {
            return Ok(None);
        }
        if self.selector.token_file.is_none()
            && let Some(token) = (self.io.var)("EKIDEN_TOKEN").filter(|it| !it.trim().is_empty())
        {
            return Ok(Some(token.trim().to_owned()));
        }
        let Some(file) = file.map(|it| self.io.dir.join(it)) else { return Ok(None) };
        let token = std::fs::read_to_string(&file).map_err(|err| {
            let hint = if err.kind() == std::io::ErrorKind::NotFound {
                "check the path; if the token is lost, run `ekiden server admin-token` on a server and save its output \
                 in this file"
            } else {
                "run the command as a user who can read the file, or pass another one with --token-file"
            };
            Error::new(Kind::Usage, format!("cannot read the token: {err}")).at(file.display().to_string()).hint(hint)
        })?;
        Ok(Some(token.trim().to_owned()))
    }

    /// Returns the name to record on changes.
    pub(crate) fn user(&self) -> Result<Option<String>> {
        let named = (self.io.var)("EKIDEN_USER").filter(|it| !it.is_empty());
        match (&self.user, named) {
            (Some(user), _) => Ok(Some(user.clone())),
            (None, Some(name)) => {
                text::user(&name).map(Some).map_err(|why| Error::new(Kind::Usage, format!("EKIDEN_USER: {why}")))
            }
            (None, None) => Ok(self.io.user.clone()),
        }
    }

    /// Returns the path of the contexts file.
    pub(crate) fn contexts(&self) -> PathBuf {
        Contexts::path(&self.io.config_dir)
    }

    /// Returns the path given by `--ca-file`.
    pub(crate) fn ca(&self) -> Option<PathBuf> {
        self.selector.ca.as_ref().map(|it| self.io.dir.join(it))
    }

    /// Returns the value of `--ca-fingerprint`.
    pub(crate) fn ca_fingerprint(&self) -> Option<Fingerprint> {
        self.selector.ca_fingerprint.clone()
    }

    /// Returns the path given by `--token-file`.
    pub(crate) fn token_file(&self) -> Option<PathBuf> {
        self.selector.token_file.as_ref().map(|it| self.io.dir.join(it))
    }

    /// Returns where to store the login token.
    pub(crate) fn token_store(&self) -> Result<TokenStore> {
        if let Some(file) = self.token_file() {
            return Ok(TokenStore::File(file));
        }
        let contexts = self.contexts();
        let known = Contexts::read(&contexts)?;
        let name = self.context_name(&known).ok_or_else(|| {
            let err = Error::new(Kind::Usage, "cannot store the login: no context is selected");
            err.hint("create one with `ekiden context add NAME URL`, or use --token-file")
        })?;
        known.get(&name)?;
        Ok(TokenStore::Context { name, contexts })
    }

    /// Warns if a token in the environment overrides the context's.
    pub(crate) fn warn_if_token_overridden(&mut self) {
        self.warn_if_set(&["EKIDEN_TOKEN", "EKIDEN_TOKEN_FILE"]);
    }

    /// Warns if the environment overrides the current context.
    pub(crate) fn warn_if_context_overridden(&mut self) {
        self.warn_if_set(&["EKIDEN_URL", "EKIDEN_CONTEXT"]);
    }

    fn warn_if_set(&mut self, names: &[&str]) {
        for name in names {
            if (self.io.var)(name).is_some_and(|it| !it.is_empty()) {
                self.note_toned("warning: ", Tone::Busy, &format!("{name} is set and takes precedence"));
            }
        }
    }

    /// Returns a future that completes when the user interrupts the command.
    pub(crate) fn interrupted(&mut self) -> Pin<Box<dyn Future<Output = ()>>> {
        std::mem::replace(&mut self.io.interrupted, Box::pin(std::future::pending()))
    }

    /// Returns the error to report for an interruption.
    pub(crate) fn interruption(&mut self) -> Error {
        if self.draws_in_place() {
            let _ = writeln!(self.io.stderr);
        }
        let following = self.following.borrow();
        match &following[..] {
            [] => Error::new(Kind::Interrupted, "interrupted"),
            ids => Error::new(Kind::Interrupted, "interrupted; the deployment continues").hint(format!(
                "follow it with `ekiden deployment watch {0}`, or roll it back with `ekiden deployment rollback {1}`",
                ids.join(" "),
                ids[0]
            )),
        }
    }

    /// Records which deployments are being watched.
    pub(crate) fn set_following(&self, ids: impl IntoIterator<Item = String>) {
        *self.following.borrow_mut() = ids.into_iter().collect();
    }

    /// Sends a request and returns the response, both parsed and as raw JSON.
    pub(crate) async fn request<T: DeserializeOwned>(&self, request: Request) -> Result<(T, Value)> {
        let text = self.send(&request).await?;
        let place = || format!("{} on {}", request.line(), self.servers());
        let odd = |err: serde_json::Error| {
            Error::new(Kind::Unexpected, format!("unexpected response from the server: {err}"))
                .at(place())
                .hint("check that this is an Ekiden server, and compare versions with `ekiden version`")
        };
        let value: Value = serde_json::from_slice(&text).map_err(odd)?;
        Ok((T::deserialize(&value).map_err(odd)?, value))
    }

    /// Sends a request and returns the raw response body.
    pub(crate) async fn download(&self, request: &Request) -> Result<Bytes> {
        self.send(request).await
    }

    /// Sends a request and discards the response body.
    pub(crate) async fn request_empty(&self, request: Request) -> Result<()> {
        self.send(&request).await.map(drop)
    }

    /// Sends a request. Retries a write that is blocked by a lock until `--wait-for-lock` expires.
    async fn send(&self, request: &Request) -> Result<Bytes> {
        let remote = self.remote()?;
        let Some(timeout) = self.lock_timeout.filter(|_| request.is_change()) else {
            return remote.send(request).await;
        };
        let began = Instant::now();
        // The first attempt does not wait, so that the user immediately sees what blocks it.
        let mut wait = Duration::ZERO;
        let (mut place, mut reported) = (None::<QueuePosition>, None::<(QueuePosition, Instant)>);
        loop {
            let left = timeout.saturating_sub(began.elapsed());
            let mut asked = request.clone().with("waitForLock", format!("{}ms", left.min(wait).as_millis()));
            asked = asked.with_flag("waitForManual", self.waits_for_manual);
            if let Some(place) = &place {
                asked = asked.with("place", &place.name);
            }
            let err = match remote.send(&asked).await {
                Ok(response) => return Ok(response),
                Err(err) => err,
            };
            place = remote.take_queue_position().filter(|_| err.kind == Kind::Locked);
            let Some(now) = place.clone().filter(|_| began.elapsed() < timeout) else { return Err(err) };
            let heartbeat = self.io.intervals.heartbeat;
            if reported.as_ref().is_none_or(|(it, at)| it.position != now.position || at.elapsed() >= heartbeat) {
                let line = format!(
                    "{}  waiting: {}; position {} in the queue",
                    text::clock(self.now_ms()),
                    err.message,
                    now.position
                );
                if !self.quiet {
                    let _ = writeln!(self.shared_stderr.clone(), "{}", text::line(&line));
                }
                reported = Some((now, Instant::now()));
            }
            wait = LOCK_WAIT_PER_REQUEST;
        }
    }

    /// Makes the next request start with another of the configured servers.
    pub(crate) fn prefer_next_server(&self) -> Result<()> {
        self.remote().map(Remote::prefer_next_server)
    }

    /// Pings each server and returns its error, if any.
    pub(crate) async fn ping(&self) -> Result<Vec<(String, Option<String>)>> {
        Ok(self.remote()?.ping().await)
    }

    /// Takes the deployment ID from the last write's response header.
    pub(crate) fn take_deployment(&self) -> Option<String> {
        self.remote.get()?.take_deployment()
    }

    /// Opens an event stream, resuming after `last_event_id`.
    pub(crate) async fn stream(&self, request: &Request, last_event_id: Option<&str>) -> Result<Incoming> {
        self.remote()?.stream(request, last_event_id).await
    }

    /// Opens a WebSocket.
    pub(crate) async fn socket(&self, request: &Request) -> Result<Socket> {
        self.remote()?.socket(request).await
    }

    /// Sends a request and returns `None` if the resource is not found.
    pub(crate) async fn request_optional<T: DeserializeOwned>(&self, request: Request) -> Result<Option<(T, Value)>> {
        match self.request(request).await {
            Ok(found) => Ok(Some(found)),
            Err(err) if err.kind == Kind::NotFound => Ok(None),
            Err(err) => Err(err),
        }
    }

    /// Returns whether the output is JSON, YAML or JSONPath, all of which [`json`](Self::json) prints.
    pub(crate) const fn is_json(&self) -> bool {
        self.output.is_value()
    }

    /// Returns whether the output is human-readable.
    pub(crate) const fn is_human_readable(&self) -> bool {
        self.output.is_human_readable()
    }

    /// Returns whether to print full IDs and versions, and extra columns.
    pub(crate) const fn is_wide(&self) -> bool {
        self.output.is_full()
    }

    /// Prints a value in the machine-readable format.
    pub(crate) fn json(&mut self, value: &impl Serialize) -> Result<()> {
        let text = self.output.format_document(&to_value(value)?)?;
        self.data(&text)
    }

    /// Prints a stream of values in the machine-readable format.
    pub(crate) fn json_lines(&mut self, values: impl IntoIterator<Item = impl Serialize>) -> Result<()> {
        let mut text = String::new();
        for it in values {
            text += &self.output.format_item(&to_value(&it)?)?;
        }
        self.data(&text)
    }

    /// Prints one row of a stream if the format is CSV. Returns whether it did.
    pub(crate) fn csv_row(&mut self, heading: &[&str], row: &[&str]) -> Result<bool> {
        if self.output != Output::Csv {
            return Ok(false);
        }
        let heading =
            if std::mem::take(&mut self.with_heading) { output::csv(heading.iter().copied()) } else { String::new() };
        let row: Vec<_> = row.iter().map(|it| text::line(it)).collect();
        self.data(&(heading + &output::csv(row.iter().map(|it| &**it))))?;
        Ok(true)
    }

    /// Returns whether the output is one ID per line.
    pub(crate) const fn is_names(&self) -> bool {
        matches!(self.output, Output::Name)
    }

    /// Prints a table, or the note `nothing` if it is empty.
    pub(crate) fn table(&mut self, table: &Table, nothing: &str) -> Result<()> {
        if table.is_empty() {
            self.note(nothing);
            return Ok(());
        }
        let rendered = match self.output {
            Output::Name => table.names(),
            Output::Csv => table.csv(self.with_heading),
            _ => table.render(self.with_heading, self.color_out),
        };
        self.data(&rendered)
    }

    /// Prints the details of one object.
    pub(crate) fn card(&mut self, card: &Card) -> Result<()> {
        let rendered = match self.output {
            Output::Name => card.name(),
            Output::Csv => card.csv(self.with_heading),
            _ => card.render(self.color_out),
        };
        self.data(&rendered)
    }

    /// Formats a timestamp as an age, except in CSV.
    pub(crate) fn age(&self, moment: &str) -> String {
        if self.output == Output::Csv { moment.to_owned() } else { text::age(self.now_ms(), moment) }
    }

    /// Prints the items that match `wanted`, either from the server's JSON (`printed`) or as table `rows`. Prints the
    /// note `nothing` if there are none.
    pub(crate) fn list<T>(
        &mut self,
        (list, printed): (&[T], &Value),
        wanted: impl Fn(&T) -> bool,
        rows: (&[&'static str], impl Fn(&Self, &T) -> Vec<Cell>),
        nothing: &str,
    ) -> Result<()> {
        if self.is_json() {
            let all = printed.as_array().into_iter().flatten().zip(list);
            let all: Vec<&Value> = all.filter(|(_, it)| wanted(it)).map(|(value, _)| value).collect();
            return self.json(&all);
        }
        let (heading, row) = rows;
        let mut table = Table::new(heading);
        for it in list.iter().filter(|it| wanted(it)) {
            table.row(row(self, it));
        }
        self.table(&table, nothing)
    }

    /// Writes complete, already sanitized lines to stdout.
    pub(crate) fn data(&mut self, lines: &str) -> Result<()> {
        self.io.stdout.write_all(lines.as_bytes())?;
        Ok(self.io.stdout.flush()?)
    }

    /// Sanitizes and colors a line for stdout.
    pub(crate) fn paint(&self, tone: Tone, line: &str) -> String {
        tone.paint(&text::line(line), self.color_out)
    }

    /// Prints a message to stderr unless `--quiet` is set.
    pub(crate) fn note(&mut self, line: &str) {
        self.note_toned("", Tone::Plain, line);
    }

    /// Returns the result of a lookup that the command can do without, and warns if it failed. A missing route or
    /// permission is no failure.
    pub(crate) fn checked<T: Default>(&mut self, what: &str, result: Result<T>) -> Option<T> {
        match result {
            Ok(found) => Some(found),
            Err(error) if matches!(error.kind, Kind::NotFound | Kind::Denied) => Some(T::default()),
            Err(error) => {
                self.note_toned("warning: ", Tone::Busy, &format!("could not check {what}: {}", error.message));
                None
            }
        }
    }

    /// Prints a warning to stderr unless `--quiet` is set.
    pub(crate) fn warn(&mut self, line: &str) {
        self.note_toned("warning: ", Tone::Busy, line);
    }

    /// Like `note`, with a colored prefix.
    pub(crate) fn note_toned(&mut self, mark: &str, tone: Tone, line: &str) {
        if !self.quiet {
            let mark = tone.paint(mark, self.color_err && !mark.is_empty());
            // Failing to print progress is not an error.
            let _ = writeln!(self.io.stderr, "{mark}{}", text::line(line));
            let _ = self.io.stderr.flush();
        }
    }

    /// Writes raw text to stderr, for redrawing in place.
    pub(crate) fn draw(&mut self, raw: &str) {
        let _ = self.io.stderr.write_all(raw.as_bytes());
        let _ = self.io.stderr.flush();
    }

    /// Returns whether progress is redrawn in place.
    pub(crate) fn draws_in_place(&self) -> bool {
        self.io.stderr_is_terminal && !self.io.ci && !self.quiet
    }

    /// Returns whether stdout is redrawn in place.
    pub(crate) fn draws_data_in_place(&self) -> bool {
        self.io.stdout_is_terminal && !self.io.ci
    }

    /// Returns whether `--wait-for-lock` is set.
    pub(crate) const fn waits_for_locks(&self) -> bool {
        self.lock_timeout.is_some()
    }

    /// Makes later changes wait for running deployments, as `--wait-for-lock` does.
    pub(crate) const fn wait_for_locks(&mut self, timeout: Duration) {
        self.lock_timeout = Some(timeout);
    }

    pub(crate) const fn is_csv(&self) -> bool {
        matches!(self.output, Output::Csv)
    }

    pub(crate) const fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Resolves a path from the command line.
    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.io.dir.join(file)
    }

    /// Reads all of stdin.
    pub(crate) fn stdin(&mut self) -> std::io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.io.stdin.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Takes ownership of stdin, for use on another thread.
    pub(crate) fn take_stdin(&mut self) -> Box<dyn Read + Send> {
        std::mem::replace(&mut self.io.stdin, Box::new(std::io::empty()))
    }

    /// Copies another program's output to stdout unchanged.
    pub(crate) fn raw(&mut self, bytes: &[u8]) -> Result<()> {
        self.io.stdout.write_all(bytes)?;
        Ok(self.io.stdout.flush()?)
    }

    /// Copies another program's output to stderr unchanged.
    pub(crate) fn raw_error(&mut self, bytes: &[u8]) -> Result<()> {
        self.io.stderr.write_all(bytes)?;
        Ok(self.io.stderr.flush()?)
    }

    /// Returns whether stdin is a terminal.
    pub(crate) const fn is_interactive(&self) -> bool {
        self.io.stdin_is_terminal
    }

    /// Asks for confirmation. Succeeds without asking if there is no terminal or `--yes` is set.
    pub(crate) fn confirm(&mut self, question: &str) -> Result<()> {
        if self.assume_yes || !self.can_prompt() || self.prompt_yes_no(question) {
            return Ok(());
        }
        Err(Error::new(Kind::Interrupted, "cancelled; nothing was changed").hint("use `--yes` to skip the prompt"))
    }

    /// Returns whether `--yes` is set or the user confirms.
    pub(crate) fn confirm_or_decline(&mut self, question: &str) -> bool {
        self.assume_yes || self.prompt_yes_no(question)
    }

    /// Returns whether `--yes` is set.
    pub(crate) const fn assumes_yes(&self) -> bool {
        self.assume_yes
    }

    /// Returns an environment variable unless it is blank.
    pub(crate) fn var(&self, name: &str) -> Option<String> {
        self.raw_var(name).filter(|it| !it.trim().is_empty())
    }

    /// Returns the commit that the binary was built from, if it is known.
    pub(crate) const fn commit(&self) -> Option<&'static str> {
        self.io.commit
    }

    /// Returns an environment variable, even if it is empty.
    pub(crate) fn raw_var(&self, name: &str) -> Option<String> {
        (self.io.var)(name)
    }

    /// Prompts the user, ignoring `--yes`. Returns false if there is no terminal.
    pub(crate) fn prompt_yes_no(&mut self, question: &str) -> bool {
        if !self.can_prompt() {
            return false;
        }
        self.draw(&format!("{} [y/N] ", text::line(question)));
        let mut response = String::new();
        let read = BufReader::new(&mut self.io.stdin).read_line(&mut response);
        read.is_ok() && matches!(response.trim().to_ascii_lowercase().as_str(), "y" | "yes")
    }

    /// Reads a line without showing it. Returns `None` if there is no terminal, or if the user presses Ctrl-C.
    pub(crate) fn prompt_password(&mut self, prompt: &str) -> Option<String> {
        let raw_mode = self.can_prompt().then(RawMode::enable).flatten()?;
        self.draw(&text::line(prompt));
        let password = read_raw_line(&mut self.io.stdin);
        drop(raw_mode);
        self.draw("\n");
        password
    }

    const fn can_prompt(&self) -> bool {
        self.io.stdin_is_terminal && self.io.stderr_is_terminal
    }

    /// Confirms the removal of apps. Removing more than one requires an interactive confirmation, `--yes` or the
    /// expected count, so a script that names the wrong group removes nothing.
    pub(crate) fn confirm_removal(&mut self, what: &str, apps: &[String], counted: Option<usize>) -> Result<()> {
        let n = apps.len();
        if let Some(counted) = counted.filter(|it| *it != n) {
            let what = format!("{what} would remove {}, not {counted}; nothing was changed", text::count(n, "app"));
            return Err(Error::new(Kind::Locked, what).detail(summarize_names(apps)));
        }
        if counted.is_some() {
            return Ok(());
        }
        if n > 1 && !self.assume_yes && !self.can_prompt() {
            let what =
                format!("{what} would remove {} and needs confirmation; nothing was changed", text::count(n, "app"));
            let hint = format!("use `--expect-count {n}` to confirm this number, or `--yes` to confirm any number");
            return Err(Error::new(Kind::Usage, what).detail(summarize_names(apps)).hint(hint));
        }
        let question = match n {
            0 => format!("{what}? It contains no apps."),
            _ => format!(
                "{what}? This removes {} and all their instances: {}.",
                text::count(n, "app"),
                summarize_names(apps)
            ),
        };
        self.confirm(&question)
    }

    /// Returns milliseconds since the Unix epoch.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.io.now_ms)()
    }

    /// Returns the detected commit and CI build.
    pub(crate) fn provenance(&self) -> Map<String, Value> {
        provenance::detect(&*self.io.var, &self.io.dir)
    }

    /// Runs git in the working directory and returns its output on success.
    pub(crate) fn git(&self, args: &[&str]) -> Option<String> {
        provenance::git(&self.io.dir, args)
    }

    pub(crate) const fn intervals(&self) -> PollIntervals {
        self.io.intervals
    }

    /// Prints the server's warnings since the last call.
    pub(crate) fn print_warnings(&mut self) {
        for it in self.remote.get().map(Remote::take_warnings).unwrap_or_default() {
            self.note_toned("warning: ", Tone::Busy, &it);
        }
    }

    /// Forgets the server's warnings since the last call, for a command that reports them itself.
    pub(crate) fn discard_warnings(&self) {
        drop(self.remote.get().map(Remote::take_warnings));
    }

    /// Returns the server that is tried first.
    pub(crate) fn server(&self) -> Result<String> {
        Ok(self.remote()?.first_server().to_owned())
    }

    /// Opens a URL in the browser. Returns false if there is none.
    pub(crate) fn browse(&self, address: &str) -> bool {
        self.io.stdout_is_terminal && (self.io.browse)(address)
    }

    /// Returns the server URLs, comma-separated.
    pub(crate) fn servers(&self) -> String {
        self.remote().map(Remote::name).unwrap_or_default()
    }
}

/// A writer with shared ownership.
#[derive(Clone)]
struct SharedWriter(Rc<RefCell<Box<dyn Write>>>);

impl Write for SharedWriter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.borrow_mut().flush()
    }
}

/// Reads a line from a terminal in raw mode, which leaves Enter, Backspace and Ctrl-C to the program.
fn read_raw_line(input: &mut impl Read) -> Option<String> {
    let (mut line, mut key) = (Vec::new(), [0]);
    loop {
        input.read_exact(&mut key).ok()?;
        match key {
            [b'\r' | b'\n'] => return String::from_utf8(line).ok(),
            [0x03 | 0x04] => return None,
            // The continuation bytes of a character go with its first byte.
            [0x08 | 0x7f] => while line.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {},
            [byte] => line.push(byte),
        }
    }
}

fn to_value(value: &impl Serialize) -> Result<Value> {
    serde_json::to_value(value)
        .map_err(|err| Error::new(Kind::Unexpected, format!("cannot print the result as JSON: {err}")))
}

/// Lists the first few names and counts the rest.
fn summarize_names(names: &[String]) -> String {
    const NAMED_MAX: usize = 5;
    let named = names[..names.len().min(NAMED_MAX)].join(", ");
    if names.len() > NAMED_MAX { format!("{named} and {} more", names.len() - NAMED_MAX) } else { named }
}
