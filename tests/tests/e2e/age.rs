//! The secrets file with the `age` program.

use crate::harness::ekiden::ekiden;
use crate::harness::{Tool, have};
use std::process::Command;

/// Runs a shell script that has `ekiden` as `$EKIDEN`, and returns its output.
fn shell(script: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script]).current_dir(dir.path());
    let path = format!("{}:{}", Tool::Age.path().parent().unwrap().display(), std::env::var("PATH").unwrap());
    command.env_clear().env("PATH", path).env("EKIDEN", ekiden()).env("XDG_CONFIG_HOME", dir.path());
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn age_and_ekiden_decrypt_each_others_values() {
    if !have(&[Tool::Age]) {
        return;
    }
    let printed = shell(
        r#"
        age-keygen -o ci.txt
        echo hunter2 | "$EKIDEN" secret edit --set pay/db-password >&2
        "$EKIDEN" secret recipients --add "ci=$(age-keygen -y ci.txt)" >&2
        for key in ci.txt ekiden/age-key.txt; do
            sed -n 's|^  pay/db-password: ||p' secrets.enc.yaml | base64 -d | age -d -i $key | tail -n +2
            echo
        done
        echo "  pay/key: $(printf 'pay/key\nfrom age' | age -r "$(age-keygen -y ci.txt)" | base64 -w 0)" >>secrets.enc.yaml
        EKIDEN_AGE_KEY_FILE=ci.txt VISUAL='grep ^pay/key' "$EKIDEN" secret edit --quiet
        "#,
    );
    assert!(printed.starts_with("hunter2\nhunter2\npay/key: \"from age\"\n"), "{printed}");
}
