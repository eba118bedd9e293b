//! End-to-end fetches from local test servers, and archives that try to escape the sandbox.

use super::*;
use http_client::testing::{MockProxy, proxies};
use model::ClusterId;
use std::io::Seek;
use std::os::unix::fs::{PermissionsExt, symlink};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;

fn config(allowed_networks: AllowedNetworks) -> FetchConfig {
    FetchConfig {
        enabled: true,
        uris: vec![],
        files: vec![],
        allowed_networks,
        ca_file: None,
        max_bytes: 1 << 20,
        timeout: Duration::from_secs(5),
        cache_bytes: 1 << 20,
    }
}

fn limits(bytes_left: u64) -> Limits {
    let deadline = Instant::now() + Duration::from_mins(1);
    Limits { bytes_left, deadline, cancelled: CancellationToken::new() }
}

fn fetch(uri: &str) -> Fetch {
    Fetch { uri: uri.into(), extract: true, executable: false, cache: false, dest_path: None }
}

/// Starts a server with these responses by path. Returns its address and request count.
async fn server(responses: Vec<(&'static str, String)>) -> (String, tokio::sync::watch::Receiver<u32>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (asked, count) = tokio::sync::watch::channel(0);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            asked.send_modify(|it| *it += 1);
            respond(stream, &responses).await;
        }
    });
    (address, count)
}

/// Starts a TLS server for `localhost`, with a certificate issued by [`CA`].
async fn tls_server(responses: Vec<(&'static str, String)>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let certificates = CertificateDer::pem_slice_iter(include_bytes!("testdata/server.pem"));
    let certificates: Vec<_> = certificates.collect::<Result<_, _>>().unwrap();
    let key = PrivateKeyDer::from_pem_slice(include_bytes!("testdata/server.key")).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(certificates, key);
    let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(stream) = acceptor.accept(stream).await {
                respond(stream, &responses).await;
            }
        }
    });
    format!("localhost:{port}")
}

const CA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/fetch/testdata/ca.pem");

async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin, responses: &[(&'static str, String)]) {
    let mut request = [0; 2048];
    let n = stream.read(&mut request).await.unwrap_or(0);
    let line = String::from_utf8_lossy(&request[..n]).into_owned();
    let path = line.split(' ').nth(1).unwrap_or_default().to_owned();
    let response = responses.iter().find(|it| it.0 == path).map(|it| it.1.clone());
    let response = response.unwrap_or("HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n".into());
    let _ = stream.write_all(response.as_bytes()).await;
    let _ = stream.shutdown().await;
}

fn ok(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len())
}

fn redirect_to(uri: &str) -> String {
    format!("HTTP/1.1 302 Found\r\nlocation: {uri}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
}

struct Harness {
    fetcher: Fetcher,
    sandbox: PathBuf,
    dir: tempfile::TempDir,
}

impl Harness {
    fn new(config: FetchConfig) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let dirs = Dirs::new(dir.path());
        let instance = InstanceId::derive(ClusterId(7), 1, 1);
        let sandbox = dirs.sandbox(instance, "");
        dirs.make_sandboxes(instance, std::slice::from_ref(&sandbox)).unwrap();
        let pool = (BlockingPool::for_directories(), BlockingPool::for_files(config.timeout));
        Self { fetcher: Fetcher::new(config, dirs, "127.0.0.1", pool.0, pool.1), sandbox, dir }
    }

    fn with_proxies(mut self, proxies: Proxies) -> Self {
        self.fetcher.proxies = Arc::new(proxies);
        self
    }

    async fn fetch(&self, fetches: &[Fetch]) -> Result<Vec<String>, String> {
        let reported = std::sync::Mutex::new(Vec::new());
        let instance = InstanceId::derive(ClusterId(7), 1, 1);
        let progress = |it: String| reported.lock().unwrap().push(it);
        let start = FetchContext { instance, abandoned: &CancellationToken::new(), progress: &progress };
        let done = self.fetcher.fetch_all(&[(self.sandbox.clone(), fetches)], &start).await;
        done.map_err(|it| it.to_string())?;
        Ok(reported.into_inner().unwrap())
    }

    fn text(&self, name: &str) -> String {
        std::fs::read_to_string(self.sandbox.join(name)).unwrap()
    }

    fn mode(&self, name: &str) -> u32 {
        std::fs::metadata(self.sandbox.join(name)).unwrap().permissions().mode() & 0o7777
    }
}

