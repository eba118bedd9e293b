//! Expands health check commands that are lists, which run without a shell.

use super::super::tree::{Data, Field, Node};
use super::Expander;
use wire::settings::{AppSettings, SettingValue as _, Words};

impl Expander<'_> {
    /// If a check's `command` is a list, rewrites the commands of all checks as quoted words, and marks the app.
    pub(super) fn quote_commands(&mut self, health: &mut Field) {
        let checks = match &mut health.node {
            Node { data: Data::List(checks), .. } => &mut checks[..],
            check => std::slice::from_mut(check),
        };
        let commands: Vec<&mut Node> = checks.iter_mut().filter_map(command_of).collect();
        if !commands.iter().any(|it| matches!(it.data, Data::List(_))) {
            return;
        }
        for command in commands {
            let line = Words(words(command).unwrap_or_default()).format();
            if line.is_empty() {
                self.report(command.at, "`command` must be a shell command, or a list of a program and its arguments");
            }
            *command = Node::text(command.at, line);
        }
        let label = crate::settings::path(AppSettings::DECLARED.health_exec.label);
        self.put("health", health.at, &label, Node::text(health.at, "true"));
    }
}

fn command_of(check: &mut Node) -> Option<&mut Node> {
    let Data::Map(fields) = &mut check.data else { return None };
    fields.iter_mut().find(|it| it.name == "command" && !it.node.is_null()).map(|it| &mut it.node)
}

fn words(command: &Node) -> Option<Vec<String>> {
    match &command.data {
        Data::List(items) => items.iter().map(|it| it.as_written().map(str::to_owned)).collect(),
        _ => Some(["/bin/sh", "-c", command.as_written()?].map(str::to_owned).into()),
    }
}

#[cfg(test)]
mod tests {
    use crate::{Overrides, read, shorten};
    use serde_json::{Value, json};
    use wire::parse;

    #[test]
    fn a_list_reaches_the_agent_word_for_word_and_converts_back() {
        let words = json!(["/check", "a b", "", "it's", "$HOME", "#", "\n"]);
        for (health, expected) in [
            (json!({ "command": words }), json!([words])),
            (json!({ "command": "a | b" }), json!([["/bin/sh", "-c", "a | b"]])),
            (json!([{ "command": ["a"] }, { "command": "b; c" }]), json!([["a"], ["/bin/sh", "-c", "b; c"]])),
        ] {
            let app = json!({ "id": "/web", "image": "web", "health": health });
            let (apps, faults) = read(&app.to_string(), &Overrides::default());
            assert_eq!(faults, []);
            let Value::Object(definition) = apps[0].definition.to_json() else { panic!("a map") };
            let id = parse::app_id(&definition).unwrap();
            let spec = parse::app(&id, &definition, &model::Settings::default()).unwrap().0;
            assert_eq!(json!(spec.policy.health_checks.iter().map(|it| it.kind.argv()).collect::<Vec<_>>()), expected);
            if health.is_object() {
                assert_eq!(Value::Object(shorten(&definition).unwrap()), app);
            }
        }
    }

    #[test]
    fn rejects_empty_and_nested_lists() {
        for command in ["[]", "[a, [b]]"] {
            let (_, faults) =
                read(&format!("id: /a\nimage: a\nhealth: {{ command: {command} }}"), &Overrides::default());
            assert!(faults[0].message.contains("a list of a program and its arguments"), "{faults:?}");
        }
    }
}
