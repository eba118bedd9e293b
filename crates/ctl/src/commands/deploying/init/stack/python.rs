//! Python projects: Django, Flask, FastAPI and plain scripts.

mod dependencies;

use super::{Procfile, Stack, Tree, database, quoted_words, versions};
use dependencies::Dependencies;

/// The versions that a project gets unless it asks for another.
const VERSIONS: [&str; 5] = ["3.13", "3.12", "3.11", "3.10", "3.9"];

/// The scripts that start a project without a known framework.
const SCRIPTS: [&str; 3] = ["main.py", "app.py", "server.py"];

/// The modules in which Flask and FastAPI projects create their app.
const MODULES: [&str; 8] = ["wsgi", "asgi", "app", "main", "server", "application", "api", "__init__"];

const GUNICORN: &str = "gunicorn --bind 0.0.0.0:$PORT --workers 2 --preload --access-logfile -";

/// Dependencies that have no self-contained wheel, with the Debian packages that they need.
const SYSTEM_PACKAGES: [(&str, &[&str]); 4] = [
    ("psycopg2", &["build-essential", "libpq-dev"]),
    ("mysqlclient", &["build-essential", "default-libmysqlclient-dev", "pkg-config"]),
    ("uwsgi", &["build-essential"]),
    ("git", &["git"]),
];

pub(super) fn detect(tree: &Tree, procfile: &Procfile) -> Option<Stack> {
    let script = SCRIPTS.into_iter().find(|it| tree.has(it));
    let dependencies = Dependencies::read(tree);
    let runs_script =
        procfile.main_command().is_some_and(|it| it.split_whitespace().any(|it| it.rsplit('.').next() == Some("py")));
    if dependencies.is_none() && script.is_none() && !runs_script && !tree.has("manage.py") {
        return None;
    }
    let dependencies = dependencies.unwrap_or_default();
    let has = |name: &str| dependencies.names.contains(name);
    let database = database(has, &["psycopg", "psycopg2", "psycopg2-binary", "asyncpg"], &["mysqlclient", "pymysql"]);
    let plain = || Stack { name: "Python", web: script.map(|it| format!("python {it}")), ..Stack::default() };
    let stack = django(tree, database.is_some()).or_else(|| web_app(tree)).unwrap_or_else(plain);

    let command = procfile.main_command().or(stack.web.as_deref()).unwrap_or_default();
    let is_missing = |server: &&str| command.split_whitespace().any(|it| it == *server) && !has(server);
    let server = ["gunicorn", "uvicorn"].into_iter().find(is_missing).unwrap_or_default();
    let version = version(tree, &dependencies);
    let (install, finish) = dependencies.commands(&version);
    let values = vec![
        ("packages", system_packages(&dependencies)),
        ("manifests", dependencies.copy_instructions()),
        ("install", install),
        ("finish", finish),
        ("server", server.to_owned()),
        ("path", if tree.has("src") { "/app/src" } else { "" }.to_owned()),
        ("version", version),
    ];
    let ignored = vec!["**/__pycache__", "**/*.pyc", ".venv", "venv", "db.sqlite3", "**/node_modules"];
    let templates = vec![include_str!("../../../../../templates/stacks/python.Dockerfile")];
    Some(Stack { port: 8000, database, ignored, templates, values, ..stack })
}

fn django(tree: &Tree, has_database: bool) -> Option<Stack> {
    let manage = tree.read("manage.py");
    let line = manage.lines().find(|it| it.contains("DJANGO_SETTINGS_MODULE"))?;
    let named = quoted_words(line).last().and_then(|it| it.split('.').next()).map(str::to_owned);
    let package = named.into_iter().chain(tree.list(".")).find(|it| tree.has(&format!("{it}/wsgi.py")))?;
    let split = tree.list(&format!("{package}/settings")).into_iter().map(|it| format!("{package}/settings/{it}"));
    let settings: Vec<String> = split.chain([format!("{package}/settings.py")]).map(|it| tree.read(&it)).collect();
    let settings = settings.join("\n");
    let hosts_variable = variable(&settings, "ALLOWED_HOSTS");
    let note = "Django responds with 400 unless ALLOWED_HOSTS in its settings includes the host name in `ingress`";
    Some(Stack {
        name: "Django",
        web: Some(format!("{GUNICORN} {package}.wsgi")),
        release: has_database.then(|| "python manage.py migrate --noinput".to_owned()),
        key_variable: variable(&settings, "SECRET_KEY"),
        notes: hosts_variable.is_none().then(|| note.to_owned()).into_iter().collect(),
        hosts_variable,
        // The settings need the app's variables, which a build does not have.
        before_web: settings
            .lines()
            .any(|it| it.trim_start().starts_with("STATIC_ROOT"))
            .then_some("python manage.py collectstatic --noinput"),
        ..Stack::default()
    })
}

