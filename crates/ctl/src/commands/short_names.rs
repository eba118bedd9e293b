//! Resolves a short app name, such as `web`, within the project of the app file in the current directory.

use super::CliCommand;
use super::admin::cluster::Cluster;
use super::apps::app::App;
use super::apps::data::Data;
use super::apps::job::Job;
use super::apps::route::Route;
use super::apps::task::Task;
use super::apps::volume::Volume;
use super::deploying::deployment::Deployment;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Kind;
use crate::manifest::file;
use crate::text;
use serde_json::Value;

/// Returns the command with its app ID resolved. The ID is unchanged if it starts with `/`, if something has exactly
/// that ID, or if the project has no such app.
pub(crate) async fn resolve(mut command: CliCommand, session: &Session<'_>) -> CliCommand {
    let takes_groups = matches!(
        command,
        CliCommand::Status(_)
            | CliCommand::Logs(_)
            | CliCommand::Top(_)
            | CliCommand::Recommend(_)
            | CliCommand::Cluster(Cluster::Events(_))
            | CliCommand::Open(_)
            | CliCommand::Lock(_)
            | CliCommand::Unlock(_)
            | CliCommand::Locks(_)
            | CliCommand::Volume(_)
            | CliCommand::Route(_)
            | CliCommand::Rollback(_)
            | CliCommand::App(App::Rollback(_))
    );
    if let Some(id) = app_id(&mut command).filter(|it| !it.starts_with('/'))
        && let Some(project) = project(session)
    {
        let (exact, within) = (text::app_id(id), format!("{project}{}", text::app_id(id)));
        if exists(session, "/v3/apps", &within).await == Some(true)
            && exists(session, "/v3/apps", &exact).await == Some(false)
            && (!takes_groups || exists(session, "/v2/groups", &exact).await == Some(false))
        {
            *id = within;
        }
    }
    command
}

/// Returns the command's app argument, if it has one.
fn app_id(command: &mut CliCommand) -> Option<&mut String> {
    match command {
        CliCommand::Status(it) => it.id.as_mut(),
        CliCommand::Logs(it) => it.id.as_mut(),
        CliCommand::Top(it) => it.id.as_mut(),
        CliCommand::Recommend(it) => it.id.as_mut(),
        CliCommand::Cluster(Cluster::Events(it)) => it.id.as_mut(),
        CliCommand::Open(it) => it.id.as_mut(),
        CliCommand::Queue(it) => it.app.as_mut(),
        CliCommand::Operation(super::inspect::operation::Operation::List { app, .. }) => app.as_mut(),
        CliCommand::Deployment(Deployment::List(it)) => it.app.as_mut(),
        CliCommand::Locks(it) => it.id.as_mut(),
        CliCommand::Task(Task::List(it)) => it.app.as_mut(),
        CliCommand::Service(it) => it.id_mut(),
        CliCommand::Exec(it) => Some(&mut it.id),
        CliCommand::PortForward(it) => Some(&mut it.id),
        CliCommand::Cp(it) => it.id_mut(),
        CliCommand::Run(it) => Some(&mut it.id),
        CliCommand::Explain(it) => Some(&mut it.id),
        CliCommand::Lock(it) => Some(&mut it.id),
        CliCommand::Unlock(it) => Some(&mut it.id),
        CliCommand::Rollback(it) | CliCommand::App(App::Rollback(it)) => Some(&mut it.id),
        CliCommand::Job(Job::Show(it)) => Some(&mut it.id),
        CliCommand::Pin(it) => Some(&mut it.id),
        CliCommand::Unpin(it) => Some(&mut it.id),
        CliCommand::App(App::ResetBackoff(it)) => Some(&mut it.id),
        CliCommand::App(App::Restart(it)) => Some(&mut it.id),
        CliCommand::App(App::Maintenance(it)) => Some(it.id_mut()),
        CliCommand::App(App::Kill(it)) => Some(&mut it.id),
        CliCommand::App(App::Start(it)) => Some(&mut it.id),
        CliCommand::App(App::Stop(it)) => Some(&mut it.id),
        CliCommand::App(App::Update(it)) => Some(&mut it.id),
        CliCommand::App(App::Versions(it)) => Some(&mut it.id),
        CliCommand::App(App::Show(it)) => Some(&mut it.id),
        CliCommand::App(App::Scale(it)) => Some(&mut it.id),
        CliCommand::App(App::Remove(it)) => Some(&mut it.id),
        CliCommand::Data(Data::Snapshot(it)) => Some(&mut it.app),
        CliCommand::Data(Data::Import(it)) => Some(&mut it.options.app),
        CliCommand::Data(Data::Reset(it)) => Some(&mut it.options.app),
        CliCommand::Data(Data::Clear(it)) => Some(&mut it.options.app),
        CliCommand::Data(Data::Cancel(it)) => Some(&mut it.app),
        CliCommand::Route(Route::List(it)) => it.app.as_mut(),
        CliCommand::Volume(Volume::List(it)) => it.app.as_mut(),
        _ => None,
    }
}

/// Returns the project of the app file in the current directory, or else its only app.
pub(crate) fn local_scope(session: &Session<'_>) -> Option<String> {
    project(session).or_else(|| {
        let text = file::read_file(session, &file::default_app_file(session).ok()?).ok()?;
        let (apps, _) = appfile::read(&text, &appfile::Overrides::default());
        match file::own_apps(&apps)[..] {
            [only] => Some(only.id.clone()),
            _ => None,
        }
    })
}

/// Returns the local app file's project, with a leading slash.
fn project(session: &Session<'_>) -> Option<String> {
    let text = std::fs::read_to_string(session.path(&file::default_app_file(session).ok()?)).ok()?;
    let project = appfile::project_of(text.trim_start_matches('\u{feff}'), None)?;
    Some(text::app_id(&project)).filter(|it| it != "/")
}

/// Returns whether the caller can see something with this ID. Returns `None` on other errors, which the command then
/// reports itself.
async fn exists(session: &Session<'_>, collection: &str, id: &str) -> Option<bool> {
    match session.request::<Value>(Request::get(format!("{collection}{}", text::percent(id)))).await {
        Ok(_) => Some(true),
        Err(err) => matches!(err.kind, Kind::NotFound | Kind::Denied).then_some(false),
    }
}
