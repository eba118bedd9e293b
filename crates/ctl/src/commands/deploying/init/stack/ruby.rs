//! Ruby projects: Rails, and other Rack apps.

use super::{Stack, Tree, database, quoted_words, versions};

const VERSIONS: [&str; 3] = ["3.4", "3.3", "3.2"];

pub(super) fn detect(tree: &Tree) -> Option<Stack> {
    if !tree.has("Gemfile") {
        return None;
    }
    let gemfile = tree.read("Gemfile");
    let lines = || gemfile.lines().map(str::trim_start);
    let has = |name: &str| lines().any(|it| it.starts_with("gem") && quoted_words(it).next() == Some(name));
    let is_rails = tree.has("config/application.rb");
    let database = database(has, &["pg"], &["mysql2"]);
    let library = match database {
        Some("postgres") => " libpq-dev",
        Some(_) => " default-libmysqlclient-dev",
        None => "",
    };
    let web = match (is_rails, has("puma")) {
        (true, _) => "bundle exec rails server --binding 0.0.0.0 --port $PORT",
        (false, true) => "bundle exec puma --bind tcp://0.0.0.0:$PORT",
        (false, false) => "bundle exec rackup --host 0.0.0.0 --port $PORT",
    };
    let needs_source = lines().any(|it| it.starts_with("gemspec") || it.contains("path:"));
    let manifests = tree.existing(&["Gemfile", "Gemfile.lock", ".ruby-version"]);
    let flag = |is_set: bool| if is_set { "yes" } else { "" }.to_owned();
    Some(Stack {
        name: if is_rails { "Rails" } else { "Ruby" },
        port: 3000,
        programs: &["bundle", "ruby", "rails", "bin/rails"],
        web: tree.has("config.ru").then(|| web.to_owned()),
        release: (is_rails && database.is_some()).then(|| "bundle exec rails db:migrate".to_owned()),
        database,
        key_variable: is_rails.then(|| "SECRET_KEY_BASE".to_owned()),
        ignored: vec![".bundle", "vendor/bundle", "log/*", "config/master.key", "config/credentials/*.key"],
        templates: vec![include_str!("../../../../../templates/stacks/ruby.Dockerfile")],
        values: vec![
            ("version", version(tree, &gemfile)),
            ("packages", format!("build-essential git libyaml-dev pkg-config{library}")),
            ("manifests", if needs_source { String::new() } else { manifests }),
            ("rails", flag(is_rails)),
            ("assets", flag(is_rails && (has("propshaft") || has("sprockets-rails")))),
        ],
        ..Stack::default()
    })
}

/// Bundler insists on the exact version that the Gemfile names.
fn version(tree: &Tree, gemfile: &str) -> String {
    let line = gemfile.lines().find(|it| it.starts_with("ruby ") && !it.contains(".ruby-version"));
    let pinned = tree.read(".ruby-version");
    let range =
        line.and_then(|it| quoted_words(it).next()).unwrap_or_else(|| pinned.trim().trim_start_matches("ruby-"));
    if versions::numbers(range).len() == 3 && range.chars().all(|it| it.is_ascii_digit() || it == '.') {
        return range.to_owned();
    }
    versions::choose(&range.replace("~>", "~="), &VERSIONS)
}
