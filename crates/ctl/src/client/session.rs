//! What all verbs share, as meant: the cluster, the streams, how to print.

use crate::client::contexts::{Choice, Contexts};
use crate::client::keeper::Keeper;
use crate::client::origin;
use crate::client::remote::{Place, Remote, Request, Socket};
use crate::error::{Error, Kind, Result};
use crate::output::io::{Io, Pace};
use crate::output::table::{Card, Cell, Table, Tone};
use crate::output::{self, Output};
use crate::{Color, Global, text};
use bytes::Bytes;
use http_client::tls::Fingerprint;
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

/// Behind one request it is waited for others so long at most: proxies close what is silent for a minute.
const WAIT: Duration = Duration::from_secs(20);

/// One run of a verb.
pub(crate) struct Session<'a> {
    /// Where the cluster is to be looked for.
    choice: Choice,
    /// Who asks there, as typed.
    user: Option<String>,
    /// The cluster, once somebody asked for it.
    remote: OnceCell<Remote>,
    io: &'a mut Io,
    output: Output,
    with_heading: bool,
    quiet: bool,
    assume_yes: bool,
    /// Who asks does not say who he is.
    is_stranger: bool,
    color_out: bool,
    color_err: bool,
    /// For how long it is waited for others that hold what is to be changed.
    patience: Option<Duration>,
    /// Also for somebody's lock.
    waits_for_manual: bool,
    /// The same stderr as that of `io`, for what is told while an answer is waited for.
    aside: Shared,
    /// The deployments that are being watched: an interruption names them.
    following: Rc<RefCell<Vec<String>>>,
}

