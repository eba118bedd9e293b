//! Converts between an argument list and a command line for `/bin/sh -c`.
//!
//! A pod's health check may use `argv`, but agents run all checks through a shell. The generated line has one canonical
//! form, so that it can be distinguished from a user's and converted back.

const PREFIX: &str = "exec";

/// Returns the command line that runs these arguments: `exec 'curl' '-f'`.
pub(crate) fn argv_to_command(words: &[String]) -> String {
    let quoted = words.iter().map(|it| format!(" '{}'", it.replace('\'', r"'\''")));
    PREFIX.chars().chain(quoted.collect::<String>().chars()).collect()
}

/// Reverses [`argv_to_command()`]. Returns `None` for any other command line.
pub(crate) fn command_to_argv(text: &str) -> Option<Vec<String>> {
    let mut rest = text.strip_prefix(PREFIX)?;
    let mut words = Vec::new();
    while !rest.is_empty() {
        rest = rest.strip_prefix(" '")?;
        let mut word = String::new();
        loop {
            let (part, after) = rest.split_once('\'')?;
            word.push_str(part);
            let Some(more) = after.strip_prefix(r"\''") else {
                rest = after;
                break;
            };
            word.push('\'');
            rest = more;
        }
        words.push(word);
    }
    (!words.is_empty()).then_some(words)
}

/// Quotes a shell argument if necessary.
pub fn shell_quote(text: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./:=,@%+".contains(it);
    let is_bare = !text.is_empty() && text.chars().all(is_plain);
    if is_bare { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Truncates a string to `bytes_max` bytes and appends an ellipsis if it was longer.
pub fn clip(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(bytes_max)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn quotes_arguments_and_rejects_other_lines() {
        let given = ["curl", "-f", "it's $HOME"].map(str::to_owned);
        assert_eq!(argv_to_command(&given), r"exec 'curl' '-f' 'it'\''s $HOME'");
        for other in ["exec", "exec curl", "exec 'a", "exec 'a'b", "true", "exec 'a' ", ""] {
            assert_eq!(command_to_argv(other), None, "{other}");
        }
    }

    proptest! {
        #[test]
        fn arguments_round_trip(given in prop::collection::vec(".{0,8}|[' \\\\a]{0,6}", 1..4)) {
            prop_assert_eq!(command_to_argv(&argv_to_command(&given)), Some(given));
        }
    }
}
