//! Amounts, times and shares as people write them.

use super::tree::{Data, Node};
use serde_json::Number;
use std::time::Duration;

/// Units of memory and disk, and how many of them are a MiB or how many MiB they are.
const UNITS: [(&str, f64); 8] = [
    ("KiB", 1.0 / 1024.0),
    ("Ki", 1.0 / 1024.0),
    ("MiB", 1.0),
    ("Mi", 1.0),
    ("GiB", 1024.0),
    ("Gi", 1024.0),
    ("TiB", 1_048_576.0),
    ("Ti", 1_048_576.0),
];

/// `512MiB`, `1.5GiB`, or a number of MiB, as Marathon has it.
pub(super) fn mebibytes(node: &Node) -> Result<Number, String> {
    let text = match &node.data {
        Data::Number(it) => return Ok(it.clone()),
        Data::Text(it) => it.trim(),
        _ => return Err(format!("an amount is expected, such as 512MiB; it is {}", node.kind())),
    };
    let digits = text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len());
    let (amount, unit) = text.split_at(digits);
    let unit = unit.trim();
    let factor = UNITS.iter().find(|(name, _)| *name == unit).map(|it| it.1);
    let amount: Option<f64> = amount.parse().ok();
    match (amount, factor) {
        (Some(amount), Some(factor)) => whole_or_not(amount * factor).ok_or_else(|| format!("`{text}` is too much")),
        (Some(amount), None)
            if matches!(unit.to_lowercase().as_str(), "k" | "kb" | "m" | "mb" | "g" | "gb" | "t" | "tb") =>
        {
            let letter = unit[..1].to_uppercase();
            Err(format!("`{text}` may mean a thousand or 1024: write {amount}{letter}iB"))
        }
        _ => Err(format!("`{text}` is no amount: write 512MiB or 2GiB")),
    }
}

/// `10s`, `5m`, or a number of seconds, as Marathon has it.
pub(super) fn seconds(node: &Node) -> Result<Number, String> {
    let wrong = || format!("a time is expected, such as 10s or 5m; it is {}", node.kind());
    let text = match &node.data {
        Data::Number(it) => return Ok(it.clone()),
        Data::Text(it) => it.trim(),
        _ => return Err(wrong()),
    };
    whole_seconds(text)
}

/// The same of a text.
pub(super) fn whole_seconds(text: &str) -> Result<Number, String> {
    let time = wire::time::parse_duration(text)?;
    if time != Duration::from_secs(time.as_secs()) {
        return Err(format!("`{text}` has a part of a second: whole ones are counted"));
    }
    Ok(time.as_secs().into())
}

/// How a number is rounded that becomes a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Of {
    /// So many stay: the share is rounded down, the number that it gives is rounded up.
    Kept,
    /// So many come beside: the other way round.
    Added,
}

/// `50%`, or so many of these instances, as a part of 1.
pub(super) fn share(node: &Node, of: Of, instances: u64) -> Result<Number, String> {
    const WHOLE: u64 = 1_000_000;
    let wrong = || "a share is expected, such as 50%, or a number of instances".to_owned();
    let part = |millionths: u64| whole_or_not(millionths as f64 / WHOLE as f64).ok_or_else(wrong);
    if let Some(percent) = node.as_text().and_then(|it| it.trim().strip_suffix('%')) {
        let percent: f64 = percent.trim().parse().map_err(|_| wrong())?;
        if !(0.0..=100.0).contains(&percent) {
            return Err("a share is at most 100%".to_owned());
        }
        return part((percent * 10_000.0).round() as u64);
    }
    let Data::Number(number) = &node.data else { return Err(wrong()) };
    let n = number.as_u64().ok_or_else(wrong)?;
    if n > instances {
        return Err(format!("there are {instances} instances: at most so many, or a share such as 100%"));
    }
    if instances == 0 {
        return part(if of == Of::Kept { 0 } else { WHOLE });
    }
    part(if of == Of::Kept { n * WHOLE / instances } else { (n * WHOLE).div_ceil(instances) })
}

/// A JSON number without a fraction where it has none.
fn whole_or_not(it: f64) -> Option<Number> {
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
    if it.fract() == 0.0 && it.abs() < EXACT_MAX { Some((it as u64).into()) } else { Number::from_f64(it) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::appfile::tree::parse;

    fn read(how: impl Fn(&Node) -> Result<Number, String>, yaml: &str) -> Result<f64, String> {
        how(&parse(yaml).unwrap()).map(|it| it.as_f64().unwrap())
    }

    #[test]
    fn amounts_are_mebibytes() {
        for (yaml, expect) in
            [("512MiB", 512.0), ("1.5 GiB", 1536.0), ("64", 64.0), ("0.5", 0.5), ("512Ki", 0.5), ("1TiB", 1_048_576.0)]
        {
            assert_eq!(read(mebibytes, yaml), Ok(expect), "{yaml}");
        }
        assert_eq!(read(mebibytes, "512M").unwrap_err(), "`512M` may mean a thousand or 1024: write 512MiB");
        for yaml in ["much", "MiB", "[1]", "1.2.3MiB", "5 parsecs"] {
            assert!(read(mebibytes, yaml).is_err(), "{yaml}");
        }
    }

    #[test]
    fn times_are_whole_seconds() {
        assert_eq!(read(seconds, "10s"), Ok(10.0));
        assert_eq!(read(seconds, "1m30s"), Ok(90.0));
        assert_eq!(read(seconds, "7"), Ok(7.0));
        assert!(read(seconds, "500ms").unwrap_err().contains("part of a second"));
        assert!(read(seconds, "soon").is_err());
    }

    #[test]
    fn a_share_gives_the_number_that_was_asked_for() {
        for instances in 1..60_u64 {
            for n in 0..=instances {
                let part = |of| read(|it| share(it, of, instances), &n.to_string()).unwrap();
                // As `UpgradeStrategy` counts: what stays is rounded up, what comes beside is rounded down.
                let millionths = |it: f64| (it * 1e6).round() as u64;
                assert_eq!((instances * millionths(part(Of::Kept))).div_ceil(1_000_000), n, "{n} of {instances} stay");
                assert_eq!(instances * millionths(part(Of::Added)) / 1_000_000, n, "{n} beside {instances}");
            }
        }
        assert_eq!(read(|it| share(it, Of::Kept, 3), "50%"), Ok(0.5));
        assert!(read(|it| share(it, Of::Kept, 3), "4").unwrap_err().contains("there are 3 instances"));
        assert!(read(|it| share(it, Of::Kept, 3), "120%").is_err());
        assert!(read(|it| share(it, Of::Kept, 3), "half").is_err());
    }
}
