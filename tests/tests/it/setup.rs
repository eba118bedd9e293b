//! Tests of the shell scripts with stubbed commands: `scripts/setup` while apt is locked, `.ci/run` when a step
//! fails, and skipped checks.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// A sandbox whose `PATH` has only the listed commands.
struct Sandbox(PathBuf);

impl Sandbox {
    /// Creates a sandbox whose `apt-get` is this script. The script can log its calls to `$calls`.
    fn new(name: &str, apt_get: &str) -> Self {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = fs::remove_dir_all(&dir);
        let machine = Self(dir);
        fs::create_dir_all(machine.0.join("bin")).expect("a directory for programs");
        for program in ["bash", "env", "mktemp", "rm", "tail", "grep", "mkdir"] {
            let found = ["/usr/bin", "/bin"].map(|it| Path::new(it).join(program)).into_iter().find(|it| it.exists());
            symlink(found.expect(program), machine.0.join("bin").join(program)).expect("a link");
        }
        machine.program("id", "echo 0");
        machine.program("sleep", "exit 0");
        machine.program("apt-get", &format!("calls={}\n{apt_get}", machine.calls().display()));
        machine
    }

    fn program(&self, name: &str, script: &str) {
        let path = self.0.join("bin").join(name);
        fs::write(&path, format!("#!{}/bin/bash\n{script}\n", self.0.display())).expect("a program");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("its mode");
    }

    fn calls(&self) -> PathBuf {
        self.0.join("calls")
    }

    /// Runs `scripts/setup dig` in the sandbox.
    fn set_up(&self) -> Output {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/setup");
        let mut command = Command::new(self.0.join("bin/bash"));
        command.arg(script).arg("dig").env_clear().env("PATH", self.0.join("bin")).env("HOME", &self.0);
        command.output().expect("starts")
    }
}

#[test]
fn setup_retries_while_apt_is_locked() {
    let machine = Sandbox::new(
        "apt-is-busy",
        r#"echo "$*" >>"$calls"
        [ "$(grep -c . "$calls")" -gt 3 ] && exit 0
        echo "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt-get)" >&2
        exit 100"#,
    );
    let output = machine.set_up();
    let reported = String::from_utf8(output.stdout).expect("UTF-8");
    assert!(output.status.success(), "{reported}");
    assert!(reported.contains("held by process 7") && reported.contains("set up: dig;"), "{reported}");
    let calls = fs::read_to_string(machine.calls()).expect("apt-get was called");
    assert_eq!(calls.lines().count(), 4, "{calls}");
    assert!(calls.lines().all(|it| it.contains("DPkg::Lock::Timeout=")), "{calls}");
}

#[test]
fn setup_reports_other_apt_errors_immediately() {
    let machine =
        Sandbox::new("apt-knows-nothing", r#"echo "$*" >>"$calls"; echo "E: Unable to locate package" >&2; exit 100"#);
    let output = machine.set_up();
    let (reported, trouble) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(reported.contains("not available: no package bind9-dnsutils"), "{reported}");
    assert!(trouble.contains("Unable to locate package"), "{trouble}");
}

/// Runs `.ci/run` when only `make <target>` fails.
fn run_ci(args: &[&str], target: &str) -> Output {
    let machine = Sandbox::new(&format!("ci-{}-{target}", args.concat()), "exit 0");
    for program in ["dirname", "nice", "setsid", "setpriv", "cat"] {
        symlink(Path::new("/usr/bin").join(program), machine.0.join("bin").join(program)).expect("a link");
    }
    machine.program("make", &format!("[ \"$1\" != {target} ]"));
    machine.program("git", "echo false");
    for dir in [".ci", "scripts"] {
        fs::create_dir_all(machine.0.join(dir)).expect("a directory");
    }
    for script in [".ci/run", "scripts/low-priority"] {
        symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(script), machine.0.join(script)).expect("a link");
    }
    for stub in ["scripts/setup", "scripts/build-cache", "scripts/copy-dependencies"] {
        symlink(machine.0.join("bin/id"), machine.0.join(stub)).expect("a link");
    }
    let mut command = Command::new(machine.0.join("bin/bash"));
    command.arg(machine.0.join(".ci/run")).args(args).env_clear().env("PATH", machine.0.join("bin"));
    command.output().expect("starts")
}

