//! `secret edit` and `secret recipients`, with a shell command as the editor.

use crate::fake::User;
use std::fs;
use std::path::Path;

const FILE: &str = "secrets.enc.yaml";

/// A user with their own key who works in `dir`.
async fn user(dir: &Path, name: &str) -> (User, String) {
    let home = tempfile::tempdir().unwrap();
    let printed = User { dir: home.path().into(), ..User::default() }.run("", "secret recipients --my-key").await;
    let public = printed.lines().nth(1).unwrap().to_owned();
    let private = fs::read_to_string(home.path().join("ekiden/age-key.txt")).unwrap();
    let vars = vec![("EKIDEN_AGE_KEY", private), ("USER", name.to_owned())];
    (User { dir: dir.into(), vars, ..User::default() }, public)
}

fn with_editor(user: &User, editor: &str) -> User {
    let vars = user.vars.iter().cloned().chain([("EDITOR", editor.to_owned())]).collect();
    User { dir: user.dir.clone(), vars, ..User::default() }
}

async fn set(user: &User, path: &str, value: &str) {
    let user = User { stdin: value.to_owned(), ..with_editor(user, "false") };
    let printed = user.run("", &format!("secret edit --set {path}")).await;
    assert!(printed.ends_with("-- exit 0\n"), "{printed}");
}

/// Returns the lines that the editor shows, or what the command printed if it failed.
async fn decrypted(user: &User) -> Result<String, String> {
    let copy = tempfile::NamedTempFile::new().unwrap();
    let printed = with_editor(user, &format!("cat >{}", copy.path().display())).run("", "secret edit").await;
    let text = fs::read_to_string(copy.path()).unwrap();
    let lines: Vec<&str> = text.lines().filter(|it| !it.starts_with('#')).collect();
    if printed.ends_with("-- exit 0\n") { Ok(lines.join("\n")) } else { Err(printed) }
}

fn content(dir: &Path) -> String {
    fs::read_to_string(dir.join(FILE)).unwrap()
}

fn line<'a>(text: &'a str, name: &str) -> &'a str {
    text.lines().find(|it| it.starts_with(&format!("  {name}: "))).unwrap()
}

#[tokio::test]
async fn an_edit_changes_only_the_lines_of_changed_values() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    for (path, value) in [("pay/kept", "hunter2\n"), ("/pay/changed", "old"), ("pay/removed", "x")] {
        set(&ops, path, value).await;
    }
    let before = content(dir.path());
    let editor = "sed -i -e s/old/new/ -e 's|^pay/removed.*|pay/added: 007|'";
    let printed = with_editor(&ops, editor).run("", "secret edit").await;
    assert!(printed.contains("pay/added    added\npay/changed  changed\npay/removed  removed\n"), "{printed}");

    let after = content(dir.path());
    assert_eq!(line(&before, "pay/kept"), line(&after, "pay/kept"));
    assert!(!after.contains("hunter2"));
    assert_eq!(decrypted(&ops).await.unwrap(), "pay/added: \"007\"\npay/changed: \"new\"\npay/kept: \"hunter2\"");
    assert_eq!(content(dir.path()), after);
}

#[tokio::test]
async fn the_plaintext_is_private_in_memory_and_deleted_afterwards() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "hunter2").await;
    let log = dir.path().join("log");
    let editor = format!(
        r#"f() {{ {{ stat -f -c %T "$1"; stat -c %a "$1" "${{1%/*}}"; echo "${{1%/*}}"; }} >{}; cp "$1" "$1~"; false; }}; f"#,
        log.display()
    );
    let printed = with_editor(&ops, &editor).run("", "secret edit").await;
    assert!(printed.contains("nothing was changed"), "{printed}");
    let log = fs::read_to_string(log).unwrap();
    let draft_dir = log.strip_prefix("tmpfs\n600\n700\n").unwrap_or_else(|| panic!("{log}"));
    assert!(!Path::new(draft_dir.trim()).exists());
}

