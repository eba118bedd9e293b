//! Converts mounts: volumes, bind mounts, and Compose secrets and configs.

use super::forms::{is_true, items, normalize_path};
use super::secrets::SecretSource;
use super::service::AppBuilder;
use super::variables::Definitions;
use crate::{Field, Node, Position};
use serde_json::{Map, Value, json};
use std::path::Path;

/// A mount in short or long syntax.
pub(super) struct Mount {
    pub(super) at: Position,
    kind: String,
    source: Option<String>,
    pub(super) target: String,
    pub(super) read_only: bool,
}

impl AppBuilder<'_> {
    /// Converts named volumes and bind mounts.
    pub(super) fn volumes(&mut self, node: &Node) {
        // The last mount of a path replaces earlier ones.
        let mut mounts = Definitions::new();
        for it in items(node) {
            match self.mount(&it) {
                Some(mount) => mounts.set(&normalize_path(Path::new(&mount.target)).to_string_lossy(), (mount, it)),
                None => self.invalid_value(&Field { name: "volumes".to_owned(), at: it.at, node: it }),
            }
        }
        for (mount, it) in mounts.into_entries() {
            match (mount.kind.as_str(), &mount.source) {
                ("volume", Some(source)) => {
                    self.named_volume(&mount, source);
                    self.keep_empty_if_nocopy(&mount, &it);
                }
                ("volume", None) => {
                    let what =
                        format!("{} is an anonymous volume, so its data is removed with the container", mount.target);
                    self.log.differs(mount.at, what);
                }
                ("bind", Some(source)) => self.bind_mount(&mount, source),
                ("tmpfs", _) => self.parameters.push(("tmpfs", mount.target)),
                (kind, _) => {
                    let key = Field { name: "volumes".to_owned(), at: mount.at, node: it.clone() };
                    let what = format!("mounts of type `{kind}` are not supported; add {} to the image", mount.target);
                    self.block(&key, what);
                }
            }
        }
    }

    fn mount(&mut self, node: &Node) -> Option<Mount> {
        let at = node.at;
        if let Some(fields) = node.fields() {
            let of = |name| node.get(name).and_then(Node::as_written).map(str::to_owned);
            for it in fields {
                match it.name.as_str() {
                    "type" | "source" | "target" | "read_only" | "consistency" => {}
                    name if name.starts_with("x-") => {}
                    "bind" | "volume" | "tmpfs" => {
                        for it in it.node.fields().unwrap_or_default() {
                            match it.name.as_str() {
                                "create_host_path" | "nocopy" => {}
                                "labels" | "recursive" => self.log.differs(it.at, "the option is dropped"),
                                "subpath" => self.block(
                                    it,
                                    "a volume is always mounted whole; use a separate volume for the subdirectory",
                                ),
                                _ => self.skip(it, "a volume is always mounted whole, with default options"),
                            }
                        }
                    }
                    _ => self.invalid_value(it),
                }
            }
            let read_only = node.get("read_only").is_some_and(is_true);
            return Some(Mount { at, kind: of("type")?, source: of("source"), target: of("target")?, read_only });
        }
        let text = node.as_written()?;
        if text.get(1..).is_some_and(|it| it.starts_with(":\\")) || text.matches(':').count() > 2 {
            // A Windows path, which no node has.
            return None;
        }
        let mut parts = text.split(':');
        let (first, target, mode) = (parts.next()?, parts.next(), parts.next().unwrap_or_default());
        let Some(target) = target else {
            return Some(Mount {
                at,
                kind: "volume".to_owned(),
                source: None,
                target: first.to_owned(),
                read_only: false,
            });
        };
        let kind = if first.starts_with(['.', '/', '~']) { "bind" } else { "volume" };
        let read_only = mode.rsplit(',').find(|it| matches!(*it, "ro" | "rw")) == Some("ro");
        for option in mode
            .split(',')
            .filter(|it| !matches!(*it, "" | "ro" | "rw" | "nocopy" | "cached" | "consistent" | "delegated"))
        {
            self.log.differs(at, format!("the mount option `{option}` is dropped"));
        }
        Some(Mount { at, kind: kind.to_owned(), source: Some(first.to_owned()), target: target.to_owned(), read_only })
    }

    /// Adds a volume to the app, and returns its key.
    pub(super) fn add_volume(&mut self, name: &str, mut volume: Value, read_only: bool) -> String {
        if read_only {
            volume["readOnly"] = true.into();
        }
        let volumes = self.fields.entry("volumes").or_insert_with(|| Value::Object(Map::new()));
        // Add a number to duplicate names.
        let n = volumes.as_object().map_or(0, Map::len);
        let name = if volumes.get(name).is_some() { format!("{name}-{}", n + 1) } else { name.to_owned() };
        volumes[&name] = volume;
        name
    }

    /// Converts Compose `secrets`, and `configs` that look confidential, to cluster secrets mounted as files.
    pub(super) fn files(&mut self, key: &Field) {
        for it in items(&key.node) {
            let source = it.get("source").unwrap_or(&it).as_written().unwrap_or_default().to_owned();
            let declared = self.project.declared[key.name.as_str()].get(source.as_str()).copied();
            let Some(declared) = declared else {
                let what = format!("`{source}` is not declared in the file");
                self.block(&Field { name: key.name.clone(), at: it.at, node: it }, what);
                continue;
            };
            if key.name == "configs" && self.config_file(&it, &source, declared) {
                continue;
            }
            let of = |name| declared.get(name).and_then(Node::as_written);
            let value = match (of("file"), of("environment"), of("content")) {
                (Some(file), ..) => SecretSource::File(self.project.path(file)),
                (_, Some(variable), _) => (self.project.get)(variable).map_or_else(
                    || SecretSource::UnsetVariable(variable.to_owned()),
                    |it| SecretSource::Text(it.value),
                ),
                (.., Some(content)) => SecretSource::Text(content.to_owned()),
                _ => SecretSource::External(source.clone()),
            };
            let secret = self.secret(&source, value, format!("{}.{source}", key.name));
            for it in it.fields().unwrap_or_default() {
                if matches!(it.name.as_str(), "uid" | "gid" | "mode") {
                    self.log.differs(it.at, "the file is readable only by the container's user");
                }
            }
            let root = if key.name == "secrets" { "/run/secrets/" } else { "/" };
            let target = it.get("target").and_then(Node::as_written).unwrap_or(&source);
            let path = if target.starts_with('/') { target.to_owned() } else { format!("{root}{target}") };
            self.add_volume(&secret, json!({ "path": path, "secret": secret }), false);
        }
    }
}