impl<'a> Session<'a> {
    /// Reaches for nothing yet.
    pub(crate) fn new(global: &Global, io: &'a mut Io) -> Self {
        let colored = |terminal: bool| match global.color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => terminal && !io.no_color,
        };
        let aside = Shared(Rc::new(RefCell::new(std::mem::replace(&mut io.stderr, Box::new(std::io::sink())))));
        io.stderr = Box::new(aside.clone());
        Self {
            choice: Choice {
                url: global.url.clone(),
                context: global.context.clone(),
                ca: global.ca_file.clone(),
                ca_fingerprint: global.ca_fingerprint.clone(),
                token_file: global.token_file.clone(),
            },
            user: global.user.clone(),
            remote: OnceCell::new(),
            patience: global.wait_for_lock,
            waits_for_manual: global.wait_for_manual,
            aside,
            color_out: colored(io.stdout_is_terminal),
            color_err: colored(io.stderr_is_terminal),
            output: if global.json { Output::Json } else { global.output.clone() },
            with_heading: !global.no_headers,
            quiet: global.quiet,
            assume_yes: global.yes,
            is_stranger: false,
            following: Rc::default(),
            io,
        }
    }

    /// The cluster.
    fn remote(&self) -> Result<&Remote> {
        if let Some(remote) = self.remote.get() {
            return Ok(remote);
        }
        let context = self.choice.decide(&*self.io.var, &self.contexts())?;
        let login = self.token(context.token_file.clone())?.map(|it| format!("Bearer {it}"));
        let remote = Remote::new(&context.url, &context.trust(), self.user()?.as_deref(), login.as_deref())?;
        Ok(self.remote.get_or_init(|| remote))
    }

    /// Asks without a token from now on: there may be none yet, or one that is over.
    pub(crate) const fn be_a_stranger(&mut self) {
        self.is_stranger = true;
    }

    /// By what who asks is known: never typed, for what is typed others can read.
    fn token(&self, file: Option<PathBuf>) -> Result<Option<String>> {
        if self.is_stranger {
            return Ok(None);
        }
        if self.choice.token_file.is_none()
            && let Some(token) = (self.io.var)("EKIDEN_TOKEN").filter(|it| !it.trim().is_empty())
        {
            return Ok(Some(token.trim().to_owned()));
        }
        let Some(file) = file.map(|it| self.io.dir.join(it)) else { return Ok(None) };
        let read = std::fs::read_to_string(&file);
        let read = read.map_err(|err| Error::new(Kind::Usage, format!("the token cannot be read: {err}")));
        Ok(Some(read.map_err(|err| err.at(file.display().to_string()))?.trim().to_owned()))
    }

    /// Who asks.
    fn user(&self) -> Result<Option<String>> {
        let named = (self.io.var)("EKIDEN_USER").filter(|it| !it.is_empty());
        match (&self.user, named) {
            (Some(user), _) => Ok(Some(user.clone())),
            (None, Some(name)) => {
                text::user(&name).map(Some).map_err(|why| Error::new(Kind::Usage, format!("EKIDEN_USER: {why}")))
            }
            (None, None) => Ok(self.io.user.clone()),
        }
    }

    /// The file of the clusters that the person knows by name.
    pub(crate) fn contexts(&self) -> PathBuf {
        Contexts::path(&self.io.config_dir)
    }

    /// The CA that was typed.
    pub(crate) fn ca(&self) -> Option<PathBuf> {
        self.choice.ca.as_ref().map(|it| self.io.dir.join(it))
    }

    /// The fingerprint of a CA that was typed.
    pub(crate) fn ca_fingerprint(&self) -> Option<Fingerprint> {
        self.choice.ca_fingerprint.clone()
    }

    /// The file with a token that was typed.
    pub(crate) fn token_file(&self) -> Option<PathBuf> {
        self.choice.token_file.as_ref().map(|it| self.io.dir.join(it))
    }

    /// What keeps the token of a login.
    pub(crate) fn keeper(&self) -> Result<Keeper> {
        if let Some(file) = self.token_file() {
            return Ok(Keeper::File(file));
        }
        let contexts = self.contexts();
        let known = Contexts::read(&contexts)?;
        let name = self.choice.name(&*self.io.var, &known).ok_or_else(|| {
            let err = Error::new(Kind::Usage, "a login is kept with the name of its cluster, and none is chosen");
            err.hint("`ekiden context add NAME URL` gives it one; or say by --token-file where your token is to be")
        })?;
        known.get(&name)?;
        Ok(Keeper::Context { name, contexts })
    }

    /// Says so where the environment has a token, which wins over that of a context.
    pub(crate) fn warn_of_token(&mut self) {
        self.warn_of(&["EKIDEN_TOKEN", "EKIDEN_TOKEN_FILE"]);
    }

    /// Says so where the environment names a cluster, which wins over the file of contexts.
    pub(crate) fn warn_of_environment(&mut self) {
        self.warn_of(&["EKIDEN_URL", "EKIDEN_CONTEXT"]);
    }

    fn warn_of(&mut self, names: &[&str]) {
        for name in names {
            if (self.io.var)(name).is_some_and(|it| !it.is_empty()) {
                self.note_toned("warning: ", Tone::Busy, &format!("{name} is set, and wins over it"));
            }
        }
    }

    /// Ends when the user interrupts.
    pub(crate) fn interrupted(&mut self) -> Pin<Box<dyn Future<Output = ()>>> {
        std::mem::replace(&mut self.io.interrupted, Box::pin(std::future::pending()))
    }

    /// What an interruption means now.
    pub(crate) fn interruption(&mut self) -> Error {
        if self.draws_in_place() {
            let _ = writeln!(self.io.stderr);
        }
        let following = self.following.borrow();
        match &following[..] {
            [] => Error::new(Kind::Interrupted, "interrupted"),
            ids => Error::new(Kind::Interrupted, "interrupted; the deployment goes on").hint(format!(
                "`ekiden deployment watch {0}` follows it, `ekiden deployment rollback {1}` takes it back",
                ids.join(" "),
                ids[0]
            )),
        }
    }

    /// Names the deployments that are being watched from now on.
    pub(crate) fn set_following(&self, ids: impl IntoIterator<Item = String>) {
        *self.following.borrow_mut() = ids.into_iter().collect();
    }

    /// Asks the cluster; the answer as its type and as it was printed.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, request: Request) -> Result<(T, Value)> {
        let text = self.send(&request).await?;
        let place = || format!("{} of {}", request.line(), self.servers());
        let odd = |err: serde_json::Error| {
            Error::new(Kind::Unexpected, format!("the answer is not what was expected: {err}"))
                .at(place())
                .hint("is this an Ekiden server, of the version of `ekiden version`?")
        };
        let value: Value = serde_json::from_slice(&text).map_err(odd)?;
        Ok((T::deserialize(&value).map_err(odd)?, value))
    }

    /// Asks for something that is no JSON.
    pub(crate) async fn download(&self, request: &Request) -> Result<Bytes> {
        self.send(request).await
    }

    /// Asks for something that is done without an answer worth reading.
    pub(crate) async fn tell_empty(&self, request: Request) -> Result<()> {
        self.send(&request).await.map(drop)
    }

    /// Sends a request; a change that others stand in the way of as often as the user has patience for.
    async fn send(&self, request: &Request) -> Result<Bytes> {
        let remote = self.remote()?;
        let Some(patience) = self.patience.filter(|_| request.is_change()) else {
            return remote.send(request).await;
        };
        let began = Instant::now();
        // The first answer comes at once, and says what it is waited for.
        let mut wait = Duration::ZERO;
        let (mut place, mut told) = (None::<Place>, None::<(Place, Instant)>);
        loop {
            let left = patience.saturating_sub(began.elapsed());
            let mut asked = request.clone().with("waitForLock", format!("{}ms", left.min(wait).as_millis()));
            asked = asked.with_flag("waitForManual", self.waits_for_manual);
            if let Some(place) = &place {
                asked = asked.with("place", &place.name);
            }
            let err = match remote.send(&asked).await {
                Ok(answer) => return Ok(answer),
                Err(err) => err,
            };
            place = remote.take_place().filter(|_| err.kind == Kind::Locked);
            let Some(now) = place.clone().filter(|_| began.elapsed() < patience) else { return Err(err) };
            let heartbeat = self.io.pace.heartbeat;
            if told.as_ref().is_none_or(|(it, at)| it.position != now.position || at.elapsed() >= heartbeat) {
                let line = format!("{}  waits: {}; {} in the line", text::clock(self.now_ms()), err.what, now.position);
                if !self.quiet {
                    let _ = writeln!(self.aside.clone(), "{}", text::line(&line));
                }
                told = Some((now, Instant::now()));
            }
            wait = WAIT;
        }
    }

    /// Asks each server by itself whether it answers; returns why not.
    pub(crate) async fn ping(&self) -> Result<Vec<(String, Option<String>)>> {
        Ok(self.remote()?.ping().await)
    }

    /// Takes the deployment of the last change, where the answer named it beside its body.
    pub(crate) fn take_deployment(&self) -> Option<String> {
        self.remote.get()?.take_deployment()
    }

    /// Opens a stream of events, behind the event of this id.
    pub(crate) async fn stream(&self, request: &Request, last_event_id: Option<&str>) -> Result<Incoming> {
        self.remote()?.stream(request, last_event_id).await
    }

    /// Opens a WebSocket.
    pub(crate) async fn socket(&self, request: &Request) -> Result<Socket> {
        self.remote()?.socket(request).await
    }

    /// Asks for what may not be there.
    pub(crate) async fn ask_if_there<T: DeserializeOwned>(&self, request: Request) -> Result<Option<(T, Value)>> {
        match self.ask(request).await {
            Ok(found) => Ok(Some(found)),
            Err(err) if err.kind == Kind::NotFound => Ok(None),
            Err(err) => Err(err),
        }
    }

    /// Whether data is printed as the server says it, for programs: then [`json`](Self::json) does it, whatever the form.
    pub(crate) const fn is_json(&self) -> bool {
        self.output.is_value()
    }

    /// Whether people read it, who are also told what stands beside a table.
    pub(crate) const fn is_for_people(&self) -> bool {
        self.output.is_for_people()
    }

    /// Whether ids and versions are printed in full, and there is room for more columns.
    pub(crate) const fn is_wide(&self) -> bool {
        self.output.is_full()
    }

    /// Prints data for programs.
    pub(crate) fn json(&mut self, value: &impl Serialize) -> Result<()> {
        let text = self.output.whole(&to_value(value)?)?;
        self.data(&text)
    }

    /// The same of values that come one after another.
    pub(crate) fn json_lines(&mut self, values: impl IntoIterator<Item = impl Serialize>) -> Result<()> {
        let mut text = String::new();
        for it in values {
            text += &self.output.one(&to_value(&it)?)?;
        }
        self.data(&text)
    }

    /// Prints a row of what comes one after another, where that is wanted for programs that calculate; false where it is
    /// not.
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

    /// Prints a table; `nothing` is said to people where it has no row.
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

    /// Prints what is to be said of one thing.
    pub(crate) fn card(&mut self, card: &Card) -> Result<()> {
        let rendered = match self.output {
            Output::Name => card.name(),
            Output::Csv => card.csv(self.with_heading),
            _ => card.render(self.color_out),
        };
        self.data(&rendered)
    }

    /// How long ago something was; the moment itself where programs read it.
    pub(crate) fn age(&self, moment: &str) -> String {
        if self.output == Output::Csv { moment.to_owned() } else { text::age(self.now_ms(), moment) }
    }

    /// Prints those of a list that are wanted: for programs as the server `printed` them, for people as the `rows` of a
    /// table. `nothing` is said where there are none.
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

    /// Prints data: complete lines, already harmless.
    pub(crate) fn data(&mut self, lines: &str) -> Result<()> {
        self.io.stdout.write_all(lines.as_bytes())?;
        Ok(self.io.stdout.flush()?)
    }

    /// A text in the colour of stdout.
    pub(crate) fn paint(&self, tone: Tone, line: &str) -> String {
        tone.paint(&text::line(line), self.color_out)
    }

    /// Tells people something that is no data.
    pub(crate) fn note(&mut self, line: &str) {
        self.note_toned("", Tone::Plain, line);
    }

    /// The same, behind a mark of some tone.
    pub(crate) fn note_toned(&mut self, mark: &str, tone: Tone, line: &str) {
        if !self.quiet {
            let mark = tone.paint(mark, self.color_err && !mark.is_empty());
            // Progress that nobody can read is no failure.
            let _ = writeln!(self.io.stderr, "{mark}{}", text::line(line));
            let _ = self.io.stderr.flush();
        }
    }

    /// Writes to stderr as it is; for what draws in place.
    pub(crate) fn draw(&mut self, raw: &str) {
        let _ = self.io.stderr.write_all(raw.as_bytes());
        let _ = self.io.stderr.flush();
    }

    /// Whether progress is drawn over itself.
    pub(crate) fn draws_in_place(&self) -> bool {
        self.io.stderr_is_terminal && !self.io.ci && !self.quiet
    }

    /// Whether data is drawn over itself.
    pub(crate) fn draws_data_in_place(&self) -> bool {
        self.io.stdout_is_terminal && !self.io.ci
    }

    /// Whether only errors are wanted.
    pub(crate) const fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Where a file is that was named on the command line.
    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.io.dir.join(file)
    }

    /// Reads all of stdin.
    pub(crate) fn stdin(&mut self) -> std::io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.io.stdin.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Stdin for a thread of its own; nobody else reads it any more.
    pub(crate) fn take_stdin(&mut self) -> Box<dyn Read + Send> {
        std::mem::replace(&mut self.io.stdin, Box::new(std::io::empty()))
    }

    /// Passes on to stdout what another program wrote there, as it is.
    pub(crate) fn raw(&mut self, bytes: &[u8]) -> Result<()> {
        self.io.stdout.write_all(bytes)?;
        Ok(self.io.stdout.flush()?)
    }

    /// The same to stderr.
    pub(crate) fn raw_error(&mut self, bytes: &[u8]) -> Result<()> {
        self.io.stderr.write_all(bytes)?;
        Ok(self.io.stderr.flush()?)
    }

    /// Whether a person is at stdin.
    pub(crate) const fn has_person(&self) -> bool {
        self.io.stdin_is_terminal
    }

    /// Asks a person whether to go on; without one, or with `--yes`, the answer is yes.
    pub(crate) fn confirm(&mut self, question: &str) -> Result<()> {
        if self.assume_yes || !self.can_ask() || self.has_yes(question) {
            return Ok(());
        }
        Err(Error::new(Kind::Interrupted, "nothing was done").hint("`--yes` asks no questions"))
    }

    /// Whether to go on, by `--yes` or by a person's word; without either the answer is no.
    pub(crate) fn agrees(&mut self, question: &str) -> bool {
        self.assume_yes || self.has_yes(question)
    }

    /// Whether all questions are answered already.
    pub(crate) const fn agrees_unasked(&self) -> bool {
        self.assume_yes
    }

    /// What the environment says.
    pub(crate) fn var(&self, name: &str) -> Option<String> {
        self.raw_var(name).filter(|it| !it.trim().is_empty())
    }

    /// The value of an environment variable, even if it is empty.
    pub(crate) fn raw_var(&self, name: &str) -> Option<String> {
        (self.io.var)(name)
    }

    /// Whether a person says yes to what only a person can know; without one the answer is no.
    pub(crate) fn has_yes(&mut self, question: &str) -> bool {
        if !self.can_ask() {
            return false;
        }
        self.draw(&format!("{} [y/N] ", text::line(question)));
        let mut answer = String::new();
        let read = BufReader::new(&mut self.io.stdin).read_line(&mut answer);
        read.is_ok() && matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes")
    }

    const fn can_ask(&self) -> bool {
        self.io.stdin_is_terminal && self.io.stderr_is_terminal
    }

    /// Asks before apps are removed. More than one is removed only where a person says yes, or where the command line
    /// says `--yes` or how many there are: a script whose variable led to the wrong group removes nothing.
    pub(crate) fn confirm_removal(&mut self, what: &str, apps: &[String], counted: Option<usize>) -> Result<()> {
        let n = apps.len();
        if let Some(counted) = counted.filter(|it| *it != n) {
            let what = format!("{what} would remove {}, not {counted}: nothing was done", text::count(n, "app"));
            return Err(Error::new(Kind::Locked, what).detail(some(apps)));
        }
        if counted.is_some() {
            return Ok(());
        }
        if n > 1 && !self.assume_yes && !self.can_ask() {
            let what =
                format!("{what} removes {}, and there is nobody to ask: nothing was done", text::count(n, "app"));
            let hint = format!("`--removes {n}` does it as long as there are so many, `--yes` in any case");
            return Err(Error::new(Kind::Usage, what).detail(some(apps)).hint(hint));
        }
        let question = match n {
            0 => format!("{what}? There is no app in it."),
            _ => format!("{what}? It removes {} with all instances: {}.", text::count(n, "app"), some(apps)),
        };
        self.confirm(&question)
    }

    /// The time in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.io.now_ms)()
    }

    /// What is known of the commit and the build that something is made of.
    pub(crate) fn provenance(&self) -> Map<String, Value> {
        origin::known(&*self.io.var, &self.io.dir)
    }

    /// What git says in the folder in which this was started, if it does.
    pub(crate) fn git(&self, args: &[&str]) -> Option<String> {
        origin::git(&self.io.dir, args)
    }

    /// How often to look at what is under way.
    pub(crate) const fn pace(&self) -> Pace {
        self.io.pace
    }

    /// Tells people what the server remarked on the changes since this was called last.
    pub(crate) fn tell_remarks(&mut self) {
        for it in self.remote.get().map(Remote::take_remarks).unwrap_or_default() {
            self.note_toned("warning: ", Tone::Busy, &it);
        }
    }

    /// The server that is asked first.
    pub(crate) fn server(&self) -> Result<String> {
        Ok(self.remote()?.first_server().to_owned())
    }

    /// Shows an address in the person's browser; false where there is none.
    pub(crate) fn browse(&self, address: &str) -> bool {
        self.io.stdout_is_terminal && (self.io.browse)(address)
    }

    /// Where the cluster is, as typed.
    pub(crate) fn servers(&self) -> String {
        self.remote().map(Remote::name).unwrap_or_default()
    }
}

/// A stream that more than one has.
#[derive(Clone)]
struct Shared(Rc<RefCell<Box<dyn Write>>>);

impl Write for Shared {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.borrow_mut().flush()
    }
}

fn to_value(value: &impl Serialize) -> Result<Value> {
    serde_json::to_value(value)
        .map_err(|err| Error::new(Kind::Unexpected, format!("cannot print the result as JSON: {err}")))
}

/// The first names of a list, and how many more there are.
fn some(names: &[String]) -> String {
    const NAMED_MAX: usize = 5;
    let named = names[..names.len().min(NAMED_MAX)].join(", ");
    if names.len() > NAMED_MAX { format!("{named} and {} more", names.len() - NAMED_MAX) } else { named }
}
