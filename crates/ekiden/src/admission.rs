//! How a cluster is founded, and how members and agents come to it: `ekiden server init`, `invite`, `join`, and
//! `ekiden agent join`.

use crate::ca::{self, CaArgs};
use crate::config::{AgentDir, ServerDir};
use crate::process::say;
use crate::restore::{self, RestoreArgs};
use anyhow::{Context, bail, ensure};
use identity::registry::{Answer, Application, Grant, Joiner};
use identity::{Authority, Guest, Identity, Invited, Keyring, Papers, Request, Role, Subject};
use link::{Greeting, Link};
use scheduler::recovery::Remains;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::time::timeout;

/// A member answers in this time, or not at all.
const ANSWERED_WITHIN: Duration = Duration::from_secs(15);

/// What `ekiden server` does besides running.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ServerVerb {
    /// Found a cluster: make its authority, and the certificate of its first member
    Init(InitArgs),
    /// Invite another member or an agent, and print what is to be typed there
    Invite(InviteArgs),
    /// Become a member of a cluster, with an invitation
    Join(ServerJoinArgs),
    /// Print the certificate of the cluster's authority, by which clients know the API, and its fingerprint; or replace it
    Ca(CaArgs),
    /// Make another key for the cluster's secrets
    Rekey(RekeyArgs),
    /// Go on with this member alone, when most of the others are gone for good
    Recover(RecoverArgs),
    /// Begin the cluster again from a snapshot, with this member alone, when all are gone for good
    Restore(RestoreArgs),
}