#[tokio::test]
async fn fetches_names_and_caches_files() {
    let (address, asked) = server(vec![
        ("/a/run.sh?key=secret", ok("echo hello")),
        ("/moved", redirect_to("/a/run.sh?key=secret")),
        ("/data", ok("data")),
    ])
    .await;
    let desk = Harness::new(config(AllowedNetworks::Any));
    let uri = |path: &str| format!("http://{address}{path}");
    let run = Fetch { executable: true, ..fetch(&uri("/a/run.sh?key=secret")) };
    let moved = Fetch { dest_path: Some("sub/dir/moved".into()), ..fetch(&uri("/moved")) };
    let reported = desk.fetch(&[run, moved]).await.unwrap();
    assert_eq!(
        reported[0],
        format!("fetching http://{address}/a/run.sh"),
        "the query string may be secret and is omitted"
    );
    assert_eq!((desk.text("run.sh").as_str(), desk.mode("run.sh")), ("echo hello", 0o755));
    assert_eq!((desk.text("sub/dir/moved").as_str(), desk.mode("sub/dir/moved")), ("echo hello", 0o644));

    let before = *asked.borrow();
    let kept = Fetch { cache: true, ..fetch(&uri("/data")) };
    desk.fetch(std::slice::from_ref(&kept)).await.unwrap();
    desk.fetch(std::slice::from_ref(&kept)).await.unwrap();
    assert_eq!(
        (*asked.borrow(), desk.text("data").as_str()),
        (before + 1, "data"),
        "the second fetch is served from the cache"
    );
    let left: Vec<_> = std::fs::read_dir(desk.sandbox.parent().unwrap()).unwrap().collect();
    assert_eq!(left.len(), 1, "no partial download remains: {left:?}");
}

#[tokio::test]
async fn verifies_https_and_trusts_configured_ca() {
    let address = tls_server(vec![("/data", ok("data")), ("/moved", redirect_to("/data"))]).await;
    let uri = |path: &str| fetch(&format!("https://{address}{path}"));
    let refused = Harness::new(config(AllowedNetworks::Any)).fetch(&[uri("/data")]).await.unwrap_err();
    assert!(refused.contains("UnknownIssuer") && refused.contains(&address), "{refused}");

    let trusting = FetchConfig { ca_file: Some(CA.into()), ..config(AllowedNetworks::Any) };
    let desk = Harness::new(trusting.clone());
    let moved = Fetch { dest_path: Some("moved".into()), ..uri("/moved") };
    desk.fetch(&[uri("/data"), moved]).await.unwrap();
    assert_eq!((desk.text("data").as_str(), desk.text("moved").as_str()), ("data", "data"));
    let elsewhere = fetch(&format!("https://{}/data", address.replace("localhost", "127.0.0.1")));
    let refused = desk.fetch(&[elsewhere]).await.unwrap_err();
    assert!(refused.contains("not valid for name"), "the certificate is for another name: {refused}");

    let gone = FetchConfig { ca_file: Some("/nonexistent/ca.pem".into()), ..trusting };
    let refused = Harness::new(gone).fetch(&[uri("/data")]).await.unwrap_err();
    assert!(refused.contains("/nonexistent/ca.pem: No such file"), "{refused}");
}

