//! Checks how an unexpanded app declares and uses secrets.

use super::diagnostic::Diagnostic;
use super::tree::Node;
use wire::definition::nearest;

const EXAMPLE: &str = "write `secrets: { key: { source: /shop/api-key } }` and `env: { API_KEY: { secret: key } }`, or \
                       run `ekiden config set --secret API_KEY`";

/// Reports `secrets` and `env` in the forms of other tools. Validation would report them without an example.
pub(super) fn check_declarations(app: &Node, faults: &mut Vec<Diagnostic>) {
    if let Some(env) = app.get("env").filter(|env| env.fields().is_none()) {
        let fault = Diagnostic::new(env.at, format!("`env` must be a map of variables, but is {}", env.kind()));
        faults.push(fault.hint("write `env: { NAME: value }`"));
    }
    let Some(secrets) = app.get("secrets") else { return };
    let Some(entries) = secrets.fields() else {
        let what = format!("`secrets` must be a map of secrets by name, but is {}", secrets.kind());
        return faults.push(Diagnostic::new(secrets.at, what).hint(EXAMPLE));
    };
    for entry in entries.iter().filter(|entry| entry.node.fields().is_none() && !entry.node.is_null()) {
        let what = format!("the secret `{}` needs a `source`, which names a secret in the cluster", entry.name);
        faults.push(Diagnostic::new(entry.at, what).hint(EXAMPLE));
    }
}

/// Returns a diagnostic for each `${secret.NAME}` in `env` that `secrets` lacks. The app would get it as text.
pub(super) fn undeclared(app: &Node) -> Vec<Diagnostic> {
    let entries = |name| app.get(name).and_then(Node::fields).unwrap_or_default();
    let declared: Vec<&str> = entries("secrets").iter().map(|secret| secret.name.as_str()).collect();
    let mut faults = Vec::new();
    for variable in entries("env") {
        let references = variable.node.as_text().unwrap_or_default().split("${secret.").skip(1);
        let mut names = references.filter_map(|rest| rest.split_once('}')).map(|(reference, _)| {
            reference.strip_suffix("|url").or_else(|| reference.strip_suffix("|user")).unwrap_or(reference)
        });
        if let Some(name) = names.find(|name| !declared.contains(name)) {
            let what = format!("{} uses the secret `{name}`, which is not in `secrets`", variable.name);
            let hint = nearest(name, &declared).map_or_else(
                || format!("add `secrets: {{ {name}: {{ source: PATH }} }}` with a path from `ekiden secret list`"),
                |similar| format!("did you mean `{similar}`?"),
            );
            faults.push(Diagnostic::new(variable.node.at, what).hint(hint));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use crate::{Overrides, read};

    /// Returns the errors and warnings of an app.
    fn diagnose(version: u32, fields: &str) -> (Vec<String>, Vec<String>) {
        let text = format!("version: {version}\napps: {{ web: {{ image: x, {fields} }} }}");
        let (apps, faults) = read(&text, &Overrides::default());
        (faults.iter().map(|it| it.line("f")).collect(), apps[0].warnings.iter().map(|it| it.line("f")).collect())
    }

    #[test]
    fn undeclared_reference_is_an_error_in_version_2_and_a_warning_before() {
        for reference in ["${secret.key}", "a${secret.ok}${secret.key|url}b"] {
            let fields = format!("secrets: {{ ok: {{ source: /ok }} }}, env: {{ A: '{reference}' }}");
            let (errors, warnings) = diagnose(2, &fields);
            assert!(errors[0].contains("A uses the secret `key`") && warnings.is_empty(), "{errors:?}");
            assert_eq!(diagnose(1, &fields), (vec![], errors));
        }
    }

    #[test]
    fn accepts_declared_secrets_and_those_of_services() {
        let fields = "use: { db: postgres }, secrets: { k: { source: /k } }, \
                      env: { A: '${secret.k|url} ${secret.db-password}', B: '${secret.open' }";
        assert_eq!(diagnose(2, fields), (vec![], vec![]));
    }

    #[test]
    fn other_forms_get_an_example() {
        for fields in ["secrets: [X]", "secrets: { X: y }", "secrets: X"] {
            assert!(diagnose(1, fields).0[0].contains("source: /shop/api-key"), "{fields}");
        }
        assert!(diagnose(1, "env: [A=b]").0[0].contains("env: { NAME: value }"));
    }
}
