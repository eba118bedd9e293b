//! Keeps a service from starting on its data with an older template, or with an image that sorts text differently.
//!
//! Only some image names indicate the sort order. Otherwise PostgreSQL's template checks it before accepting clients.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::SERVICE_DATA;
use model::{
    App, AppSpec, Deployment, DeploymentFailure, FIRST_TEMPLATE, FailureCode, ImageReference, Instance, Outcome,
    SORT_ORDER_TEMPLATE,
};
use std::sync::Arc;

/// The variable of a PostgreSQL service with which a user allows another sort order.
const ON_CHANGE: &str = "ON_SORT_ORDER_CHANGE";

/// The exit code with which the template refuses an image, and leaves the data unchanged.
const REFUSAL_EXIT_CODE: i64 = 78;

/// Words in a tag that name a distribution with glibc.
const GLIBC_TAGS: [&str; 6] = ["buster", "bullseye", "bookworm", "trixie", "debian", "ubuntu"];

impl Applier<'_> {
    /// Gives each service that would go back to an older template the one that it has. The older one may not find the
    /// data, and does not check its sort order.
    pub(crate) fn keep_service_templates(&self, targets: &mut Targets) {
        for target in &mut targets.apps {
            let Target::Spec(spec, run) = target else { continue };
            let Some(app) = self.stored_service(spec).filter(|app| !self.is_data_unchanged(app, spec)) else {
                continue;
            };
            let current = &app.current.spec;
            if is_template_downgrade(app, spec) && spec.is_replicated() == current.is_replicated() {
                (**spec, *run) = (spec.with_template_of(current), None);
            }
            // Undoing an allowed change of the sort order is one too.
            if let Some(allowed) =
                current.run.env.get(ON_CHANGE).filter(|_| targets.cause.is_undo() && !has_image_of(spec, current))
            {
                spec.run.env.insert(ON_CHANGE.to_owned(), allowed.clone());
                *run = None;
            }
        }
    }

    /// Rejects an image whose name shows another sort order, and an unsafe template that could not be replaced.
    pub(crate) fn check_service_data(&self, targets: &Targets) -> Result<(), Rejected> {
        for spec in targets.apps.iter().filter_map(Target::spec).filter(|spec| spec.is_postgres()) {
            let Some(app) = self.stored_service(spec) else { continue };
            let is_allowed = matches!(spec.run.env.get(ON_CHANGE).map(String::as_str), Some("reindex" | "accept"));
            let writers = possible_writers(app);
            if let Some(oldest) = writers.last().filter(|_| !is_allowed || spec.instances > 1)
                && writers.iter().all(|writer| has_other_libc(&writer.run.image, &spec.run.image))
            {
                let (from, to) = (oldest.run.image.clone(), spec.run.image.clone());
                return Err(Rejected::SortOrder { app: spec.id.clone(), from, to });
            }
            let is_unsafe = spec.command_revision() == Some(FIRST_TEMPLATE) || !has_image_of(spec, &app.current.spec);
            if is_unsafe && is_template_downgrade(app, spec) && !self.is_data_unchanged(app, spec) {
                let why =
                    "this definition has an older template and other `replicas`; deploy the service from its app file";
                return Err(Rejected::Replicas { app: spec.id.clone(), why: why.to_owned() });
            }
        }
        Ok(())
    }

    /// Returns the failure of an instance that has refused its image, and marks its deployment for a rollback.
    pub(crate) fn note_refused_image(
        &mut self,
        app: &App,
        instance: &Instance,
        exit_code: Option<i64>,
    ) -> Option<FailureCode> {
        if exit_code != Some(REFUSAL_EXIT_CODE) || !self.state.supports(SERVICE_DATA) {
            return None;
        }
        let spec = &app.versions.get(&instance.run)?.spec;
        if !spec.is_postgres() || spec.command_revision() < Some(SORT_ORDER_TEMPLATE) {
            return None;
        }
        if instance.run == app.current.run {
            self.refused_images.insert(app.id.clone());
        }
        Some(FailureCode::SortOrder)
    }

    /// Fails and undoes the deployments whose image a database refused in this entry, so that it serves again. It comes
    /// last, so that no rollback starts in the middle of a report.
    pub(crate) fn undo_refused_images(&mut self) {
        for id in std::mem::take(&mut self.refused_images) {
            let Some(app) = self.state.live_app(&id).map(Arc::clone) else { continue };
            let Some(deployment) = app.deployment.and_then(|deployment| self.active(deployment).ok()) else { continue };
            let failure_code = Some(DeploymentFailure::SortOrder);
            let deployment = self.with_failures(&Deployment { failure_code, ..Deployment::clone(&deployment) });
            // Two versions that both refuse would otherwise undo each other forever.
            let before = deployment.changes.get(&id).and_then(|change| change.from);
            let can_return = before.is_some_and(|version| has_succeeded(&app, version));
            let reason = String::new();
            if let Some(Ok(targets)) = can_return.then(|| self.rollback_targets(&deployment)) {
                let by = self.next_deployment();
                self.revert(&deployment, targets, by, Outcome::Failed { reason, rolled_back_by: Some(by) });
            } else {
                self.end_deployment(deployment.id, Outcome::Failed { reason, rolled_back_by: None });
            }
        }
    }

    /// Returns the service whose data a definition would get.
    fn stored_service(&self, spec: &AppSpec) -> Option<&App> {
        let app = self.state.apps.get(&spec.id).filter(|_| self.state.supports(SERVICE_DATA))?;
        let current = &app.current.spec;
        (current.is_service_with_data() && current.backing_service() == spec.backing_service()).then_some(&**app)
    }

    /// Returns whether the data is as `spec` left it, because it still runs or because its successor refused to start.
    fn is_data_unchanged(&self, app: &App, spec: &AppSpec) -> bool {
        let refusal = app.last_failure.as_ref().filter(|failure| failure.code == Some(FailureCode::SortOrder));
        let was_refused = refusal.is_some_and(|failure| failure.version >= app.current.run)
            && possible_writers(app).last().is_some_and(|writer| writer.run == spec.run);
        let mut running = self.state.instances_of(app).filter(|instance| instance.is_desired());
        was_refused
            || running
                .any(|instance| app.versions.get(&instance.run).is_some_and(|version| version.spec.run == spec.run))
    }
}