#[tokio::test]
async fn tunnels_to_the_checked_address_and_verifies_the_name() {
    let proxy = MockProxy::start().await;
    let secure = tls_server(vec![("/data", ok("data"))]).await;
    let (plain, _) = server(vec![("/data", redirect_to(&format!("https://{secure}/data")))]).await;
    let desk = Harness::new(FetchConfig { ca_file: Some(CA.into()), ..config(AllowedNetworks::Any) });
    let desk = desk.with_proxies(proxies(&[("ALL_PROXY", &proxy.url())]).including_loopback());
    desk.fetch(&[fetch(&format!("http://{plain}/data"))]).await.unwrap();
    assert_eq!(desk.text("data"), "data");
    let requests = proxy.requests();
    assert_eq!((requests.len(), &requests[0]), (2, &format!("CONNECT {plain}")));
    let target = requests[1].strip_prefix("CONNECT ").unwrap();
    assert!(target.parse::<SocketAddr>().is_ok(), "the proxy must not resolve the name: {target}");
}

#[tokio::test]
async fn applies_the_address_rules_before_using_a_proxy() {
    let proxy = MockProxy::start().await;
    let (address, requests) = server(vec![("/data", ok("data"))]).await;
    let named = address.replace("127.0.0.1", "localhost");
    for host in [address, named] {
        for uris in [vec![], vec![format!("http://{host}/")]] {
            let desk = Harness::new(FetchConfig { uris, ..config(AllowedNetworks::Public) });
            let desk = desk.with_proxies(proxies(&[("ALL_PROXY", &proxy.url())]).including_loopback());
            let error = desk.fetch(&[fetch(&format!("http://{host}/data"))]).await.unwrap_err();
            assert!(error.contains("which this node may not fetch from"), "{error}");
        }
    }
    assert_eq!((proxy.requests().len(), *requests.borrow()), (0, 0));
}

#[tokio::test]
async fn bypasses_the_proxy_for_loopback_and_no_proxy() {
    let proxy = MockProxy::start().await;
    let (address, _) = server(vec![("/data", ok("data"))]).await;
    let (url, uri) = (proxy.url(), format!("http://{}/data", address.replace("127.0.0.1", "localhost")));
    let except = |hosts: &str| proxies(&[("http_proxy", &url), ("no_proxy", hosts)]);
    for it in [except(""), except("localhost").including_loopback(), except("127.0.0.0/8,::1").including_loopback()] {
        Harness::new(config(AllowedNetworks::Any)).with_proxies(it).fetch(&[fetch(&uri)]).await.unwrap();
    }
    assert_eq!(proxy.requests().len(), 0);
}

#[tokio::test]
async fn rejects_disallowed_addresses_and_redirects() {
    let (metadata, asked) = server(vec![("/keys", ok("secret"))]).await;
    let (outside, _) = server(vec![
        ("/in", redirect_to(&format!("http://{metadata}/keys"))),
        ("/link-local", redirect_to("http://169.254.169.254/latest")),
        ("/file", redirect_to("file:///etc/passwd")),
        ("/loop", redirect_to("/loop")),
        ("/large", ok(&"x".repeat(2 << 20))),
        ("/endless", format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(2 << 20))),
    ])
    .await;
    let public = Harness::new(config(AllowedNetworks::Public));
    for uri in [format!("http://{metadata}/keys"), format!("http://localhost:{}/keys", &metadata[10..])] {
        let error = public.fetch(&[fetch(&uri)]).await.unwrap_err();
        assert!(error.contains("which this node may not fetch from: it is the node's own"), "{error}");
    }
    let prefixed =
        Harness::new(FetchConfig { uris: vec![format!("http://{outside}/")], ..config(AllowedNetworks::Private) });
    for (path, expect) in [
        ("/in", "is not allowed on this node (the agent's [fetch] uris"),
        ("/link-local", "is not allowed on this node (the agent's [fetch] uris"),
        ("/file", "it redirects to a scheme other than"),
        ("/loop", "too many redirects"),
        ("/large", "exceeds the 1048576 bytes"),
        ("/endless", "exceeds the 1048576 bytes"),
        ("/none", "returned 404"),
    ] {
        let error = prefixed.fetch(&[fetch(&format!("http://{outside}{path}"))]).await.unwrap_err();
        assert!(error.contains(expect), "{path}: {error}");
    }
    let own = Harness::new(config(AllowedNetworks::Private))
        .fetch(&[fetch(&format!("http://{outside}/none"))])
        .await
        .unwrap_err();
    assert!(own.contains("it is the node's own"), "{own}");
    let any = Harness::new(config(AllowedNetworks::Any));
    let error = any.fetch(&[fetch(&format!("http://{outside}/link-local"))]).await.unwrap_err();
    assert!(error.contains("169.254.169.254, which this node may not fetch from"), "{error}");
    assert_eq!(*asked.borrow(), 0, "the internal server received no request");
    let off = Harness::new(FetchConfig { enabled: false, ..config(AllowedNetworks::Any) });
    let error = off.fetch(&[fetch("http://a.example/b")]).await.unwrap_err();
    assert!(error.contains("set the agent's [fetch] enabled"), "{error}");
}

