//! Tests of usage errors for incomplete command lines.

use std::process::Command;

#[test]
fn incomplete_command_prints_usage_with_connection_variables_set() {
    for (line, expect) in [("app", "Usage: ekiden app <COMMAND>"), ("explain", "Usage: ekiden explain <")] {
        let mut program = Command::new(env!("CARGO_BIN_EXE_ekiden"));
        let output = program.arg(line).env("EKIDEN_URL", "http://a").env("EKIDEN_USER", "anna").output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains(expect) && !text.contains("was not provided"), "{line}: {text}");
        assert_eq!(output.status.code(), Some(64), "{line}");
    }
}
