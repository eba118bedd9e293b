//! Inline SVG plots, coloured by the page's styles.

use super::{change, format_value, interval as bounds, numbers};
use crate::gate::Finding;
use crate::measured::Pair;
use crate::reading::Better;
use std::fmt::Write as _;

/// Fits the narrowest screens without scaling the text.
const WIDTH: f64 = 264.0;

/// Plots the confidence interval with lines for no change and the failure threshold.
pub(super) fn interval(it: &Finding) -> Option<String> {
    /// Space for a label next to each line.
    const MARGIN: f64 = 56.0;
    let ratio = it.ratio?;
    let shown = [ratio.value, ratio.low, ratio.high, it.threshold, 1.0];
    let logs = shown.into_iter().filter(|it| it.is_finite() && *it > 0.0).map(f64::ln);
    let (from, to) = logs.fold((f64::INFINITY, f64::NEG_INFINITY), |(from, to), it| (from.min(it), to.max(it)));
    // Infinite values are clamped to the edge.
    let x = |ratio: f64| (MARGIN + (ratio.ln() - from) / (to - from) * (WIDTH - 2.0 * MARGIN)).clamp(6.0, WIDTH - 6.0);
    let [value, low, high, limit, same] = shown.map(x);
    let sides = match it.better {
        Better::Less => Pair { parent: ("end", -4.0), child: ("start", 4.0) },
        Better::More => Pair { parent: ("start", 4.0), child: ("end", -4.0) },
    };
    let label = format!("{}, 95 % confidence interval {}", change(it), bounds(it));
    let (allowed, at_same, at_limit) = (numbers::change(it.threshold), same + sides.parent.1, limit + sides.child.1);
    Some(format!(
        r#"<svg class="plot" viewBox="0 0 {WIDTH} 48" width="{WIDTH}" role="img" aria-label="{label}">
<line class="same" x1="{same:.1}" x2="{same:.1}" y1="0" y2="48"/><text x="{at_same:.1}" y="44" text-anchor="{}">same</text>
<line class="limit" x1="{limit:.1}" x2="{limit:.1}" y1="0" y2="48"/><text x="{at_limit:.1}" y="44" text-anchor="{}">{allowed}</text>
<line class="bar" x1="{low:.1}" x2="{high:.1}" y1="16" y2="16"/><circle class="child" cx="{value:.1}" cy="16" r="5"/>
</svg>
"#,
        sides.parent.0, sides.child.0
    ))
}

/// Plots each run by block: the parent as rings and the child as dots.
pub(super) fn blocks(it: &Finding) -> Option<String> {
    let (top, bottom) = (10.0, 86.0);
    let all = it.blocks.iter().flat_map(|it| it.parent.iter().chain(&it.child)).filter(|it| it.is_finite());
    let (least, most) =
        all.fold((f64::INFINITY, f64::NEG_INFINITY), |(least, most), it| (least.min(*it), most.max(*it)));
    if least > most {
        return None;
    }
    let y = |value: f64| if most > least { bottom - (value - least) / (most - least) * (bottom - top) } else { 48.0 };
    let step = (WIDTH - 16.0) / it.blocks.len() as f64;
    let mut dots = String::new();
    for (n, block) in it.blocks.iter().enumerate() {
        for (side, values, aside) in [("parent", &block.parent, 0.3), ("child", &block.child, 0.7)] {
            let x = 8.0 + (n as f64 + aside) * step;
            for value in values.iter().filter(|it| it.is_finite()) {
                // Writing to a `String` cannot fail.
                let _ = writeln!(dots, r#"<circle class="{side}" cx="{x:.1}" cy="{:.1}" r="3"/>"#, y(*value));
            }
        }
    }
    let [least, most] = [least, most].map(|value| super::escape_xml(&format_value(it, value)));
    Some(format!(
        r#"<svg class="plot" viewBox="0 0 {WIDTH} 112" width="{WIDTH}" role="img" aria-label="runs in {} blocks, from {least} to {most}">
{dots}<text x="0" y="108">○ parent ● child</text><text x="{WIDTH}" y="108" text-anchor="end">{least} to {most}</text>
</svg>
"#,
        it.blocks.len()
    ))
}
