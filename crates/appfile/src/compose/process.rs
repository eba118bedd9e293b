//! A service's `entrypoint` and `command`.

use super::forms::list;
use super::service::AppBuilder;
use super::words::split;
use crate::input::false_space;
use crate::{Data, Field, Node};

impl AppBuilder<'_> {
    /// Converts `entrypoint` and `command`.
    pub(super) fn run(&mut self, service: &Node) {
        let key =
            |name: &str| service.fields().unwrap_or_default().iter().find(|it| it.name == name && !it.node.is_null());
        let entrypoint = key("entrypoint").and_then(|key| Some((key, self.arguments(key)?)));
        let mut run = key("command").and_then(|it| self.arguments(it)).unwrap_or_default();
        if let Some((key, mut words)) = entrypoint {
            // Docker reads `[""]` as no entrypoint. Without one, the first word of the command is the program.
            if words == [""] {
                words.clear();
            }
            run.splice(..0, words);
            if run.first().is_some_and(|it| !it.is_empty()) {
                self.parameters.push(("entrypoint", run.remove(0)));
            } else {
                self.block(
                    key,
                    "the image's entrypoint is not cleared, because there is no `command` to run in its place",
                );
            }
        }
        if !run.is_empty() {
            self.put("run", run);
        }
    }

    fn arguments(&mut self, key: &Field) -> Option<Vec<String>> {
        let words = if let Data::List(_) = key.node.data {
            list(&key.node).iter().map(|it| it.as_written().map(str::to_owned)).collect()
        } else {
            let split = key.node.as_written().and_then(split);
            if let Some(operator) = split.as_ref().and_then(|it| it.stopped_at) {
                let message = format!(
                    "Compose runs no shell and ignores `{}` from the first unquoted `{operator}` on, so the import does too; \
                     use `sh -c '...'` to run all of it",
                    key.name
                );
                self.flag_for_review(key.at, "", message);
            }
            if let Some(space) = key.node.as_written().and_then(|it| it.chars().find_map(false_space)) {
                self.log.differs(key.at, format!("it contains {space}, which does not separate arguments"));
            }
            split.map(|it| it.words)
        };
        if words.is_none() {
            self.block(
                key,
                "expected a list of strings, or one string with balanced quotes and no unquoted parentheses",
            );
        }
        words
    }
}
