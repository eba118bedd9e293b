//! Converts bind mounts and configs. The project's own files become `files`, and only other paths stay on the node.

use super::data_directories::is_in_project;
use super::forms::{is_true, name, normalize_path, relative_path};
use super::mounts::Mount;
use super::secrets::SecretSource;
use super::service::{AppBuilder, DOCKER_SOCKET_WARNING};
use super::variables::is_sensitive;
use crate::files::{KEY, Tree, confidential_file};
use crate::{Field, Node, Position};
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::path::Path;
use wire::limits::exceeded_file_limit;
use wire::v2::MountedFile;

/// The paths that agents never mount, nor anything above or below them.
const SYSTEM_PATHS: [&str; 7] = ["/proc", "/sys", "/dev", "/etc", "/boot", "/run/docker", "/var/lib/docker"];

/// Names of directories that programs write to.
const DATA_DIRECTORIES: [&str; 12] = [
    "backup",
    "backups",
    "cache",
    "data",
    "database",
    "db",
    "letsencrypt",
    "log",
    "logs",
    "pgdata",
    "storage",
    "uploads",
];

/// Endings of files that programs write to.
const DATA_FILES: [&str; 6] = [".db", ".log", ".rdb", ".sqlite", ".sqlite3", "acme.json"];

impl AppBuilder<'_> {
    /// Converts a bind mount.
    pub(super) fn bind_mount(&mut self, mount: &Mount, source: &str) {
        let path = self.project.path(source);
        if source.ends_with("/docker.sock") {
            self.block(&key_for(mount.at, source), DOCKER_SOCKET_WARNING);
        } else if !is_in_project(source, self.project.context) {
            self.host_mount(mount, &path);
        } else if let Err(why) = self.project_mount(mount, source, &path) {
            self.block(&key_for(mount.at, source), why);
        }
    }

    /// Turns off `seed` for the persistent volume of a mount that has the option `nocopy`.
    pub(super) fn keep_empty_if_nocopy(&mut self, mount: &Mount, written: &Node) {
        let options = written.as_written().and_then(|text| text.split(':').nth(2)).unwrap_or_default();
        let is_set = options.split(',').any(|option| option == "nocopy")
            || written.get("volume").and_then(|volume| volume.get("nocopy")).is_some_and(is_true);
        let Some(Value::Object(volumes)) = self.fields.get_mut("volumes").filter(|_| is_set) else { return };
        for volume in volumes.values_mut().filter(|volume| volume["path"] == mount.target && volume["size"].is_string())
        {
            volume["seed"] = false.into();
        }
    }

    /// Converts a service's use of a config to an entry of `files`. Returns false if it must be a secret instead.
    pub(super) fn config_file(&mut self, used: &Node, source: &str, declared: &Node) -> bool {
        let target = used.get("target").and_then(Node::as_written).unwrap_or(source);
        let target = format!("/{}", target.trim_start_matches('/'));
        let entry = match declared.get("file").and_then(Node::as_written) {
            Some(file) => match self.read_source(file, &self.project.path(file)) {
                Ok(tree) if !is_directory(&tree) && confidential_file(file, &tree).is_some() => return false,
                Ok(tree) => self.source_entry(file, &tree),
                Err(why) => Err(why),
            },
            None => match self.config_text(source, declared) {
                Some(content) => Ok(json!({ "content": content })),
                None => return false,
            },
        };
        let added = entry.and_then(|mut entry| {
            if let Some(mode) = used.get("mode") {
                // The parser has turned an unquoted `0440` into its decimal value.
                let decimal = mode.as_written().filter(|_| self.project.annotations.surprises.contains_key(&mode.at));
                let octal = decimal.and_then(|text| text.parse::<u32>().ok()).map(|number| format!("{number:o}"));
                let text = octal.as_deref().or(mode.as_written()).unwrap_or_default();
                let mode = wire::parse::file_mode(text).map_err(|why| format!("`mode` {why}"))?;
                entry["mode"] = format!("{mode:04o}").into();
            }
            self.add_file(&target, entry)
        });
        if let Err(why) = added {
            self.block(&key_for(used.at, source), why);
        }
        for owner in ["uid", "gid"].into_iter().filter_map(|key| used.get(key)) {
            self.log.differs(
                owner.at,
                "the file belongs to root, or to the container's user if only its owner can read it",
            );
        }
        true
    }

    /// Returns the text of a config that has `content` or `environment`, unless it is unknown or looks confidential.
    fn config_text(&mut self, source: &str, declared: &Node) -> Option<String> {
        let (text, variables) = if let Some(variable) = declared.get("environment").and_then(Node::as_written) {
            let variable = (self.project.get)(variable)?;
            (variable.value.clone(), vec![variable])
        } else {
            let content = declared.get("content")?;
            (content.as_written()?.to_owned(), self.project.used.get(&content.at).cloned().unwrap_or_default())
        };
        if is_sensitive(source, &text) || variables.iter().any(|variable| variable.is_sensitive) {
            return None;
        }
        for variable in &variables {
            self.log.copied(variable);
        }
        Some(text)
    }

    /// Converts a bind mount of a path in the project, or returns why it cannot work.
    fn project_mount(&mut self, mount: &Mount, source: &str, path: &Path) -> Result<(), String> {
        let target = &mount.target;
        let use_volume = "if the service stores data there, mount a named volume at that directory instead";
        let tree = self.read_source(source, path);
        let tree = tree.map_err(|why| if mount.read_only { why } else { format!("{why}; {use_volume}") })?;
        if !mount.read_only && looks_like_data(source, target, &tree) {
            return Err(format!(
                "`{source}` would be read-only, and looks like data; {use_volume} and copy the data with `ekiden cp`, or \
                 add `:ro` if it only reads it"
            ));
        }
        if !is_directory(&tree) && confidential_file(source, &tree).is_some() {
            let file_name = path.file_name().unwrap_or_default().to_string_lossy();
            let secret = self.secret(&file_name, SecretSource::File(path.to_owned()), source.to_owned());
            self.add_volume(&secret, json!({ "path": target, "secret": secret }), false);
            self.log.differs(mount.at, format!("`{source}` looks confidential, so it becomes a read-only secret"));
            return Ok(());
        }
        let entry = self.source_entry(source, &tree)?;
        self.add_file(target, entry)?;
        if !mount.read_only {
            let what = format!("{target} is read-only, and a deploy updates it from `{source}`; {use_volume}");
            self.flag_for_review(mount.at, KEY, what);
        }
        Ok(())
    }

    /// Converts a bind mount of a path outside the project.
    fn host_mount(&mut self, mount: &Mount, path: &Path) {
        let shown = path.display().to_string();
        let key = key_for(mount.at, &shown);
        if ["/etc/localtime", "/etc/timezone"].contains(&shown.as_str()) {
            return self.skip(&key, "the container uses its image's time zone; set `TZ` in `env` to change it");
        }
        if SYSTEM_PATHS.iter().any(|system| path.starts_with(system) || Path::new(system).starts_with(path)) {
            let fix = "copy what the service needs into the project, or run the service outside Ekiden";
            return self.block(&key, format!("nodes never mount {shown}, because it gives access to the host; {fix}"));
        }
        let what = format!(
            "{} is mounted from {shown} on the node, which must be allowed by `ekiden dev --volumes-allowed` or \
             `volumes_allowed` in agent.toml",
            mount.target
        );
        self.flag_for_review(mount.at, "volumes", what);
        let last = mount.target.rsplit('/').find(|it| !it.is_empty()).unwrap_or("root");
        self.add_volume(&name(last), json!({ "path": mount.target, "from": shown }), mount.read_only);
    }

    fn read_source(&self, source: &str, path: &Path) -> Result<Tree, String> {
        (self.project.context.read_tree)(path).map_err(|error| match error.kind() {
            ErrorKind::NotFound => format!("`{source}` does not exist; create it and import again"),
            _ => format!("cannot use `{source}`: {error}"),
        })
    }

    /// Returns the entry of `files` that reads a source.
    fn source_entry(&self, source: &str, tree: &Tree) -> Result<Value, String> {
        if let Some(file) = confidential_file(source, tree) {
            return Err(format!(
                "`{file}` looks confidential, and anyone who can view the app could read it; mount the files in \
                 `{source}` one by one, so that it becomes a secret"
            ));
        }
        let relative = relative_path(&self.project.path(source), self.project.context.output_dir).replace('\\', "/");
        let is_explicit = relative == "." || relative == ".." || relative.starts_with("../");
        Ok(json!({ "source": if is_explicit { relative } else { format!("./{relative}") } }))
    }

    /// Adds an entry to `files`, unless the app's files would exceed a limit.
    fn add_file(&mut self, target: &str, entry: Value) -> Result<(), String> {
        let entry = match entry.get("source") {
            Some(source) if entry.get("mode").is_none() => source.clone(),
            _ => entry,
        };
        let context = self.project.context;
        let measure = |entry: &Value| match entry.as_str().or_else(|| entry["source"].as_str()) {
            Some(source) => {
                let tree = (context.read_tree)(&normalize_path(&context.output_dir.join(source))).unwrap_or_default();
                (tree.len(), tree.values().map(MountedFile::size).sum())
            }
            None => (1, entry["content"].as_str().map_or(0, str::len)),
        };
        let earlier = self.fields.get(KEY).and_then(Value::as_object).into_iter().flat_map(|files| files.values());
        let sizes: Vec<(usize, usize)> = earlier.chain([&entry]).map(measure).collect();
        if let Some(why) = exceeded_file_limit(sizes.iter().map(|it| it.0).sum(), sizes.iter().map(|it| it.1).sum()) {
            return Err(why);
        }
        self.fields.entry(KEY).or_insert_with(|| json!({}))[target.trim_end_matches('/')] = entry;
        Ok(())
    }
}

/// Returns a key that stands for a mount in messages.
fn key_for(at: Position, source: &str) -> Field {
    Field { name: source.to_owned(), at, node: Node::text(at, source) }
}

fn is_directory(tree: &Tree) -> bool {
    tree.get("").is_some_and(MountedFile::is_directory)
}

/// Returns whether a service that may write to a mount probably does.
fn looks_like_data(source: &str, target: &str, tree: &Tree) -> bool {
    let is_data_directory = |path: &str| {
        let last = path.trim_end_matches('/').rsplit(['/', '-', '_', '.']).next().unwrap_or_default();
        DATA_DIRECTORIES.contains(&last)
    };
    let is_data_file = |path: &str| DATA_FILES.iter().any(|ending| path.ends_with(ending));
    if is_directory(tree) {
        is_data_directory(target)
            || tree.keys().any(|path| is_data_file(path))
            || target.starts_with("/var/lib/") && is_data_directory(source)
    } else {
        is_data_file(target)
    }
}
