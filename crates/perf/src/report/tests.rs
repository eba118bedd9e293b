//! Golden tests of each report format, in `tests/golden`. `UPDATE_EXPECT=1` regenerates them.

use super::*;
use crate::gate::{Rules, evaluate};
use crate::measured::{Measurements, ORDER};
use crate::reading::Reading;
use std::path::Path;

/// A name with characters that need escaping in each format.
const NAME: &str = "pay/'api' <b>&|[é]\n\"x\"";

/// Returns a result with a metric of each verdict and kind.
fn sample_result() -> GateResult {
    let mut measured = Measurements::default();
    for n in 0..5_i32 {
        let noise = [1.0, 1.004, 0.998, 1.003].map(|it: f64| it.powi(n - 2));
        let runs = ORDER.into_iter().zip(noise).map(|(side, noise)| {
            let reported =
                |parent: f64, child: f64| noise * if side == crate::measured::Side::Child { child } else { parent };
            let lines = [
                format!("ekiden-metric wall-time {} s", reported(1.02, 1.31)),
                format!("ekiden-metric cpu-time {} s", reported(0.052, 0.0556)),
                format!("ekiden-metric peak-memory {} bytes", reported(47_290_778.0, 47_290_900.0)),
                format!("ekiden-metric throughput {} req/s more", reported(1200.0, 1010.0)),
                format!("ekiden-metric start {} s", reported(0.2, if n == 1 { 0.32 } else { 0.2 })),
                format!("ekiden-metric errors {}/1200", if reported(0.0, 1.0) > 0.5 { 4 } else { 0 }),
                "ekiden-metric queue 0 jobs".to_owned(),
            ];
            (side, lines.map(|it| Reading::parse(&it).unwrap().unwrap()).into())
        });
        measured.add(runs).unwrap();
    }
    evaluate(&measured, &Rules::default(), 3)
}

#[test]
fn reports_match_golden_files() {
    let found = sample_result();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    for form in ReportFormat::ALL {
        let (seen, file) = (form.render(NAME, &found), directory.join(form.file_name()));
        if std::env::var_os("UPDATE_EXPECT").is_some() {
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(&file, &seen).unwrap();
        }
        let expect = std::fs::read_to_string(&file).unwrap_or_default();
        assert!(
            seen == expect,
            "{} differs; regenerate it with UPDATE_EXPECT=1 and review the diff\n{seen}",
            file.display()
        );
    }
}

#[test]
fn summary_lists_failed_metrics() {
    let seen = summary_line(&sample_result());
    assert_eq!(seen, "worse than its parent: wall-time +28.4 %, throughput −15.8 %, errors +∞ %");
}
