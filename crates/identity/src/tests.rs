//! Peer authentication over real connections, join tokens and CA rotation.

use super::*;
use crate::registry::{Answer, Application, Claim, Joiner, answer};
use std::io::{self, Read as _};
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const DAY: Duration = Duration::from_hours(24);

fn subject(role: Role) -> Subject {
    Subject { cluster: "test".to_owned(), role, since: 0 }
}

fn identity(authority: &Authority, role: Role, now: SystemTime) -> Identity {
    Identity::new(authority.papers(&subject(role), now).unwrap()).unwrap()
}

/// Connects `dials` to `answers`, expecting server 2. Returns each side's result.
async fn meet(dials: &Identity, answers: &Identity) -> (Result<(), String>, Result<Option<Subject>, String>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let dialling = async {
        let mut stream = dials.connect(&address, Some(2)).await?;
        stream.read_exact(&mut [0; 2]).await
    };
    let answering = async {
        let mut stream = answers.accept(listener.accept().await?.0).await?;
        stream.write_all(b"ok").await?;
        stream.shutdown().await?;
        Ok::<_, io::Error>(stream.subject())
    };
    let (dialled, answered) = tokio::join!(dialling, answering);
    let words = |it: &Identity, error: io::Error| it.why(&error).unwrap_or_else(|| error.to_string());
    (dialled.map(drop).map_err(|it| words(dials, it)), answered.map_err(|it| words(answers, it)))
}

#[tokio::test]
async fn accepts_valid_certificate_of_same_cluster() {
    let (authority, now) = (Authority::found("test", SystemTime::now()).unwrap(), SystemTime::now());
    let two = identity(&authority, Role::Member(2), now);
    for role in [Role::Member(1), Role::Agent(0x1f)] {
        let (dialled, answered) = meet(&identity(&authority, role, now), &two).await;
        assert_eq!((dialled, answered), (Ok(()), Ok(Some(subject(role)))));
    }
}

#[test]
fn https_certificate_is_not_valid_for_rpc() {
    let authority = Authority::found("test", SystemTime::now()).unwrap();
    let hosts = ["a.example", "10.0.0.1", "::1"].map(str::to_owned);
    let (certificates, key) = authority.certify_server(&hosts, SystemTime::now()).unwrap();
    assert!(Span::of_pem(certificates.as_bytes()).unwrap().has(SystemTime::now()));
    assert!(Papers::from_pem(&(key + &certificates)).is_err());
}

#[tokio::test]
async fn invalid_certificate_is_explained_on_both_sides() {
    let now = SystemTime::now();
    let authority = Authority::found("test", now).unwrap();
    let foreign = Authority::found("test", now).unwrap();
    let (one, two) = (Role::Member(1), Role::Member(2));
    let good = |role| identity(&authority, role, now);
    let check = async |dials: Identity, answers: Identity, expect: [&str; 2]| {
        let (dialled, answered) = meet(&dials, &answers).await;
        let (dialled, answered) = (dialled.unwrap_err(), answered.err().unwrap_or_default());
        assert!(dialled.contains(expect[0]), "{dialled}, not {expect:?}");
        assert!(answered.contains(expect[1]), "{answered}, not {expect:?}");
    };
    // The wrong server, or an agent.
    check(good(one), good(Role::Member(3)), ["connected to member 3, but expected member 2", ""]).await;
    check(good(one), good(Role::Agent(2)), ["connected to agent 0000000000000002, but expected member 2", ""]).await;

    let another = "another cluster's CA";
    check(identity(&foreign, one, now), good(two), [another, ""]).await;
    check(good(one), identity(&foreign, two, now), [another, ""]).await;
    let mut guest = foreign.papers(&subject(one), now).unwrap().to_pem().to_owned();
    // It trusts this cluster's CA, but its certificate is from the other one.
    guest.push_str(authority.certificate());
    check(Identity::new(Papers::from_pem(&guest).unwrap()).unwrap(), good(two), [another, another]).await;

    let (old, early) = (now - LIFETIME - DAY, now + DAY);
    check(
        identity(&authority, one, old),
        good(two),
        ["our certificate is expired or not yet valid; it is valid from", "expired at"],
    )
    .await;
    check(good(one), identity(&authority, two, old), ["its certificate expired at", "expired or not yet valid"]).await;
    let clocks = "one of the two clocks is wrong";
    check(identity(&authority, one, early), good(two), ["our certificate is expired or not yet valid", clocks]).await;
    check(good(one), identity(&authority, two, early), [clocks, "expired or not yet valid"]).await;
}

