//! A table for a pull request.

use super::{change, interval, medians, remark, summary_line};
use crate::gate::{GateResult, Verdict};
use std::fmt::Write as _;

pub(super) fn render(name: &str, judgement: &GateResult) -> String {
    let mut text = format!("### Performance of {}: {}\n\n", escape_markdown(name), judgement.verdict.name());
    text += "| Metric | Parent | Child | Change | 95 % interval | Verdict |\n|---|--:|--:|--:|--:|---|\n";
    for it in &judgement.findings {
        let sides = medians(it);
        let output =
            if it.verdict == Verdict::Pass { remark(it) } else { format!("**{}**", escape_markdown(&remark(it))) };
        let cells = [it.metric.clone(), sides.parent, sides.child, change(it), interval(it)];
        let cells = cells.map(|it| escape_markdown(&it)).join(" | ");
        // Writing to a `String` cannot fail.
        let _ = writeln!(text, "| {cells} | {output} |");
    }
    let _ = writeln!(
        text,
        "\n{}, from {} blocks.",
        escape_markdown(&capitalize(&summary_line(judgement))),
        judgement.n_blocks
    );
    text
}

/// Capitalizes the first letter.
fn capitalize(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map(|it| it.to_uppercase().chain(chars).collect()).unwrap_or_default()
}

/// Escapes text so that nothing in it is read as inline Markdown, HTML or GitHub's math notation.
pub fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\t' => escaped.push(' '),
            _ if character.is_control() => {}
            _ if "\\`*_[]<>|&#~@$".contains(character) => escaped.extend(['\\', character]),
            _ => escaped.push(character),
        }
    }
    escaped
}
