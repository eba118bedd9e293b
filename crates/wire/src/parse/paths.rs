//! Parses dependencies on apps and groups.

use super::Problems;
use super::duplicates::Seen;
use super::read::Object;
use model::{IdError, PathId};

/// Parses the `dependencies` of the app or group at `own`.
pub(super) fn dependencies(problems: &mut Problems, object: &Object, own: &PathId) -> Option<Vec<PathId>> {
    let texts = object.texts(problems, "dependencies")?;
    let (mut paths, mut seen) = (Vec::new(), Seen::new());
    for (n, text) in texts.iter().enumerate() {
        let at = format!("{}({n})", object.at("dependencies"));
        match resolve(own, text) {
            Ok(path) if path.is_root() || path == *own => {
                problems.invalid(&at, "must be the path of another app or group");
            }
            Ok(path) if !seen.is_new(path.clone()) => problems.invalid(&at, format!("'{path}' is specified twice")),
            Ok(path) => paths.push(path),
            Err(error) => problems.invalid(&at, error.to_string()),
        }
    }
    Some(paths)
}

/// As in Marathon, a path that starts with `..` is relative to `own`, so `../db` is a sibling. A bare name is also
/// treated as a sibling, since in Marathon it would point inside the app, where nothing can exist.
fn resolve(own: &PathId, text: &str) -> Result<PathId, IdError> {
    match text {
        "" => Err(IdError::Empty),
        _ if text.starts_with("..") => PathId::parse_in(own, text),
        _ => PathId::parse_in(&own.parent(), text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_siblings_in_both_forms() {
        let own = PathId::parse("/product/service/web").unwrap();
        for (text, expect) in [
            ("/product/db", "/product/db"),
            ("../../db", "/product/db"),
            ("../cache", "/product/service/cache"),
            ("cache", "/product/service/cache"),
            ("./cache", "/product/service/cache"),
        ] {
            assert_eq!(resolve(&own, text).unwrap().as_str(), expect, "{text}");
        }
    }
}
