//! Every command, flag, route and configuration key of every release in `tests/released` is still accepted.

use crate::cli::Cli;
use crate::config::{GatewayArgs, ServerArgs, read};
use clap::CommandFactory;
use std::collections::BTreeSet;
use std::path::PathBuf;

fn releases() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released")).unwrap();
    let releases: Vec<_> = entries.map(|it| it.unwrap().path()).filter(|it| it.is_dir()).collect();
    assert!(releases.len() >= 4, "{releases:?}");
    releases
}

/// Returns the distinct lines of a file across all releases.
fn released(file: &str) -> BTreeSet<String> {
    let read = |dir: PathBuf| std::fs::read_to_string(dir.join(file)).unwrap();
    releases().into_iter().map(read).flat_map(|it| it.lines().map(str::to_owned).collect::<Vec<_>>()).collect()
}

/// Returns the parts of a line such as `app list --label --quiet` that the CLI does not accept. Hidden aliases count.
fn missing(cli: &clap::Command, line: &str) -> Vec<String> {
    let (flags, path): (Vec<&str>, Vec<&str>) = line.split_whitespace().partition(|it| it.starts_with("--"));
    let name = path.join(" ");
    let Some(command) = path.iter().try_fold(cli, |it, word| it.find_subcommand(word)) else { return vec![name] };
    let names = command.get_arguments().flat_map(|it| it.get_all_aliases().into_iter().flatten().chain(it.get_long()));
    let accepted: BTreeSet<&str> = names.collect();
    flags.iter().filter(|it| !accepted.contains(&it[2..])).map(|flag| format!("{name} {flag}")).collect()
}

#[test]
fn released_commands_and_flags_are_accepted() {
    let mut cli = Cli::command();
    cli.build();
    assert_eq!(missing(&cli, "app list --quiet --no-such-flag"), ["app list --no-such-flag"]);
    assert_eq!(missing(&cli, "app no-such-command --quiet"), ["app no-such-command"]);
    let missing: Vec<_> = released("commands.txt").iter().flat_map(|it| missing(&cli, it)).collect();
    assert!(missing.is_empty(), "no longer accepted: {missing:#?}");
}

#[test]
fn released_routes_exist() {
    let current: BTreeSet<_> =
        api::router::routes::ROUTES.iter().map(|it| format!("{} {}", it.method, it.path)).collect();
    let missing: Vec<_> = released("routes.txt").into_iter().filter(|it| !current.contains(it)).collect();
    assert!(missing.is_empty(), "no longer served: {missing:#?}");
}

#[test]
fn released_configuration_keys_are_accepted() {
    for release in releases() {
        read::<ServerArgs>(&release.join("server.toml")).unwrap();
        read::<agent::Args>(&release.join("agent.toml")).unwrap();
        let gateway = release.join("gateway.toml");
        if gateway.exists() {
            read::<GatewayArgs>(&gateway).unwrap();
        }
    }
}
