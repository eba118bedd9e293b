//! Cluster bootstrap and joining: `ekiden server init`, `join-token`, `join` and `ekiden agent join`.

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

/// Timeout for a join request.
const ANSWERED_WITHIN: Duration = Duration::from_secs(15);

/// The subcommands of `ekiden server`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ServerVerb {
    /// Bootstrap a cluster: create its CA and the first server's certificate
    Init(InitArgs),
    /// Create a join token for a server or agent and print the join command
    Invite(InviteArgs),
    /// Join a cluster as a server, using a join token
    Join(ServerJoinArgs),
    /// Print the cluster's CA certificate and fingerprint, or rotate the CA
    Ca(CaArgs),
    /// Create a new encryption key for secrets
    Rekey(RekeyArgs),
    /// Recover from quorum loss with this server as the only voter
    Recover(RecoverArgs),
    /// Restore a cluster from a snapshot after losing all servers
    Restore(RestoreArgs),
}

/// The subcommands of `ekiden agent`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum AgentVerb {
    /// Join a cluster as an agent, using a join token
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
    /// The address at which the new host reaches this server [default: the server's advertised address]
    #[arg(long, value_name = "HOST:PORT", global = true)]
    address: Option<String>,
    /// Token lifetime
    #[arg(long = "for", default_value = "1h", value_parser = ctl::parse_duration, value_name = "TIME", global = true)]
    good_for: Duration,
    #[command(subcommand)]
    who: Who,
}

