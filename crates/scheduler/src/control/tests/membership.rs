//! In-process tests of membership changes, with on-disk logs and real sockets.

use super::*;
use crate::peers::tests::identity;
use crate::recovery::StoppedServer;
use crate::restoring::{self, restore};
use crate::start;
use identity::Role;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Timeout for each test step.
const TIMEOUT: Duration = Duration::from_secs(30);

struct TestServer {
    control: Control,
    link: String,
    dir: tempfile::TempDir,
    shutdown: CancellationToken,
    ended: oneshot::Receiver<replica::Error>,
}

impl TestServer {
    /// Starts a server that bootstraps a cluster alone, or joins the servers in `joined`.
    async fn start(id: u64, joined: Option<BTreeMap<u64, String>>, dir: tempfile::TempDir) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = listener.local_addr().unwrap().to_string();
        let member = Member { link: link.clone(), http: format!("member-{id}:8080"), disk: 0 };
        let config = start::Config {
            cluster: "test".to_owned(),
            id,
            members: BTreeMap::from([(id, member)]),
            joined,
            data_dir: dir.path().to_owned(),
            tick: Duration::from_millis(100),
            snapshot_entries: 10_000,
            pin_format_version: false,
            enrollment: crate::Enrollment::default(),
            certificates: crate::CertificateConfig::default(),
            settings: Settings::default(),
        };
        let shutdown = CancellationToken::new();
        let (report, ended) = oneshot::channel();
        let fatal = |error| drop(report.send(error));
        let (identity, registry) = (identity(Role::Member(id)), Registry::new());
        let (api, _) = tokio::sync::mpsc::channel(1);
        let control = start::start(config, identity, (listener, api), &registry, shutdown.clone(), fatal).unwrap();
        Self { control, link, dir, shutdown, ended }
    }

    fn addresses(&self) -> BTreeMap<u64, String> {
        BTreeMap::from([(self.control.inner.id, self.link.clone())])
    }

    /// Waits until this server sees these voters.
    async fn wait_for_voters(&self, expect: &[u64]) {
        self.wait_for_membership(expect, &[]).await;
    }

    /// Waits until this server sees these voters and unresponsive members.
    async fn wait_for_membership(&self, voters: &[u64], silent: &[u64]) {
        let mut watch = self.control.inner.replica.watch();
        let is_so = watch.wait_for(|it| it.group.voters == voters && it.group.unresponsive == silent);
        let is_so = tokio::time::timeout(TIMEOUT, is_so).await.is_ok();
        let group = self.control.inner.replica.watch().borrow().group.clone();
        assert!(is_so, "expected voters {voters:?} with {silent:?} unresponsive: {group:?}");
    }

    async fn remove(&self, member: u64) -> Result<Applied, SubmitError> {
        self.control.submit(Principal::anonymous("test".to_owned()), Command::RemoveMember { member }).await
    }

    /// Waits for a fatal error and returns it.
    async fn exit_reason(self) -> String {
        tokio::time::timeout(TIMEOUT, self.ended).await.expect("the server exits").unwrap().to_string()
    }

    /// Stops the server and returns its directory.
    async fn stop(self) -> tempfile::TempDir {
        self.shutdown.cancel();
        let Self { control, dir, .. } = self;
        control.inner.replica.stopped().await;
        drop(control);
        while crate::log::Dir::open(dir.path()).is_err() {
            tokio::task::yield_now().await;
        }
        dir
    }
}