#[tokio::test]
async fn old_ca_peers_accept_new_certificates_until_overlap_ends() {
    let now = SystemTime::now();
    let old = Authority::found("test", now).unwrap();
    // Use the file format from before rotation existed.
    let mut next = Authority::from_pem(old.to_pem().split_once('\n').unwrap().1).unwrap();
    next.rotate("test", now, LIFETIME).unwrap();
    assert_eq!(next.fingerprints()[0], old.fingerprint());
    let (one, two) = (Role::Member(1), Role::Member(2));
    let met = (Ok(()), Ok(Some(subject(one))));
    assert_eq!(meet(&identity(&old, one, now), &identity(&next, two, now)).await, met);
    assert_eq!(meet(&identity(&next, one, now), &identity(&old, two, now)).await, met);

    next.retire(now + LIFETIME - DAY);
    assert_eq!(next.fingerprints().len(), 2, "not yet");
    next.retire(now + LIFETIME);
    assert_eq!(next.fingerprints(), [next.fingerprint()]);
    for (dials, answers) in [(&old, &next), (&next, &old)] {
        let (dialled, _) = meet(&identity(dials, one, now), &identity(answers, two, now)).await;
        assert!(dialled.as_ref().is_err_and(|it| it.contains("a CA that was rotated")), "{dialled:?}");
    }
}

#[tokio::test]
async fn join_token_survives_ca_rotation() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let invitation = made(dir.path(), Invited::Agent(None), now);
    rotation::want(dir.path(), LIFETIME).unwrap();
    rotation::follow(&member, None, now).unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let guest = Guest::new(&invitation[..32]).unwrap();
    let answering = async { member.accept(listener.accept().await?.0).await };
    let (dialled, answered) = tokio::join!(guest.connect(&address), answering);
    assert!(dialled.is_ok() && answered.is_ok(), "{dialled:?}");
    assert!(matches!(granted(come(&member, &invitation, Joiner::Agent(None), now)), Role::Agent(_)));
}

#[tokio::test(flavor = "multi_thread")]
async fn blocking_write_delivers_buffered_data() {
    let (authority, now) = (Authority::found("test", SystemTime::now()).unwrap(), SystemTime::now());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let one = identity(&authority, Role::Member(1), now);
    let sent: Vec<u8> = (0..20_000_000_u32).map(|it| (it % 251) as u8).collect();
    let bytes = sent.clone();
    let writing = std::thread::spawn(move || {
        let mut outgoing = one.connect_blocking(std::net::TcpStream::connect(address).unwrap(), 2).unwrap();
        outgoing.set_blocking(false).unwrap();
        let (n, full) = outgoing.write_some(&bytes);
        assert_eq!(full.unwrap_err().kind(), io::ErrorKind::WouldBlock);
        assert!(n < bytes.len() && outgoing.has_leftovers());
        outgoing.set_blocking(true).unwrap();
        assert_eq!(outgoing.write_some(&bytes[n..]).0, bytes.len() - n);
        assert!(!outgoing.has_leftovers());
    });
    let stream = identity(&authority, Role::Member(2), now).accept(listener.accept().await.unwrap().0).await.unwrap();
    let mut incoming = Incoming::new(stream).unwrap();
    let mut received = vec![0; sent.len()];
    // Let the socket fill before reading.
    std::thread::sleep(Duration::from_millis(50));
    incoming.read_exact(&mut received).unwrap();
    assert!(received == sent);
    writing.join().unwrap();
}

