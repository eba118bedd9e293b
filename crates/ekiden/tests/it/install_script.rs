//! Runs `install.sh` against a local web server, as a user without root.

use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

const SCRIPT: &str = include_str!("../../../../install.sh");
const BINARY: &str = "#!/bin/sh\necho ekiden 1.2.3\n";
const BINARY_SHA256: &str = "8d8b46ad9659a5aea1e94813d46023d11a48305861ae31f3784c9a0d33de8974";
const BROKEN: &str = "#!/bin/sh\nexit 1\n";
const BROKEN_SHA256: &str = "275239824e00e61b0a220e61a41791c7e9b4bd726f8b0c27077a338f8131c9dc";
const NOBODY: u32 = 65534;

fn response(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// Serves a release with one binary, and returns the arguments that select it.
fn publish(platform: &str, checksum: &str, binary_response: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let arguments = format!("--download-url http://{}/ --version 1.2.3", listener.local_addr().unwrap());
    let list = response(&format!("{}  ekiden-{platform}.debug\n{checksum}  ekiden-{platform}\n", "0".repeat(64)));
    let files = [("SHA256SUMS".to_owned(), list), (format!("ekiden-{platform}"), binary_response)];
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: String =
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let file = files.iter().find(|(name, _)| head.starts_with(&format!("GET /v1.2.3/{name} ")));
            let _ = stream.write_all(file.map_or("HTTP/1.0 404 Not Found\r\n\r\n", |(_, text)| text).as_bytes());
        }
    });
    arguments
}

/// A home directory, and a `PATH` with only the programs that the script may need.
struct Machine(TempDir);

impl Machine {
    fn new() -> Option<Self> {
        let home = tempfile::tempdir_in("/tmp").unwrap();
        fs::set_permissions(home.path(), Permissions::from_mode(0o777)).unwrap();
        let path = std::env::var_os("PATH").unwrap();
        for name in "chmod curl cut id mkdir mktemp mv rm sed sha256sum".split(' ') {
            let dirs = std::iter::once(PathBuf::from("/usr/bin")).chain(std::env::split_paths(&path));
            let Some(program) = dirs.map(|dir| dir.join(name)).find(|file| file.exists()) else {
                test_skip::skip(&format!("{name} is not installed"));
                return None;
            };
            symlink(program, home.path().join(name)).unwrap();
        }
        Some(Self(home))
    }

    /// Returns the standard output of a success, or the error output of a failure.
    fn run(&self, script: &str, uname: &str, arguments: &str) -> Result<String, String> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &format!("uname() {{ echo {uname}; }}\n{script}"), "sh"]).args(arguments.split_whitespace());
        shell.env_clear().env("HOME", self.0.path()).env("PATH", self.0.path()).current_dir(self.0.path());
        if rustix::process::geteuid().is_root() {
            shell.uid(NOBODY).gid(NOBODY);
        }
        let output = shell.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    /// Returns the contents of everything in a directory.
    fn files(&self, dir: &str) -> Vec<String> {
        let entries = fs::read_dir(self.0.path().join(dir)).into_iter().flatten();
        entries.map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap()).collect()
    }
}

#[test]
fn installs_the_binary_of_each_platform_without_root() {
    for (uname, platform) in [
        ("Linux x86_64", "linux-amd64"),
        ("Linux aarch64", "linux-arm64"),
        ("Darwin x86_64", "darwin-amd64"),
        ("Darwin arm64", "darwin-arm64"),
    ] {
        let Some(machine) = Machine::new() else { return };
        let printed = machine.run(SCRIPT, uname, &publish(platform, BINARY_SHA256, response(BINARY))).unwrap();
        assert!(printed.starts_with("installed ekiden 1.2.3 as ") && printed.contains("export PATH="), "{printed}");
        assert_eq!(machine.files(".local/bin"), [BINARY]);
    }
}

#[test]
fn failure_keeps_the_installed_binary() {
    let Some(machine) = Machine::new() else { return };
    let (linux, good) = ("Linux x86_64", publish("linux-amd64", BINARY_SHA256, response(BINARY)));
    machine.run(SCRIPT, linux, &format!("--dir tools {good}")).unwrap();
    let serving = |response| publish("linux-amd64", BINARY_SHA256, response);
    for (uname, arguments, expected) in [
        (linux, serving(response(&BINARY.replace('3', "4"))), "has the wrong checksum"),
        // Truncated downloads, with and without a length.
        (linux, serving(response(BINARY).replace(" 1.2.3\n", "")), "cannot download"),
        (linux, serving(format!("HTTP/1.0 200 OK\r\n\r\n{}", &BINARY[..15])), "has the wrong checksum"),
        (linux, publish("linux-amd64", BROKEN_SHA256, response(BROKEN)), "does not run here"),
        (linux, format!("{good} --version 9"), "cannot download"),
        (linux, format!("{good} --dir /dev/null/bin"), "cannot write to"),
        (linux, format!("{good} --dir"), "usage:"),
        (linux, String::new(), "with --download-url"),
        ("Linux aarch64", good.clone(), "does not list ekiden-linux-arm64"),
        ("Linux riscv64", good.clone(), "no binary for Linux riscv64"),
        ("MINGW64_NT-10.0 x86_64", good.clone(), "ekiden-windows-amd64.exe"),
    ] {
        let error = machine.run(SCRIPT, uname, &format!("--dir tools {arguments}")).unwrap_err();
        assert!(error.contains(expected), "{expected}: {error}");
        assert_eq!(machine.files("tools"), [BINARY], "{expected}");
    }
}

#[test]
fn truncated_script_installs_nothing() {
    let Some(machine) = Machine::new() else { return };
    let arguments = publish("linux-amd64", BINARY_SHA256, response(BINARY));
    for length in [SCRIPT.find("    echo \"installed").unwrap(), SCRIPT.rfind(';').unwrap()] {
        assert!(machine.run(&SCRIPT[..length], "Linux x86_64", &arguments).is_err());
        assert!(machine.files(".local/bin").is_empty());
    }
}
