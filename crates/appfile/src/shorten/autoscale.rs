//! Converts autoscaling labels to `autoscale`.

use super::super::names::AUTOSCALE_LABELS;
use super::ingress::with_labels;
use super::{Fields, time};
use serde_json::{Value, json};

pub(super) fn autoscale(app: &Fields) -> Option<Fields> {
    with_labels(app, |labels| {
        let short = |(key, label): (&str, &str)| {
            let number = labels.shift_remove(label)?.as_str()?.parse().ok()?;
            let value = match key {
                "interval" | "scaleDownAfter" => json!(time(number)),
                "cpu" => json!(format!("{number}%")),
                _ => json!(number),
            };
            Some((key.to_owned(), value))
        };
        let settings: Fields = AUTOSCALE_LABELS.into_iter().filter_map(short).collect();
        (!settings.is_empty()).then(|| ("autoscale".to_owned(), Value::Object(settings))).into_iter().collect()
    })
}
