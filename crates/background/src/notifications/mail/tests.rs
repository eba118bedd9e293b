//! Sends mail to aiosmtpd, which `scripts/setup smtp` installs.

use super::super::destination::Destination;
use super::{Failure, send};
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use wire::v3::{NotificationData, NotificationEvent};

const OUTPUT: &str = "駅伝\r\nBcc: other@example.com\r\n\r\n.\r\n<b>QUIT</b>";
const PASSWORD: &str = "p%40ss%2Fword";

struct Server {
    _process: Child,
    lines: Lines<BufReader<ChildStdout>>,
    port: String,
    /// What the client trusts.
    roots: Vec<Vec<u8>>,
}

impl Server {
    async fn start(mode: &str) -> Option<Self> {
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let pem = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&pem, identity.cert.pem() + &identity.signing_key.serialize_pem()).unwrap();
        let mut command = Command::new("smtp-python");
        command.args(["-c", include_str!("server.py"), mode]).arg(pem.path());
        let Ok(mut process) = command.stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true).spawn() else {
            test_skip::skip("aiosmtpd is missing; run scripts/setup smtp");
            return None;
        };
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let port = lines.next_line().await.unwrap().expect("the server starts");
        Some(Self { _process: process, lines, port, roots: vec![identity.cert.der().to_vec()] })
    }

    async fn send(&self, scheme: &str, password: &str, options: &str) -> Result<(), Failure> {
        let addresses = "from=ekiden@example.com&to=a+ops@example.com,b@example.com";
        let url = format!("{scheme}://ekiden:{password}@127.0.0.1:{}?{addresses}{options}", self.port);
        let Ok(Destination::Mail(address)) = Destination::parse(&url) else { panic!("{url}") };
        let event = NotificationEvent { title: OUTPUT.to_owned(), ..NotificationEvent::default() };
        let data = NotificationData { cluster: "prod".to_owned(), events: vec![event], omitted: 0 };
        send(&address, "msg_1", &data, self.roots.clone()).await
    }
}

#[tokio::test]
async fn delivers_app_output_as_text_with_each_encryption() {
    for (mode, scheme, options) in [("plain", "smtp", ""), ("starttls", "smtp", "&tls=starttls"), ("tls", "smtps", "")]
    {
        let Some(mut server) = Server::start(mode).await else { return };
        assert_eq!(server.send(scheme, "wrong", options).await, Err(Failure::Smtp { code: 535 }), "{mode}");
        assert_eq!(server.send(scheme, PASSWORD, options).await, Ok(()), "{mode}");
        let mail: Value = serde_json::from_str(&server.lines.next_line().await.unwrap().unwrap()).unwrap();
        assert_eq!([&mail["authenticated"], &mail["encrypted"]], [&json!(true), &json!(mode != "plain")]);
        assert_eq!(mail["recipients"], json!(["a+ops@example.com", "b@example.com"]));
        let header = |name: &str| mail["headers"][name].as_str().unwrap_or_default();
        assert_eq!([header("Message-ID"), header("Bcc")], ["<msg_1@example.com>", ""]);
        assert!(header("Subject").starts_with("[prod] WARNING") && header("Content-Type").starts_with("text/plain"));
        assert!(mail["body"].as_str().unwrap().contains(&OUTPUT.replace("\r\n", "  ")), "{mail}");
    }
}

#[tokio::test]
async fn does_not_log_in_without_verified_encryption() {
    for (mode, reason) in [("plain", "STARTTLS"), ("starttls", "certificate")] {
        let Some(mut server) = Server::start(mode).await else { return };
        server.roots.clear();
        let failure = server.send("smtp", PASSWORD, "&tls=starttls").await.unwrap_err().to_string();
        assert!(failure.contains(reason) && !failure.contains("127.0.0.1"), "{failure}");
    }
}
