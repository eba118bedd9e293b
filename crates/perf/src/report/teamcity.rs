//! TeamCity service messages, which chart each metric across builds.

use crate::gate::GateResult;
use std::fmt::Write as _;

pub(super) fn render(name: &str, judgement: &GateResult) -> String {
    let mut text = String::new();
    for it in &judgement.findings {
        let ratio = it.ratio.map(|it| it.value);
        for (what, value) in [("parent", it.medians.parent), ("child", it.medians.child), ("ratio", ratio)] {
            let Some(value) = value.filter(|it| it.is_finite()) else { continue };
            let key = escaped(&format!("{name} {} {what}", it.metric));
            // TeamCity accepts at most six decimals. Writing to a `String` cannot fail.
            let value = format!("{value:.6}");
            let value = value.trim_end_matches('0').trim_end_matches('.');
            let _ = writeln!(text, "##teamcity[buildStatisticValue key='{key}' value='{value}']");
        }
    }
    text
}

/// Escapes a service message value by TeamCity's rules.
fn escaped(text: &str) -> String {
    let mut res = String::with_capacity(text.len());
    for it in text.chars() {
        match it {
            '|' | '\'' | '[' | ']' => res.extend(['|', it]),
            '\n' => res += "|n",
            '\r' => res += "|r",
            // Escape each half of a UTF-16 surrogate pair separately.
            it if !it.is_ascii() => {
                for unit in it.encode_utf16(&mut [0; 2]) {
                    let _ = write!(res, "|0x{unit:04x}");
                }
            }
            it => res.push(it),
        }
    }
    res
}