#[tokio::test]
async fn fetches_local_files_only_from_allowed_directories() {
    let allowed = tempfile::tempdir().unwrap();
    std::fs::write(allowed.path().join("a.txt"), "a").unwrap();
    symlink("/etc/passwd", allowed.path().join("link")).unwrap();
    let desk = Harness::new(FetchConfig { files: vec![allowed.path().to_owned()], ..config(AllowedNetworks::Public) });
    let path = |name: &str| allowed.path().join(name).display().to_string();
    desk.fetch(&[fetch(&format!("file://{}", path("a.txt")))]).await.unwrap();
    assert_eq!(desk.text("a.txt"), "a");
    for uri in [format!("file://{}", path("link")), path("link"), "file:///etc/passwd".into(), path("../x")] {
        let error = desk.fetch(&[fetch(&uri)]).await.unwrap_err();
        assert!(error.contains("is not under a directory") || error.contains("No such file"), "{uri}: {error}");
    }
    let error = desk.fetch(&[fetch(&allowed.path().display().to_string())]).await.unwrap_err();
    assert!(error.contains("not a regular file"), "{error}");
}

/// An archive entry: type, name, and content or link target.
type Entry = (tar::EntryType, &'static str, &'static str);

fn tarred(entries: &[Entry]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (kind, name, content) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(*kind);
        header.set_mode(0o4750);
        // Write the name without validation, as a malicious archive would.
        header.as_gnu_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
        let data = if kind.is_file() { content.as_bytes() } else { &[] };
        if !kind.is_file() {
            header.as_gnu_mut().unwrap().linkname[..content.len()].copy_from_slice(content.as_bytes());
        }
        header.set_size(data.len() as u64);
        header.set_cksum();
        builder.append(&header, data).unwrap();
    }
    builder.into_inner().unwrap()
}

fn zipped(entries: &[(&str, &str, Option<u32>)]) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, content, mode) in entries {
        let options = zip::write::SimpleFileOptions::default().unix_permissions(mode.unwrap_or(0o644));
        if *mode == Some(0o120_777) {
            writer.add_symlink(*name, *content, options).unwrap();
        } else {
            writer.start_file(*name, options).unwrap();
            writer.write_all(content.as_bytes()).unwrap();
        }
    }
    writer.finish().unwrap().into_inner()
}

fn unpacked(name: &str, bytes: &[u8], max_bytes: u64) -> (tempfile::TempDir, Result<(), archive::Error>) {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path().join("sandbox");
    std::fs::create_dir(&sandbox).unwrap();
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    file.rewind().unwrap();
    let result =
        archive::unpack(Kind::of(Path::new(name)).unwrap(), file, Path::new(name), &sandbox, &mut limits(max_bytes));
    let left: Vec<_> = std::fs::read_dir(dir.path()).unwrap().collect();
    assert_eq!(left.len(), 1, "nothing was written outside the sandbox");
    (dir, result)
}