/// Returns whether `spec` has an older built-in command than the service. A template that has never worked may be
/// dropped again, unless it may have rebuilt indexes for another image.
fn is_template_downgrade(app: &App, spec: &AppSpec) -> bool {
    let (current, revision) = (&app.current.spec, spec.command_revision());
    let has_worked = || possible_writers(app).last().is_none_or(|writer| writer.command_revision() > revision);
    revision.is_some() && revision < current.command_revision() && (has_worked() || !has_image_of(spec, current))
}

/// Returns the definitions from the newest back to the last that was deployed successfully, or none if none was.
fn possible_writers(app: &App) -> Vec<&AppSpec> {
    let Some(last) = app.versions.keys().rev().find(|version| has_succeeded(app, **version)) else { return Vec::new() };
    app.versions.range(*last..).rev().map(|(_, version)| &version.spec).collect()
}

fn has_succeeded(app: &App, version: model::Version) -> bool {
    app.origins.get(&version).is_none_or(|origin| origin.failed.is_none() && Some(origin.deployment) != app.deployment)
}

fn has_image_of(spec: &AppSpec, other: &AppSpec) -> bool {
    spec.run.image == other.run.image && spec.run.digests == other.run.digests
}

/// Returns whether the names show that one image has musl, which sorts by bytes, and the other has glibc.
fn has_other_libc(first: &str, second: &str) -> bool {
    let (first, second) = (ImageReference::parse(first), ImageReference::parse(second));
    let is_alpine = |image: &ImageReference<'_>| image.tag.is_some_and(|tag| tag.contains("alpine"));
    let other = match (is_alpine(&first), is_alpine(&second)) {
        (true, false) => &second,
        (false, true) => &first,
        _ => return false,
    };
    // Other images, such as TimescaleDB's, are based on Alpine without saying so.
    let marks_alpine = first.repository == second.repository || other.repository == "docker.io/library/postgres";
    other.tag.is_some_and(|tag| marks_alpine || GLIBC_TAGS.iter().any(|word| tag.contains(word)))
}
