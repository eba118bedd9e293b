//! The list of problems as a metric. Only the leader exports it.

use prometheus::{GaugeVec, Opts};
use wire::problem_kinds::{GENERAL_ALERT, Kind};
use wire::v3::ProblemList;

pub(crate) fn gauge(list: &ProblemList) -> prometheus::Result<GaugeVec> {
    let help = "1 for each listed problem. The cause is empty unless it is an effect. Exported by the leader.";
    let labels = ["code", "subject", "severity", "alert", "cause", "muted"];
    let gauge = GaugeVec::new(Opts::new("ekiden_problem", help), &labels)?;
    for root in &list.problems {
        for problem in root.with_effects() {
            let alert = Kind::parse(&problem.code).map_or(GENERAL_ALERT, Kind::alert);
            let cause = if problem.key == root.key { "" } else { root.key.as_str() };
            let muted = if problem.mute.is_some() { "true" } else { "false" };
            let (code, subject) = (problem.code.as_str(), problem.subject.id.as_str());
            gauge.with_label_values(&[code, subject, problem.severity.name(), alert, cause, muted]).set(1.0);
        }
    }
    Ok(gauge)
}
