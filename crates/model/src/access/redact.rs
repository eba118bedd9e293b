//! Makes a program's output safe to print: removes color codes and the values of secrets.

/// Shorter parts of a secret, such as a brace on a line of its own, would match unrelated text.
const PART_LENGTH_MIN: usize = 6;

/// The texts to hide.
#[derive(Default)]
pub struct Redactor(Vec<String>);

impl Redactor {
    /// Hides a secret. Output is printed line by line, so this also hides each line and the value in `name=value`.
    pub fn add(&mut self, secret: &str) {
        let values = secret.lines().filter_map(|it| Some(it.split_once('=')?.1));
        let parts = secret.lines().chain(values).map(str::trim).filter(|it| it.len() >= PART_LENGTH_MIN);
        self.0.extend(parts.chain([secret.trim()]).filter(|it| !it.is_empty()).map(str::to_owned));
        // A secret that contains another one must be replaced first.
        self.0.sort_by_key(|it| std::cmp::Reverse(it.len()));
    }

    /// Returns the text without color codes and secrets.
    pub fn clean(&self, line: &str) -> String {
        self.0.iter().fold(without_colors(line), |line, it| line.replace(it, "***")).replace('\t', "    ")
    }
}

/// Removes the escape sequences that start with `ESC [` and end with a letter.
fn without_colors(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|it| it.split_once(|it: char| it.is_ascii_alphabetic()).map_or(it, |it| it.1));
    std::iter::once(first).chain(rest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hides_secrets_and_their_lines() {
        let mut redactor = Redactor::default();
        for secret in ["pin\n", "", "{\ntoken=abcdef123\nsecond line\n}"] {
            redactor.add(secret);
        }
        assert_eq!(redactor.clean("\u{1b}[91mp\u{1b}[0min { abcdef123 } second line"), "*** { *** } ***");
    }
}
