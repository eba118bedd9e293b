//! Writes the text of a starter app file.

use appfile::text_edit::scalar;

/// Everything that a starter app file contains.
#[derive(Clone, Debug, Default)]
pub(super) struct AppFile {
    /// Whether the file has no `version`, and so sets the defaults of version 2 that an app needs.
    pub(super) is_unversioned: bool,
    /// `None` for an app at the top level.
    pub(super) project: Option<String>,
    /// The image, or else `context` is built.
    pub(super) image: Option<String>,
    pub(super) context: String,
    pub(super) mem: &'static str,
    /// Whether the commands run under Docker's init process, and get time to finish their work.
    pub(super) has_init: bool,
    /// The type of database in the example.
    pub(super) database: &'static str,
    pub(super) env: Vec<(String, String)>,
    /// The first app has the release command.
    pub(super) apps: Vec<App>,
    pub(super) release: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct App {
    pub(super) name: String,
    /// A shell command.
    pub(super) run: Option<String>,
    pub(super) instances: u32,
    pub(super) port: Option<u16>,
    /// Whether the port is also published on the node.
    pub(super) is_published: bool,
    pub(super) host: Option<String>,
    pub(super) health: Health,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Health {
    /// Connects to the port. A request could fail on a healthy app, which may reject an unknown host or path.
    #[default]
    Port,
    Path(String),
    Command(String),
}

const HEAD: &str = "\
# An Ekiden app file. Deploy it with `ekiden deploy --wait`. `ekiden help app-file` describes the keys.
";

impl AppFile {
    pub(super) fn text(&self) -> String {
        let mut text = HEAD.to_owned();
        if !self.is_unversioned {
            add(&mut text, 0, "version: 2");
        }
        if let Some(project) = &self.project {
            add(&mut text, 0, "# The group that contains this project's apps, databases and secrets.");
            add(&mut text, 0, &format!("project: {}", scalar(project)));
        }
        let is_alone = self.apps.len() == 1;
        if !is_alone {
            text.push_str("\n# Settings for every app.\ndefaults:\n");
            self.source(&mut text, 2);
            self.configuration(&mut text, 2);
        }
        text.push_str("\napps:\n");
        for (index, app) in self.apps.iter().enumerate() {
            add(&mut text, 2, &format!("{}:", scalar(&app.name)));
            if is_alone {
                self.source(&mut text, 4);
            }
            app.write(&mut text, self.is_unversioned);
            if let Some(release) = self.release.as_ref().filter(|_| index == 0) {
                add(&mut text, 4, "# Runs before each new version starts, and must succeed.");
                add(&mut text, 4, &format!("release: {}", scalar(release)));
            }
            if is_alone {
                self.configuration(&mut text, 4);
            }
        }
        text
    }

    fn source(&self, text: &mut String, indent: usize) {
        let mut line = |line: &str| add(text, indent, line);
        if let Some(image) = &self.image {
            line(&format!("image: {}", scalar(image)));
        } else {
            line("# `ekiden deploy` builds the Dockerfile in this directory, and uploads the image to the cluster.");
            line(&format!("build: {}", scalar(&self.context)));
        }
        if self.is_unversioned {
            line("cpus: 0.1");
        }
        line("# The memory limit of each instance. `ekiden top` shows the actual usage.");
        line(&format!("mem: {}", self.mem));
        if self.has_init {
            line("# The time from SIGTERM to SIGKILL. `init` lets SIGTERM stop a program that has no handler for it.");
            line("taskKillGracePeriodSeconds: 30");
            line("container: { docker: { parameters: [{ key: init, value: \"true\" }] } }");
        }
    }

    fn configuration(&self, text: &mut String, indent: usize) {
        let mut line = |line: &str| add(text, indent, line);
        let app = self.apps.first().map_or("app", |it| it.name.as_str());
        // Apps outside a project share their services and secrets by name.
        let (service, secret) = match &self.project {
            Some(project) => ("db".to_owned(), format!("{project}/api-key")),
            None => (format!("{app}-db"), format!("{app}-api-key")),
        };
        line("# A database, whose address is passed in DATABASE_URL. `cache: redis` adds REDIS_URL.");
        line(&format!("# use: {{ {service}: {} }}", self.database));
        line("# `ekiden config set LOG_LEVEL=info` and `ekiden config set --secret API_KEY` add lines like these:");
        line("# env: { LOG_LEVEL: info, API_KEY: { secret: API_KEY } }");
        line(&format!("# secrets: {{ API_KEY: {{ source: {secret} }} }}"));
        if !self.env.is_empty() {
            line("env:");
            for (name, value) in &self.env {
                line(&format!("  {name}: {}  # Keep this the same as `ingress`.", scalar(value)));
            }
        }
    }
}

impl App {
    fn write(&self, text: &mut String, is_unversioned: bool) {
        let mut line = |line: &str| add(text, 4, line);
        if let Some(run) = &self.run {
            line(&format!("run: {}", scalar(run)));
        }
        line(&format!("instances: {}", self.instances));
        let Some(port) = self.port else { return };
        line(if is_unversioned {
            "# The port that the app listens on."
        } else {
            "# The port that the app listens on, which is also passed in PORT."
        });
        if self.is_published {
            line(&format!(
                "ports: {{ http: {{ port: {port}, host: 0 }} }}  # `host: 0` publishes it on a free port of the node."
            ));
        } else {
            line(&format!("ports: {{ http: {port} }}"));
        }
        if let Some(host) = &self.host {
            line(
                "# This name works with `ekiden dev`. On a cluster, write your own, such as www.example.com, and point",
            );
            line("# its DNS record at the cluster.");
            line(&format!("ingress: {host}"));
        }
        line("# An instance gets requests while this check passes.");
        let timing = if is_unversioned { ", interval: 10s" } else { "" };
        line(&match &self.health {
            Health::Port => {
                format!("health: {{ tcp: http{timing} }}  # Better, if the app has such a path: `health: /healthz`")
            }
            Health::Path(path) => format!("health: {{ http: {}{timing} }}", scalar(path)),
            Health::Command(command) => format!("health: {{ command: {}{timing} }}", scalar(command)),
        });
    }
}

fn add(text: &mut String, indent: usize, line: &str) {
    text.extend([&" ".repeat(indent), line, "\n"]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use appfile::Overrides;

    #[test]
    fn is_valid_with_its_examples_uncommented() {
        let web = |health| App {
            name: "web".to_owned(),
            run: Some("exec serve \"$PORT\" # now".to_owned()),
            instances: 2,
            port: Some(80),
            host: Some("demo.localhost".to_owned()),
            health,
            ..App::default()
        };
        let worker = App { name: "no".to_owned(), ..App::default() };
        for apps in [
            vec![App { is_published: true, ..web(Health::Port) }],
            vec![web(Health::Path("/ok?a={b,c}".to_owned())), worker],
            vec![web(Health::Command("curl -f \"localhost\"".to_owned()))],
        ] {
            let file = AppFile {
                project: Some("demo".to_owned()),
                image: Some("a:5000/b:1-c".to_owned()),
                mem: "128MiB",
                has_init: true,
                database: "postgres",
                release: Some("migrate".to_owned()),
                apps,
                ..AppFile::default()
            };
            let text = file.text();
            let full = text.replace("# use:", "use:").replace("# env:", "env:").replace("# secrets:", "secrets:");
            for text in [text, full] {
                let (apps, faults) = appfile::read(&text, &Overrides::default());
                assert_eq!(faults, [], "{text}");
                assert_eq!(apps[0].id, "/demo/web");
                assert_eq!(apps.iter().flat_map(appfile::check).collect::<Vec<_>>(), [], "{text}");
                assert!(apps.iter().all(|it| it.id.starts_with("/demo/") && it.warnings.is_empty()), "{text}");
            }
        }
    }
}
