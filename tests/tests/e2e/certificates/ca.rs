//! An ACME CA (Pebble) and its only name server (Knot), both on loopback.

use crate::harness::process::{Process, Scratch, free_ports, run, stdout_of};
use crate::harness::{Tool, eventually, seconds};
use serde_json::json;
use std::path::{Path, PathBuf};

const TSIG_SECRET: &str = "ZWtpZGVuIHRlc3RzIG9ubHksIG5vdCBhIHNlY3JldCE=";

/// `two.ekiden.test` is the second edge, and other names directly under `ekiden.test` are the first.
const ZONE: &str = "$ORIGIN ekiden.test.\n$TTL 1\n@ SOA ns ops 1 60 60 60 1\n@ NS ns\nns A 127.0.0.1\n\
                    * A 127.0.0.1\ntwo A 127.0.0.2\n";

/// The CA and the name server.
pub(super) struct Ca {
    pub(super) pebble: Process,
    knot: Process,
    /// The ports on which the CA validates HTTP-01 and TLS-ALPN-01.
    pub(super) edge_ports: [u16; 2],
    directory_port: u16,
    pub(super) dns_port: u16,
    pub(super) scratch: Scratch,
}

impl Ca {
    /// Starts a CA that issues certificates for `lifetime_s` and validates every order.
    pub(super) fn start(lifetime_s: u64) -> Self {
        let scratch = Scratch::new();
        let [dns_port, directory_port, management, http, https] = free_ports();
        let file = |name: &str| scratch.path(name).display().to_string();
        scratch.write("ekiden.test.zone", ZONE);
        scratch.write("tsig", TSIG_SECRET);
        let dir = file("");
        scratch.write(
            "knot.conf",
            format!(
                "server:\n  listen: 127.0.0.1@{dns_port}\n  rundir: {dir}\n  udp-workers: 1\n  tcp-workers: 1\n\
                 database:\n  storage: {dir}\n\
                 key:\n  - id: ekiden\n    algorithm: hmac-sha256\n    secret: {TSIG_SECRET}\n\
                 acl:\n  - id: update\n    key: ekiden\n    action: update\n\
                 zone:\n  - domain: ekiden.test\n    storage: {dir}\n    acl: update\n"
            ),
        );
        let knot = Process::start("Knot", &Tool::Knot.path(), &["-c", &file("knot.conf")], &scratch.path("knot.log"));

        self_signed("IP:127.0.0.1", &scratch.path("pebble.pem"), &scratch.path("pebble.key"));
        let config = json!({ "pebble": {
            "listenAddress": format!("127.0.0.1:{directory_port}"),
            "managementListenAddress": format!("127.0.0.1:{management}"),
            "certificate": file("pebble.pem"), "privateKey": file("pebble.key"),
            "httpPort": http, "tlsPort": https, "certificateValidityPeriod": lifetime_s,
        }});
        scratch.write("pebble.json", config.to_string());
        let (program, resolver) = (Tool::Pebble.path().display().to_string(), format!("127.0.0.1:{dns_port}"));
        // By default, Pebble sleeps, rejects nonces and skips validations at random.
        let steady = ["PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"];
        let config = file("pebble.json");
        let args = [&steady[..], &[&program, "-config", &config, "-dnsserver", &resolver]].concat();
        let pebble = Process::start("Pebble", Path::new("env"), &args, &scratch.path("pebble.log"));

        let (url, trust, root) =
            (format!("https://127.0.0.1:{management}/roots/0"), file("pebble.pem"), file("root.pem"));
        let mut ca = Self { pebble, knot, edge_ports: [http, https], directory_port, dns_port, scratch };
        eventually("Pebble and Knot are ready", seconds(60), || {
            ca.pebble.check();
            ca.knot.check();
            let curl = run(Tool::Curl.path(), &["-fsS", "--noproxy", "*", "--cacert", &trust, "-o", &root, &url]);
            let zone = ca.zone();
            if curl.status.success() && zone.contains("SOA") { Ok(()) } else { Err(format!("{curl:?} {zone}")) }
        });
        ca
    }

    /// Returns the file with the root of the certificates that it issues.
    pub(super) fn root(&self) -> PathBuf {
        self.scratch.path("root.pem")
    }

    /// Returns the servers' `[acme]` section. `provider` holds the keys that say how to change the zone.
    pub(super) fn settings(&self, challenge: &str, provider: &str) -> String {
        format!(
            "[acme]\nemail = 'ops@ekiden.test'\naccept_terms = true\ndirectory = 'https://127.0.0.1:{}/dir'\n\
             ca_file = '{}'\nchallenge = '{challenge}'\n[acme.dns]\ncheck_servers = ['127.0.0.1:{}']\n{provider}",
            self.directory_port,
            self.scratch.path("pebble.pem").display(),
            self.dns_port
        )
    }

    /// Returns the settings for RFC 2136.
    pub(super) fn dynamic_updates(&self) -> String {
        let secret = self.scratch.path("tsig");
        format!(
            "server = '127.0.0.1:{}'\ntsig_key = 'ekiden'\ntsig_secret_file = '{}'\n",
            self.dns_port,
            secret.display()
        )
    }

    /// Returns the settings for a hook. While the file `hold` exists, the hook removes it and waits for its server to die.
    pub(super) fn hook(&self) -> String {
        let script = format!(
            "set -e\nif rm '{hold}' 2>/dev/null; then while kill -0 $PPID; do sleep 0.1; done; exit 1; fi\n\
             zone() {{ '{knotc}' -s '{socket}' \"$@\"; }}\nzone zone-begin ekiden.test\n\
             if [ \"$1\" = present ]; then zone zone-set ekiden.test \"$2\" 1 TXT \"\\\"$3\\\"\"\n\
             else zone zone-unset ekiden.test \"$2\" TXT \"\\\"$3\\\"\"; fi\nzone zone-commit ekiden.test\n",
            hold = self.scratch.path("hold").display(),
            knotc = knotc().display(),
            socket = self.scratch.path("knot.sock").display(),
        );
        format!("hook = ['sh', '{}']\n", self.scratch.write("hook.sh", script).display())
    }

    /// Returns the zone's records.
    pub(super) fn zone(&self) -> String {
        let socket = self.scratch.path("knot.sock").display().to_string();
        String::from_utf8_lossy(&run(knotc(), &["-s", &socket, "zone-read", "ekiden.test"]).stdout).into_owned()
    }

    /// Counts the lines of Pebble's log that contain `text`.
    pub(super) fn count(&self, text: &str) -> usize {
        self.pebble.log_text().matches(text).count()
    }
}

fn knotc() -> PathBuf {
    Tool::Knot.path().with_file_name("knotc")
}

/// Writes a server certificate for an OpenSSL alternative name such as `DNS:a.test`, and its key.
pub(super) fn self_signed(name: &str, certificate: &Path, key: &Path) {
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test \
                   -addext basicConstraints=critical,CA:FALSE -addext";
    let [name, certificate, key] =
        [format!("subjectAltName={name}"), certificate.display().to_string(), key.display().to_string()];
    stdout_of("openssl", &request.split(' ').chain([&name, "-out", &certificate, "-keyout", &key]).collect::<Vec<_>>());
}
