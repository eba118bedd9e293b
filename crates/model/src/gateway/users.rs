//! Parses the secret that lists the users of basic authentication.

use std::collections::BTreeMap;

/// The highest bcrypt cost. One check takes about a second at this cost, and anyone can make an edge run one.
const BCRYPT_COST_MAX: u32 = 14;

/// What a user's password is checked against.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Password<'a> {
    Plain(&'a str),
    /// A well-formed bcrypt hash.
    Bcrypt(&'a str),
}

/// Parses lines of `user:password` or `user:HASH`. Blank lines and those that start with `#` are skipped.
///
/// # Errors
///
/// Returns the problem and the fix, without quoting the secret.
pub fn parse_users(secret: &[u8]) -> Result<BTreeMap<&str, Password<'_>>, String> {
    let text = std::str::from_utf8(secret).map_err(|_| "it is not UTF-8 text".to_owned())?;
    let mut users = BTreeMap::new();
    for (line, n) in text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1_u32..) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (user, password) = parse_line(line).map_err(|why| format!("line {n} {why}"))?;
        if users.insert(user, password).is_some() {
            return Err(format!("line {n} repeats a user"));
        }
    }
    if users.is_empty() { Err("it lists no user: write one user:password per line".to_owned()) } else { Ok(users) }
}

/// Returns the problem and the fix if a password looks like a hash from `htpasswd -d`.
///
/// Such a hash has no prefix, so the text may also be a real password. [`parse_users`] therefore accepts it, which keeps
/// a list that is in use working.
pub fn des_hash_problem(secret: &[u8]) -> Option<String> {
    let is_suspect = |line: &str| {
        !line.starts_with('#') && matches!(parse_line(line), Ok((_, Password::Plain(text))) if is_like_des(text))
    };
    let mut lines = std::str::from_utf8(secret).ok()?.trim_start_matches('\u{feff}').lines().map(str::trim);
    let number = lines.position(is_suspect)? + 1;
    Some(format!(
        "line {number} looks like a DES hash, which is unsupported and would count as the password itself: create a \
         bcrypt hash with `htpasswd -nB USER`"
    ))
}

/// The traditional form has 13 characters, and the extended one 19 after an underscore. The last holds only four bits.
fn is_like_des(text: &str) -> bool {
    let (digits, length) = text.strip_prefix('_').map_or((text, 13), |digits| (digits, 19));
    digits.len() == length
        && digits.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./".contains(&byte))
        && digits.ends_with(|last| ".26AEIMQUYcgkosw".contains(last))
        // Words rarely have a capital after their first letter, and about one hash in 500 has none.
        && digits.bytes().skip(1).any(|byte| byte.is_ascii_uppercase())
}

fn parse_line(line: &str) -> Result<(&str, Password<'_>), String> {
    let parts = line.split_once(':').filter(|(user, password)| !user.is_empty() && !password.is_empty());
    let (user, password) = parts.filter(|_| !line.contains(char::is_control)).ok_or("is not user:password")?;
    if password.starts_with("$$2") || password.starts_with("$$apr1") {
        return Err("has a hash with doubled dollar signs, as in a Compose file: write each once".to_owned());
    }
    if password.split_once(',').is_some_and(|(_, rest)| rest.contains(':')) {
        return Err("seems to list several users: write one per line, or hash the password".to_owned());
    }
    let Some(rest) = ["$2a$", "$2b$", "$2x$", "$2y$"].iter().find_map(|prefix| password.strip_prefix(prefix)) else {
        if is_hash(password) {
            return Err("has an unsupported hash: create a bcrypt hash with `htpasswd -nB USER`".to_owned());
        }
        return Ok((user, Password::Plain(password)));
    };
    let is_digest = |it: &str| it.len() == 53 && it.bytes().all(|it| it.is_ascii_alphanumeric() || b"./".contains(&it));
    let cost = rest.split_once('$').filter(|(cost, digest)| cost.len() == 2 && is_digest(digest));
    match cost.and_then(|(cost, _)| cost.parse::<u32>().ok()) {
        Some(4..=BCRYPT_COST_MAX) => Ok((user, Password::Bcrypt(password))),
        Some(_) => Err(format!("has a bcrypt cost outside 4 to {BCRYPT_COST_MAX}")),
        None => Err("has a malformed bcrypt hash".to_owned()),
    }
}

/// Returns whether text starts with `$SCHEME$` or `{SCHEME}`. Anyone who saw such a hash could log in with it, if it
/// were taken for a password.
fn is_hash(text: &str) -> bool {
    let scheme = |start: char, end: char| Some(text.strip_prefix(start)?.split_once(end)?.0);
    let is_name = |it: &str| !it.is_empty() && it.chars().all(|it| it.is_ascii_alphanumeric() || "-_.,=".contains(it));
    scheme('$', '$').or_else(|| scheme('{', '}')).is_some_and(is_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(cost: &str) -> String {
        format!("$2y${cost}${}", "a".repeat(53))
    }

    #[test]
    fn reads_passwords_and_hashes_as_editors_save_them() {
        let hash = hash("05");
        let text = format!("\u{feff}alice:a:b c\r\n\r\n# staff\r\nbob:{hash}\r\n");
        let expect = BTreeMap::from([("alice", Password::Plain("a:b c")), ("bob", Password::Bcrypt(&hash))]);
        assert!(parse_users(text.as_bytes()) == Ok(expect));
    }

    #[test]
    fn errors_name_the_line_and_hide_its_text() {
        for (text, expect) in [
            ("", "lists no user"),
            ("a:b\nhunter2", "line 2 is not user:password"),
            ("hunter2:", "line 1 is not"),
            ("a:hunter2\na:b", "line 2 repeats"),
            ("a:hunter2,b:c", "several users"),
            ("a:$apr1$hunter2", "htpasswd -nB"),
            ("a:$pbkdf2-sha256$1$hunter2", "unsupported hash"),
            ("a:{SHA}hunter2", "unsupported hash"),
            ("a:$$2y$$05$$hunter2", "doubled"),
            ("a:$2y$05$hunter2", "malformed"),
            (&format!("a:{}", hash("31")), "cost"),
        ] {
            let why = parse_users(text.as_bytes()).err().unwrap();
            assert!(why.contains(expect) && !why.contains("hunter2"), "{why}");
        }
    }

    #[test]
    fn tells_des_hashes_from_ordinary_passwords() {
        let problem = |password: &str| des_hash_problem(format!("#a:{password}\nb:{password}\r\n").as_bytes());
        // From `crypt(3)`.
        for hash in ["abNANd1rDfiNc", "_J9..saltLXKE4peqNCg"] {
            assert!(problem(hash).is_some_and(|why| why.starts_with("line 2") && !why.contains(hash)), "{hash}");
        }
        for password in ["Mypassword122", "myPassword123", "my-Password12", "myPassword12", &hash("05")] {
            assert_eq!(problem(password), None, "{password}");
        }
    }
}
