//! The former names of keys.

/// Renamed keys, as short form, current name and former name. Former names are accepted but never suggested.
pub(super) const ALIASES: [(&str, &str, &str); 4] = [
    ("health", "interval", "every"),
    ("health", "maxFailures", "max_failures"),
    ("health", "maxFailures", "fails"),
    ("update", "minHealthyTime", "minLive"),
];

/// Returns the current name of a key in a short form.
pub(super) fn current<'a>(form: &str, key: &'a str) -> &'a str {
    ALIASES.iter().find(|it| it.0 == form && it.2 == key).map_or(key, |it| it.1)
}
