//! Builds the shell scripts that run on hosts.

use crate::text;

/// Separates a script's output from what the user's shell profile prints.
pub(crate) const OUTPUT_MARKER: &str = "-- ekiden --";

const COMMON: &str = include_str!("scripts/common.sh");
pub(crate) const BINARY: &str = include_str!("scripts/binary.sh");
pub(crate) const BUILD: &str = include_str!("scripts/build.sh");
pub(crate) const CONSUL: &str = include_str!("scripts/consul.sh");
pub(crate) const FACTS: &str = include_str!("scripts/facts.sh");
pub(crate) const FIREWALL: &str = include_str!("scripts/firewall.sh");
pub(crate) const METADATA: &str = include_str!("scripts/metadata.sh");
pub(crate) const NODE: &str = include_str!("scripts/node.sh");
pub(crate) const PACKAGES: &str = include_str!("scripts/packages.sh");
pub(crate) const RESTORE: &str = include_str!("scripts/restore.sh");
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
        let all = [BINARY, BUILD, CONSUL, FACTS, FIREWALL, METADATA, NODE, PACKAGES, RESTORE, SERVER, UNINSTALL];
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

    /// Runs calls that define their own stand-ins for programs, and returns the output.
    fn output_of(script: &Script) -> String {
        let output = run(&script.text());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().replace(OUTPUT_MARKER, "").trim().to_owned()
    }

    #[test]
    fn narrower_firewall_rules_are_kept() {
        const STAND_INS: &str = r#"firewall_kind() { echo "$kind"; }; quietly() { printf '%s ' "${3%/tcp}"; }
            ufw() { echo "$listing"; }; nft() { ufw; }; open_in_nftables() { echo "$@" | sed 's|/tcp||g'; }"#;
        for (kind, listing, opened) in [
            ("ufw", "ufw allow 22/tcp", "80 8080"),
            ("ufw", "ufw allow from 192.0.2.1 to any port 8080 proto tcp comment 'to any port 80'", "80"),
            ("ufw", "ufw allow in on wg0 to any port 80,8000:8100 proto tcp", ""),
            ("ufw", "ufw limit 8080/tcp", "80"),
            (
                "ufw",
                "ufw deny from 192.0.2.1 to any port 80\nufw allow from 192.0.2.1 to any port 8080 proto udp",
                "80 8080",
            ),
            ("nftables", "chain input {\nip saddr { 192.0.2.1, 192.0.2.2 } tcp dport { 22, 8080 } accept", "80"),
            ("nftables", "chain input {\ntcp dport 8080 ip saddr != 192.0.2.1 drop", "80"),
            ("nftables", "chain input {\nip saddr 192.0.2.1 tcp dport 80 accept\ntcp dport 1-99 accept", "80 8080"),
            ("nftables", "chain DOCKER {\nip daddr 172.17.0.2 tcp dport 80 accept", "80 8080"),
        ] {
            let script =
                Script::reading(&[FIREWALL]).call("export", [format!("kind={kind}"), format!("listing={listing}")]);
            assert_eq!(output_of(&script.then(STAND_INS).call("open_ports", ["80", "8080"])), opened, "{listing}");
        }
    }

    #[test]
    fn new_docker_gets_live_restore_and_a_smaller_mtu() {
        const STAND_INS: &str = r#"put() { printf %s "$4" >"$3"; }
            ip() { if [ "$2" = route ]; then echo 'default via 10.0.0.1 dev ens4'; else echo "2: $4: mtu $link up"; fi; }"#;
        let own = r#"{"live-restore": false, "mtu": 1400}"#;
        for (before, mtu, after) in [
            ("", 9001, r#"{"live-restore": true}"#),
            ("{\n}\n", 1460, r#"{"live-restore": true, "mtu": 1460}"#),
            ("\n{\n\"log-opts\": {\"tag\": \"a\"}}", 1500, r#"{"live-restore": true, "log-opts": {"tag": "a"}}"#),
            (own, 1460, own),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, before).unwrap();
            let script = Script::reading(&[PACKAGES]).call("export", [format!("link={mtu}")]).then(STAND_INS);
            let written =
                output_of(&script.call("configure_docker", file.path().to_str()).call("cat", file.path().to_str()));
            let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
            assert_eq!(parse(&written), parse(after));
        }
    }
}