#[derive(Clone, Copy, Debug, clap::Subcommand)]
enum Who {
    /// Create a join token for a server
    Member {
        /// The new server's `id` in the configured list of initial servers [default: the next ID]
        #[arg(long, value_name = "N")]
        id: Option<u64>,
    },
    /// Create a join token for an agent
    Agent {
        /// Rejoin an existing node; its ID is in the `id` file in its data directory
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
    /// A server's RPC address, as host:port
    address: String,
    /// The token from `ekiden server join-token`
    #[arg(long, env = "EKIDEN_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    dir: ServerDir,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RecoverArgs {
    #[command(flatten)]
    dir: ServerDir,
    /// Perform the recovery instead of only showing what may be lost
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct AgentJoinArgs {
    /// A server's RPC address, as host:port
    address: String,
    /// The token from `ekiden server join-token`
    #[arg(long, env = "EKIDEN_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    dir: AgentDir,
}

fn number(typed: &str) -> Result<u64, String> {
    u64::from_str_radix(typed, 16)
        .map_err(|_| format!("`{typed}` is not a node ID; expected a hex value such as 0123456789abcdef"))
}

/// Runs a subcommand of `ekiden server`.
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

/// Runs a subcommand of `ekiden agent`.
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
    ensure!(id > 0, "the server ID must be at least 1");
    ensure!((1..=63).contains(&cluster.len()), "the cluster name must be 1 to 63 characters long");
    nobody_yet(&data_dir)?;
    ensure!(
        Authority::load(&data_dir)?.is_none(),
        "{} already contains a CA but no certificate; move it away to create a new cluster",
        data_dir.join(identity::FOLDER).display()
    );
    let subject = Subject { cluster, role: Role::Member(id), since: 0 };
    found(&data_dir, &subject)?;
    joined(&subject, &args.dir.start_command());
    say("Then add servers and agents: `ekiden server join-token member`, `ekiden server join-token agent`\n");
    Ok(())
}

/// Makes a stopped server the only voter. Without `--yes`, only reports what would be lost.
fn recover(RecoverArgs { dir, yes }: &RecoverArgs) -> anyhow::Result<()> {
    let data_dir = &dir.path()?;
    let dir = data_dir.display();
    let Some(Subject { cluster, role: Role::Member(id), .. }) = known(data_dir) else {
        bail!("{dir} is not a server's data directory");
    };
    let remains = Remains::read(data_dir, &cluster, id).with_context(|| format!("cannot recover from {dir}"))?;
    let (last, state) = (remains.last(), remains.state());
    ensure!(last.index > 0, "{dir} contains no Raft log");
    let others: Vec<String> = remains.others().iter().map(u64::to_string).collect();
    ensure!(!others.is_empty(), "server {id} is already the only server in its cluster; start it normally");
    say(&format!(
        "Server {id} of cluster `{cluster}` has the log up to term {}, entry {}, written at {}, with {} instances.\n\
         Writes acknowledged after that will be lost. If another server's data directory survives, run this command \
         there too and recover the one with the highest term, then the highest entry.\n\
         Servers {} will be removed from the cluster. They must be stopped now, and will be rejected if they come \
         back.\n",
        last.term,
        last.index,
        wire::time::print(remains.time()),
        state.n_instances(),
        others.join(", "),
    ));
    if !yes {
        let dir = crate::leftovers::shell_word(&data_dir.to_string_lossy());
        say(&format!("Nothing has been changed. To recover, run `ekiden server recover --data-dir {dir} --yes`\n"));
        return Ok(());
    }
    remains.go_on_alone().with_context(|| format!("cannot write to {dir}"))?;
    say(&format!(
        "Server {id} is now the only server. Start it, then add others with `ekiden server join-token member`\n"
    ));
    Ok(())
}

/// Adds a new key for encrypting future secret values.
fn rekey(data_dir: &Path) -> anyhow::Result<()> {
    let keys = Keyring::load(data_dir)?;
    let mut keys = keys.with_context(|| {
        let dir = data_dir.display();
        format!("no secret keys found in {dir}; run this command on a server, with its data directory")
    })?;
    keys.add(SystemTime::now())?;
    keys.store(data_dir)?;
    say("The servers will share the new key and start encrypting with it in one hour. After that, set each \
             secret again.\n");
    Ok(())
}

/// Fails if the directory already has credentials, so that they are never overwritten.
fn nobody_yet(data_dir: &Path) -> anyhow::Result<()> {
    let Some(papers) = Papers::load(data_dir)? else { return Ok(()) };
    let Subject { cluster, role, .. } = papers.subject();
    bail!(
        "{} already belongs to {role} of cluster `{cluster}`; start it, or empty the directory if it was removed \
         from the cluster",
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
        say("This server has not been started yet. Start it, then run this on the new host with this server's \
             address:\n");
    } else {
        say("Run this on the new host. The token can be used once:\n");
    }
    if let Who::Agent { node_id: Some(_) } = args.who {
        say("Then restart its agent. All earlier certificates of this node will be rejected.\n");
    }
    let address = known.unwrap_or_else(|| "HOST:4800".to_owned());
    writeln!(std::io::stdout(), "ekiden {role} join {address} --token {token}").context("cannot write to stdout")
}

/// Exchanges a join token for credentials at the server at `address`.
async fn join(address: &str, token: &str, joiner: Joiner) -> anyhow::Result<(Papers, Grant)> {
    let request = Request::new()?;
    let (application, fingerprint) =
        Application::invited(token, joiner, &request).context("invalid join token; check that you copied all of it")?;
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
    let answer = timeout(ANSWERED_WITHIN, asked).await.context("timed out").flatten();
    let answer = answer.with_context(|| format!("cannot reach the server at {address}"))?;
    let grant = answer.map_err(|reason| anyhow::anyhow!("{address} did not issue a certificate: {reason}"))?;
    let papers = request.granted(&grant.certificate, &grant.authorities)?;
    Ok((papers, grant))
}

fn joined(subject: &Subject, next: &str) {
    say(&format!("This host is now {} of cluster `{}`. Start it with `{next}`\n", subject.role, subject.cluster));
}

/// Returns the subject of the directory's certificate, if it is readable.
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
    Err(format!(
        "{dir} belongs to {role} of cluster `{own}`, but the configuration specifies {} of `{cluster}`",
        meant.role
    ))
}