#[test]
fn unpacks_every_archive_format() {
    use tar::EntryType::{Directory, Link, Regular, Symlink};
    let plain = tarred(&[
        (Directory, "./", ""),
        (Directory, "bin", ""),
        (Regular, "bin/run", "run"),
        (Link, "bin/again", "bin/run"),
        (Symlink, "lib/latest", "../bin/run"),
        (Regular, "./deep/er/file", "deep"),
    ]);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.tar");
    std::fs::write(&file, &plain).unwrap();
    let packed = |program: &str| {
        let output = std::process::Command::new(program).arg("-c").arg(&file).output().unwrap();
        assert!(output.status.success(), "{program}");
        output.stdout
    };
    for (name, bytes) in [
        ("a.tar", plain.clone()),
        ("a.tgz", packed("gzip")),
        ("a.tar.gz", packed("gzip")),
        ("a.tbz2", packed("bzip2")),
        ("a.tar.bz2", packed("bzip2")),
        ("a.txz", packed("xz")),
        ("a.tar.xz", packed("xz")),
    ] {
        let (dir, result) = unpacked(name, &bytes, 1 << 20);
        result.expect(name);
        let at = |path: &str| dir.path().join("sandbox").join(path);
        for (path, expect) in
            [("bin/run", "run"), ("bin/again", "run"), ("lib/latest", "run"), ("deep/er/file", "deep")]
        {
            assert_eq!(std::fs::read_to_string(at(path)).unwrap(), expect, "{name} {path}");
        }
        let mode = std::fs::metadata(at("bin/run")).unwrap().permissions().mode() & 0o7777;
        assert_eq!(mode, 0o755, "everyone gets the owner's read and execute bits, and nothing more");
    }
    let (dir, result) = unpacked("a.zip", &zipped(&[("d/a", "a", None), ("l", "d/a", Some(0o120_777))]), 1 << 20);
    result.unwrap();
    assert_eq!(std::fs::read_to_string(dir.path().join("sandbox/l")).unwrap(), "a");
    let (dir, result) = unpacked("a.tar.copy.gz", &packed("gzip"), 1 << 20);
    result.unwrap();
    assert_eq!(std::fs::read(dir.path().join("sandbox/a.tar.copy")).unwrap(), plain);
    assert_eq!([Kind::of(Path::new("a.txt")), Kind::of(Path::new(".gz")), Kind::of(Path::new("a.TGZ"))], [None; 3]);
}

#[test]
fn reads_long_names_with_bounded_memory() {
    let long = format!("{}/file", "d".repeat(150));
    let mut builder = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_size(4);
    header.set_mode(0o644);
    builder.append_data(&mut header, &long, &b"long"[..]).unwrap();
    let (dir, result) = unpacked("a.tar", &builder.into_inner().unwrap(), 1 << 20);
    result.unwrap();
    assert_eq!(std::fs::read_to_string(dir.path().join("sandbox").join(long)).unwrap(), "long");
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::GNULongName);
    header.set_size(10 << 30);
    header.set_cksum();
    let mut bytes = header.as_bytes().to_vec();
    bytes.resize(200 << 10, b'x');
    let error = unpacked("a.tar", &bytes, 1 << 20).1.unwrap_err().to_string();
    assert_eq!(error, "an entry name is too long");
}

#[test]
fn rejects_entries_that_escape_sandbox() {
    use tar::EntryType::{Block, Char, Directory, Fifo, Link, Regular, Symlink};
    let malicious: [(&[Entry], &str); 14] = [
        (&[(Regular, "../out", "x")], "leads out of the sandbox"),
        (&[(Regular, "a/../../out", "x")], "leads out of the sandbox"),
        (&[(Regular, "/etc/out", "x")], "leads out of the sandbox"),
        (&[(Directory, "../out", "")], "leads out of the sandbox"),
        (&[(Symlink, "l", "/etc/passwd")], "is a link to an absolute path"),
        (&[(Symlink, "l", "../out")], "is a link that leads out of the sandbox"),
        (&[(Symlink, "a/b/l", "../../../out")], "is a link that leads out of the sandbox"),
        (&[(Directory, "d", ""), (Symlink, "d/l", ".."), (Symlink, "m", "d/l/../../out")], "'..' in the middle"),
        (&[(Link, "l", "/etc/passwd")], "leads out of the sandbox"),
        (&[(Link, "l", "../out")], "leads out of the sandbox"),
        (&[(Link, "l", "none")], "other than a file in the archive"),
        (&[(Fifo, "f", "")], "is not a file, directory or link"),
        (&[(Char, "c", "")], "is not a file, directory or link"),
        (&[(Block, "b", "")], "is not a file, directory or link"),
    ];
    for (entries, expect) in malicious {
        let error = unpacked("a.tar", &tarred(entries), 1 << 20).1.unwrap_err().to_string();
        assert!(error.contains(expect), "{entries:?}: {error}");
    }
    // Links are created last, so `l/file` makes `l` a directory and the link then conflicts with it.
    let through = tarred(&[(Symlink, "l", "d"), (Directory, "d", ""), (Regular, "l/file", "x")]);
    let error = unpacked("a.tar", &through, 1 << 20).1.unwrap_err().to_string();
    assert!(error.contains("conflicts with a directory"), "{error}");
    for entries in [
        vec![("../out", "x", None)],
        vec![("/etc/out", "x", None)],
        vec![("l", "../out", Some(0o120_777))],
        vec![("l", "/etc/passwd", Some(0o120_777))],
    ] {
        let error = unpacked("a.zip", &zipped(&entries), 1 << 20).1.unwrap_err().to_string();
        assert!(error.contains("out of the sandbox") || error.contains("absolute path"), "{entries:?}: {error}");
    }
}

