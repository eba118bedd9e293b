//! Tests of recognizing projects and of their Dockerfiles.

use super::*;

const MANAGE: &str = "    os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'mysite.settings')\n";

fn detect(files: &[(&str, &str)]) -> Option<Stack> {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let tree = Tree(dir.path().to_owned());
    Stack::detect(&tree, &Procfile::parse(&tree.read("Procfile")).unwrap()).unwrap()
}

/// Asserts that the project's Dockerfile has these texts in order, and what every Dockerfile must have.
#[track_caller]
fn check(files: &[(&str, &str)], expect: &[&str]) -> String {
    let stack = detect(files).unwrap();
    let text = stack.dockerfile(&stack.command(stack.web.as_deref().unwrap_or("work"), true), stack.port).unwrap();
    let mut rest = text.as_str();
    for part in expect {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("`{part}` is missing or out of order:\n{text}")).1;
    }
    let last_stage = text.rsplit("FROM ").next().unwrap();
    assert!(last_stage.contains("\nUSER ") && last_stage.contains("PORT=") && last_stage.contains("exec "), "{text}");
    assert!(!text.contains("\n\n\n") && stack.ignored().any(|it| it == "**/.env"), "{text}");
    text
}

#[test]
fn django_gets_a_server_a_migration_and_its_variables() {
    let settings = "SECRET_KEY = os.environ['DJANGO_SECRET_KEY']\nSTRIPE = os.getenv('STRIPE_SECRET_KEY')\n\
                    ALLOWED_HOSTS = env.list(\"ALLOWED_HOSTS\")\nSTATIC_ROOT = 'static'\n";
    let files = [
        ("manage.py", MANAGE),
        ("mysite/wsgi.py", ""),
        ("mysite/settings.py", settings),
        ("requirements.txt", "\u{feff}-r requirements/base.txt\r\n# gunicorn\r\n"),
        ("requirements/base.txt", "Django>=5\npsycopg2==2.9\n"),
        (".python-version", "3.12.4\r\n"),
        ("package.json", r#"{ "scripts": { "start": "tailwindcss --watch" } }"#),
    ];
    let expect = [
        "FROM python:3.12-slim",
        "libpq-dev",
        "COPY requirements/base.txt ./requirements/base.txt\nRUN pip install -r requirements.txt",
        "RUN pip install gunicorn",
        "COPY --chown=app:app . .",
        "collectstatic --noinput && exec gunicorn --bind 0.0.0.0:$PORT",
        "mysite.wsgi",
    ];
    check(&files, &expect);
    let stack = detect(&files).unwrap();
    assert_eq!(stack.release.as_deref(), Some("python manage.py migrate --noinput"));
    assert_eq!(stack.key_variable.as_deref(), Some("DJANGO_SECRET_KEY"));
    assert_eq!((stack.hosts_variable.as_deref(), stack.database), (Some("ALLOWED_HOSTS"), Some("postgres")));
}

#[test]
fn finds_the_app_of_flask_and_fastapi() {
    for (file, source, expect) in [
        ("app.py", "site = flask.Flask(__name__)\n", " app:site"),
        ("shop/__init__.py", "def create_app():\n    app = Flask(__name__)\n", " 'shop:create_app()'"),
        ("app/main.py", "api: FastAPI = FastAPI(title='a')\n", "--port $PORT app.main:api"),
        ("src/shop/main.py", "app = FastAPI()\n", " shop.main:app"),
        ("main.py", "print(1)\n", "exec python main.py"),
    ] {
        let text = check(&[("requirements.txt", "Gunicorn\nuvicorn[standard]\n"), (file, source)], &[expect]);
        assert_eq!(text.matches("pip install").count(), 1, "{text}");
    }
}

#[test]
fn installs_python_dependencies_with_the_tool_of_the_project() {
    let project = "[project]\nrequires-python = '>=3.9,<3.11'\ndependencies = ['psycopg[binary]']\n";
    let poetry = "[tool.poetry.dependencies]\npython = '~3.12'\npsycopg = '*'\n";
    let (main, source) = (("main.py", ""), "COPY --chown=app:app . .");
    let text =
        check(&[main, ("pyproject.toml", project)], &["python:3.10-slim", "COPY pyproject.toml", "tomli", source]);
    assert!(!text.contains("apt-get"), "{text}");
    check(&[main, ("pyproject.toml", project), ("uv.lock", "")], &["COPY uv.lock", "uv export --frozen", source]);
    check(&[main, ("pyproject.toml", poetry)], &["python:3.12-slim", "libpq5", "poetry export", source]);
    check(&[main, ("Pipfile", ""), ("Pipfile.lock", "")], &["pipenv requirements", source]);
    check(&[main, ("requirements.txt", "-e .\n-r requirements.txt")], &[source, "pip install -r requirements.txt"]);
}

#[test]
fn node_uses_its_package_manager_and_runs_without_it() {
    let server = r#"{ "engines": { "node": "22.x" }, "scripts": { "start": "node ./bin/www" } }"#;
    let built = r#"{ "scripts": { "build": "tsc", "start": "node dist/a.js" } }"#;
    let hooks = r#"{ "scripts": { "postinstall": "prisma generate", "prestart": "a", "start": "b" } }"#;
    let source = "COPY --chown=node:node . .";
    check(
        &[("package.json", server), ("package-lock.json", "")],
        &["node:22-slim", "package-lock.json ./\nRUN npm ci --omit=dev", source, "exec node ./bin/www"],
    );
    check(&[("package.json", built), ("yarn.lock", "")], &["--frozen-lockfile\n", source, "RUN yarn run build"]);
    check(
        &[("package.json", built), ("pnpm-lock.yaml", "lockfileVersion: '6.0'")],
        &["pnpm@8", "pnpm install", source],
    );
    check(&[("package.json", built), ("yarn.lock", ""), (".yarnrc.yml", "")], &["corepack", source, "--immutable"]);
    check(&[("package.json", hooks)], &[source, "RUN npm install\n", "exec npm run start"]);
}

#[test]
fn registry_credentials_stay_out_of_the_image() {
    let files = [("package.json", "{}"), ("server.js", ""), (".npmrc", "//registry.example/:_authToken=hush")];
    assert!(!check(&files, &["exec node server.js"]).contains(".npmrc"));
    assert!(detect(&files).unwrap().ignored().any(|it| it == ".npmrc"));
}

#[test]
fn go_and_ruby_start_their_server() {
    let module = ("go.mod", "module example.com/shop/v2\n");
    check(&[module, ("main.go", "package main\r\n")], &["RUN go mod download", "go build", "exec bin/shop"]);
    check(&[module, ("cmd/migrate/a.go", "package main"), ("cmd/api/a.go", "package main")], &["exec bin/api"]);
    check(
        &[("Gemfile", "ruby '~> 3.3.0'\ngem 'puma'\n"), ("config.ru", "")],
        &["ruby:3.3-slim", "exec bundle exec puma"],
    );
    let gemfile = ("Gemfile", "gem \"pg\"\ngem \"propshaft\"\n");
    check(
        &[gemfile, (".ruby-version", "ruby-3.2.2\n"), ("config.ru", ""), ("config/application.rb", "")],
        &["ruby:3.2.2-slim", "libpq-dev", "bundle install", "assets:precompile", "rails server"],
    );
}

#[test]
fn sites_are_served_by_nginx() {
    check(&[("index.html", "")], &["=404", "COPY --chown=nginx:nginx . /site"]);
    check(&[("index.html", ""), ("app.js", ""), ("package.json", "{}")], &["FROM nginx"]);
    check(&[("public/index.html", ""), ("Procfile", "web: python -m http.server $PORT")], &["public /site"]);
    let react = r#"{ "scripts": { "build": "react-scripts build", "start": "react-scripts start" } }"#;
    check(&[("package.json", react)], &["npm run build", "FROM nginx", "/index.html", "--from=build /app/build /site"]);
}

#[test]
fn the_procfile_decides_between_languages() {
    let files = [("package.json", "{}"), ("requirements.txt", ""), ("main.py", ""), ("Procfile", "web: node a.js")];
    assert_eq!(detect(&files).unwrap().name, "Node.js");
    assert_eq!(detect(&files[..3]).unwrap().name, "Python");
}

#[test]
fn source_code_is_never_published_as_a_site() {
    for file in ["config.php", "pom.xml", "requirements.txt", "Gemfile"] {
        assert!(!detect(&[("index.html", ""), (file, "")]).is_some_and(|it| it.is_static), "{file}");
    }
}
