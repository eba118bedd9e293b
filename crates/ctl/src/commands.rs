//! The client commands, one per file.

pub(crate) mod admin;
mod aliases;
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
use admin::{cluster, node, notification, server};
use apps::{app, cert, config, data, group, image, job, pod, queue, route, run, secret, service, task, volume};
use auth::context;
use delivery::{env, perf, preview, release};
use deploying::{
    apply, build, convert, deploy, deployment, drift, init, lock, locks, pin, plan, rollback, unlock, unpin, validate,
};
use inspect::{cost, cp, exec, explain, logs, open, port_forward, problem, recommend, status, top};
use misc::{completions, debug, man, marathon, schema, topic, version};

/// A client command and its arguments.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum CliCommand {
    /// Show cluster or app status
    Status(status::Status),
    /// Show what a deploy or an apply would change
    Plan(plan::Plan),
    /// Create or update apps from app files
    Deploy(deploy::Deploy),
    /// Apply a directory of app files, policies and secrets
    Apply(apply::Apply),
    /// List what was changed by hand since a directory was applied
    Drift(drift::Drift),
    /// Build the images of an app file, without deploying
    Build(build::Build),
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
    /// Create the app file and Dockerfile of a project
    Init(init::Init),
    /// Validate app files without a cluster
    Validate(validate::Validate),
    /// Convert between app files and Marathon definitions
    Convert(convert::Convert),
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
    /// List, watch and cancel deploys, imports, backups and other long changes
    #[command(subcommand)]
    Operation(inspect::operation::Operation),
    /// List, inspect and kill tasks, the instances of apps
    #[command(subcommand)]
    Task(task::Task),
    /// List, add, drain and retire nodes
    #[command(subcommand)]
    Node(node::Node),
    /// Create and upgrade a cluster, check its health, take backups
    #[command(subcommand)]
    Cluster(cluster::Cluster),
    /// Log in; manage tokens and policies; show the audit log
    #[command(subcommand)]
    Auth(auth::Auth),
    /// Same as `ekiden server list` and `ekiden server remove`
    // The binary defines `server` itself, because that command also runs the daemon.
    #[command(subcommand, name = "member", hide = true)]
    Server(server::ServerAdmin),
    /// Explain why something is waiting or failing
    Explain(explain::Explain),
    /// List and mute problems
    #[command(subcommand)]
    Problem(problem::Problem),
    /// Show what is waiting to launch, and why
    #[command(visible_alias = "waiting")]
    Queue(queue::Queue),
    /// Print container logs
    #[command(visible_alias = "log")]
    Logs(logs::Logs),
    /// Run a command in a container
    Exec(exec::Exec),
    /// Forward local ports to a database or an app
    PortForward(port_forward::PortForward),
    /// Copy files to or from a container
    Cp(cp::Cp),
    /// Run a job now, or a one-off command with an app's configuration
    Run(run::Run),
    /// List and inspect jobs
    #[command(subcommand)]
    Job(job::Job),
    /// Show resource usage by app, instance or node
    Top(top::Top),
    /// Recommend CPU and memory for apps from their usage
    Recommend(recommend::Recommend),
    /// Show which nodes the cluster does not need, and drain them
    Consolidate(node::consolidate::Consolidate),
    /// Show what apps and idle capacity cost
    Cost(cost::Cost),
    /// Open a page of the web UI
    Open(open::Open),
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
    /// List the images that were uploaded to the cluster
    #[command(subcommand)]
    Image(image::Image),
    /// Create and promote releases
    #[command(subcommand)]
    Release(release::Release),
    /// Manage preview environments
    #[command(subcommand)]
    Preview(preview::Preview),
    /// Manage environments: groups that are created and removed as a unit
    #[command(subcommand)]
    Env(env::Env),
    /// List and renew the certificates of routes
    #[command(subcommand)]
    Cert(cert::Cert),
    /// List, test and remove notification channels
    #[command(subcommand)]
    Notification(notification::Notification),
    /// List the public addresses of apps, and the gateways
    #[command(subcommand)]
    Route(route::Route),
    /// Set the variables and secrets of apps
    Config(config::Config),
    /// Manage secrets
    #[command(subcommand)]
    Secret(secret::Secret),
    /// Manage the databases and caches that apps use
    #[command(subcommand)]
    Service(service::Service),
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
    /// List the options that all commands accept
    #[command(hide = true, about = topic::global_options(), long_about = None)]
    GlobalOptions(topic::Topic),
    /// A hidden name of a command that belongs to a group
    #[command(flatten)]
    Alias(aliases::Alias),
}

impl CliCommand {
    /// Replaces a hidden top-level name with the command that it stands for.
    #[must_use]
    pub fn canonical(self) -> Self {
        match self {
            Self::Alias(it) => it.into(),
            command => command,
        }
    }

    /// Returns whether the command handles interruption itself.
    pub(crate) const fn handles_interruption(&self) -> bool {
        matches!(self, Self::Perf(_))
    }
}

/// Runs a command.
pub(crate) async fn run(command: &CliCommand, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
    match &short_names::resolve(command.clone().canonical(), session).await {
        CliCommand::Status(it) => it.run(session).await,
        CliCommand::Deploy(it) => it.run(session).await,
        CliCommand::Apply(it) => it.run(session).await,
        CliCommand::Drift(it) => it.run(session).await,
        CliCommand::Build(it) => it.run(session).await,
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
        CliCommand::App(it) => it.run(session).await,
        CliCommand::Group(it) => it.run(session).await,
        CliCommand::Pod(it) => it.run(session).await,
        CliCommand::Deployment(it) => it.run(session).await,
        CliCommand::Operation(operation) => operation.run(session).await,
        CliCommand::Task(it) => it.run(session).await,
        CliCommand::Node(it) => it.run(session).await,
        CliCommand::Cluster(it) => it.run(session).await,
        CliCommand::Auth(it) => it.run(session).await,
        CliCommand::Server(it) => it.run(session).await,
        CliCommand::Notification(command) => command.run(session).await,
        CliCommand::Cert(it) => it.run(session).await,
        CliCommand::Route(it) => it.run(session).await,
        CliCommand::Config(it) => it.run(session).await,
        CliCommand::Secret(it) => it.run(session).await,
        CliCommand::Service(it) => it.run(session).await,
        CliCommand::Data(it) => it.run(session).await,
        CliCommand::Volume(it) => it.run(session).await,
        CliCommand::Image(it) => it.run(session).await,
        CliCommand::Release(it) => it.run(session).await,
        CliCommand::Preview(it) => it.run(session).await,
        CliCommand::Env(it) => it.run(session).await,
        CliCommand::Explain(it) => it.run(session).await,
        CliCommand::Problem(command) => command.run(session).await,
        CliCommand::Queue(it) => it.run(session).await,
        CliCommand::Logs(it) => it.run(session).await,
        CliCommand::Exec(it) => it.run(session).await,
        CliCommand::PortForward(it) => it.run(session).await,
        CliCommand::Cp(it) => it.run(session).await,
        CliCommand::Run(it) => it.run(session).await,
        CliCommand::Job(it) => it.run(session).await,
        CliCommand::Cost(it) => it.run(session).await,
        CliCommand::Top(it) => it.run(session).await,
        CliCommand::Recommend(it) => it.run(session).await,
        CliCommand::Consolidate(it) => it.run(session).await,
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
        CliCommand::GlobalOptions(_) => session.data(&topic::global_options()),
        CliCommand::Alias(_) => unreachable!("`canonical` replaces aliases"),
    }
}
