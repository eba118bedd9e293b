//! The client commands, one per file.

pub(crate) mod admin;
pub(crate) mod apps;
pub(crate) mod auth;
mod change;
pub(crate) mod delivery;
pub(crate) mod deploying;
mod history;
pub(crate) mod inspect;
pub(crate) mod misc;
mod short_names;

use crate::client::session::Session;
use crate::error::Result;
use admin::{breaker, leader, member, migrate, node, orphan, rebalance, snapshot};
use apps::{app, data, delay, group, job, pod, policy, queue, run, secret, task, volume};
use auth::{audit, context, login, logout, token, whoami};
use delivery::{env, flow, perf, preview, promote, release};
use deploying::{convert, deploy, deployment, init, lock, locks, pin, plan, rollback, unlock, unpin, validate};
use inspect::{doctor, events, exec, explain, logs, open, runbook, status, top};
use misc::{completions, debug, man, marathon, schema, topic, version};

/// A client command and its arguments.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum CliCommand {
    /// Show cluster or app status
    Status(status::Status),
    /// Show what a deploy would change
    Plan(plan::Plan),
    /// Create or update apps from app files
    Deploy(deploy::Deploy),
    /// Roll an app back to an earlier version
    Rollback(rollback::Rollback),
    /// Pin an app to its current definition
    Pin(pin::Pin),
    /// Allow changes to a pinned app again
    Unpin(unpin::Unpin),
    /// Lock an app, pod or group against changes by other users
    Lock(lock::Lock),
    /// Release a lock
    Unlock(unlock::Unlock),
    /// List locks and pins
    Locks(locks::Locks),
    /// Create an app file or a project from a template
    Init(init::Init),
    /// Validate app files without a cluster
    Validate(validate::Validate),
    /// Convert between app files and Marathon definitions
    Convert(convert::Convert),
    /// Migrate apps and pods from Marathon
    Migrate(migrate::Migrate),
    /// List, scale, restart and remove apps
    #[command(subcommand)]
    App(app::App),
    /// Manage groups of apps
    #[command(subcommand)]
    Group(group::Group),
    /// Manage pods, whose containers run together
    #[command(subcommand)]
    Pod(pod::Pod),
    /// Watch, pause and cancel deployments
    #[command(subcommand)]
    Deployment(deployment::Deployment),
    /// List, inspect and kill tasks, the instances of apps
    #[command(subcommand)]
    Task(task::Task),
    /// List, cordon and drain nodes
    #[command(subcommand)]
    Node(node::Node),
    /// Move instances to better nodes, such as a newly added one
    Rebalance(rebalance::Rebalance),
    /// List and remove control plane servers
    #[command(subcommand)]
    Member(member::Member),
    /// Manage orphaned containers
    #[command(subcommand)]
    Orphan(orphan::Orphan),
    /// Explain why something is waiting or failing
    Explain(explain::Explain),
    /// Show what is waiting to launch, and why
    #[command(visible_alias = "waiting")]
    Queue(queue::Queue),
    /// Manage the launch backoff after failures
    #[command(subcommand)]
    Delay(delay::Delay),
    /// Print container logs
    #[command(visible_alias = "log")]
    Logs(logs::Logs),
    /// Run a command in a container
    Exec(exec::Exec),
    /// Run a job now, or a one-off command with an app's configuration
    Run(run::Run),
    /// List and inspect jobs
    #[command(subcommand)]
    Job(job::Job),
    /// Show resource usage by app, instance or node
    Top(top::Top),
    /// Print the runbook for an alert
    Runbook(runbook::Runbook),
    /// Open a page of the web UI
    Open(open::Open),
    /// Stream cluster events
    Events(events::Events),
    /// Check cluster health and suggest fixes
    Doctor(doctor::Doctor),
    /// Inspect or override the node-loss circuit breaker
    #[command(subcommand)]
    Breaker(breaker::Breaker),
    /// Show or change the leader
    #[command(subcommand)]
    Leader(leader::Leader),
    /// Show why launches are waiting, as in the DC/OS CLI
    #[command(subcommand, hide = true)]
    Debug(debug::Debug),
    /// Run a command with the DC/OS CLI's `marathon` prefix
    #[command(subcommand, hide = true)]
    Marathon(marathon::Marathon),
    /// Create and import snapshots of app data
    #[command(subcommand)]
    Data(data::Data),
    /// List, restore and remove persistent volumes
    #[command(subcommand)]
    Volume(volume::Volume),
    /// Create and promote releases
    #[command(subcommand)]
    Release(release::Release),
    /// Promote a release to an environment
    Promote(promote::Promote),
    /// Show delivery metrics, such as the lead time of changes
    Flow(flow::Flow),
    /// Manage preview environments
    #[command(subcommand)]
    Preview(preview::Preview),
    /// Manage environments: groups that are created and removed as a unit
    #[command(subcommand)]
    Env(env::Env),
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(token::Token),
    /// Show the audit log
    Audit(audit::Audit),
    /// Manage secrets
    #[command(subcommand)]
    Secret(secret::Secret),
    /// Save and inspect snapshots of the cluster state
    #[command(subcommand)]
    Snapshot(snapshot::Snapshot),
    /// Manage the permissions and quotas of groups
    #[command(subcommand)]
    Policy(policy::Policy),
    /// Log in with OIDC single sign-on
    Login(login::Login),
    /// Log out of this session or all sessions
    Logout(logout::Logout),
    /// Show your identity and permissions
    Whoami(whoami::Whoami),
    /// Switch between clusters
    #[command(subcommand)]
    Context(context::Context),
    /// Detect performance regressions between builds
    #[command(subcommand)]
    Perf(perf::Perf),
    /// Print the JSON Schema of app files, for editors
    Schema(schema::Schema),
    /// Print a shell completion script
    Completions(completions::Completions),
    /// Print the man page of a command
    Man(man::Man),
    /// Print the client and server versions
    Version(version::Version),
    /// List the exit codes
    #[command(hide = true, about = topic::exit_codes(), long_about = None)]
    ExitCodes(topic::Topic),
    /// List the keys of an app file
    #[command(hide = true, about = topic::app_file(), long_about = None)]
    AppFile(topic::Topic),
}

