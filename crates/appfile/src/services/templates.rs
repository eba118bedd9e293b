//! The types of backing services. Each is a template file, built in or supplied by an operator.

use super::replicas::ReplicaTemplate;
use super::scripts;
use crate::diagnostic::Diagnostic;
use crate::expand::unknown_field;
use crate::tree::{self, Data, Node};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

const BUILT_IN: [(&str, &str); 6] = [
    ("mariadb", include_str!("../../services/mariadb.yaml")),
    ("memcached", include_str!("../../services/memcached.yaml")),
    ("mysql", include_str!("../../services/mysql.yaml")),
    ("postgres", include_str!("../../services/postgres.yaml")),
    ("redis", include_str!("../../services/redis.yaml")),
    ("valkey", include_str!("../../services/valkey.yaml")),
];

const KEYS: [&str; 8] = ["version", "major", "image", "variable", "url", "connect", "app", "replicas"];

/// The templates by type. The default has the built-in ones.
#[derive(Clone, Debug)]
pub struct Templates(Arc<BTreeMap<String, Template>>);

/// A type of service.
#[derive(Clone, Debug)]
pub(super) struct Template {
    /// The default version.
    pub(super) version: String,
    /// How many leading numbers of a version identify the format of the data. 0 if versions are interchangeable.
    pub(super) major: usize,
    /// The image, with `{version}`.
    pub(super) image: String,
    /// The default name of the variable that apps get.
    pub(super) variable: String,
    /// The variable's value, with `{host}` and perhaps `{password}`.
    pub(super) url: String,
    /// The command line of the client.
    pub(super) connect: Option<String>,
    /// The service's settings, as in an app file.
    pub(super) app: Node,
    /// How a service with `replicas` differs, if the type has them.
    pub(super) replicas: Option<ReplicaTemplate>,
    /// The whole file, which a later one may override.
    file: Node,
    /// Whether no operator's file has set `user`.
    is_built_in_user: bool,
}

impl Default for Templates {
    fn default() -> Self {
        static PARSED: LazyLock<Templates> = LazyLock::new(|| {
            let mut templates = Templates(Arc::default());
            for (name, text) in BUILT_IN {
                let mut file = tree::parse(text).expect("the built-in templates are YAML");
                scripts::embed(&mut file);
                templates.add_parsed(name, file).expect("the built-in templates are valid");
            }
            templates
        });
        PARSED.clone()
    }
}

impl Templates {
    /// Adds a type, or merges `text` into an existing one.
    pub fn add(&mut self, name: &str, text: &str) -> Result<(), Diagnostic> {
        self.add_parsed(name, tree::parse(text)?)
    }

    fn add_parsed(&mut self, name: &str, file: Node) -> Result<(), Diagnostic> {
        let Some(fields) = file.fields() else {
            return Err(Diagnostic::new(file.at, format!("a service template must be a map of {}", KEYS.join(", "))));
        };
        if let Some(field) = fields.iter().find(|it| !KEYS.contains(&it.name.as_str())) {
            return Err(unknown_field(field, &KEYS));
        }
        let sets_user = file.get("app").is_some_and(|app| app.get("user").is_some());
        let is_built_in_user = match self.0.get(name) {
            Some(earlier) => earlier.is_built_in_user && !sets_user,
            None => BUILT_IN.iter().any(|(built_in, _)| *built_in == name),
        };
        let file = match self.0.get(name) {
            Some(earlier) => earlier.inherited_by(&file).merged(file),
            None => file,
        };
        let template = Template::parse(file, is_built_in_user)?;
        Arc::make_mut(&mut self.0).insert(name.to_owned(), template);
        Ok(())
    }

    /// Returns whether there is a type of this name.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn get(&self, name: &str) -> Option<&Template> {
        self.0.get(name)
    }

    pub(super) fn names(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }
}

impl Template {
    fn parse(file: Node, is_built_in_user: bool) -> Result<Self, Diagnostic> {
        let required =
            |key: &str| file.get(key).ok_or_else(|| Diagnostic::new(file.at, format!("the template needs `{key}`")));
        let text = |key: &str| {
            let node = required(key)?;
            let text = node.as_written().map(str::to_owned);
            text.ok_or_else(|| Diagnostic::new(node.at, format!("`{key}` must be a string, but is {}", node.kind())))
        };
        let major = file.get("major").map_or(Ok(0), |node| {
            let count = node.as_written().and_then(|it| it.parse().ok()).filter(|it| *it <= 3);
            count.ok_or_else(|| Diagnostic::new(node.at, "`major` must be 0, 1, 2 or 3"))
        })?;
        let app = required("app")?.clone();
        if app.fields().is_none() {
            return Err(Diagnostic::new(app.at, format!("`app` must be a map, but is {}", app.kind())));
        }
        Ok(Self {
            version: text("version")?,
            major,
            image: text("image")?,
            variable: text("variable")?,
            url: text("url")?,
            connect: file.get("connect").map(|_| text("connect")).transpose()?,
            app,
            replicas: file.get("replicas").filter(|node| !node.is_null()).map(ReplicaTemplate::parse).transpose()?,
            file,
            is_built_in_user,
        })
    }

    /// Returns what a later file builds on. Only a built-in `run` prepares the volume for the built-in `user`, so a
    /// file that replaces it starts as the image's user.
    fn inherited_by(&self, later: &Node) -> Node {
        let has_run = later.get("app").is_some_and(|app| app.get("run").is_some());
        if !has_run {
            return self.file.clone();
        }
        let null = || Node::new(later.at, Data::Null);
        // Replicas would ignore the later command.
        let file = self.file.clone().merged(Node::map(later.at, [("replicas", null())]));
        if !self.is_built_in_user {
            return file;
        }
        file.merged(Node::map(later.at, [("app", Node::map(later.at, [("user", null())]))]))
    }

    pub(super) fn has_password(&self) -> bool {
        self.url.contains("{password}")
    }

    /// Returns the part of `version` that identifies the format of the data, or `None` if it is too vague.
    pub(super) fn major_version(&self, version: &str) -> Option<String> {
        if self.major == 0 {
            return Some(version.to_owned());
        }
        let numbers = version.split(|it: char| it != '.' && !it.is_ascii_digit()).next()?;
        let numbers: Vec<&str> = numbers.split('.').take_while(|it| !it.is_empty()).take(self.major).collect();
        (numbers.len() == self.major).then(|| numbers.join("."))
    }
}