/// Finds the object or factory of a Flask or FastAPI app.
fn web_app(tree: &Tree) -> Option<Stack> {
    let is_package = |it: &String| it.chars().all(|it| it.is_alphanumeric() || it == '_') && !it.starts_with("test");
    let packages = |root: &'static str| {
        tree.list(if root.is_empty() { "." } else { root })
            .into_iter()
            .filter(is_package)
            .map(move |it| (root, it + "/"))
    };
    let dirs = [("", String::new()), ("src/", String::new())].into_iter().chain(packages("")).chain(packages("src/"));
    let mut files = dirs.flat_map(|(root, dir)| MODULES.map(|name| (root, format!("{dir}{name}"))));
    files.find_map(|(root, path)| {
        let source = tree.read(&format!("{root}{path}.py"));
        let module = path.trim_end_matches("/__init__").replace('/', ".");
        let (name, web) = app_command(&source, &module)?;
        Some(Stack { name, web: Some(web), key_variable: variable(&source, "SECRET_KEY"), ..Stack::default() })
    })
}

/// Returns the framework and the server's command, if a module creates an app.
fn app_command(source: &str, module: &str) -> Option<(&'static str, String)> {
    let framework = ["FastAPI", "Flask"].into_iter().find(|it| source.contains(&format!("{it}(")))?;
    let object = source.lines().filter(|it| !it.starts_with([' ', '\t', '#'])).find_map(|line| {
        let (target, value) = line.split_once('=')?;
        let called = value.split_once('(')?.0.trim().rsplit('.').next()?;
        [framework, "create_app"].contains(&called).then(|| target.split(':').next().unwrap_or(target).trim())
    });
    let uvicorn = "uvicorn --host 0.0.0.0 --port $PORT";
    let command = match (framework, object) {
        (_, None) if !source.contains("def create_app(") => return None,
        ("Flask", Some(object)) => format!("{GUNICORN} {module}:{object}"),
        ("Flask", None) => format!("{GUNICORN} '{module}:create_app()'"),
        (_, Some(object)) => format!("{uvicorn} {module}:{object}"),
        (_, None) => format!("{uvicorn} --factory {module}:create_app"),
    };
    Some((framework, command))
}

/// Returns the name of an environment variable that the source reads, and that ends with `ending`.
fn variable(source: &str, ending: &str) -> Option<String> {
    let lines = source.lines().filter(|it| !it.trim_start().starts_with('#'));
    let mut calls = lines.flat_map(|line| {
        let readers = ["environ", "getenv(", "env(", "env.", "config("];
        readers.into_iter().filter_map(move |it| quoted_words(line.split_once(it)?.1).next())
    });
    let is_wanted = |name: &&str| ["", "DJANGO_", "FLASK_"].iter().any(|it| name.strip_prefix(it) == Some(ending));
    calls.find(is_wanted).map(str::to_owned)
}

fn version(tree: &Tree, dependencies: &Dependencies) -> String {
    let pinned = [tree.read(".python-version"), tree.read("runtime.txt")].join("\n");
    let pinned = pinned.lines().map(str::trim).find(|it| !it.is_empty() && !it.starts_with('#'));
    versions::choose(pinned.map_or(dependencies.python.as_str(), |it| it.trim_start_matches("python-")), &VERSIONS)
}

fn system_packages(dependencies: &Dependencies) -> String {
    let has = |name: &str| dependencies.names.contains(name);
    let mut packages: Vec<&str> = SYSTEM_PACKAGES.iter().filter(|it| has(it.0)).flat_map(|it| it.1).copied().collect();
    packages.extend((has("psycopg") && !has("binary") && !has("psycopg-binary")).then_some("libpq5"));
    packages.sort_unstable();
    packages.dedup();
    packages.join(" ")
}
