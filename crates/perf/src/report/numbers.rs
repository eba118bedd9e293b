//! Number formatting.

/// Formats a value in a convenient unit: `12.5 ms`, `45.1 MiB`, `1200 req/s`.
pub fn amount(value: f64, unit: &str) -> String {
    let scales: &[(f64, &str)] = match unit {
        "s" => &[(1.0, "s"), (1e-3, "ms"), (1e-6, "µs"), (1e-9, "ns")],
        "bytes" => &[(1_073_741_824.0, "GiB"), (1_048_576.0, "MiB"), (1024.0, "KiB"), (1.0, "bytes")],
        _ => &[(1.0, unit)],
    };
    let fitting = scales.iter().find(|it| value.abs() >= it.0).or(scales.last());
    let (scale, unit) = fitting.copied().filter(|_| value != 0.0).unwrap_or((1.0, unit));
    format!("{} {unit}", short(value / scale)).trim_end().to_owned()
}

/// Formats a fraction as a percentage: `0.25 %`.
pub fn percentage(value: f64) -> String {
    let text = short(value * 100.0);
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    format!("{text} %")
}

/// Formats a ratio as a signed change: `+28.4 %`.
pub fn change(ratio: f64) -> String {
    let percent = (ratio - 1.0) * 100.0;
    if percent.is_infinite() {
        return "+∞ %".to_owned();
    }
    let text = if percent.abs() < 99.95 { format!("{percent:+.1}") } else { format!("{percent:+.0}") };
    let text = if matches!(text.as_str(), "+0.0" | "-0.0") { "0.0" } else { &text };
    format!("{} %", text.replace('-', "−"))
}

/// Formats a machine-readable number with six significant digits.
pub fn plain(value: f64) -> String {
    format!("{value:.5e}").parse::<f64>().unwrap_or(value).to_string()
}

/// Formats four significant digits. Whole numbers have no decimal point.
fn short(value: f64) -> String {
    let digits_before = if value == 0.0 { 1 } else { value.abs().log10().floor() as i32 + 1 };
    let decimals = if value.fract() == 0.0 { 0 } else { (4 - digits_before).clamp(0, 9) as usize };
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_amounts_with_scaled_units() {
        for (value, unit, expect) in [
            (1.284, "s", "1.284 s"),
            (0.0123, "s", "12.30 ms"),
            (0.0, "s", "0 s"),
            (47_290_778.0, "bytes", "45.10 MiB"),
            (12.0, "bytes", "12 bytes"),
            (1200.0, "req/s", "1200 req/s"),
            (123_456.7, "", "123457"),
            (0.012_345, "ms", "0.01235 ms"),
        ] {
            assert_eq!(amount(value, unit), expect);
        }
        assert_eq!([percentage(0.0025), percentage(0.0)], ["0.25 %", "0 %"]);
    }

    #[test]
    fn formats_signed_changes() {
        let seen = [1.284, 0.909_09, 1.000_01, 0.9999, 4.5, f64::INFINITY, 0.0].map(change);
        assert_eq!(seen, ["+28.4 %", "−9.1 %", "0.0 %", "0.0 %", "+350 %", "+∞ %", "−100 %"]);
    }

    #[test]
    fn plain_has_six_significant_digits() {
        let seen = [1.0, 1.284_000_1, 47_290_778.0, 0.000_012_345_67, f64::INFINITY].map(plain);
        assert_eq!(seen, ["1", "1.284", "47290800", "0.0000123457", "inf"]);
    }
}