impl CliCommand {
    /// Returns whether the command handles interruption itself.
    pub(crate) const fn handles_interruption(&self) -> bool {
        matches!(self, Self::Perf(_))
    }
}

/// Runs a command.
pub(crate) async fn run(command: &CliCommand, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
    match &short_names::resolve(command.clone(), session).await {
        CliCommand::Status(it) => it.run(session).await,
        CliCommand::Audit(it) => it.run(session).await,
        CliCommand::Deploy(it) => it.run(session).await,
        CliCommand::Rollback(it) => it.run(session).await,
        CliCommand::Plan(it) => it.run(session).await,
        CliCommand::Pin(it) => it.run(session).await,
        CliCommand::Unpin(it) => it.run(session).await,
        CliCommand::Lock(it) => it.run(session).await,
        CliCommand::Unlock(it) => it.run(session).await,
        CliCommand::Locks(it) => it.run(session).await,
        CliCommand::Init(it) => it.run(session),
        CliCommand::Validate(it) => it.run(session),
        CliCommand::Convert(it) => it.run(session),
        CliCommand::Migrate(it) => it.run(session).await,
        CliCommand::App(it) => it.run(session).await,
        CliCommand::Group(it) => it.run(session).await,
        CliCommand::Pod(it) => it.run(session).await,
        CliCommand::Deployment(it) => it.run(session).await,
        CliCommand::Task(it) => it.run(session).await,
        CliCommand::Node(it) => it.run(session).await,
        CliCommand::Rebalance(it) => it.run(session).await,
        CliCommand::Member(it) => it.run(session).await,
        CliCommand::Orphan(it) => it.run(session).await,
        CliCommand::Token(it) => it.run(session).await,
        CliCommand::Secret(it) => it.run(session).await,
        CliCommand::Snapshot(it) => it.run(session).await,
        CliCommand::Policy(it) => it.run(session).await,
        CliCommand::Data(it) => it.run(session).await,
        CliCommand::Volume(it) => it.run(session).await,
        CliCommand::Release(it) => it.run(session).await,
        CliCommand::Promote(it) => it.run(session).await,
        CliCommand::Flow(it) => it.run(session).await,
        CliCommand::Preview(it) => it.run(session).await,
        CliCommand::Env(it) => it.run(session).await,
        CliCommand::Login(_) => login::Login::run(session).await,
        CliCommand::Logout(it) => it.run(session).await,
        CliCommand::Whoami(_) => whoami::Whoami::run(session).await,
        CliCommand::Explain(it) => it.run(session).await,
        CliCommand::Queue(it) => it.run(session).await,
        CliCommand::Delay(it) => it.run(session).await,
        CliCommand::Logs(it) => it.run(session).await,
        CliCommand::Exec(it) => it.run(session).await,
        CliCommand::Run(it) => it.run(session).await,
        CliCommand::Job(it) => it.run(session).await,
        CliCommand::Top(it) => it.run(session).await,
        CliCommand::Runbook(it) => it.run(session),
        CliCommand::Events(it) => it.run(session).await,
        CliCommand::Doctor(it) => it.run(session).await,
        CliCommand::Breaker(it) => it.run(session).await,
        CliCommand::Leader(it) => it.run(session).await,
        CliCommand::Debug(it) => it.run(session).await,
        CliCommand::Marathon(it) => it.run(session).await,
        CliCommand::Context(it) => it.run(session).await,
        CliCommand::Perf(it) => it.run(session).await,
        CliCommand::Schema(_) => schema::Schema::run(session),
        CliCommand::Completions(it) => it.run(program, session),
        CliCommand::Man(it) => it.run(program, session),
        CliCommand::Open(it) => it.run(session).await,
        CliCommand::Version(it) => it.run(session).await,
        CliCommand::ExitCodes(_) => session.data(&topic::exit_codes()),
        CliCommand::AppFile(_) => session.data(&topic::app_file()),
    }
}