/// What `ekiden agent` does besides running.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum AgentVerb {
    /// Become an agent of a cluster, with an invitation
    Join(AgentJoinArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    #[command(flatten)]
    dir: ServerDir,
    /// The cluster name [default: cluster in --config, or ekiden]
    #[arg(long, env = "EKIDEN_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    /// This server's ID [default: id in --config, or 1]
    #[arg(long, env = "EKIDEN_ID", value_name = "N")]
    id: Option<u64>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct InviteArgs {
    #[command(flatten)]
    dir: ServerDir,
    /// Where the new machine reaches this one [default: the member's own word]
    #[arg(long, value_name = "HOST:PORT", global = true)]
    address: Option<String>,
    /// For how long the invitation is good
    #[arg(long = "for", default_value = "1h", value_parser = ctl::parse_duration, value_name = "TIME", global = true)]
    good_for: Duration,
    #[command(subcommand)]
    who: Who,
}

#[derive(Clone, Copy, Debug, clap::Subcommand)]
enum Who {
    /// A member of the control plane
    Member {
        /// Which one, where it founds the cluster with others: its `id` in the list of members [default: the next]
        #[arg(long, value_name = "N")]
        id: Option<u64>,
    },
    /// A machine's agent
    Agent {
        /// The node that its data directory has been already: the file `id` in it says so
        #[arg(long, value_parser = number, value_name = "HEX")]
        node_id: Option<u64>,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct RekeyArgs {
    #[command(flatten)]
    dir: ServerDir,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ServerJoinArgs {
    /// A member's link, as host:port
    address: String,
    /// What `ekiden server invite` has printed
    #[arg(long, env = "EKIDEN_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    dir: ServerDir,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RecoverArgs {
    #[command(flatten)]
    dir: ServerDir,
    /// Do it, instead of only saying what may be lost
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct AgentJoinArgs {
    /// A member's link, as host:port
    address: String,
    /// What `ekiden server invite` has printed
    #[arg(long, env = "EKIDEN_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    dir: AgentDir,
}

fn number(typed: &str) -> Result<u64, String> {
    u64::from_str_radix(typed, 16).map_err(|_| format!("`{typed}` is no node's identity, such as 0123456789abcdef"))
}

/// Does what `ekiden server VERB` says.
pub(crate) async fn server(verb: ServerVerb) -> anyhow::Result<()> {
    match verb {
        ServerVerb::Init(args) => init(&args),
        ServerVerb::Invite(args) => invite(&args),
        ServerVerb::Ca(args) => ca::run(args).await,
        ServerVerb::Recover(args) => recover(&args),
        ServerVerb::Restore(args) => {
            nobody_yet(&args.dir.path()?)?;
            restore::restore(&args)
        }
        ServerVerb::Join(ServerJoinArgs { address, token, dir }) => {
            let data_dir = dir.path()?;
            nobody_yet(&data_dir)?;
            let (papers, grant) = join(&address, &token, Joiner::Member).await?;
            store_keys(&data_dir, &grant)?;
            if !grant.members.is_empty() {
                identity::keep_members(&data_dir, &grant.members)?;
            }
            papers.store(&data_dir)?;
            joined(papers.subject(), &dir.start_command());
            Ok(())
        }
        ServerVerb::Rekey(args) => rekey(&args.dir.path()?),
    }
}

/// Does what `ekiden agent VERB` says.
pub(crate) async fn agent(verb: AgentVerb) -> anyhow::Result<()> {
    let AgentVerb::Join(AgentJoinArgs { address, token, dir }) = verb;
    let data_dir = dir.path()?;
    let (papers, grant) = join(&address, &token, Joiner::Agent(agent::identity_of(&data_dir))).await?;
    if !grant.members.is_empty() {
        identity::keep_members(&data_dir, &grant.members)?;
    }
    papers.store(&data_dir)?;
    joined(papers.subject(), &dir.start_command());
    Ok(())
}

/// Stores the CA key and the secret keys that a new server received. Secret keys that it already has are kept.
pub(crate) fn store_keys(data_dir: &Path, grant: &Grant) -> anyhow::Result<()> {
    let authority = Authority::from_pem(grant.authority.as_ref().context("the server did not send the CA key")?)?;
    if let Some(keys) = &grant.keys {
        let mut keys = Keyring::from_text(keys)?;
        if let Some(existing) = Keyring::load(data_dir)? {
            keys.learn(&existing);
        }
        keys.store(data_dir)?;
    }
    Ok(authority.store(data_dir)?)
}

/// Issues a server's own certificate. Creates the CA and the secret keys unless the directory already has them.
pub(crate) fn found(data_dir: &Path, subject: &Subject) -> Result<Authority, identity::Error> {
    let now = SystemTime::now();
    let authority = Authority::load(data_dir)?.map_or_else(|| Authority::found(&subject.cluster, now), Ok)?;
    authority.store(data_dir)?;
    if Keyring::load(data_dir)?.is_none() {
        Keyring::found(now)?.store(data_dir)?;
    }
    authority.papers(subject, now)?.store(data_dir)?;
    Ok(authority)
}

fn init(args: &InitArgs) -> anyhow::Result<()> {
    let (file, data_dir) = (args.dir.settings()?, args.dir.path()?);
    let id = args.id.or(file.id).unwrap_or(1);
    let cluster = args.cluster.clone().or(file.cluster).unwrap_or_else(|| "ekiden".to_owned());
    ensure!(id > 0, "0 is no id of a member");
    ensure!((1..=63).contains(&cluster.len()), "the cluster's name must have 1 to 63 characters");
    nobody_yet(&data_dir)?;
    ensure!(
        Authority::load(&data_dir)?.is_none(),
        "there is an authority in {} already, and no certificate: move both away if this shall be a new cluster",
        data_dir.join(identity::FOLDER).display()
    );
    let subject = Subject { cluster, role: Role::Member(id), since: 0 };
    found(&data_dir, &subject)?;
    joined(&subject, &args.dir.start_command());
    say("Then invite others: `ekiden server invite member`, `ekiden server invite agent`\n");
    Ok(())
}

/// Has a stopped member go on alone, or says what that would cost.
fn recover(RecoverArgs { dir, yes }: &RecoverArgs) -> anyhow::Result<()> {
    let data_dir = &dir.path()?;
    let dir = data_dir.display();
    let Some(Subject { cluster, role: Role::Member(id), .. }) = known(data_dir) else {
        bail!("{dir} is no data directory of a member");
    };
    let remains = Remains::read(data_dir, &cluster, id).with_context(|| format!("cannot go on with {dir}"))?;
    let (last, state) = (remains.last(), remains.state());
    ensure!(last.index > 0, "there is no log in {dir}");
    let others: Vec<String> = remains.others().iter().map(u64::to_string).collect();
    ensure!(!others.is_empty(), "member {id} is the only one of its cluster: start it");
    say(&format!(
        "Member {id} of cluster `{cluster}` has the log up to term {}, entry {}, written at {}, with {} instances.\n\
         What was acknowledged later is lost. If another member's directory is left, type this there too, and take the one \
         with the highest term, and of these the one with the highest entry.\n\
         Members {} do not belong to the cluster any more then: they must not run now, and are refused when they come back.\n",
        last.term,
        last.index,
        wire::time::print(remains.time()),
        state.n_instances(),
        others.join(", "),
    ));
    if !yes {
        let dir = crate::leftovers::shell_word(&data_dir.to_string_lossy());
        say(&format!("Nothing is changed yet. To do it: `ekiden server recover --data-dir {dir} --yes`\n"));
        return Ok(());
    }
    remains.go_on_alone().with_context(|| format!("cannot write to {dir}"))?;
    say(&format!("Member {id} is the only one now. Start it, and then invite others: `ekiden server invite member`\n"));
    Ok(())
}

/// Has the secrets that are set from now on sealed by a key that nobody has had yet.
fn rekey(data_dir: &Path) -> anyhow::Result<()> {
    let keys = Keyring::load(data_dir)?;
    let mut keys = keys.with_context(|| {
        let dir = data_dir.display();
        format!("there are no keys in {dir}: type this on the machine of a member, with its data directory")
    })?;
    keys.add(SystemTime::now())?;
    keys.store(data_dir)?;
    say("The members tell each other the new key, and seal with it from an hour on. Set each secret anew then.\n");
    Ok(())
}

/// Nobody's certificate is replaced by that of another cluster.
fn nobody_yet(data_dir: &Path) -> anyhow::Result<()> {
    let Some(papers) = Papers::load(data_dir)? else { return Ok(()) };
    let Subject { cluster, role, .. } = papers.subject();
    bail!(
        "{} is {role} of cluster `{cluster}` already: start it; or empty the directory, if that was removed",
        data_dir.display()
    )
}

fn invite(args: &InviteArgs) -> anyhow::Result<()> {
    let (invited, role) = match args.who {
        Who::Member { id } => (Invited::Member(id), "server"),
        Who::Agent { node_id } => (Invited::Agent(node_id), "agent"),
    };
    let data_dir = &args.dir.path()?;
    let token = identity::invite(data_dir, invited, SystemTime::now(), args.good_for)?;
    let token = token.with_context(|| ca::none_in(data_dir))?;
    let known = args.address.clone().or_else(|| identity::address_of(data_dir));
    if known.is_none() {
        say(
            "This member has not run yet. Start it before you type this on the new machine, with this one's address:\n",
        );
    } else {
        say("Type this on the new machine; it is good once:\n");
    }
    if let Who::Agent { node_id: Some(_) } = args.who {
        say(
            "Start its agent again then. What it or anybody else has as this node's certificate is refused from then on.\n",
        );
    }
    let address = known.unwrap_or_else(|| "HOST:4800".to_owned());
    writeln!(std::io::stdout(), "ekiden {role} join {address} --token {token}").context("cannot print")
}

/// Comes to a member with an invitation.
async fn join(address: &str, token: &str, joiner: Joiner) -> anyhow::Result<(Papers, Grant)> {
    let request = Request::new()?;
    let (application, fingerprint) =
        Application::invited(token, joiner, &request).context("the token is no invitation: copy all of it")?;
    let guest = Guest::new(fingerprint)?;
    let asked = async {
        let stream = guest.connect(address).await.map_err(|error| match guest.why(&error) {
            Some(why) => anyhow::anyhow!(why),
            None => error.into(),
        })?;
        let mut link = Link::new(stream);
        link.send(&Greeting::<(), _>::Certify(application)).await?;
        anyhow::Ok(link.receive::<Answer>().await?)
    };
    let answer = timeout(ANSWERED_WITHIN, asked).await.context("it does not answer").flatten();
    let answer = answer.with_context(|| format!("cannot speak with the member at {address}"))?;
    let grant = answer.map_err(|reason| anyhow::anyhow!("{address} gives no certificate: {reason}"))?;
    let papers = request.granted(&grant.certificate, &grant.authorities)?;
    Ok((papers, grant))
}

fn joined(subject: &Subject, next: &str) {
    say(&format!("This is {} of cluster `{}` now. Start it: `{next}`\n", subject.role, subject.cluster));
}

/// Whose data directory it is, if it can be read.
pub(crate) fn known(data_dir: &Path) -> Option<Subject> {
    Some(Papers::load(data_dir).ok()??.subject().clone())
}

/// Loads this server's identity, if it has one, and checks that it matches the configuration.
pub(crate) fn member(data_dir: &Path, cluster: &str, id: u64) -> Result<Option<Identity>, String> {
    let Some(identity) = Identity::load(data_dir).map_err(|it| it.to_string())? else { return Ok(None) };
    let dir = data_dir.display();
    let meant = Subject { cluster: cluster.to_owned(), role: Role::Member(id), since: 0 };
    let Subject { cluster: own, role, .. } = identity.subject();
    if *identity.subject() == meant {
        return Ok(Some(identity));
    }
    Err(format!("{dir} is {role} of cluster `{own}`, and the configuration says {} of `{cluster}`", meant.role))
}
