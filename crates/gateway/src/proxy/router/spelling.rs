//! The ways in which apps and their frameworks read a path.

use std::borrow::Cow;

/// The extensions of scripts that take the rest of a path as their route, as in `/index.php/admin`.
const SCRIPTS: [&str; 7] = ["php", "phtml", "cgi", "fcgi", "wsgi", "pl", "cfm"];

/// Decodes a path, reads backslashes as slashes, and drops parameters and empty and `.` segments.
pub(super) fn lenient(path: &str) -> Cow<'_, [u8]> {
    let bytes = path.as_bytes();
    let is_plain = !bytes.iter().any(|it| matches!(it, b'%' | b'\\' | b';'))
        && !bytes.windows(2).any(|it| matches!(it, [b'/', b'/' | b'.']));
    if is_plain {
        return Cow::Borrowed(bytes);
    }
    let decoded: Cow<'_, [u8]> = percent_encoding::percent_decode(bytes).into();
    let segments = decoded.split(|it| matches!(it, b'/' | b'\\')).filter_map(|it| it.split(|it| *it == b';').next());
    let mut reading = Vec::with_capacity(bytes.len());
    for segment in segments.filter(|it| !matches!(it, [] | [b'.'])) {
        reading.push(b'/');
        reading.extend_from_slice(segment);
    }
    Cow::Owned(reading)
}

/// Returns the readings of apps that decode twice, or drop parameters before they decode, if they differ from `first`.
pub(super) fn other_readings(path: &str, first: &[u8]) -> Vec<Vec<u8>> {
    if !path.contains(['%', ';']) {
        return Vec::new();
    }
    let bare = path.split('/').filter_map(|segment| segment.split(';').next()).collect::<Vec<_>>().join("/");
    let readings = [lenient(&bare).into_owned(), lenient(&String::from_utf8_lossy(first)).into_owned()];
    readings.into_iter().filter(|reading| reading != first).collect()
}

pub(super) fn has_parent_segment(path: &[u8]) -> bool {
    segments(path).any(|segment| segment == b"..")
}

/// Returns whether a framework could serve `protected` at `path`, through a format suffix or a front controller.
///
/// Returns false if `found`, the prefix of the matched route, includes the alias, because that route is deliberate.
pub(super) fn is_alias(path: &[u8], protected: &[u8], found: &str) -> bool {
    let (mut expected, mut own) = (segments(protected).peekable(), segments(path).zip(1..));
    while let Some(wanted) = expected.next() {
        let is_last = expected.peek().is_none();
        if is_script(wanted) && !is_last {
            continue;
        }
        let matches = |segment: &[u8]| looks_alike(segment, wanted) || (is_last && has_stem(segment, wanted));
        match own.find(|(segment, _)| matches(segment) || !is_script(segment)).filter(|(segment, _)| matches(segment)) {
            Some((_, depth)) if is_last => return segments(found.as_bytes()).count() < depth,
            Some(_) => {}
            None => break,
        }
    }
    false
}

/// Returns whether an app could take `path` to be under `protected`, although its route has the shorter prefix `found`.
pub(super) fn escapes(path: &[u8], protected: &[u8], found: &str) -> bool {
    let mut own = segments(path);
    segments(protected).all(|expected| own.next().is_some_and(|it| looks_alike(it, expected)))
        && segments(found.as_bytes()).count() < segments(protected).count()
}

fn segments(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|it| *it == b'/')
}

fn looks_alike(a: &[u8], b: &[u8]) -> bool {
    fn folded(segment: &[u8]) -> Option<impl Iterator<Item = char> + '_> {
        let is_ignored = |it: char| it == '.' || it.is_whitespace() || it.is_control();
        let text = segment.utf8_chunks().next()?.valid().trim_start().trim_end_matches(is_ignored);
        Some(text.chars().flat_map(char::to_uppercase).flat_map(char::to_lowercase))
    }
    a == b || folded(a).zip(folded(b)).is_some_and(|(a, b)| a.eq(b))
}

/// Returns whether a segment is `stem` with a suffix, such as `.json`, or with a tail that some apps cut off.
fn has_stem(segment: &[u8], stem: &[u8]) -> bool {
    let is_separator = |byte: &u8| matches!(byte, b'.' | b':' | b'?' | b'#') || byte.is_ascii_control();
    let mut ends = (0..segment.len()).filter(|index| is_separator(&segment[*index]));
    ends.nth(stem.iter().filter(|byte| is_separator(byte)).count())
        .is_some_and(|end| looks_alike(&segment[..end], stem))
}

fn is_script(segment: &[u8]) -> bool {
    let mut extensions = segment.split(|byte| *byte == b'.').skip(1);
    extensions.any(|extension| SCRIPTS.iter().any(|script| extension.eq_ignore_ascii_case(script.as_bytes())))
}