fn temp_dir() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn grows_from_one_server_and_notifies_removed_ones() {
    let one = TestServer::start(1, None, temp_dir()).await;
    one.wait_for_voters(&[1]).await;
    assert_eq!(
        [one.control.admit(JoinRole::Member(None)).await, one.control.admit(JoinRole::Member(None)).await],
        [Ok(2), Ok(3)],
        "each ID is assigned once"
    );
    let two = TestServer::start(2, Some(one.addresses()), temp_dir()).await;
    let three = TestServer::start(3, Some(one.addresses()), temp_dir()).await;
    for member in [&one, &two, &three] {
        member.wait_for_voters(&[1, 2, 3]).await;
        assert_eq!(member.control.members().keys().collect::<Vec<_>>(), [&1, &2, &3]);
    }

    // A server that lost its disk cannot rejoin with the same ID.
    drop(two.stop().await);
    one.wait_for_membership(&[1, 2, 3], &[2]).await;
    let refused = one.remove(3).await.unwrap_err();
    assert!(refused.to_string().contains("these are unresponsive: server 2"), "{refused}");
    let reason = TestServer::start(2, Some(one.addresses()), temp_dir()).await.exit_reason().await;
    assert!(reason.starts_with("server 2 has lost its data") && reason.ends_with("`ekiden server join-token server`"));
    assert!(one.control.admit(JoinRole::Member(Some(2))).await.is_err());

    one.remove(2).await.unwrap();
    one.wait_for_voters(&[1, 3]).await;
    let four = TestServer::start(4, Some(three.addresses()), temp_dir()).await;
    four.wait_for_voters(&[1, 3, 4]).await;
    one.remove(3).await.unwrap();
    let reason = three.exit_reason().await;
    assert!(reason.starts_with("server 3 was removed"), "{reason}");
    one.wait_for_voters(&[1, 4]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovers_from_quorum_loss_and_rejects_old_servers() {
    let one = TestServer::start(1, None, temp_dir()).await;
    let two = TestServer::start(2, Some(one.addresses()), temp_dir()).await;
    let three = TestServer::start(3, Some(one.addresses()), temp_dir()).await;
    for it in [&one, &two, &three] {
        it.wait_for_voters(&[1, 2, 3]).await;
    }
    let cluster = one.control.local().cluster();
    let mut reported = one.addresses();
    let (left, other) = (three.stop().await, two.stop().await);
    drop(one.stop().await);

    let remains = StoppedServer::read(left.path(), "test", 3).unwrap();
    assert_eq!(remains.others().iter().collect::<Vec<_>>(), [&1, &2]);
    remains.force_single_member().unwrap();
    let three = TestServer::start(3, Some(reported.clone()), left).await;
    three.wait_for_voters(&[3]).await;
    let view = three.control.view(Freshness::Linearizable).await.expect("it is the leader");
    assert_eq!((view.cluster(), view.members().keys().collect::<Vec<_>>()), (cluster, vec![&3]));

    reported.insert(3, three.link.clone());
    let reason = TestServer::start(2, Some(reported), other).await.exit_reason().await;
    assert!(reason.starts_with("server 2 was removed"), "{reason}");
    let new = TestServer::start(4, Some(three.addresses()), temp_dir()).await;
    new.wait_for_voters(&[3, 4]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restores_from_snapshot_with_new_server_id() {
    let one = TestServer::start(1, None, temp_dir()).await;
    let two = TestServer::start(2, Some(one.addresses()), temp_dir()).await;
    one.wait_for_voters(&[1, 2]).await;
    two.wait_for_voters(&[1, 2]).await;
    let saved = State::clone(&*one.control.view(Freshness::Linearizable).await.unwrap());
    let (cluster, mut reported) = (saved.cluster(), one.addresses());
    let other = two.stop().await;
    let first = one.stop().await;

    let taken = restore(first.path(), "test", saved.clone(), SystemTime::now()).unwrap_err();
    assert!(matches!(taken, restoring::Error::NotEmpty { .. }), "{taken}");
    let dir = temp_dir();
    let early = restore(dir.path(), "test", saved.clone(), SystemTime::UNIX_EPOCH).unwrap_err();
    assert!(matches!(early, restoring::Error::Clock), "{early}");
    assert_eq!(restore(dir.path(), "test", saved.clone(), SystemTime::now()).unwrap(), 3);
    let three = TestServer::start(3, None, dir).await;
    three.wait_for_voters(&[3]).await;
    let view = three.control.view(Freshness::Linearizable).await.expect("it is the leader");
    assert_eq!((view.cluster(), view.members().keys().collect::<Vec<_>>()), (cluster, vec![&3]));
    assert!(view.index() > saved.index() + 1_000_000_000 && view.gaps().len() == 1);
    drop(view);
    // It restarts from its own log.
    let three = TestServer::start(3, None, three.stop().await).await;
    three.wait_for_voters(&[3]).await;

    // An old server is rejected, and new ones can join.
    reported.insert(3, three.link.clone());
    let reason = TestServer::start(2, Some(reported), other).await.exit_reason().await;
    assert!(reason.starts_with("server 2 was removed"), "{reason}");
    let four = TestServer::start(4, Some(three.addresses()), temp_dir()).await;
    three.wait_for_voters(&[3, 4]).await;
    assert_eq!(four.control.view(Freshness::Linearizable).await.unwrap().cluster(), cluster);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn diverged_server_exits() {
    let first = TestServer::start(1, None, tempfile::tempdir().unwrap()).await;
    first.wait_for_voters(&[1]).await;
    let second = TestServer::start(2, Some(first.addresses()), tempfile::tempdir().unwrap()).await;
    let mut third = TestServer::start(3, Some(first.addresses()), tempfile::tempdir().unwrap()).await;
    first.wait_for_voters(&[1, 2, 3]).await;
    let compare = || first.control.submit(Principal::Leader, Command::Compare {});

    compare().await.unwrap();
    let mut watch = first.control.replica().watch();
    let all_said = |it: &replica::ReplicaState<Arc<State>>| it.view.comparison().sums.len() == 3;
    let seen = tokio::time::timeout(TIMEOUT, watch.wait_for(all_said))
        .await
        .expect("all servers report a checksum")
        .unwrap()
        .clone();
    let sums: std::collections::BTreeSet<_> = seen.view.comparison().sums.values().copied().collect();
    assert_eq!(sums.len(), 1, "the checksums match: {:?}", seen.view.comparison());

    // Simulate a bit flip with a forged checksum. The server may report its real one first, so retry.
    loop {
        let index = compare().await.unwrap().index;
        let lie = Command::Compared { member: 3, index, sum: cluster::Hash128(0, 0) };
        if first.control.submit(Principal::Member(3), lie).await.is_ok() {
            break;
        }
    }
    let error = tokio::time::timeout(TIMEOUT, &mut third.ended).await.expect("the server exits").unwrap();
    assert!(matches!(error, replica::Error::Diverged { member: 3, .. }), "{error}");
    assert!(second.control.view(Freshness::Linearizable).await.is_ok(), "the other servers continue");
}
