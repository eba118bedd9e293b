//! Resolves a short app name, such as `web`, within the project of the app file in the current directory.

use super::Verb;
use super::apps::app::App;
use super::apps::data::Data;
use super::apps::delay::Delay;
use super::apps::job::Job;
use super::apps::task::Task;
use super::apps::volume::Volume;
use super::deploying::deployment::Deployment;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Kind;
use crate::manifest::{appfile, file};
use crate::text;
use serde_json::Value;

/// Returns the command with its app ID resolved. The ID is unchanged if it starts with `/`, if something has exactly
/// that ID, or if the project has no such app.
pub(crate) async fn resolve(mut verb: Verb, session: &Session<'_>) -> Verb {
    let takes_groups = matches!(
        verb,
        Verb::Status(_)
            | Verb::Logs(_)
            | Verb::Top(_)
            | Verb::Events(_)
            | Verb::Open(_)
            | Verb::Lock(_)
            | Verb::Unlock(_)
            | Verb::Locks(_)
            | Verb::Volume(_)
            | Verb::Rollback(_)
            | Verb::App(App::Rollback(_))
    );
    if let Some(id) = app_id(&mut verb).filter(|it| !it.starts_with('/'))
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
    verb
}

/// Returns the command's app argument, if it has one.
fn app_id(verb: &mut Verb) -> Option<&mut String> {
    match verb {
        Verb::Status(it) => it.id.as_mut(),
        Verb::Logs(it) => it.id.as_mut(),
        Verb::Top(it) => it.id.as_mut(),
        Verb::Events(it) => it.id.as_mut(),
        Verb::Open(it) => it.id.as_mut(),
        Verb::Queue(it) => it.app.as_mut(),
        Verb::Deployment(Deployment::List(it)) => it.app.as_mut(),
        Verb::Locks(it) => it.id.as_mut(),
        Verb::Task(Task::List(it)) => it.app.as_mut(),
        Verb::Exec(it) => Some(&mut it.id),
        Verb::Run(it) => Some(&mut it.id),
        Verb::Explain(it) => Some(&mut it.id),
        Verb::Lock(it) => Some(&mut it.id),
        Verb::Unlock(it) => Some(&mut it.id),
        Verb::Rollback(it) | Verb::App(App::Rollback(it)) => Some(&mut it.id),
        Verb::Job(Job::Show(it)) => Some(&mut it.id),
        Verb::Pin(it) => Some(&mut it.id),
        Verb::Unpin(it) => Some(&mut it.id),
        Verb::Delay(Delay::Reset(it)) => Some(&mut it.id),
        Verb::App(App::Restart(it)) => Some(&mut it.id),
        Verb::App(App::Kill(it)) => Some(&mut it.id),
        Verb::App(App::Start(it)) => Some(&mut it.id),
        Verb::App(App::Stop(it)) => Some(&mut it.id),
        Verb::App(App::Update(it)) => Some(&mut it.id),
        Verb::App(App::Versions(it)) => Some(&mut it.id),
        Verb::App(App::Show(it)) => Some(&mut it.id),
        Verb::App(App::Scale(it)) => Some(&mut it.id),
        Verb::App(App::Remove(it)) => Some(&mut it.id),
        Verb::Data(Data::Snapshot(it)) => Some(&mut it.app),
        Verb::Data(Data::Import(it)) => Some(&mut it.options.app),
        Verb::Data(Data::Reset(it)) => Some(&mut it.options.app),
        Verb::Data(Data::Clear(it)) => Some(&mut it.options.app),
        Verb::Data(Data::Cancel(it)) => Some(&mut it.app),
        Verb::Volume(Volume::List(it)) => it.app.as_mut(),
        _ => None,
    }
}

/// Returns the local app file's project, with a leading slash.
fn project(session: &Session<'_>) -> Option<String> {
    let text = std::fs::read_to_string(session.path(&file::own(session).ok()?)).ok()?;
    let project = appfile::project_of(text.trim_start_matches('\u{feff}'), None)?;
    Some(text::app_id(&project)).filter(|it| it != "/")
}

/// Returns whether the caller can see something with this ID. Returns `None` on other errors, which the command then
/// reports itself.
async fn exists(session: &Session<'_>, collection: &str, id: &str) -> Option<bool> {
    match session.ask::<Value>(Request::get(format!("{collection}{}", text::percent(id)))).await {
        Ok(_) => Some(true),
        Err(err) => matches!(err.kind, Kind::NotFound | Kind::Denied).then_some(false),
    }
}
