//! Converts a service's `healthcheck`.

use super::forms::{is_check_disabled, seconds, texts};
use super::service::AppBuilder;
use crate::{Field, Node};
use serde_json::{Map, Value, json};

/// The shortest time for which failures are ignored. Compose has no such limit, and the check repeats faster meanwhile.
const GRACE_MIN_S: u64 = 300;

impl AppBuilder<'_> {
    /// Converts `healthcheck` to a command check. As in Compose, it neither kills a container nor hides it from others.
    pub(super) fn health(&mut self, node: &Node) {
        let mut health = Map::new();
        let mut grace_s = GRACE_MIN_S;
        for key in node.fields().unwrap_or_default() {
            self.log.imported(key);
            let value = match key.name.as_str() {
                _ if is_check_disabled(node) => continue,
                "test" => self.health_command(key).map(|it| ("command", it)),
                // Docker reads zero as its default.
                "interval" | "timeout" if seconds(&key.node) == Some(0) => continue,
                name @ ("interval" | "timeout") => self.whole_seconds(key).map(|it| (name, crate::time(it).into())),
                "start_period" if seconds(&key.node).is_some() => {
                    grace_s = grace_s.max(seconds(&key.node).unwrap_or_default());
                    continue;
                }
                "disable" | "retries" | "start_interval" => continue,
                name if name.starts_with("x-") => continue,
                _ => None,
            };
            match value {
                Some((name, value)) => drop(health.insert(name.to_owned(), value)),
                None => self.invalid_value(key),
            }
        }
        if health.contains_key("command") {
            health.insert("grace".to_owned(), crate::time(grace_s).into());
            health.insert("maxFailures".to_owned(), 0.into());
            self.put("health", Value::Object(health));
            self.put("routeUnhealthy", true);
        } else if node.get("test").is_none() && !is_check_disabled(node) {
            let key = Field { name: "healthcheck".to_owned(), at: node.at, node: node.clone() };
            self.skip(
                &key,
                "it has no `test`, and Ekiden does not run the image's own check; add `health: { command: ... }`",
            );
        }
    }

    /// Converts `test` to a line for the shell, or to a list that runs without one.
    fn health_command(&mut self, test: &Field) -> Option<Value> {
        let words = texts(&test.node);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match (test.node.as_written(), &words[..]) {
            (Some(line), _) => Some(line.into()),
            (None, ["CMD-SHELL", line]) => Some((*line).into()),
            // Docker would run the bare program, because the other items only set the shell's `$0`, `$1` and so on.
            (None, ["CMD-SHELL", program, ..]) if !program.contains([' ', '$']) => {
                let message =
                    "`CMD-SHELL` takes one line, and Docker runs only the first item; the items are joined with spaces";
                self.flag_for_review(test.at, "health", message);
                Some(words[1..].join(" ").into())
            }
            (None, ["CMD-SHELL", _, ..]) => Some(json!([&["/bin/sh", "-c"][..], &words[1..]].concat())),
            (None, ["CMD", _, ..]) => Some(json!(words[1..])),
            _ => None,
        }
    }
}
