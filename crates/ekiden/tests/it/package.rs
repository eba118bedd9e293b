//! Checks the Debian package's contents and that its build is reproducible. `make deb-test` tests its installation.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs a program, asserts that it succeeds and returns its stdout.
fn run(program: &str, args: &[&Path]) -> String {
    let mut command = Command::new(program);
    command.args(args).current_dir(REPOSITORY).env("COMPRESSION", "none").env("SOURCE_DATE_EPOCH", "1700000000");
    let output = command.stderr(Stdio::inherit()).output().expect("starts");
    assert!(output.status.success(), "{command:?}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Returns an empty directory for this test.
fn dir(name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).expect("the directory can be created");
    dir
}

#[test]
fn package_is_complete_and_reproducible() {
    let has = |program: &str| Command::new(program).arg("--version").stdout(Stdio::null()).status().is_ok();
    if !["dpkg-deb", "objcopy", "python3"].into_iter().all(has) {
        test_skip::skip("the packaging tools are not installed: run scripts/setup package");
        return;
    }
    let made = dir("package");
    let program = made.join("ekiden");
    run("objcopy", &[Path::new("--strip-all"), Path::new(env!("CARGO_BIN_EXE_ekiden")), &program]);
    let build = |name: &str| PathBuf::from(run("scripts/deb", &[&program, &dir(name)]).trim());
    let (package, again) = std::thread::scope(|scope| {
        let again = scope.spawn(|| build("package-2"));
        (build("package-1"), again.join().expect("no panic"))
    });
    assert!(fs::read(&package).unwrap() == fs::read(&again).unwrap(), "two builds of the package differ");

    let root = made.join("root");
    run("dpkg-deb", &[Path::new("--raw-extract"), &package, &root]);
    for path in [
        "etc/ekiden/agent.toml",
        "etc/needrestart/conf.d/ekiden.conf",
        "usr/bin/ekiden",
        "usr/share/bash-completion/completions/ekiden",
        "usr/share/doc/ekiden/changelog.gz",
        "usr/share/doc/ekiden/copyright",
        "usr/share/doc/ekiden/libraries.gz",
        "usr/share/fish/vendor_completions.d/ekiden.fish",
        "usr/share/man/man1/ekiden.1.gz",
        "usr/share/man/man1/ekiden-auth-token-create.1.gz",
        "usr/share/man/man1/ekiden-pod-list.1.gz",
        "usr/share/man/man1/ekiden-server-join-token.1.gz",
        "usr/share/zsh/vendor-completions/_ekiden",
    ] {
        assert!(fs::metadata(root.join(path)).is_ok_and(|it| it.len() > 0), "{path} is missing");
    }
    let read = |path: &str| fs::read_to_string(root.join(path)).expect(path);
    let configs = "/etc/ekiden/agent.toml\n/etc/ekiden/gateway.toml\n/etc/ekiden/server.toml\n";
    assert_eq!(read("DEBIAN/conffiles"), format!("{configs}/etc/needrestart/conf.d/ekiden.conf\n"));
    let commit = option_env!("EKIDEN_BUILT_FROM").map(|commit| format!("-{commit}")).unwrap_or_default();
    let name = package.file_name().unwrap().to_str().unwrap();
    assert!(name.starts_with(&format!("ekiden_{}{commit}_", env!("CARGO_PKG_VERSION"))), "{name}");
    let control = read("DEBIAN/control");
    assert!(control.contains("\nVersion: 0.") && control.contains("\nDepends: libc6 (>= "), "{control}");
    for role in ["agent", "gateway", "server"] {
        let unit = read(&format!("usr/lib/systemd/system/ekiden-{role}.service"));
        let start = format!("\nExecStart=/usr/bin/ekiden {role} --config /etc/ekiden/{role}.toml\n");
        assert!(unit.contains(&start) && !unit.contains("useradd") && !unit.contains("/usr/local"), "{unit}");
    }
    // By default, the server listens only on loopback.
    let config = read("etc/ekiden/server.toml");
    assert!(!config.lines().any(|it| it.contains("listen =") && !it.starts_with('#')), "{config}");
    for script in ["postinst", "prerm", "postrm"] {
        run("sh", &[Path::new("-n"), &root.join("DEBIAN").join(script)]);
    }
    for it in [made, package, again] {
        let _ = if it.is_dir() { fs::remove_dir_all(it) } else { fs::remove_file(it) };
    }
}