#[test]
fn certificate_ignores_requested_names_and_ca_flag() {
    let now = SystemTime::now();
    let authority = Authority::found("test", now).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let mut greedy = rcgen::CertificateParams::new(["admin.example".to_owned()]).unwrap();
    greedy.subject_alt_names.push(rcgen::SanType::URI("ekiden://test/member/1".try_into().unwrap()));
    greedy.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let request = greedy.serialize_request(&key).unwrap().pem().unwrap();
    let certificate = authority.certify(&request, &subject(Role::Agent(7)), now).unwrap();
    let papers = Papers::from_pem(&(key.serialize_pem() + &certificate + authority.certificate())).unwrap();
    assert_eq!(papers.subject(), &subject(Role::Agent(7)));
    let chain = papers.chain();
    assert!(!x509_parser::parse_x509_certificate(&chain[0]).unwrap().1.is_ca(), "it is not a CA");
    assert!(!certificate.contains("admin"));
    assert!(papers.valid().has(now) && papers.valid().has(now + LIFETIME - DAY));
    assert!(!papers.valid().has(now + LIFETIME + DAY) && !papers.valid().has(now - DAY));
    assert!(!papers.valid().is_half_over(now + LIFETIME / 2 - DAY));
    assert!(papers.valid().is_half_over(now + LIFETIME / 2 + DAY));
    assert!(authority.certify("-----BEGIN", &subject(Role::Agent(7)), now).is_err());
}

/// Returns a server's data directory and identity.
fn member(now: SystemTime) -> (tempfile::TempDir, Identity) {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::found("test", now).unwrap();
    authority.store(dir.path()).unwrap();
    authority.papers(&subject(Role::Member(1)), now).unwrap().store(dir.path()).unwrap();
    let identity = Identity::load(dir.path()).unwrap().unwrap();
    (dir, identity)
}

fn made(dir: &Path, invited: Invited, now: SystemTime) -> String {
    invite(dir, invited, now, INVITED_FOR).unwrap().unwrap()
}

/// Requests a certificate with a join token.
fn come(member: &Identity, invitation: &str, joiner: Joiner, now: SystemTime) -> Answer {
    let claim = Claim::Invited { invitation: invitation.to_owned(), joiner };
    answer(member, None, &Application { claim, request: Request::new().unwrap().to_pem().to_owned() }, now, admit)
}

/// Admits as a cluster whose next server ID is 9 and whose log index is 70.
#[expect(clippy::unnecessary_wraps, reason = "matches the signature of the admission callback")]
fn admit(invited: Invited) -> Result<u64, String> {
    Ok(match invited {
        Invited::Member(id) => id.unwrap_or(9),
        Invited::Agent(_) => 70,
    })
}

fn granted(answer: Answer) -> Role {
    answer.unwrap().subject().unwrap().role
}

#[test]
fn join_token_is_single_use_and_role_specific() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let dir = dir.path();
    let three = made(dir, Invited::Member(Some(3)), now);
    let refused = |invitation: &str, joiner, now| come(&member, invitation, joiner, now).unwrap_err();
    assert!(refused(&three, Joiner::Agent(None), now).ends_with("for a server: run `ekiden server join`"));
    assert!(refused(&three, Joiner::Member, now + 2 * INVITED_FOR).contains("expired at"));
    let (rest, last) = three.split_at(three.len() - 1);
    let other = format!("{rest}{}", if last == "0" { "1" } else { "0" });
    assert!(refused(&other, Joiner::Member, now).contains("did not create"), "wrong secret");
    let foreign = format!("{}{}", "0".repeat(32), &three[32..]);
    assert!(refused(&foreign, Joiner::Member, now).contains("for a different cluster"));
    for broken in
        ["", "a.b.c", rest, &three.replace('.', "/"), &format!("{}.../../../x.{}", &three[..32], &three[50..])]
    {
        assert!(refused(broken, Joiner::Member, now).contains("malformed join token"), "{broken}");
    }

    let grant = come(&member, &format!(" {three}\n"), Joiner::Member, now).unwrap();
    assert!(grant.authority.as_ref().is_some_and(|it| it.contains("PRIVATE KEY")), "a server receives the CA key");
    assert_eq!(granted(Ok(grant)), Role::Member(3));
    assert!(refused(&three, Joiner::Member, now).contains("was already used"));
    assert!(refused(&other, Joiner::Member, now).contains("did not create"), "the ID alone reveals nothing");

    for file in walk(dir) {
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&file).unwrap().permissions());
        assert_eq!(mode & 0o077, 0, "{}", file.display());
        assert!(!std::fs::read_to_string(&file).unwrap().contains(&three[50..]), "{}", file.display());
    }
}

fn walk(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).unwrap().map(|it| it.unwrap().path());
    entries.flat_map(|it| if it.is_dir() { walk(&it) } else { vec![it] }).collect()
}

