//! Builds the shell scripts that run on hosts.

use crate::text;

/// Separates a script's output from what the user's shell profile prints.
pub(crate) const OUTPUT_MARKER: &str = "-- ekiden --";

const COMMON: &str = include_str!("scripts/common.sh");
pub(crate) const BINARY: &str = include_str!("scripts/binary.sh");
pub(crate) const BUILD: &str = include_str!("scripts/build.sh");
pub(crate) const FACTS: &str = include_str!("scripts/facts.sh");
pub(crate) const FIREWALL: &str = include_str!("scripts/firewall.sh");
pub(crate) const NODE: &str = include_str!("scripts/node.sh");
pub(crate) const PACKAGES: &str = include_str!("scripts/packages.sh");
pub(crate) const SERVER: &str = include_str!("scripts/server.sh");
pub(crate) const UNINSTALL: &str = include_str!("scripts/uninstall.sh");

/// Function definitions, followed by calls. The shell reads it from standard input, so its arguments appear in no
/// process list and no log of `sudo`.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    libraries: Vec<&'static str>,
    calls: Vec<String>,
}

impl Script {
    /// Starts a script that only reads.
    pub(crate) fn reading(libraries: &[&'static str]) -> Self {
        Self { libraries: [&[COMMON], libraries].concat(), calls: Vec::new() }
    }

    /// Starts a script that changes the host. Only one runs at a time.
    pub(crate) fn changing(libraries: &[&'static str]) -> Self {
        Self::reading(libraries).call("lock", [""; 0])
    }

    /// Adds a call. The script ends at the first one that fails.
    pub(crate) fn call(mut self, function: &'static str, arguments: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let words = arguments.into_iter().map(|word| text::shell_word(word.as_ref()).into_owned());
        self.calls.push(std::iter::once(function.to_owned()).chain(words).collect::<Vec<_>>().join(" "));
        self
    }

    /// Adds a call without arguments.
    pub(crate) fn then(self, function: &'static str) -> Self {
        self.call(function, [""; 0])
    }

    /// Returns the text. The calls are one compound command, so a script that is cut short runs none of them.
    pub(crate) fn text(&self) -> String {
        let lines = self.libraries.iter().flat_map(|library| library.lines()).map(str::trim_start);
        let code: Vec<&str> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        format!("{}\n{{\necho '{OUTPUT_MARKER}'\n{}\n}} </dev/null\n", code.join("\n"), self.calls.join("\n"))
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use std::io::Write as _;
    use std::process::{Command, Output, Stdio};

    fn run(text: &str) -> Output {
        let mut shell =
            Command::new("sh").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        shell.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        shell.wait_with_output().unwrap()
    }

    #[test]
    fn arguments_stay_text() {
        let words = ["", "a b", "'\"", "$(false)", "`false`", "*", "a\n# b\n\n  c", "\\", "}", "~", "ü"];
        let all = [BINARY, BUILD, FACTS, FIREWALL, NODE, PACKAGES, SERVER, UNINSTALL];
        let output = run(&Script::reading(&all).call("printf '<%s>'", words).text());
        let expected = format!("{OUTPUT_MARKER}\n<{}>", words.join("><"));
        assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
        assert!(output.status.success());
    }

    #[test]
    fn truncated_script_runs_no_call() {
        let text = Script::reading(&[]).call("echo", ["first"]).call("echo", ["second"]).text();
        for end in text.rfind('{').unwrap()..text.rfind('}').unwrap() {
            assert_eq!(run(&text[..=end]).stdout, b"", "{}", &text[..=end]);
        }
    }

    /// Stand-ins for binaries, oldest first: a name, what `--version` prints, the commands and the format version.
    const BINARIES: [(&str, &str, &str, u32); 8] = [
        ("v1", "0.1.0", "app", 1),
        ("v2", "0.1.0", "app|secret", 10),
        ("v3", "0.1.0", "app|secret|route", 11),
        ("v4", "0.1.0", "app|secret|route|port-forward", 12),
        ("v5", "0.5.0 (commit ffff, format version 13)", "*", 13),
        ("v5_later", "0.5.0 (commit 0000, format version 14)", "*", 14),
        ("v9", "0.9.0 (format version 14)", "*", 14),
        ("v10", "0.10.0 (format version 14)", "*", 14),
    ];

    fn passes(check: &'static str, arguments: [&str; 2]) -> bool {
        let functions = BINARIES.map(|(name, version, commands, _)| {
            format!("{name}() {{ case ${{2:-}} in '') echo 'ekiden {version}';; {commands}) ;; *) false;; esac; }}\n")
        });
        run(&(functions.concat() + &Script::reading(&[PACKAGES]).call(check, arguments).text())).status.success()
    }

    #[test]
    fn guards_order_all_releases_by_version_and_format() {
        for (rank, (new, _, _, supported)) in BINARIES.into_iter().enumerate() {
            for (installed_rank, (installed, _, _, written)) in BINARIES.into_iter().enumerate() {
                assert_eq!(passes("check_not_older", [new, installed]), rank >= installed_rank, "{new}, {installed}");
                assert_eq!(passes("check_format", [new, &written.to_string()]), supported >= written, "{new}");
            }
        }
        assert!(!passes("check_not_older", ["true", "v1"]) && !passes("check_format", ["true", "1"]));
    }
}
