//! Everything there is to do: one verb, one file.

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

/// A verb and its arguments, as typed.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Verb {
    /// How the cluster is at a glance, or one app
    Status(status::Status),
    /// Say what a deploy would do, and change nothing
    Plan(plan::Plan),
    /// Make apps as their files say: create, update, or leave as they are
    Deploy(deploy::Deploy),
    /// Go back to a version from before, and pin the app there
    Rollback(rollback::Rollback),
    /// Keep the definition of an app as it is, whoever deploys
    Pin(pin::Pin),
    /// Let the definition of an app change again
    Unpin(unpin::Unpin),
    /// Keep others from changing an app, a pod or a group
    Lock(lock::Lock),
    /// Let others change it again
    Unlock(unlock::Unlock),
    /// What is locked or pinned, by whom, until when, and why
    Locks(locks::Locks),
    /// Write an app file to begin with, also of a compose file, or a whole folder
    Init(init::Init),
    /// Check app files, without a cluster
    Validate(validate::Validate),
    /// Print apps in short forms, or as Marathon's definitions
    Convert(convert::Convert),
    /// Bring apps and pods over from Marathon
    Migrate(migrate::Migrate),
    /// Apps: list, show, change
    #[command(subcommand)]
    App(app::App),
    /// Groups: the folders of the tree of apps
    #[command(subcommand)]
    Group(group::Group),
    /// Pods: containers that live and die together
    #[command(subcommand)]
    Pod(pod::Pod),
    /// Deployments: list, watch, take back
    #[command(subcommand)]
    Deployment(deployment::Deployment),
    /// Tasks, which are the instances of apps
    #[command(subcommand)]
    Task(task::Task),
    /// Nodes: the machines that run instances
    #[command(subcommand)]
    Node(node::Node),
    /// Move instances to nodes that are better for them, such as an empty one
    Rebalance(rebalance::Rebalance),
    /// Members: the processes of the control plane
    #[command(subcommand)]
    Member(member::Member),
    /// Containers that nobody speaks of any more
    #[command(subcommand)]
    Orphan(orphan::Orphan),
    /// Why something waits, failed or takes nothing new, and what to do
    Explain(explain::Explain),
    /// What waits, since when, and why
    #[command(visible_alias = "waiting")]
    Queue(queue::Queue),
    /// The delay of launches after failures
    #[command(subcommand)]
    Delay(delay::Delay),
    /// Print what containers wrote, also those that are gone
    #[command(visible_alias = "log")]
    Logs(logs::Logs),
    /// Run a command inside of a container, or a shell
    Exec(exec::Exec),
    /// Run a job now, or a command with all that an app has
    Run(run::Run),
    /// Jobs: apps that run to their ends, by a schedule or when deployed
    #[command(subcommand)]
    Job(job::Job),
    /// Show what uses most: apps, instances, nodes
    Top(top::Top),
    /// Print what to do about an alert, also without a cluster
    Runbook(runbook::Runbook),
    /// Open a page of the web UI
    Open(open::Open),
    /// Print what happens, one event a line
    Events(events::Events),
    /// Look at everything that can be wrong, and say what to do about it
    Doctor(doctor::Doctor),
    /// The guard against giving up most nodes at once
    #[command(subcommand)]
    Breaker(breaker::Breaker),
    /// The member that leads the cluster
    #[command(subcommand)]
    Leader(leader::Leader),
    /// Why something waits, in the words of the DC/OS CLI
    #[command(subcommand, hide = true)]
    Debug(debug::Debug),
    /// The same verbs, behind the word that the DC/OS CLI has before them
    #[command(subcommand, hide = true)]
    Marathon(marathon::Marathon),
    /// Data of apps: taken, kept, and given to others
    #[command(subcommand)]
    Data(data::Data),
    /// List, restore and remove persistent volumes
    #[command(subcommand)]
    Volume(volume::Volume),
    /// Releases: what builds have made, under names
    #[command(subcommand)]
    Release(release::Release),
    /// Bring a release to an environment
    Promote(promote::Promote),
    /// Say how long changes take until customers have them, and where that time goes
    Flow(flow::Flow),
    /// Previews: what a pull request changes, beside what it does not change
    #[command(subcommand)]
    Preview(preview::Preview),
    /// Environments: groups that go as a whole
    #[command(subcommand)]
    Env(env::Env),
    /// Tokens, by which users are known: make, list, revoke
    #[command(subcommand)]
    Token(token::Token),
    /// Who changed something, or was not let
    Audit(audit::Audit),
    /// Secrets of apps: set, list, remove; nobody reads them back
    #[command(subcommand)]
    Secret(secret::Secret),
    /// Snapshots: all that the cluster knows, in a file to restore it from
    #[command(subcommand)]
    Snapshot(snapshot::Snapshot),
    /// What apps of a group may ask for, and how much they may take
    #[command(subcommand)]
    Policy(policy::Policy),
    /// Log in by your company's identity provider
    Login(login::Login),
    /// End your login, here or everywhere
    Logout(logout::Logout),
    /// Who you are to the cluster, and what you may do there
    Whoami(whoami::Whoami),
    /// Clusters by name: add, choose, forget
    #[command(subcommand)]
    Context(context::Context),
    /// Whether a build got slower than the one before, without a cluster
    #[command(subcommand)]
    Perf(perf::Perf),
    /// Print the JSON Schema of app files, for editors
    Schema(schema::Schema),
    /// Print a script that completes verbs, options and names in a shell
    Completions(completions::Completions),
    /// Print the manual page of a verb
    Man(man::Man),
    /// Print the version of this program, and of the cluster if it answers
    Version(version::Version),
    /// What each exit code means
    #[command(hide = true, about = topic::exit_codes(), long_about = None)]
    ExitCodes(topic::Topic),
    /// What can stand in an app file
    #[command(hide = true, about = topic::app_file(), long_about = None)]
    AppFile(topic::Topic),
}

