//! A JUnit XML report with one test case per metric, for CI systems.

use super::{change, escape_xml, interval, remark};
use crate::gate::{GateResult, Verdict};
use std::fmt::Write as _;

pub(super) fn render(name: &str, judgement: &GateResult) -> String {
    let count = |verdict| judgement.findings.iter().filter(|it| it.verdict == verdict).count();
    let (name, n_tests) = (escape_xml(name), judgement.findings.len());
    let (n_failed, n_skipped) = (count(Verdict::Fail), count(Verdict::Inconclusive));
    let mut text = format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
  <testsuite name="performance of {name}" tests="{n_tests}" failures="{n_failed}" errors="0" skipped="{n_skipped}">
"#
    );
    for it in &judgement.findings {
        let output = format!("{} ({}); {}", change(it), interval(it), remark(it));
        let (metric, output) = (escape_xml(&it.metric), escape_xml(&output));
        let inner = match it.verdict {
            Verdict::Fail => format!(r#"<failure message="{output}"/>"#),
            Verdict::Inconclusive => format!(r#"<skipped message="{}"/>"#, escape_xml(&remark(it))),
            Verdict::Pass | Verdict::Warn => format!("<system-out>{output}</system-out>"),
        };
        // Writing to a `String` cannot fail.
        let _ = writeln!(text, r#"    <testcase classname="{name}" name="{metric}">{inner}</testcase>"#);
    }
    text + "  </testsuite>\n</testsuites>\n"
}
