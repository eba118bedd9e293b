//! Fuzzes the CLI's app file parser.

use clap::FromArgMatches as _;
use ctl::{Args, CliCommand, Global, Io, PollIntervals};
use serde_json::{Map, Value};
use std::cell::RefCell;
use std::future::pending;
use std::io::{Cursor, Write};
use std::rc::Rc;
use std::sync::LazyLock;
use wire::definition;

static PROGRAM: LazyLock<clap::Command> = LazyLock::new(|| ctl::client_cli("ekiden"));

/// Parsed once, because argument parsing is slower than the rest of the target.
static CONVERT: LazyLock<[Args; 2]> = LazyLock::new(|| {
    ["convert --lenient", "convert --lenient --to marathon"].map(|line| {
        let words = std::iter::once("ekiden").chain(line.split(' '));
        let matches = PROGRAM.clone().try_get_matches_from(words).expect("a command line");
        let global = Global::from_arg_matches(&matches).expect("options");
        Args { global, verb: CliCommand::from_arg_matches(&matches).expect("valid command") }
    })
});

#[derive(Clone, Default)]
struct CapturedOutput(Rc<RefCell<Vec<u8>>>);

impl Write for CapturedOutput {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Runs the command with `file` on stdin. Returns stdout if it succeeds.
fn run(args: &Args, file: &[u8]) -> Option<Vec<u8>> {
    let printed = CapturedOutput::default();
    let mut io = Io {
        stdin: Box::new(Cursor::new(file.to_vec())),
        stdout: Box::new(printed.clone()),
        stderr: Box::new(std::io::sink()),
        stdin_is_terminal: false,
        stdout_is_terminal: false,
        stderr_is_terminal: false,
        no_color: true,
        commit: None,
        user: None,
        ci: false,
        dir: "/nowhere".into(),
        config_dir: "/nowhere".into(),
        browse: |_| false,
        var: Box::new(|_| None),
        interrupted: Box::pin(pending()),
        now_ms: || 0,
        intervals: PollIntervals::default(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let code = runtime.block_on(ctl::run(args.clone(), &PROGRAM, &mut io));
    assert!(code != 1, "the CLI reported an internal error");
    drop(io);
    (code == 0).then(|| printed.0.take())
}

/// Parses Marathon JSON as a server would. Returns `None` if it would be rejected.
fn parse_apps(marathon: &[u8]) -> Option<Vec<wire::v2::App>> {
    let apps: Value = serde_json::from_slice(marathon).expect("the output is JSON");
    let apps = if let Value::Array(apps) = apps { apps } else { vec![apps] };
    let read = |it: &Value| definition::check(it.as_object().unwrap_or(&Map::new())).ok().map(|it| it.0);
    apps.iter().map(read).collect()
}

pub(super) fn app_file(bytes: &[u8]) {
    let [to_native, to_marathon] = &*CONVERT;
    let Some(mut meant_first) = run(to_marathon, bytes).and_then(|it| parse_apps(&it)) else { return };
    let short = run(to_native, bytes).expect("a valid app has a short form");
    let again = run(to_marathon, &short);
    let again = again.unwrap_or_else(|| panic!("the short form does not parse:\n{}", String::from_utf8_lossy(&short)));
    let mut meant_again = parse_apps(&again).expect("the short form is accepted");
    let by_id = |a: &wire::v2::App, b: &wire::v2::App| a.id.cmp(&b.id);
    meant_first.sort_by(by_id);
    meant_again.sort_by(by_id);
    assert_eq!(
        meant_again,
        meant_first,
        "the short form has a different meaning:\n{}",
        String::from_utf8_lossy(&short)
    );
}