#[test]
fn ci_fails_if_any_phase_fails_and_names_it() {
    let output = run_ci(&[], "nothing");
    assert!(output.status.success(), "{output:?}");
    for target in ["tools", "ui", "build", "lint", "test", "demo", "three-hosts"] {
        let output = run_ci(&[], target);
        assert_eq!(output.status.code(), Some(1), "{target}: {output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        let (_, table) = text.split_once("\nPhase ").expect("a table of phases");
        let failed: Vec<_> = table.lines().filter(|row| row.ends_with("FAILED")).collect();
        assert!(matches!(failed[..], [row] if row.starts_with(target)), "{target}: {table}");
    }
}

#[test]
fn ci_runs_only_the_named_suites() {
    for (suite, failing, code) in [("gateway", "gateway", 1), ("gateway", "test", 0), ("gatewy", "nothing", 64)] {
        assert_eq!(run_ci(&[suite], failing).status.code(), Some(code), "{suite} while {failing} fails");
    }
}

#[test]
fn test_all_runs_every_suite_that_make_test_omits() {
    let files = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("suites")).expect("the suites");
    let suites = files.map(|file| format!("test-{}", file.unwrap().path().file_stem().unwrap().display()));
    for target in suites.chain(["test", "client-check", "gateway", "chaos", "upgrade"].map(str::to_owned)) {
        assert_eq!(run_ci(&["--all"], &target).status.code(), Some(1), "{target} did not run");
    }
}

#[test]
fn build_cache_keeps_dependencies_and_never_this_repositorys_code() {
    let dir = tempfile::tempdir().unwrap();
    let debug = dir.path().join("target/debug");
    let builds =
        [("http-a1", "/sources/http/src/lib.rs"), ("http-b2", "patches/http/lib.rs"), ("api-c3", "crates/api/lib.rs")];
    for (build, source) in builds {
        for part in ["deps", "build", &format!(".fingerprint/{build}")] {
            fs::create_dir_all(debug.join(part)).unwrap();
        }
        fs::write(debug.join(format!("deps/{build}.d")), format!("{build}.d: {source}\n\n{source}:\n")).unwrap();
        fs::write(debug.join(format!("deps/lib{build}.rlib")), "").unwrap();
    }
    let modified = || fs::metadata(debug.join("deps/libhttp-a1.rlib")).unwrap().modified().unwrap();
    let before = modified();
    let script = "scripts/build-cache save ~/target && rm -r ~/target && scripts/build-cache restore ~/target &&
        cd ~/target/debug && echo .fingerprint/* deps/*";
    let output = shell(script, &[("HOME", dir.path().to_str().unwrap())]);
    assert_eq!(output.stdout, b".fingerprint/http-a1 deps/http-a1.d deps/libhttp-a1.rlib\n", "{output:?}");
    assert_eq!(modified(), before, "Cargo compares the times of a library and its dependencies");
}

/// Runs a shell command in the repository, with only `PATH` and these variables.
fn shell(script: &str, variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    command.env_clear().env("PATH", "/usr/bin:/bin").envs(variables.iter().copied()).output().expect("starts")
}

#[test]
fn skip_fails_in_ci_unless_its_reason_is_allowed() {
    let unlisted = "scripts/skip routes 'wrk is not installed'";
    let listed = "scripts/skip advisories 'cannot download the advisory database'";
    assert!(shell(unlisted, &[]).status.success());
    for strict in [("CI", "true"), ("EKIDEN_E2E", "require")] {
        assert!(!shell(unlisted, &[strict]).status.success(), "{strict:?}");
        assert!(shell(listed, &[strict]).status.success(), "{strict:?}");
    }
}

#[test]
fn skips_are_listed_by_reason_and_the_exit_code_is_kept() {
    let tests = "scripts/skip b 'no wrk'; scripts/skip c 'no dig'; scripts/skip a 'no wrk'; exit 3";
    let output = shell(&format!("scripts/list-skips sh -c \"{tests}\""), &[]);
    let listing = String::from_utf8_lossy(&output.stdout);
    assert!(listing.contains("Skipped:\n  no dig\n    c\n  no wrk\n    a\n    b\n"), "{listing}");
    assert_eq!(output.status.code(), Some(3));
}

#[test]
fn lab_that_cannot_start_fails_in_ci() {
    let machine = Sandbox::new("lab-without-root", "exit 0");
    machine.program("id", "echo 1000");
    let path = format!("{}/bin:/usr/bin:/bin", machine.0.display());
    for script in ["scripts/lab chaos", "scripts/other-engine forky"] {
        let output = shell(script, &[("PATH", &path)]);
        assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains("missing: root"));
        assert!(!shell(script, &[("PATH", &path), ("CI", "true")]).status.success(), "{script}");
    }
}
