//! Migrations: no instance starts with an image before the release command has succeeded with that image. This holds for
//! the app that has the command, and for apps that were deployed together with it and come from the same build.
//!
//! In the workload, the images of one build have the same name up to a dash.

use super::{Check, SimEvent};
use cluster::{AppSpec, Event, RunOutcome};
use std::collections::{BTreeMap, BTreeSet};

/// Remembers which release jobs each app needs, and which have succeeded.
#[derive(Default)]
pub(super) struct Migrations {
    /// The release job that an app needs for an image, decided when the app first gets that image.
    needed: BTreeMap<(String, String), Option<String>>,
    /// Jobs with the images for which they have succeeded.
    succeeded: BTreeSet<(String, String)>,
}

impl Check for Migrations {
    fn name(&self) -> &'static str {
        "migrations"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        let put = applied.events.iter().filter_map(|it| match it {
            Event::AppPut { version, .. } => Some(&version.spec),
            _ => None,
        });
        let put: Vec<&AppSpec> = put.filter(|it| !it.policy.is_job()).collect();
        for spec in &put {
            let has_command = |it: &&&AppSpec| it.policy.settings.release_line.is_set();
            let owner = put
                .iter()
                .filter(has_command)
                .find(|it| it.run.image == build_of(&spec.run.image) && it.id.group() == spec.id.group());
            let key = (spec.id.to_string(), spec.run.image.clone());
            self.needed.entry(key).or_insert_with(|| owner.map(|it| format!("{}-release", it.id)));
        }
        for event in &applied.events {
            match event {
                Event::RunChanged { app, run }
                    if run.end.as_ref().is_some_and(|it| it.outcome == RunOutcome::Succeeded) =>
                {
                    let ran = run.instance.and_then(|it| taken.before.spec_of(taken.before.instance(it)?));
                    self.succeeded.extend(ran.map(|it| (app.to_string(), it.run.image.clone())));
                }
                Event::InstanceLaunched { instance } => {
                    let Some(spec) = taken.after.spec_of(instance) else { continue };
                    let (app, image) = (instance.app.to_string(), &spec.run.image);
                    if let Some(Some(job)) = self.needed.get(&(app.clone(), image.clone()))
                        && !self.succeeded.contains(&(job.clone(), build_of(image).to_owned()))
                    {
                        return Err(format!("{app} was launched with {image}, for which {job} has not succeeded"));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn build_of(image: &str) -> &str {
    image.split('-').next().unwrap_or(image)
}
