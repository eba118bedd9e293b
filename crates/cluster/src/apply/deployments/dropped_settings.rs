//! Protects and reports what a client's definition leaves out.
//!
//! A `/v2` write replaces all labels, and with them the app's settings. That is Marathon's rule, so the write is
//! accepted, but the loss is recorded.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::event::Event;
use crate::state::format_version::DROPPED_SETTINGS;
use model::settings::{Dropped, PreviewRecord, removed_labels};
use model::{AppId, AppSpec, AppVersion};
use std::sync::Arc;

impl Applier<'_> {
    /// Deploys the definitions of a `/v2` write, and records the settings that they remove.
    pub(crate) fn deploy_marathon_write(&mut self, mut targets: Targets, force: bool) -> Result<(), Rejected> {
        let mut replaced = Vec::new();
        for target in &mut targets.apps {
            if let Target::Spec(spec, _) = target {
                self.keep_preview_record(spec);
                replaced.extend(self.state.live_app(&spec.id).map(|app| Arc::clone(&app.current)));
            }
        }
        self.deploy(targets, force)?;
        for before in replaced {
            self.record_dropped_settings(&before);
        }
        Ok(())
    }

    /// Gives a client's definition the server's record of the app, which clients do not see.
    pub(crate) fn keep_preview_record(&self, spec: &mut AppSpec) {
        let Some(app) = self.state.live_app(&spec.id) else { return };
        let record = &app.current.spec.policy.preview;
        let lacks_record = spec.policy.preview == PreviewRecord::default() && *record != spec.policy.preview;
        if lacks_record && self.state.supports(DROPPED_SETTINGS) {
            spec.policy.preview = record.clone();
        }
    }

    /// Accepts that an app has lost its backup schedule or routes, because a deploy has defined it without them.
    pub(crate) fn confirm_dropped_settings(&mut self, id: &AppId) {
        if self.state.live_app(id).is_some_and(|app| app.dropped.is_some()) {
            self.change_app(id, |app| app.dropped = None);
        }
    }

    fn record_dropped_settings(&mut self, before: &AppVersion) {
        let id = &before.spec.id;
        let Some(app) = self.state.live_app(id) else { return };
        let after = &app.current.spec;
        let labels = removed_labels(&before.spec.policy.settings, &after.policy.settings);
        if labels.is_empty() {
            return;
        }
        let lost = Dropped::between(&before.spec, before.version, after, self.time());
        if let Some(lost) = lost.filter(|_| self.state.supports(DROPPED_SETTINGS)) {
            let earlier = app.dropped.as_deref().filter(|earlier| earlier.is_recent(lost.at)).cloned();
            let all = match earlier {
                Some(earlier) => earlier.and(&lost),
                None => lost,
            };
            self.change_app(id, |app| app.dropped = Some(Arc::new(all)));
        }
        self.event(Event::SettingsDropped { app: id.clone(), labels });
    }
}