#[test]
fn agent_gets_new_node_id_unless_token_names_one() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let new = |joiner| come(&member, &made(dir.path(), Invited::Agent(None), now), joiner, now);
    let (first, second) = (granted(new(Joiner::Agent(None))), granted(new(Joiner::Agent(None))));
    assert!(matches!((first, second), (Role::Agent(a), Role::Agent(b)) if a != b));
    assert!(new(Joiner::Agent(Some(7))).unwrap_err().contains("join-token agent --node-id 0000000000000007`"));
    assert_eq!(new(Joiner::Agent(None)).unwrap().subject().unwrap().since, 0);
    let seven = |joiner| come(&member, &made(dir.path(), Invited::Agent(Some(7)), now), joiner, now);
    let anew = seven(Joiner::Agent(Some(7))).unwrap().subject().unwrap();
    assert_eq!((anew.role, anew.since), (Role::Agent(7), 70), "it is distinguishable from earlier certificates");
    assert_eq!(granted(seven(Joiner::Agent(Some(7)))), Role::Agent(7));
    assert_eq!(granted(seven(Joiner::Agent(None))), Role::Agent(7), "its directory was lost");
    assert!(seven(Joiner::Agent(Some(8))).unwrap_err().contains("join token is for node 0000000000000007"));
    let grant = new(Joiner::Agent(None)).unwrap();
    assert_eq!(grant.authority, None, "an agent does not receive the CA key");
    assert_eq!(new(Joiner::Member).unwrap_err(), "the join token is for an agent: run `ekiden agent join`");
}

#[test]
fn concurrent_joins_use_a_token_once() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let invitation = made(dir.path(), Invited::Agent(None), now);
    let taken = std::thread::scope(|scope| {
        let coming = || come(&member, &invitation, Joiner::Agent(None), now).is_ok();
        let threads: Vec<_> = (0..8).map(|_| scope.spawn(coming)).collect();
        threads.into_iter().map(|it| it.join().unwrap()).filter(|it| *it).count()
    });
    assert_eq!(taken, 1);
}

#[test]
fn renewal_keeps_the_subject() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let request = Request::new().unwrap();
    let renewal = Application::renewal(&request);
    let agent = Subject { since: 70, ..subject(Role::Agent(7)) };
    let later = now + LIFETIME / 2;
    let grant = answer(&member, Some(&agent), &renewal, later, admit).unwrap();
    let papers = request.granted(&grant.certificate, &grant.authorities).unwrap();
    assert_eq!(papers.subject(), &agent);
    assert!(papers.valid().has(now + LIFETIME + DAY));
    assert!(answer(&member, None, &renewal, now, admit).is_err());
    let stranger = Subject { cluster: "other".to_owned(), ..agent };
    assert!(answer(&member, Some(&stranger), &renewal, now, admit).is_err());

    rotation::follow(&member, None, now).unwrap();
    assert!(!member.valid().has(now + LIFETIME + DAY), "renewal is not due yet");
    rotation::follow(&member, None, later + DAY).unwrap();
    assert!(member.valid().has(now + LIFETIME + DAY));
    assert_eq!(Identity::load(dir.path()).unwrap().unwrap().valid(), member.valid());
    assert!(member.renew(papers).is_err(), "they are for a different subject");
}

#[test]
fn only_servers_receive_secret_keys() {
    let now = SystemTime::now();
    let (dir, member) = member(now);
    let keys = Keyring::found(now).unwrap();
    keys.store(dir.path()).unwrap();
    let text = Some(keys.to_text());
    let come = |invited, joiner| come(&member, &made(dir.path(), invited, now), joiner, now).unwrap().keys;
    assert_eq!(come(Invited::Member(Some(2)), Joiner::Member), text);
    assert_eq!(come(Invited::Agent(None), Joiner::Agent(None)), None);
    let ask = |shown: Option<Subject>| answer(&member, shown.as_ref(), &Application::for_keys(), now, admit);
    assert_eq!(ask(Some(subject(Role::Member(2)))).unwrap().keys, text);
    let stranger = Subject { cluster: "other".to_owned(), role: Role::Member(2), since: 0 };
    for shown in [None, Some(subject(Role::Agent(7))), Some(stranger)] {
        assert_eq!(ask(shown).unwrap_err(), "only servers may request the keys");
    }
}

/// Servers that exchange their CA keys.
struct Members(Vec<(tempfile::TempDir, Identity)>);

impl Members {
    fn of_one_cluster(n: u64, now: SystemTime) -> Self {
        let authority = Authority::found("test", now).unwrap();
        Self((1..=n).map(|id| Self::member(&authority, id, now)).collect())
    }

