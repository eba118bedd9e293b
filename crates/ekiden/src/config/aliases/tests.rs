//! Tests that former and current names are equivalent.

use super::*;
use crate::config::{AgentArgs, DevArgs, read};
use clap::{CommandFactory, Parser};
use std::fmt::Debug;
use tempfile::NamedTempFile;

#[derive(Debug, Parser)]
struct Server {
    #[command(flatten)]
    args: ServerArgs,
}

#[derive(Debug, Parser)]
struct Dev {
    #[command(flatten)]
    args: DevArgs,
}

/// The current flag, the former flag and a value, in the order of [`VARIABLES`].
const FLAGS: [(&str, &str, &str); VARIABLES.len()] = [
    ("--rpc-listen", "--link-listen", "127.0.0.1:1"),
    ("--server", "--member", "1=a:1,a:2"),
    ("--snapshot-threshold", "--snapshot-every", "500"),
    ("--pin-format-version", "--hold-formats", "true"),
    ("--heartbeat-timeout", "--node-loss-after", "9s"),
    ("--allowed-host", "--host", "a.example"),
    ("--min-healthy-time", "--min-live", "9s"),
    ("--deregister-after-failures", "--leave-after", "9"),
    ("--tls-disabled", "--tls-off", "true"),
    ("--fetch-allowed-networks", "--fetch-reach", "any"),
];

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    file
}

/// Parses flags as both `server` and `dev`, and returns the results of those that accept them.
fn parse(flags: &[&str]) -> String {
    let line = || ["ekiden"].iter().chain(flags);
    let server = Server::try_parse_from(line()).map(|it| format!("{:?}", it.args));
    let dev = Dev::try_parse_from(line()).map(|it| format!("{:?}", it.args));
    server.into_iter().chain(dev).collect()
}

fn assert_keys_are_equivalent<T: ConfigFile + Debug + Default + PartialEq>(values: &[&str]) {
    assert_eq!(values.len(), T::ALIASES.len());
    let load = |text: String| read::<T>(file(&text).path()).map_err(|it| it.to_string());
    for ((new, old), value) in T::ALIASES.iter().zip(values) {
        let old = FormerKeys(vec![(new, old)]).as_written(new);
        let expect = load(format!("{new} = {value}")).unwrap();
        assert_ne!(expect, T::default(), "{new}");
        assert_eq!(load(format!("{old} = {value}")), Ok(expect));
        let both = load(format!("{new} = {value}\n{old} = {value}")).unwrap_err();
        assert!(both.contains(&format!("{old}: is the former name of `")), "{both}");
    }
}

#[test]
fn former_keys_are_equivalent() {
    assert_keys_are_equivalent::<ServerArgs>(&[
        "'127.0.0.1:1'",
        "[{ id = 1, link = 'a:1', http = 'a:2' }]",
        "500",
        "true",
        "'9s'",
        "['a.example']",
        "'9s'",
        "9",
        "true",
        "'9h'",
        "9",
        "['true']",
        "'9h'",
        "{ issuer = 'https://id.example' }",
    ]);
    assert_keys_are_equivalent::<agent::Args>(&["'any'", "9", "{ app_mib = 9 }"]);
}

#[test]
fn former_flags_are_equivalent_and_hidden() {
    let help = format!("{}{}", Server::command().render_long_help(), Dev::command().render_long_help());
    let is_shown = |name: &str| help.split([' ', '=', '\n']).any(|it| it == name);
    for ((new, old, value), (new_variable, old_variable)) in FLAGS.into_iter().zip(VARIABLES) {
        assert!(parse(&[new, value]).contains("Some("), "{new}");
        assert_eq!(parse(&[old, value]), parse(&[new, value]));
        assert!(is_shown(new) && is_shown(new_variable), "{new}");
        assert!(!is_shown(old) && !is_shown(old_variable), "{old}");
    }
    let both = Server::try_parse_from(["ekiden", "--min-live=1s", "--min-healthy-time=1s"]).unwrap_err();
    assert_eq!(both.kind(), clap::error::ErrorKind::ArgumentConflict);
}

/// Runs itself in child processes, because tests share the environment.
#[test]
fn former_variables_are_equivalent() {
    const CHILD: &str = "ALIASES_TEST_CHILD";
    if is_set(CHILD) {
        let args = ServerArgs { data_dir: Some("/x".into()), ..Server::parse_from(["ekiden"]).args };
        println!("<<{}{}>>", parse(&[]), args.check().err().map(|it| it.to_string()).unwrap_or_default());
        return;
    }
    let run = |variables: &[(&str, &str)]| {
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["former_variables_are_equivalent", "--nocapture"]).env(CHILD, "1").envs(variables.iter().copied());
        let output = String::from_utf8(child.output().unwrap().stdout).unwrap();
        output.split_once("<<").and_then(|it| it.1.split_once(">>")).expect(&output).0.to_owned()
    };
    let unset = run(&[]);
    for ((new, old), (_, _, value)) in VARIABLES.into_iter().zip(FLAGS) {
        let expect = run(&[(new, value)]);
        assert_ne!(expect, unset, "{new}");
        assert_eq!(run(&[(old, value)]), expect);
        let both = run(&[(new, value), (old, "0.0.0.0:4800")]);
        if new == SET_BY_IMAGE {
            assert_eq!(both, expect);
        } else {
            assert!(both.contains(&format!("{old}: is the former name of `{new}`")), "{both}");
        }
    }
}

#[test]
fn errors_name_keys_as_written() {
    let server = |text: &str| {
        let file = file(text);
        let args = ServerArgs { config: Some(file.path().into()), ..ServerArgs::default() };
        args.with_file().and_then(ServerArgs::check).unwrap_err().to_string()
    };
    for (text, key) in [
        ("link_listen = 'x'", "link_listen"),
        ("rpc_listen = 'x'", "rpc_listen"),
        ("members = [{ id = 1, link = 'x', http = 'a:1' }]", "members, 1: link"),
        ("settings.min_live = 'x'", "settings.min_live"),
        ("login.lasts = 'x'", "login.lasts"),
        ("login.lasts = 'x'", "login.issuer"),
        ("login.session_ttl = 'x'", "login.session_ttl"),
        ("oidc.lasts = 'x'", "oidc.lasts"),
        ("login = { lasts = '1h', session_ttl = '1h' }", "login.lasts"),
    ] {
        assert!(server(text).contains(&format!("\n  {key}: ")), "{}", server(text));
    }
    let file = file("servers = ['127.0.0.1:1']\nevidence.keep_h = 0");
    let error = AgentArgs { config: Some(file.path().into()), ..AgentArgs::default() }.check().unwrap_err();
    assert!(error.to_string().contains("\n  evidence.keep_h: "), "{error}");
}

#[test]
fn unknown_key_error_lists_only_current_names() {
    let error = read::<ServerArgs>(file("tls.of = true").path()).unwrap_err().to_string();
    assert!(error.ends_with("unknown field `of`, expected one of `certificate`, `key`, `disabled`\n"), "{error}");
}
