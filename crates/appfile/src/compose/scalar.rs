//! The strings that Compose makes of unquoted YAML scalars: it reads them as numbers or booleans and prints them with Go.

/// Returns the value of an unquoted scalar, or `None` for null.
pub(super) fn resolve(text: &str) -> Option<String> {
    Some(match text {
        "" | "~" | "null" | "Null" | "NULL" => return None,
        "True" | "TRUE" | "False" | "FALSE" => text.to_ascii_lowercase(),
        _ => number(text).unwrap_or_else(|| text.to_owned()),
    })
}

/// Returns a warning if Compose does not pass the scalar on as written.
pub(super) fn surprise(written: &str, value: &str) -> Option<String> {
    if written != value {
        return Some(format!("Compose reads the unquoted `{written}` as `{value}`; quote it to keep it as written"));
    }
    is_timestamp(written).then(|| {
        format!("Compose reformats the unquoted `{written}` as a timestamp with a time zone; it is imported as written")
    })
}

fn is_timestamp(text: &str) -> bool {
    let date = text.split(['T', 't', ' ']).next().unwrap_or_default();
    let digits = |part: &str| if part.bytes().all(|it| it.is_ascii_digit()) { part.len() } else { 0 };
    matches!(date.splitn(4, '-').map(digits).collect::<Vec<_>>()[..], [4, 1 | 2, 1 | 2])
}

fn number(text: &str) -> Option<String> {
    if text == "-0" || !text.starts_with(|it: char| it.is_ascii_digit() || "+-.".contains(it)) {
        return None;
    }
    let text = text.replace('_', "");
    integer(&text).map(|it| it.to_string()).or_else(|| text.parse().ok().filter(|it: &f64| it.is_finite()).map(float))
}

fn integer(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).to_ascii_lowercase();
    let prefixed = |(prefix, radix)| Some((unsigned.strip_prefix::<&str>(prefix)?, radix));
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8)];
    let (digits, radix) = prefixes.into_iter().find_map(prefixed).unwrap_or((&unsigned, 10));
    let magnitude = i128::from(u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?);
    Some(if text.starts_with('-') { -magnitude } else { magnitude }).filter(|it| *it >= i128::from(i64::MIN))
}

/// Go's shortest `%g` format.
fn float(value: f64) -> String {
    let scientific = format!("{value:e}");
    match scientific.split_once('e').and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?))) {
        Some((digits, exponent)) if !(-4..6).contains(&exponent) => format!("{digits}e{exponent:+03}"),
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_scalars_like_compose() {
        let changed = "1.10=1.1 1.0=1 1e3=1000 0x1F=31 0o17=15 017=15 089=89 1_000=1000 +1=1 .5=0.5 0b11=3 TRUE=true \
                       1000000.0=1e+06 0.00001=1e-05 -0x1=-1 123456789012345678901234=1.2345678901234569e+23";
        for (written, expected) in changed.split(' ').filter_map(|it| it.split_once('=')) {
            assert_eq!(resolve(written).as_deref(), Some(expected));
            assert!(surprise(written, expected).is_some());
        }
        for written in ["yes", "on", "22:22", "0", "-0", "1e400", "_1", "-inf", "1.2.3", "18446744073709551615"] {
            assert_eq!(resolve(written).as_deref(), Some(written));
            assert_eq!(surprise(written, written), None);
        }
        assert!(surprise("2001-01-01", "2001-01-01").is_some());
    }
}
