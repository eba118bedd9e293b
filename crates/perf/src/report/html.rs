//! A self-contained HTML report with inline styles and plots and no scripts.

use super::{change, escape_xml, interval, medians, plot, remark, summary_line};
use crate::gate::{Finding, GateResult, Verdict};

const STYLE: &str = include_str!("report.css");

pub(super) fn render(name: &str, judgement: &GateResult) -> String {
    let (name, word) = (escape_xml(name), judgement.verdict.name());
    let (mark, gist, n_blocks) = (icon(judgement.verdict), escape_xml(&summary_line(judgement)), judgement.n_blocks);
    let cards: String = judgement.findings.iter().map(card).collect();
    format!(
        r#"<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Performance of {name}: {word}</title>
<style>
{STYLE}</style>
</head>
<body>
<main>
<h1>Performance of {name}</h1>
<p class="gist {word}">{mark} <strong>{word}</strong> {gist}</p>
{cards}<p class="how">Based on {n_blocks} blocks of adjacent parent and child runs. Each bar is the 95 % confidence
interval of the change. A metric fails if the whole bar is worse than the parent and reaches the dashed line.</p>
</main>
</body>
</html>
"#
    )
}

fn card(it: &Finding) -> String {
    let sides = medians(it);
    let [metric, parent, child, remark] =
        [it.metric.clone(), sides.parent, sides.child, remark(it)].map(|it| escape_xml(&it));
    let difference = || format!("<dt>Change</dt><dd>{}</dd><dt>95 %</dt><dd>{}</dd>", change(it), interval(it));
    let difference = it.ratio.map(|_| difference()).unwrap_or_default();
    let (word, mark) = (it.verdict.name(), icon(it.verdict));
    let plots = [plot::interval(it), plot::blocks(it)].into_iter().flatten().collect::<String>();
    format!(
        r#"<section>
<h2>{metric}</h2>
<p class="{word}">{mark} {remark}</p>
<dl><dt>Parent</dt><dd>{parent}</dd><dt>Child</dt><dd>{child}</dd>{difference}</dl>
{plots}</section>
"#
    )
}

/// Returns an icon for the verdict, which accompanies its text and colour.
fn icon(verdict: Verdict) -> String {
    let path = match verdict {
        Verdict::Pass => "M3 8.5l3.5 3.5L13 4.5",
        Verdict::Warn => "M8 3v6M8 12v1",
        Verdict::Inconclusive => "M3 8h10",
        Verdict::Fail => "M4 4l8 8M12 4l-8 8",
    };
    format!(r#"<svg class="mark" viewBox="0 0 16 16" aria-hidden="true"><path d="{path}"/></svg>"#)
}