impl Verb {
    /// Whether it has something to say itself when the user interrupts it.
    pub(crate) const fn minds_interruption(&self) -> bool {
        matches!(self, Self::Perf(_))
    }
}

/// Does it.
pub(crate) async fn run(verb: &Verb, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
    match &short_names::resolve(verb.clone(), session).await {
        Verb::Status(it) => it.run(session).await,
        Verb::Audit(it) => it.run(session).await,
        Verb::Deploy(it) => it.run(session).await,
        Verb::Rollback(it) => it.run(session).await,
        Verb::Plan(it) => it.run(session).await,
        Verb::Pin(it) => it.run(session).await,
        Verb::Unpin(it) => it.run(session).await,
        Verb::Lock(it) => it.run(session).await,
        Verb::Unlock(it) => it.run(session).await,
        Verb::Locks(it) => it.run(session).await,
        Verb::Init(it) => it.run(session),
        Verb::Validate(it) => it.run(session),
        Verb::Convert(it) => it.run(session),
        Verb::Migrate(it) => it.run(session).await,
        Verb::App(it) => it.run(session).await,
        Verb::Group(it) => it.run(session).await,
        Verb::Pod(it) => it.run(session).await,
        Verb::Deployment(it) => it.run(session).await,
        Verb::Task(it) => it.run(session).await,
        Verb::Node(it) => it.run(session).await,
        Verb::Rebalance(it) => it.run(session).await,
        Verb::Member(it) => it.run(session).await,
        Verb::Orphan(it) => it.run(session).await,
        Verb::Token(it) => it.run(session).await,
        Verb::Secret(it) => it.run(session).await,
        Verb::Snapshot(it) => it.run(session).await,
        Verb::Policy(it) => it.run(session).await,
        Verb::Data(it) => it.run(session).await,
        Verb::Volume(it) => it.run(session).await,
        Verb::Release(it) => it.run(session).await,
        Verb::Promote(it) => it.run(session).await,
        Verb::Flow(it) => it.run(session).await,
        Verb::Preview(it) => it.run(session).await,
        Verb::Env(it) => it.run(session).await,
        Verb::Login(_) => login::Login::run(session).await,
        Verb::Logout(it) => it.run(session).await,
        Verb::Whoami(_) => whoami::Whoami::run(session).await,
        Verb::Explain(it) => it.run(session).await,
        Verb::Queue(it) => it.run(session).await,
        Verb::Delay(it) => it.run(session).await,
        Verb::Logs(it) => it.run(session).await,
        Verb::Exec(it) => it.run(session).await,
        Verb::Run(it) => it.run(session).await,
        Verb::Job(it) => it.run(session).await,
        Verb::Top(it) => it.run(session).await,
        Verb::Runbook(it) => it.run(session),
        Verb::Events(it) => it.run(session).await,
        Verb::Doctor(it) => it.run(session).await,
        Verb::Breaker(it) => it.run(session).await,
        Verb::Leader(it) => it.run(session).await,
        Verb::Debug(it) => it.run(session).await,
        Verb::Marathon(it) => it.run(session).await,
        Verb::Context(it) => it.run(session).await,
        Verb::Perf(it) => it.run(session).await,
        Verb::Schema(_) => schema::Schema::run(session),
        Verb::Completions(it) => it.run(program, session),
        Verb::Man(it) => it.run(program, session),
        Verb::Open(it) => it.run(session).await,
        Verb::Version(it) => it.run(session).await,
        Verb::ExitCodes(_) => session.data(&topic::exit_codes()),
        Verb::AppFile(_) => session.data(&topic::app_file()),
    }
}
