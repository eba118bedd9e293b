//! Converts route and drain labels to `ingress`, `drainTimeout` and `stopDelay`.

use super::super::names::{DRAIN_LABELS, ROUTE_LABELS, route_label};
use super::{Fields, time};
use serde_json::{Value, json};

pub(super) fn ingress(app: &Fields) -> Option<Fields> {
    with_labels(app, |labels| {
        let mut routes: Vec<Value> = (0..).map_while(|n| route(labels, n)).collect();
        let ingress = if routes.len() > 1 { Some(Value::Array(routes)) } else { routes.pop() };
        ingress.map(|it| ("ingress".to_owned(), it)).into_iter().collect()
    })
}

pub(super) fn drain_times(app: &Fields) -> Option<Fields> {
    with_labels(app, |labels| {
        let short = |(key, label): (&str, &str)| {
            Some((key.to_owned(), json!(time(labels.shift_remove(label)?.as_str()?.parse().ok()?))))
        };
        DRAIN_LABELS.into_iter().filter_map(short).collect()
    })
}

/// Replaces the labels that `take` removes with the keys that it returns.
pub(super) fn with_labels(app: &Fields, take: impl FnOnce(&mut Fields) -> Fields) -> Option<Fields> {
    let mut app = app.clone();
    let labels = app.get_mut("labels")?.as_object_mut()?;
    let keys = Some(take(labels)).filter(|it| !it.is_empty())?;
    if labels.is_empty() {
        app.shift_remove("labels");
    }
    app.extend(keys);
    Some(app)
}

/// Removes and returns the `n`th route.
fn route(labels: &mut Fields, n: usize) -> Option<Value> {
    let mut route = Fields::new();
    for (key, field) in ROUTE_LABELS {
        let Some(value) = labels.shift_remove(&route_label(n, field)) else { continue };
        let typed = match key {
            "stripPath" | "redirect" | "sticky" => Some(json!(value == "true")),
            "port" | "tcp" => value.as_str().and_then(|it| it.parse::<u16>().ok()).map(Value::from),
            _ => None,
        };
        route.insert(key.to_owned(), typed.unwrap_or(value));
    }
    route.extend(
        labels.shift_remove(&route_label(n, "TLS_SECRET")).map(|it| ("tls".to_owned(), json!({ "secret": it }))),
    );
    match route.len() {
        0 => None,
        1 if route.contains_key("host") => route.shift_remove("host"),
        _ => Some(Value::Object(route)),
    }
}
