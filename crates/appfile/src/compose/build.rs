//! Converts a service's `build`.

use super::forms::{items, relative_path};
use super::service::AppBuilder;
use super::variables::is_sensitive;
use crate::{Field, Node, is_remote_context};
use serde_json::{Map, Value, json};
use std::path::Path;

impl AppBuilder<'_> {
    pub(super) fn build(&mut self, key: &Field, service: &Node) {
        let node = &key.node;
        let text = |name: &str| node.get(name).and_then(Node::as_written).filter(|it| !it.is_empty());
        let context = node.as_written().filter(|it| !it.is_empty()).or_else(|| text("context")).unwrap_or(".");
        if is_remote_context(context) || text("dockerfile_inline").is_some() {
            if service.get("image").is_none() {
                self.put("image", format!("{}-{}", self.project.compose_name, self.service));
            }
            return self.block(key, "it needs a local directory with a Dockerfile; create one and set `build` to it");
        }
        let mut build = Map::from_iter([("context".to_owned(), self.build_path(context).into())]);
        for it in node.fields().unwrap_or_default().iter().filter(|it| !it.node.is_null() && !it.name.starts_with("x-"))
        {
            let value = match it.name.as_str() {
                "context" => None,
                // Compose resolves it against the context, and an app file against its own directory.
                "dockerfile" => {
                    text("dockerfile").map(|it| self.build_path(&Path::new(context).join(it).to_string_lossy()).into())
                }
                "target" => text("target").map(Value::from),
                "args" => Some(self.build_args(&it.node)),
                "secrets" => Some(self.build_secrets(it)),
                "additional_contexts" | "ssh" | "privileged" | "entitlements" => {
                    self.block(it, "`build` does not support it; build the image with Docker and set `image`");
                    None
                }
                _ => {
                    self.skip(
                        it,
                        "`build` supports `context`, `dockerfile`, `target`, `args`, `secrets` and `platform`",
                    );
                    None
                }
            };
            build.extend(value.map(|value| (it.name.clone(), value)));
        }
        let platform = service.get("platform").and_then(Node::as_written).filter(|it| !it.is_empty());
        build.extend(platform.map(|it| ("platform".to_owned(), it.into())));
        self.put("build", if build.len() == 1 { build["context"].clone() } else { build.into() });
        let what =
            "`ekiden deploy` builds it, and pushes it if `image` names a registry or else uploads it to the cluster";
        self.flag_for_review(key.at, "build", what);
    }

    /// Converts a path that is relative to the Compose file into one that is relative to the app file.
    fn build_path(&self, written: &str) -> String {
        let path = self.project.path(written);
        if Path::new(written).is_absolute() {
            return path.display().to_string();
        }
        relative_path(&path, self.project.context.output_dir)
    }

    /// A confidential value is not copied to the app file; the build reads it from the environment.
    fn build_args(&mut self, node: &Node) -> Value {
        let mut args = Map::new();
        for it in self.strings("args", node) {
            let used = self.project.used.get(&it.node.at).map(Vec::as_slice).unwrap_or_default();
            let value = it.node.as_written();
            let is_confidential = value.is_some_and(|value| is_sensitive(&it.name, value))
                || used.iter().any(|it| it.is_sensitive)
                || self.project.context.secret_names.contains(&it.name);
            if let Some(value) = value.filter(|_| !is_confidential) {
                for variable in used {
                    self.log.copied(variable);
                }
                args.insert(it.name, value.into());
                continue;
            }
            let variable = used.iter().find(|it| Some(it.value.as_str()) == value).map_or(&it.name, |it| &it.name);
            let what = format!("the build argument `{}` is read from ${variable}; set it when you deploy", it.name);
            self.flag_for_review(it.at, "build", what);
            args.insert(it.name.clone(), json!({ "env": variable }));
        }
        args.into()
    }

    fn build_secrets(&mut self, key: &Field) -> Value {
        let mut secrets = Map::new();
        for it in items(&key.node) {
            let name = it.get("source").unwrap_or(&it).as_written().unwrap_or_default();
            let declared = self.project.declared["secrets"].get(name);
            let from = |kind: &str| declared?.get(kind)?.as_written();
            let secret = match (from("file"), from("environment")) {
                (Some(path), _) => json!({ "file": self.build_path(path) }),
                (None, Some(variable)) => json!({ "env": variable }),
                (None, None) => {
                    self.log.blocked(it.at, "a build secret must be declared with `file` or `environment`");
                    continue;
                }
            };
            secrets.insert(it.get("target").and_then(Node::as_written).unwrap_or(name).to_owned(), secret);
        }
        secrets.into()
    }
}
