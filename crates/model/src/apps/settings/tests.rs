//! Tests that hold for every declared setting.

use super::*;
use crate::testing;
use std::collections::BTreeSet;

fn all() -> impl Iterator<Item = &'static Declaration> {
    let tables = [AppSettings::DECLARATIONS, PortSettings::DECLARATIONS, PreviewRecord::DECLARATIONS];
    tables.into_iter().flatten()
}

#[test]
fn labels_and_keys_are_unique() {
    let (mut labels, mut keys) = (BTreeSet::new(), BTreeSet::new());
    for declaration in all() {
        assert!(declaration.label.starts_with(LABEL_PREFIX) && labels.insert(declaration.label), "{declaration:?}");
        assert!(declaration.key.is_none_or(|key| keys.insert(key)), "{declaration:?}");
        assert!(declaration.help.ends_with('.') && !declaration.help.starts_with(' '), "{declaration:?}");
    }
}

#[test]
fn defaults_are_valid() {
    fn check<T: SettingsTable + Default>() {
        let mut table = T::default();
        for declaration in T::DECLARATIONS {
            assert!(table.set_text(declaration.label, declaration.default));
        }
        assert_ne!(table.entries().count(), 0);
        assert_eq!(table.problems().collect::<Vec<_>>(), []);
    }
    check::<AppSettings>();
    check::<RouteSettings>();
    check::<PortSettings>();
}

#[test]
fn any_text_of_any_label_survives() {
    let routes = RouteSettings::DECLARATIONS.iter().flat_map(|field| [route_label(0, field), route_label(99, field)]);
    let others = ["EKIDEN_", "EKIDEN_INGRESS_100_HOST", "EKIDEN_INGRESS_01_HOST", "ekiden_job", "team"];
    let declared = AppSettings::DECLARATIONS.iter().map(|declaration| declaration.label);
    let names: Vec<String> = declared.chain(others).map(str::to_owned).chain(routes).collect();
    for text in ["", " ", "7", "007", "+7", "-1", "true", "TRUE", "off", "@daily", "db", "'a", "a  'b'", "ü"] {
        let labels: Labels = names.iter().map(|name| (name.clone(), text.to_owned())).collect();
        let mut spec = testing::app("/a", 1);
        spec.policy.add_labels(labels.clone());
        assert_eq!(spec.policy.labels.keys().collect::<Vec<_>>(), ["ekiden_job", "team"]);
        assert_eq!(spec.policy.marathon_labels(), labels);
        assert!(names.iter().all(|name| spec.policy.marathon_label(name) == Some(text)));
    }
}

#[test]
fn preview_record_is_hidden_from_clients() {
    let mut spec = testing::app("/a", 1);
    spec.policy.add_labels([("EKIDEN_BLOCKED_APPS", "/db,/cache")]);
    assert_eq!(crate::gateway::blocked_apps(&spec).count(), 2);
    assert!(spec.policy.marathon_labels().is_empty());
    assert_eq!(spec.policy.marathon_label("EKIDEN_BLOCKED_APPS"), None);
}

#[test]
fn invalid_values_are_reported_and_read_as_defaults() {
    let mut settings = AppSettings::default();
    for (label, text) in [("EKIDEN_BACKUP_KEEP", "x"), ("EKIDEN_STOP_DELAY", "3601"), ("EKIDEN_DUMP", " ")] {
        settings.set_label(label, text);
    }
    let problems: Vec<String> = settings.problems().map(|problem| problem.why).collect();
    let expected = [
        "must be a whole number of seconds, at most 3600",
        "must be a command line",
        "must be a whole number from 1 to 1000",
    ];
    assert_eq!(problems, expected);
    assert_eq!(settings.backup_keep(), 7);
}