    fn member(authority: &Authority, id: u64, now: SystemTime) -> (tempfile::TempDir, Identity) {
        let dir = tempfile::tempdir().unwrap();
        authority.store(dir.path()).unwrap();
        let identity = Identity::keep(authority.papers(&subject(Role::Member(id)), now).unwrap(), dir.path()).unwrap();
        (dir, identity)
    }

    /// Runs one rotation step on each server except those in `away`.
    fn look(&self, away: &[usize], now: SystemTime) {
        let keys = |n: usize| Authority::load(self.0[n].0.path()).unwrap().unwrap().to_pem();
        for (n, (_, member)) in self.0.iter().enumerate().filter(|it| !away.contains(&it.0)) {
            rotation::follow(member, None, now).unwrap();
            let others = (0..self.0.len()).filter(|it| *it != n);
            let told = others.map(|it| (it as u64 + 1, (!away.contains(&it)).then(|| keys(it)))).collect();
            rotation::follow(member, Some(&told), now).unwrap();
        }
    }

    fn believe(&self) -> Vec<Vec<String>> {
        self.0.iter().map(|it| it.1.believes()).collect()
    }
}

#[test]
fn rotation_waits_for_unavailable_server() {
    let now = SystemTime::now();
    let members = Members::of_one_cluster(3, now);
    let first = members.0[0].1.believes()[0].clone();
    rotation::want(members.0[1].0.path(), LIFETIME).unwrap();
    members.look(&[2], now);
    members.look(&[2], now);
    let both = members.0[1].1.believes();
    assert!(both.len() == 2 && both[0] == first && members.0[0].1.believes() == both, "{both:?}");
    assert!(!rotation::is_wanted(members.0[1].0.path()).unwrap());
    assert_eq!(rotation::lacking(members.0[0].0.path()).unwrap(), [3]);

    // The overlap has ended, but the unavailable server has only the old key.
    let later = now + LIFETIME + DAY;
    members.look(&[2], later);
    assert_eq!(members.0[0].1.believes(), both);
    members.look(&[], later);
    members.look(&[], later);
    assert_eq!(members.believe(), vec![vec![both[1].clone()]; 3]);
    assert_eq!(rotation::lacking(members.0[0].0.path()).unwrap(), Vec::<u64>::new());
    assert!(members.0.iter().all(|it| it.1.valid().has(later + DAY)), "all have certificates from the new CA");
}

#[test]
fn concurrent_rotations_converge_on_one_ca() {
    let now = SystemTime::now();
    let members = Members::of_one_cluster(3, now);
    for n in [0, 1] {
        rotation::want(members.0[n].0.path(), LIFETIME).unwrap();
    }
    members.look(&[], now);
    members.look(&[], now);
    let all = members.believe();
    assert!(all[0].len() == 3 && all.iter().all(|it| *it == all[0]), "{all:?}");
    for _ in 0..2 {
        members.look(&[], now + LIFETIME + DAY);
    }
    assert_eq!(members.believe(), vec![vec![all[0][2].clone()]; 3]);
}

#[test]
fn shorter_overlap_retires_keys_sooner_during_rotation() {
    let now = SystemTime::now();
    let members = Members::of_one_cluster(2, now);
    for overlap in [LIFETIME, DAY] {
        rotation::want(members.0[0].0.path(), overlap).unwrap();
        members.look(&[], now);
    }
    assert_eq!(members.believe()[1].len(), 3);
    members.look(&[], now + 2 * DAY);
    members.look(&[], now + 2 * DAY);
    assert_eq!(members.believe().iter().map(Vec::len).collect::<Vec<_>>(), [1, 1]);
}

#[test]
fn missing_credentials_are_none_and_damaged_ones_are_errors() {
    let dir = tempfile::tempdir().unwrap();
    assert!(Identity::load(dir.path()).unwrap().is_none());
    assert!(invite(dir.path(), Invited::Agent(None), SystemTime::now(), INVITED_FOR).unwrap().is_none());
    std::fs::create_dir(dir.path().join(FOLDER)).unwrap();
    std::fs::write(dir.path().join(FOLDER).join("papers.pem"), "x").unwrap();
    assert_eq!(Identity::load(dir.path()).unwrap_err().to_string(), "cannot read the TLS key and certificates");
}
