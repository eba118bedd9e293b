//! Creates and removes environments, and resolves the service addresses that definitions reference.

use super::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{DeployCommand, Rejected};
use crate::event::Event;
use crate::state::format_version::{ADDRESSES, GATEWAYS, PROJECT_PREVIEWS, SUSPENSIONS};
use crate::state::names::references::Changed;
use model::{
    AppId, ClusterTime, ENVIRONMENT_MS_MAX, ENVIRONMENT_NOTICE_MS, ENVIRONMENTS_MAX, Environment, EnvironmentOptions,
    GroupSpec, HostPortSpec, LockEnd, PathId, PortRange, PortSpec, Suspension,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn put_environment(
        &mut self,
        path: PathId,
        options: EnvironmentOptions,
        mut request: DeployCommand,
    ) -> Result<(), Rejected> {
        self.check_lock(&path)?;
        self.check_environment(&path, &options)?;
        if let Some((stray, _)) = request.apps.iter().find(|(it, _)| !path.contains(it.id.as_str())) {
            let why = format!("app '{}' is outside it", stray.id);
            return Err(Rejected::InvalidEnvironment { path, why });
        }
        let next_port = self.choose_ports(&mut request)?;
        let (suspended, force, is_alone) = (options.suspended, request.force, request.apps.is_empty());
        let has_sleepers = self.state.apps_in(&path).any(|it| it.is_asleep());
        let environment = self.environment(&path, options);
        self.state.environments.insert(path.clone(), Arc::new(environment));
        // The deployment then waits for the requested apps, even if they are unchanged.
        self.wake(request.apps.iter().map(|it| it.0.id.clone()).filter(|_| has_sleepers));
        let is_made = self.state.group(&path).is_some();
        if !is_made || !request.apps.is_empty() {
            let groups = if is_made { Vec::new() } else { vec![(path.clone(), Some(GroupSpec::default()))] };
            self.apply_deploy_request(request, groups)?;
        }
        if self.applied.repeated {
            return Ok(());
        }
        match suspended.filter(|_| is_alone) {
            Some(true) => self.suspend_environment(&path, force)?,
            Some(false) => self.resume_environment(&path, force)?,
            None => {}
        }
        self.state.next_service_port = next_port;
        if let Some(environment) = self.state.environment(&path).map(Arc::clone) {
            self.event(Event::EnvironmentPut { environment });
        }
        Ok(())
    }

    fn check_environment(&self, path: &PathId, options: &EnvironmentOptions) -> Result<(), Rejected> {
        let no = |why: String| Err(Rejected::InvalidEnvironment { path: path.clone(), why });
        if options.suspended.is_some() && self.state.environment(path).is_none() {
            return Err(Rejected::NoEnvironment { path: path.clone() });
        }
        if let Some(own) = self.state.environment(path) {
            if let Some(app) = options.network_of.as_ref().filter(|it| own.network_of.as_ref() != Some(it)) {
                return no(format!("it already exists without the network of '{app}'; choose another path"));
            }
            return match (&own.base, &options.base) {
                (now, Some(base)) if now.as_ref() != Some(base) => {
                    let now = now.as_ref().map_or("no base".to_owned(), |it| format!("the base '{it}'"));
                    no(format!("it already exists with {now}; remove it first or choose another path"))
                }
                _ => Ok(()),
            };
        }
        if path.is_root() {
            return no("it is the root group".to_owned());
        }
        if let Some(around) = self.state.environment_of(path) {
            return no(format!("it is inside environment '{}', and environments cannot be nested", around.path));
        }
        if self.state.live_app(&path.as_app()).is_some() {
            return Err(Rejected::PathIsApp { path: path.clone() });
        }
        if self.state.has_group(path) {
            return no(
                "it is an existing group, which would be deleted with the environment; choose another path".to_owned()
            );
        }
        if let Some(base) = &options.base {
            if !self.state.has_group(base) {
                return Err(Rejected::NoGroup { group: base.clone() });
            }
            if base.covers(path.as_str()) && (base.is_root() || !self.state.supports(PROJECT_PREVIEWS)) {
                return no(format!("it is inside its own base '{base}'"));
            }
        }
        if let Some(app) = &options.network_of {
            // The same group puts both under the same run policies, and in the scope of the same tokens.
            if self.state.live_app(app).is_none() || app.group() != path.parent() {
                return no(format!(
                    "it can share only the network of an app in '{}', and '{app}' is none",
                    path.parent()
                ));
            }
            if options.base.is_some() {
                return no(format!("it cannot both have a base and share the network of '{app}'"));
            }
        }
        let owner = self.principal.display_name();
        for group in path.ancestors() {
            let Some(limit) = self.state.run_policy(&group).and_then(|it| it.quota.environments_per_user) else {
                continue;
            };
            let all = self.state.environments.values().filter(|it| it.owner == owner && group.covers(it.path.as_str()));
            let own: Vec<String> = all.map(|it| it.path.to_string()).collect();
            if own.len() as u64 >= limit {
                let (n, own) = (own.len(), own.join(", "));
                return no(format!(
                    "{owner} has {n} environments in '{group}', and the run policy allows {limit} per user: remove \
                     one of {own}"
                ));
            }
        }
        if self.state.environments.len() >= ENVIRONMENTS_MAX {
            return Err(Rejected::TooManyEnvironments);
        }
        Ok(())
    }

    /// Returns the new or updated environment. An expired one starts afresh.
    fn environment(&self, path: &PathId, options: EnvironmentOptions) -> Environment {
        let EnvironmentOptions { base, network_of, link, for_ms, sleep_after_ms, suspended: _, allows_base_migration } =
            options;
        let (now, link) = (self.now(), super::locks::truncate_text(link));
        let before = self.state.environment(path).filter(|it| it.is_live(now));
        let (until, notice) = match for_ms {
            Some(it) => self.expiry_times(it.min(ENVIRONMENT_MS_MAX)),
            None => before.map_or((None, None), |it| (it.until, it.notice)),
        };
        let rest = before.map(|it| it.rest.clone()).unwrap_or_default();
        let after_ms = sleep_after_ms.map_or(rest.after_ms, |it| Some(it).filter(|it| *it > 0));
        let rest = Suspension { after_ms, ..rest }.postpone(now);
        let allows_base_migration =
            allows_base_migration.unwrap_or_else(|| before.is_some_and(|before| before.allows_base_migration));
        if let Some(before) = before {
            let link = if link.is_empty() { before.link.clone() } else { link };
            return Environment { link, until, notice, rest, allows_base_migration, ..Environment::clone(before) };
        }
        let base = base.or_else(|| self.state.environment(path)?.base.clone());
        let network_of = network_of.or_else(|| self.state.environment(path)?.network_of.clone());
        let owner = self.principal.display_name().to_owned();
        let (path, since, copied_data) = (path.clone(), self.time(), BTreeSet::new());
        Environment {
            path,
            base,
            network_of,
            owner,
            link,
            since,
            until,
            notice,
            rest,
            copied_data,
            allows_base_migration,
        }
    }

    /// Returns the expiry time for a TTL, and the time of the expiry notice.
    fn expiry_times(&self, for_ms: u64) -> (Option<ClusterTime>, Option<ClusterTime>) {
        let at = |ms| Some(self.now().plus_ms(ms));
        let notice = for_ms.checked_sub(ENVIRONMENT_NOTICE_MS).filter(|it| *it > 0 && self.state.supports(SUSPENSIONS));
        (at(for_ms), notice.and_then(at))
    }

    /// Assigns each copied app its previous ports or free ones. This runs first because other apps in the request may
    /// reference them. Returns where the next search starts, so that freed ports are not reused immediately.
    fn choose_ports(&self, request: &mut DeployCommand) -> Result<u16, Rejected> {
        let PortRange { first, last } = self.state.settings.service_ports;
        let mut next = self.state.next_service_port;
        let given = request.apps.iter().flat_map(|(it, _)| &it.run.ports).map(|it| it.service_port);
        let mut taken: BTreeSet<u16> = given.filter(|it| *it != 0).collect();
        let is_open = |it: &PortSpec| it.service_port == 0 || it.host_port == HostPortSpec::AS_SERVICE;
        for (spec, _) in request.apps.iter_mut().filter(|(it, _)| it.run.ports.iter().any(is_open)) {
            let before = self.state.apps.get(&spec.id).map(|it| it.current.spec.run.clone());
            // A pod's endpoint has a service port only if that is its host port.
            let is_pod = spec.run.pod.is_some();
            for (n, port) in spec.run.ports.iter_mut().enumerate().filter(|it| is_open(it.1)) {
                let is_fixed = port.host_port == HostPortSpec::AS_SERVICE;
                if is_pod && !is_fixed {
                    continue;
                }
                let had = before.as_ref().and_then(|it| it.ports.get(n)).map(|it| it.service_port);
                let had = had.filter(|it| (first..=last).contains(it) && !taken.contains(it));
                let number = if let Some(had) = had {
                    had
                } else {
                    let start = next.clamp(first, last);
                    let is_free = |it: &u16| {
                        let is_routed = self.state.supports(GATEWAYS) && self.state.routes.has_port(*it);
                        !self.state.service_ports.contains_key(it) && !taken.contains(it) && !is_routed
                    };
                    let free = (start..=last).chain(first..start).find(is_free).ok_or(Rejected::NoServicePort)?;
                    next = free.checked_add(1).unwrap_or(first);
                    free
                };
                taken.insert(number);
                port.service_port = number;
                if is_fixed {
                    port.host_port = HostPortSpec::Fixed(number);
                }
            }
        }
        Ok(next)
    }

    pub(super) fn end_environment(&mut self, path: &PathId) -> Result<(), Rejected> {
        if self.state.environment(path).is_none() {
            return Err(Rejected::NoEnvironment { path: path.clone() });
        }
        self.check_lock(path)?;
        let targets = Targets { cause: Cause::EnvironmentEnd, ..self.removal_targets(path) };
        if targets.apps.is_empty() && targets.groups.is_empty() {
            self.applied.deployment = self.state.apps_in(path).find_map(|it| it.deployment);
        } else {
            self.deploy(targets, true)?;
        }
        self.end_environments_in(path);
        Ok(())
    }

    /// Expires, announces the expiry of, or suspends an environment, whichever is due. Returns whether anything was
    /// due.
    pub(super) fn expire_environment(&mut self, path: &PathId) -> bool {
        let Some(environment) = self.state.environment(path).map(Arc::clone) else { return false };
        let now = self.now();
        if !environment.is_live(now) {
            return !self.state.is_being_removed(&environment) && self.end_environment(path).is_ok();
        }
        if environment.notice.is_some_and(|notice| notice <= now) {
            let environment = Arc::new(Environment { notice: None, ..Environment::clone(&environment) });
            self.state.environments.insert(path.clone(), Arc::clone(&environment));
            self.event(Event::EnvironmentEnding { environment });
            return true;
        }
        self.suspend_if_idle(&environment)
    }

    /// Expires all environments in a group whose apps are being removed.
    pub(super) fn end_environments_in(&mut self, group: &PathId) {
        let inside = self.state.environments().filter(|it| group.covers(it.path.as_str()));
        let inside: Vec<Arc<Environment>> = inside.map(Arc::clone).collect();
        for it in inside {
            let ended = Environment { until: Some(self.now()), ..Environment::clone(&it) };
            self.state.environments.insert(it.path.clone(), Arc::new(ended));
            self.clear_environment(&it.path);
        }
    }

    /// Deletes the contents of an expired environment once its last app is gone.
    pub(super) fn clear_environment(&mut self, of: &PathId) {
        let over = self.state.environment_of(of).filter(|it| !it.is_live(self.now())).map(Arc::clone);
        let Some(environment) = over.filter(|it| self.state.apps_in(&it.path).next().is_none()) else { return };
        let path = &environment.path;
        let locks = self.state.lookups.locks_in(path).chain(self.state.lookups.locks_at(path));
        let locks: Vec<_> = locks.filter_map(|it| self.state.locks.get(&it)).map(Arc::clone).collect();
        for lock in locks {
            self.end_lock(&lock, LockEnd::Gone);
        }
        self.destroy_volumes_of(&environment);
        for secret in inside(path, self.state.secrets.keys()) {
            self.state.secrets.remove(&secret);
            self.event(Event::SecretRemoved { path: secret });
        }
        for policy in inside(path, self.state.run_policies.keys()) {
            self.state.run_policies.remove(&policy);
            self.event(Event::RunPolicyChanged { path: policy, exists: false });
        }
        for group in inside(path, self.state.groups.keys()) {
            let was_there = self.state.groups.remove(&group).is_some_and(|it| it.current().is_some());
            if was_there {
                self.event(Event::GroupChanged { group, version: self.state.newest_version });
            }
        }
        for group in inside(path, self.state.removals.keys()) {
            self.state.removals.remove(&group);
        }
        let tombstones: Vec<AppId> =
            self.state.tombstones.keys().filter(|it| path.contains(it.as_str())).cloned().collect();
        for app in tombstones {
            self.state.tombstones.remove(&app);
        }
        self.state.lookups.forget(path);
        self.state.environments.remove(path);
        self.record_removal(path, self.state.newest_version);
        self.event(Event::EnvironmentEnded { environment });
    }

    /// Resolves the services that definitions reference. Also redeploys apps in an environment whose service addresses
    /// change as a result.
    pub(super) fn resolve_addresses(&self, targets: &mut Targets) -> Result<(), Rejected> {
        let names = |it: &Target| matches!(it, Target::Spec(spec, _) if !spec.run.named_services().is_empty());
        if !self.state.supports(ADDRESSES) || (self.state.environments.is_empty() && !targets.apps.iter().any(names)) {
            return Ok(());
        }
        let changed = targets.apps.iter().filter_map(|it| match it {
            Target::Spec(spec, _) => Some((&spec.id, Some(&**spec))),
            Target::Removed(app) => Some((app, None)),
            Target::Scaled(..) | Target::Restart(_) => None,
        });
        let changed: Changed<'_> = changed.collect();
        let (mut found, mut wrong) = (Vec::new(), Vec::new());
        let support = self.state.name_support();
        let may_use_names = |it: &AppId| support.is_some() && self.state.environment_of(&PathId::from(it)).is_some();
        for (n, target) in targets.apps.iter().enumerate().filter(|it| names(it.1) || may_use_names(it.1.app())) {
            let Target::Spec(spec, _) = target else { continue };
            match self.state.addresses(spec, &changed, support) {
                Ok(addresses) => found.push((n, addresses)),
                Err(part) => wrong.extend(part),
            }
        }
        if !wrong.is_empty() {
            return Err(Rejected::UnresolvedServices(wrong));
        }
        let asked: BTreeSet<&AppId> = targets.apps.iter().map(Target::app).collect();
        let around = changed.keys().filter_map(|it| self.state.environment_of(&PathId::from(*it)));
        let around: BTreeSet<&PathId> = around.map(|it| &it.path).collect();
        let others = around.into_iter().flat_map(|it| self.state.apps_in(it));
        let others = others.filter(|it| !it.removing && !asked.contains(&it.id));
        let adds_name = changed.keys().any(|it| may_use_names(it) && self.state.live_app(it).is_none());
        let anew = others.filter(|it| adds_name || !it.current.spec.run.addresses.is_empty()).filter_map(|it| {
            let mut spec = it.current.spec.clone();
            // An app whose service no longer resolves keeps its old address.
            let addresses =
                self.state.addresses(&spec, &changed, support).ok().filter(|it| *it != spec.run.addresses)?;
            spec.run.addresses = addresses;
            Some(Target::Spec(Box::new(spec), None))
        });
        let anew: Vec<Target> = anew.collect();
        for (n, addresses) in found {
            if let Some(Target::Spec(spec, _)) = targets.apps.get_mut(n)
                && spec.run.addresses != addresses
            {
                spec.run.addresses = addresses;
            }
        }
        // A new address runs no job, except the release command of an app that may now have its own database. When a
        // service is removed, the new address is the base's, which must not be migrated.
        let removes = targets.apps.iter().any(|it| matches!(it, Target::Removed(_)));
        let incidental = anew.iter().filter(|it| removes || it.spec().is_some_and(|it| it.policy.is_job()));
        targets.jobs.incidental.extend(incidental.map(|it| it.app().clone()));
        targets.apps.extend(anew);
        Ok(())
    }
}

/// Returns the paths at or under `group`.
fn inside<'a>(group: &PathId, all: impl Iterator<Item = &'a PathId>) -> Vec<PathId> {
    all.filter(|it| group.covers(it.as_str())).cloned().collect()
}