#[tokio::test]
async fn a_failed_edit_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "hunter2").await;
    let before = content(dir.path());
    for (editor, error) in [
        ("truncate -s 0", "the file is empty"),
        ("sed -i 's/^a:/A_B:/'", "line 4: "),
        ("sed -i 's/: \"hunter2/: [\"hunter2/'", "is not valid YAML"),
    ] {
        let printed = with_editor(&ops, editor).run("", "secret edit").await;
        assert!(printed.contains(error) && printed.ends_with("-- exit 65\n"), "{printed}");
        assert!(!printed.contains("hunter2"), "{printed}");
        assert_eq!(content(dir.path()), before);
    }
}

#[tokio::test]
async fn keeps_a_change_made_while_the_editor_was_open() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "old").await;
    let before = content(dir.path());
    set(&ops, "b", "pulled").await;
    let (file, pulled) = (dir.path().join(FILE), dir.path().join("pulled"));
    fs::rename(&file, &pulled).unwrap();
    fs::write(&file, before).unwrap();
    let editor = format!("mv {} {}; sed -i s/old/new/", pulled.display(), file.display());
    with_editor(&ops, &editor).run("", "secret edit").await;
    assert_eq!(decrypted(&ops).await.unwrap(), "a: \"new\"\nb: \"pulled\"");
}

#[tokio::test]
async fn only_current_recipients_can_decrypt() {
    let dir = tempfile::tempdir().unwrap();
    let ((ops, _), (ci, ci_key)) = (user(dir.path(), "ops").await, user(dir.path(), "ci").await);
    set(&ops, "a", "hunter2").await;
    let printed = decrypted(&ci).await.unwrap_err();
    assert!(printed.contains("the key in EKIDEN_AGE_KEY is not one of its recipients"), "{printed}");
    assert!(printed.contains(&format!("--add NAME={ci_key}")) && printed.ends_with("-- exit 77\n"), "{printed}");
    let add = format!("secret recipients --add ci={ci_key}");
    assert!(ci.run("", &add).await.ends_with("-- exit 77\n"));

    // A merge can list a recipient without encrypting the values for it.
    let merged = content(dir.path()).replace("recipients:\n", &format!("recipients:\n  ci: {ci_key}\n"));
    fs::write(dir.path().join(FILE), merged).unwrap();
    let printed = decrypted(&ci).await.unwrap_err();
    assert!(printed.contains("not encrypted for the recipient ci") && printed.contains(&add), "{printed}");

    ops.run("", &add).await;
    assert_eq!(decrypted(&ci).await.unwrap(), "a: \"hunter2\"");
    assert!(ci.run("", "secret recipients --remove ci").await.contains("your own key was not removed"));
    let listed = line(&content(dir.path()), "ops").to_owned();
    ci.run("", "secret recipients --remove ops").await;
    assert!(ci.run("", "secret recipients --remove ci --yes").await.contains("cannot remove the last recipient"));
    let relisted = content(dir.path()).replace("recipients:\n", &format!("recipients:\n{listed}\n"));
    fs::write(dir.path().join(FILE), relisted).unwrap();
    assert!(decrypted(&ops).await.unwrap_err().contains("not encrypted for the recipient ops"));
}

#[tokio::test]
async fn removing_a_recipient_names_the_files_that_still_have_it() {
    let dir = tempfile::tempdir().unwrap();
    let ((ops, _), (_, key)) = (user(dir.path(), "ops").await, user(dir.path(), "bob").await);
    ops.run("", &format!("secret recipients --add bob={key}")).await;
    ops.run("", &format!("secret recipients --env production --add robert={key}")).await;
    let printed = ops.run("", "secret recipients --remove bob").await;
    let hint = printed.split('`').nth(1).unwrap_or_else(|| panic!("{printed}"));
    let printed = ops.run("", hint.strip_prefix("ekiden ").unwrap()).await;
    assert!(printed.ends_with("-- exit 0\n") && !printed.contains("warning"), "{printed}");
    assert!(!fs::read_to_string(dir.path().join("secrets.production.enc.yaml")).unwrap().contains(&key));
}

