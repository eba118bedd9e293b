//! The Prometheus text format, for a Pushgateway or the node exporter's textfile directory.

use super::numbers::plain;
use crate::gate::{Finding, GateResult, Verdict};
use std::fmt::Write as _;

/// Extracts a metric family's samples from a finding, as label values and numbers.
type Values = fn(&Finding) -> Vec<(&'static str, f64)>;

pub(super) fn render(name: &str, judgement: &GateResult) -> String {
    let mut text = String::new();
    let all: [(&str, &str, &str, Values); 3] = [
        ("value", "side", "The median of each side, or its failure rate.", |it| {
            let sides = [("parent", it.medians.parent), ("child", it.medians.child)];
            sides.into_iter().filter_map(|(side, value)| Some((side, value?))).collect()
        }),
        ("ratio", "bound", "The ratio of child to parent, with its 95 % confidence interval.", |it| {
            let ratio = it.ratio.map(|it| vec![("value", it.value), ("low", it.low), ("high", it.high)]);
            ratio.unwrap_or_default()
        }),
        ("verdict", "verdict", "1 for the metric's verdict, 0 for the others.", |it| {
            let all = [Verdict::Pass, Verdict::Warn, Verdict::Inconclusive, Verdict::Fail];
            all.map(|verdict| (verdict.name(), f64::from(u8::from(it.verdict == verdict)))).into()
        }),
    ];
    for (family, label, help, values) in all {
        // Writing to a `String` cannot fail.
        let _ = writeln!(text, "# HELP ekiden_perf_{family} {help}\n# TYPE ekiden_perf_{family} gauge");
        for it in &judgement.findings {
            let labels =
                format!("name=\"{}\",metric=\"{}\",unit=\"{}\"", escaped(name), escaped(&it.metric), escaped(&it.unit));
            for (word, value) in values(it) {
                let value = if value.is_infinite() { "+Inf".to_owned() } else { plain(value) };
                let _ = writeln!(text, "ekiden_perf_{family}{{{labels},{label}=\"{word}\"}} {value}");
            }
        }
    }
    text
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
