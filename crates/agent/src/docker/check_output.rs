//! The output of a command health check, shortened to one line for its failure message.

use super::secret_references::RESERVED;
use model::{Plaintext, Redactor};
use percent_encoding::utf8_percent_encode;

/// Bytes of output to keep. A failing command usually prints the reason last.
const KEPT_BYTES: usize = 16 << 10;

/// Bytes of output to show. The message must fit in an explanation's quote.
const SHOWN_BYTES: usize = 400;

/// Returns what hides these secrets, also in the form that they have in a URL.
pub(crate) fn redactor_for(secrets: &[&Plaintext]) -> Redactor {
    let mut redactor = Redactor::default();
    for secret in secrets {
        let value = String::from_utf8_lossy(secret.expose());
        redactor.add(&value);
        redactor.add(&utf8_percent_encode(&value, RESERVED).to_string());
    }
    redactor
}

/// The end of what a command wrote to its standard output and error.
#[derive(Default)]
pub(super) struct CheckOutput {
    bytes: Vec<u8>,
    is_truncated: bool,
}

impl CheckOutput {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        let excess = self.bytes.len().saturating_sub(KEPT_BYTES);
        self.bytes.drain(..excess);
        self.is_truncated |= excess > 0;
    }

    /// Describes the command's exit, with a hint if the image has no shell. Docker's own errors arrive as output.
    pub(super) fn describe_exit(&self, code: i64, redactor: Option<&Redactor>) -> String {
        let text = String::from_utf8_lossy(&self.bytes);
        if matches!(code, 126 | 127) && text.contains("/bin/sh") && text.contains("no such file or directory") {
            return "its image has no /bin/sh, which a COMMAND check needs: use an HTTP or a TCP check, or in an app file \
                    `command: [program, argument]`".to_owned();
        }
        self.append_to(format!("the command exited with code {code}"), redactor)
    }

    /// Appends the output to a message. Without a `redactor`, the output could reveal secrets and is left out.
    pub(super) fn append_to(&self, message: String, redactor: Option<&Redactor>) -> String {
        let text = String::from_utf8_lossy(&self.bytes);
        // The first line may start in the middle of a secret, which the redactor would not recognize.
        let text = if self.is_truncated { text.split_once('\n').map_or("", |(_, rest)| rest) } else { &text };
        if text.trim().is_empty() {
            return message;
        }
        let Some(redactor) = redactor else {
            return format!(
                "{message}; its output is hidden, because the agent has restarted and cannot redact secrets"
            );
        };
        let clean = redactor.clean(text);
        let words = clean.split(|it: char| it.is_whitespace() || it.is_control()).filter(|word| !word.is_empty());
        let line = words.collect::<Vec<_>>().join(" ");
        let start = line.ceil_char_boundary(line.len().saturating_sub(SHOWN_BYTES));
        let ellipsis = if start > 0 || self.is_truncated { "…" } else { "" };
        format!("{message}: {ellipsis}{}", &line[start..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(code: i64, text: &str, secret: &str) -> String {
        let mut output = CheckOutput::default();
        text.as_bytes().chunks(7).for_each(|chunk| output.push(chunk));
        output.describe_exit(code, Some(&redactor_for(&[&Plaintext::new(secret.as_bytes())])))
    }

    #[test]
    fn shows_the_output_on_one_line_without_secrets() {
        for (text, expect) in [
            ("", ""),
            (" \n", ""),
            ("no such database\n", ": no such database"),
            ("\x1b[31mfirst\x1b[0m\r\n\tsecond\x07", ": first second"),
            ("hunter 2 is wrong for app:hunter%202@db", ": *** is wrong for app:***@db"),
        ] {
            assert_eq!(describe(2, text, "hunter 2"), format!("the command exited with code 2{expect}"));
        }
    }

    #[test]
    fn keeps_the_end_of_long_output_and_no_part_of_a_secret() {
        let message = describe(1, &format!("{}the reason", "äöü\n".repeat(10_000)), "");
        assert!(message.contains(": …") && message.ends_with("äöü the reason") && message.len() < 450, "{message}");
        let secret = "S".repeat(1_000);
        let message = describe(1, &format!("{secret}\n").repeat(20), &secret);
        assert!(message.ends_with("***") && !message.contains('S'), "{message}");
    }

    #[test]
    fn hides_the_output_if_the_secrets_are_unknown() {
        let mut output = CheckOutput::default();
        output.push(b"hunter2");
        assert!(output.describe_exit(1, None).starts_with("the command exited with code 1; its output is hidden"));
    }

    #[test]
    fn reports_image_without_shell() {
        let oci = "OCI runtime exec failed: exec failed: unable to start container process: exec: \"/bin/sh\": stat \
                   /bin/sh: no such file or directory: unknown\r\n";
        assert!(describe(126, oci, "").contains("has no /bin/sh"));
        assert!(describe(127, oci, "").contains("has no /bin/sh"));
        assert!(describe(1, oci, "").starts_with("the command exited with code 1: OCI"));
        assert_eq!(describe(127, "sh: nginx: not found", ""), "the command exited with code 127: sh: nginx: not found");
    }
}