#[tokio::test]
async fn creates_no_file_for_a_misspelled_environment() {
    let dir = tempfile::tempdir().unwrap();
    let ops = User { stdin: "x".to_owned(), ..user(dir.path(), "ops").await.0 };
    let edit = async |options: &str| ops.run("", &format!("secret edit --set a {options}")).await;
    assert!(edit("--env production").await.ends_with("-- exit 0\n"));
    assert!(edit("--env prodution").await.contains("did you mean `production`?"));
    fs::write(dir.path().join("ekiden.yaml"), "apps: {}\nenvironments: { staging: {} }").unwrap();
    for options in ["--env stagin", "--env live", "secrets.live.enc.yaml"] {
        assert!(edit(options).await.ends_with("-- exit 65\n"), "{options}");
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
    for options in ["--env staging", "--env live --yes"] {
        assert!(edit(options).await.ends_with("-- exit 0\n"), "{options}");
    }
}

#[tokio::test]
async fn reports_where_a_file_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "hunter2").await;
    set(&ops, "b", "other").await;
    let good = content(dir.path());
    let (a, b) = (line(&good, "a"), line(&good, "b"));
    let at = a.len() - 10;
    let flipped = format!("{}{}{}", &a[..at], if &a[at..=at] == "A" { "B" } else { "A" }, &a[at + 1..]);
    for (text, error) in [
        (good.replace(a, &flipped), "the value of a was modified\n  at: secrets.enc.yaml:5"),
        (good.replace(a, &a[..a.len() - 8]), "the value of a was modified"),
        (good.replace(a, &a[..a.len() - 7]), "the value of a is not a complete encrypted value"),
        (good.replace(a, "  a: hunter2"), "the value of a is not a complete encrypted value"),
        (good.replace(a, &b.replace("  b: ", "  a: ")), "the value of a was encrypted for another secret"),
        (good.replace(a, &format!("<<<<<<< HEAD\n{a}")), "unresolved merge conflict\n  at: secrets.enc.yaml:5"),
        (format!("{good}{a}\n"), "a is listed twice\n  at: secrets.enc.yaml:7"),
        (good.split("secrets:\n").next().unwrap().to_owned(), "`secrets` is missing"),
        (String::new(), "secrets.enc.yaml is damaged"),
    ] {
        fs::write(dir.path().join(FILE), &text).unwrap();
        let printed = decrypted(&ops).await.unwrap_err();
        assert!(printed.contains(error) && printed.ends_with("-- exit 65\n"), "{printed}");
        assert!(!printed.contains("hunter2"), "{printed}");
        assert_eq!(content(dir.path()), text);
    }
}

#[tokio::test]
async fn reads_files_saved_on_windows() {
    let dir = tempfile::tempdir().unwrap();
    let (ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "hunter2").await;
    let text = format!("\u{feff}{}", content(dir.path()).replace('\n', "\r\n"));
    for bytes in [text.clone().into_bytes(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
        fs::write(dir.path().join(FILE), bytes).unwrap();
        assert_eq!(decrypted(&ops).await.unwrap(), "a: \"hunter2\"");
    }
}

#[tokio::test]
async fn never_prints_a_private_key() {
    let dir = tempfile::tempdir().unwrap();
    let (mut ops, _) = user(dir.path(), "ops").await;
    set(&ops, "a", "hunter2").await;
    let private = ops.vars[0].1.lines().nth(1).unwrap().to_owned();
    let printed = ops.run("", &format!("secret recipients --add ci={private}")).await;
    assert!(printed.contains("this is a private key") && !printed.contains(&private), "{printed}");
    ops.vars[0].1 = private[..private.len() - 1].to_owned();
    let printed = decrypted(&ops).await.unwrap_err();
    assert!(printed.contains("line 1 of EKIDEN_AGE_KEY is not an age private key"), "{printed}");
    assert!(!printed.contains(&private[16..40]), "{printed}");
}
