//! Splits a `command` or `entrypoint` string into arguments, by Compose's rules rather than a shell's.

/// The result of splitting.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Words {
    pub(super) words: Vec<String>,
    /// The unquoted shell operator at which Compose stops reading.
    pub(super) stopped_at: Option<char>,
}

/// Returns `None` for an unclosed quote, a trailing backslash or a stray parenthesis.
pub(super) fn split(line: &str) -> Option<Words> {
    let mut result = Words::default();
    let mut word: Option<String> = None;
    // The character that closes the current quote, backtick pair or `$(`.
    let mut closer = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        let kept = match (closer, character) {
            (Some('\''), '\'') | (Some('"'), '"') => {
                closer = None;
                continue;
            }
            (Some('`'), '`') | (Some(')'), ')') => {
                closer = None;
                character
            }
            (Some('`' | ')'), '\\') => {
                word.get_or_insert_default().push('\\');
                characters.next()?
            }
            (None | Some('"'), '\\') => match characters.next()? {
                'n' => '\n',
                't' => '\t',
                escaped => escaped,
            },
            (None, '\'' | '"') => {
                closer = Some(character);
                word.get_or_insert_default();
                continue;
            }
            (None, '`') => {
                closer = Some('`');
                character
            }
            (None, '(') if word.as_ref().is_some_and(|it| it.ends_with('$') && !it.ends_with("\\$")) => {
                closer = Some(')');
                character
            }
            (None | Some(')'), '(') | (None, ')') => return None,
            (None, ' ' | '\t' | '\r' | '\n') => {
                result.words.extend(word.take());
                continue;
            }
            (None, ';' | '&' | '|' | '<' | '>') => {
                // The `2` of `2>file` belongs to the operator.
                word.take_if(|it| character == '>' && !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit()));
                result.stopped_at = Some(character);
                break;
            }
            _ => character,
        };
        word.get_or_insert_default().push(kept);
    }
    result.words.extend(word);
    closer.is_none().then_some(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_like_compose() {
        for (line, words, stopped_at) in [
            (r#"sh -c "echo \'a b\'""#, &["sh", "-c", "echo 'a b'"][..], None),
            ("serve #fff '' \"\"", &["serve", "#fff", "", ""], None),
            (r#"a\nb "c\td" 'e\n'"#, &["a\nb", "c\td", r"e\n"], None),
            (r#"a $(b "c" \x) `d "e`"#, &["a", r#"$(b "c" \x)"#, r#"`d "e`"#], None),
            ("a && b", &["a"], Some('&')),
            ("a 2>log", &["a"], Some('>')),
            ("a 'b|c';d", &["a", "b|c"], Some(';')),
        ] {
            let words = words.iter().map(ToString::to_string).collect();
            assert_eq!(split(line), Some(Words { words, stopped_at }), "{line}");
        }
        for line in ["a \\", "a \"b", "a (b)", "a )", "$(a (b))"] {
            assert_eq!(split(line), None, "{line}");
        }
    }
}