#[test]
fn second_archive_does_not_follow_links_of_first() {
    use tar::EntryType::{Link, Regular, Symlink};
    let dir = tempfile::tempdir().unwrap();
    let put = |bytes: Vec<u8>| {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&bytes).unwrap();
        file.rewind().unwrap();
        archive::unpack(Kind::Tar, file, Path::new("a.tar"), dir.path(), &mut limits(1 << 20))
    };
    put(tarred(&[(Regular, "d/f", "f"), (Symlink, "l", "d")])).unwrap();
    for entry in [(Regular, "l/new", "x"), (Link, "new", "l/f"), (Symlink, "l/new", "f")] {
        let error = put(tarred(&[entry])).unwrap_err().to_string();
        assert!(
            error.contains("parent that is not a directory") || error.contains("other than a file in the archive"),
            "{entry:?}: {error}"
        );
    }
    put(tarred(&[(Regular, "l", "now a file")])).unwrap();
    assert_eq!(std::fs::read_to_string(dir.path().join("d/f")).unwrap(), "f");
}

#[test]
fn decompression_bomb_stops_at_limit() {
    let dir = tempfile::tempdir().unwrap();
    let zeros = vec![0u8; 4 << 20];
    let file = dir.path().join("zeros");
    std::fs::write(&file, &zeros).unwrap();
    let gz = std::process::Command::new("gzip").arg("-c").arg(&file).output().unwrap().stdout;
    assert!(gz.len() < 10_000);
    let big = zipped(&[("zeros", std::str::from_utf8(&zeros).unwrap(), None)]);
    for (name, bytes) in [("zeros.gz", gz), ("zeros.zip", big)] {
        let error = unpacked(name, &bytes, 1 << 20).1.unwrap_err();
        assert!(matches!(error, archive::Error::TooLarge), "{name}: {error}");
    }
    let called_off =
        Limits { deadline: Instant::now().checked_sub(Duration::from_secs(1)).unwrap(), ..limits(1 << 20) };
    let place = archive::put(File::open(&file).unwrap(), Path::new("f"), dir.path(), 0o644, &mut { called_off });
    assert!(matches!(place, Err(archive::Error::TimedOut)));
}

#[tokio::test]
async fn reports_corrupt_archives() {
    let allowed = tempfile::tempdir().unwrap();
    let desk = Harness::new(FetchConfig { files: vec![allowed.path().to_owned()], ..config(AllowedNetworks::Public) });
    for name in ["a.tgz", "a.zip", "a.txz", "a.tbz2", "a.tar", "a.gz"] {
        let path = allowed.path().join(name);
        std::fs::write(&path, "this is plain text and not an archive file".repeat(40)).unwrap();
        let error = desk.fetch(&[fetch(&path.display().to_string())]).await.unwrap_err();
        assert!(error.starts_with(&format!("cannot unpack {}: ", path.display())), "{error}");
    }
    assert!(desk.dir.path().exists());
}
