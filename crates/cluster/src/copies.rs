//! Copies apps from a base into an environment, isolated from the originals.
//!
//! A copy may run on the same node as its original, under a different service name. It receives none of the original's
//! traffic and shares none of its data.

pub(crate) mod databases;
pub mod fixed_addresses;
pub(crate) mod hostnames;
mod hosts;
mod services;
pub mod shared_data;

pub use model::{CopyOptions, ReleaseMode};

use crate::state::State;
use crate::state::environments::rebase_path;
use crate::state::format_version::COPIED_DATA;
use hostnames::Hostnames;
use hosts::PreviewHosts;
use model::catalog::{LABEL, NAME_OVERRIDE, dns_label};
use model::{
    AppId, AppSpec, CheckPort, HealthKind, HostPortSpec, Network, PREVIEW_HOST_VARIABLE, PathId, Pod, ReleaseCommand,
    RunSpec, UpgradeStrategy, Volume, VolumeMode,
};
use services::Passwords;
use shared_data::Preview;
use std::collections::{BTreeMap, BTreeSet};

/// Lowercase prefixes of the labels that configure load balancer routes.
const ROUTES: [&str; 3] = ["haproxy_", "traefik.", "urlprefix-"];

/// Number of existing app names listed when an app is not found.
const NAMES_LISTED: usize = 10;

/// An app that cannot be copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyError {
    /// Its path relative to the environment.
    pub app: AppId,
    /// The problem and the fix.
    pub why: String,
}

/// Copies the requested apps, or with `full` all apps, from a base into an environment.
///
/// The result also includes the environment's other apps that must be redeployed to find the new copies.
///
/// # Errors
///
/// Returns every app that cannot be copied.
pub fn copies(
    state: &State,
    base: &PathId,
    path: &PathId,
    requests: &BTreeMap<AppId, CopyOptions>,
    full: bool,
    release: ReleaseMode,
) -> Result<Vec<AppSpec>, Vec<CopyError>> {
    let originals = || {
        state
            .apps_in(base)
            .filter(move |it| !it.removing && !state.is_in_nested_environment(base, &PathId::from(&it.id)))
    };
    let place = |id: &AppId| rebase_path(&PathId::from(id), base, &PathId::root()).map(|it| it.as_app());
    let mut all: BTreeMap<AppId, CopyOptions> = requests.clone();
    if full {
        // Each copy gets its own release job.
        for place in originals().filter(|it| state.release_owner(&it.id).is_none()).filter_map(|it| place(&it.id)) {
            all.entry(place).or_default();
        }
    }
    // A copy never mounts a volume of the base, so it needs a copy of the volume's owner.
    let copied = originals().filter(|it| place(&it.id).is_some_and(|it| all.contains_key(&it)));
    let mut owners: Vec<AppId> = copied.flat_map(|it| it.current.spec.volume_owners()).collect();
    while let Some(owner) = owners.pop() {
        let own = rebase_path(&PathId::from(&owner), base, path).and_then(|it| state.live_app(&it.as_app()));
        if let Some(place) = place(&owner).filter(|it| own.is_none() && !all.contains_key(it)) {
            all.insert(place, CopyOptions::default());
            owners.extend(state.live_app(&owner).into_iter().flat_map(|it| it.current.spec.volume_owners()));
        }
    }
    // A copy never shares a backing service with the base. A service that the environment has keeps its settings.
    let is_requested = |it: &AppSpec| place(&it.id).is_some_and(|it| all.contains_key(&it));
    let users: Vec<&AppSpec> = originals().map(|it| &it.current.spec).filter(|it| is_requested(it)).collect();
    for service in originals().map(|it| &it.current.spec).filter(|it| it.backing_service().is_some()) {
        let own = rebase_path(&PathId::from(&service.id), base, path).and_then(|it| state.live_app(&it.as_app()));
        if own.is_none() && users.iter().any(|it| it.uses_service(service)) {
            all.extend(
                place(&service.id).filter(|it| !requests.contains_key(it)).map(|it| (it, CopyOptions::default())),
            );
        }
    }
    // The base's data stays out of reach after its copy is removed, so apps that need it get a new copy.
    for original in state.environment(path).into_iter().flat_map(|environment| state.copied_data(environment)) {
        let own = rebase_path(&PathId::from(&original.id), base, path).and_then(|id| state.live_app(&id.as_app()));
        let migrates = |user: &AppSpec| release != ReleaseMode::Skip && state.release_command(user).is_some();
        let is_needed = users.iter().any(|user| migrates(user) || databases::refers_to(state, user, original));
        if let Some(place) = place(&original.id).filter(|_| own.is_none() && is_needed) {
            all.entry(place).or_default();
        }
    }
    let apps = state.apps_in(path).filter(|it| !it.removing).map(|it| it.id.clone());
    let new = all.keys().filter_map(|it| rebase_path(&PathId::from(it), &PathId::root(), path)).map(|it| it.as_app());
    let apps: BTreeSet<AppId> = apps.chain(new).collect();
    let is_copied =
        |it: &AppSpec| rebase_path(&PathId::from(&it.id), base, path).is_some_and(|it| apps.contains(&it.as_app()));
    let specs = || originals().map(|it| &it.current.spec);
    let databases = specs().filter(|it| databases::is_database(it) && is_copied(it)).collect();
    let hostnames = Hostnames::of(specs().filter(|it| is_copied(it)), path);
    let hosts = PreviewHosts::of(state, base, path, specs());
    let passwords = Passwords::of(specs().filter(|it| is_copied(it)), base, path);
    let copying = Copier { state, base, path, apps, release, databases, hostnames, hosts, passwords };
    let (mut copies, mut wrong) = (Vec::new(), Vec::new());
    for (app, requested) in &all {
        let original = rebase_path(&PathId::from(app), &PathId::root(), base).map(|it| it.as_app());
        let original = original.and_then(|it| originals().find(|other| other.id == it));
        let copy = if let Some(original) = original {
            copying.copy(&original.current.spec, requested)
        } else {
            let names = originals().filter_map(|it| place(&it.id)).take(NAMES_LISTED);
            let names: Vec<String> = names.map(|it| it.joined("/")).collect();
            Err(vec![format!("is not an app of the base '{base}', which has {}", names.join(", "))])
        };
        match copy {
            Ok(copy) => copies.push(copy),
            Err(reasons) => wrong.extend(reasons.into_iter().map(|why| CopyError { app: app.clone(), why })),
        }
    }
    if !wrong.is_empty() {
        return Err(wrong);
    }
    copying.check_jobs(&mut copies)?;
    let others = state.apps_in(path).filter(|it| !it.removing && copies.iter().all(|copy| copy.id != it.id));
    // Do not rerun jobs for this. Release jobs follow their apps.
    let others = others.filter(|it| !it.current.spec.is_unscheduled_job());
    let isolated = others.filter_map(|it| {
        let mut spec = it.current.spec.clone();
        copying.hostnames.isolate(&mut spec.run);
        copying.passwords.isolate(&mut spec.run);
        (spec.run != it.current.spec.run).then_some(spec)
    });
    let isolated: Vec<AppSpec> = isolated.collect();
    copies.extend(isolated);
    Ok(copies)
}

/// Returns the suffix that makes names unique to an environment.
fn suffix(environment: &PathId) -> String {
    environment.segments().rev().collect::<Vec<_>>().join("-")
}

/// The context for copying apps into an environment.
struct Copier<'a> {
    state: &'a State,
    base: &'a PathId,
    path: &'a PathId,
    /// The environment's apps after the copy.
    apps: BTreeSet<AppId>,
    release: ReleaseMode,
    /// The base's databases that the environment has copies of.
    databases: Vec<&'a AppSpec>,
    hostnames: Hostnames<'a>,
    hosts: PreviewHosts<'a>,
    passwords: Passwords,
}

impl Copier<'_> {
    fn copy(&self, original: &AppSpec, requested: &CopyOptions) -> Result<AppSpec, Vec<String>> {
        let Some(id) = rebase_path(&PathId::from(&original.id), self.base, self.path) else {
            return Err(vec![format!("would exceed the path length limit in '{}'", self.path)]);
        };
        let mut copy = AppSpec { id: id.as_app(), ..original.clone() };
        // A copy has a fixed count. The original's bounds are meant for production traffic.
        model::autoscale::Autoscale::clear(&mut copy.policy.settings);
        // Changing a suspended app resumes it.
        let slept_with = self.state.environment(self.path).and_then(|it| it.rest.awake.get(&copy.id).copied());
        let now = self.state.live_app(&copy.id).map(|it| it.current.spec.instances).filter(|it| *it > 0).or(slept_with);
        copy.instances = requested.instances.or(now).unwrap_or(if *requested == CopyOptions::default() {
            original.instances.min(1)
        } else {
            1
        });
        let mut wrong = self.separate_volumes(&mut copy.run);
        if copy.run.parameters.iter().any(|(name, _)| name == "publish") {
            wrong.push("binds a host port with the Docker parameter 'publish': use a port mapping instead".to_owned());
        }
        if let Some(image) = &requested.image {
            let run = &mut *copy.run;
            match run.pod.as_mut().map(|it| &mut it.containers[..]) {
                None => run.image.clone_from(image),
                Some([one]) => one.image.clone_from(image),
                Some(_) => {
                    wrong.push("is a pod with several containers, so the image override is ambiguous".to_owned());
                }
            }
        }
        match &requested.files {
            Some(_) if copy.run.pod.is_some() => wrong.push("is a pod, which cannot have files".to_owned()),
            Some(files) => copy.run.files.clone_from(files),
            None => {}
        }
        copy.run.secret_env.retain(|name, _| !requested.env.contains_key(name));
        copy.run.env.extend(requested.env.clone());
        let command = self.state.release_command(original).filter(|_| self.release != ReleaseMode::Skip);
        ReleaseCommand::store(command.as_ref(), &mut copy.policy.settings);
        if let Some(data) = requested.data.as_ref().filter(|it| !it.is_for(&copy.id) && !it.is_for(&original.id)) {
            let group = data.name.parent();
            wrong.push(format!("cannot start from the snapshot {data}, which is available only to apps in '{group}'"));
        }
        if !wrong.is_empty() {
            return Err(wrong);
        }
        model::BackupPolicy::clear(&mut copy.policy.settings);
        if let Some(host) = self.hosts.host_of(self.state, &original.id) {
            copy.run.env.insert(PREVIEW_HOST_VARIABLE.to_owned(), host.to_owned());
        }
        // A service's `data` is its own production data, which a preview gets only on request.
        if copy.backing_service().is_some() {
            copy.policy.settings.data_snapshot.clear();
        }
        if let Some(data) = &requested.data {
            copy.policy.settings.data_snapshot = data.clone().into();
        }
        let images: BTreeSet<String> = copy.run.tagged().map(str::to_owned).collect();
        copy.run.digests.retain(|name, _| images.contains(name));
        copy.run.addresses.clear();
        free_ports(&mut copy);
        self.rename(&mut copy);
        copy.policy.settings.routes = self.hosts.routes(self.state, original);
        self.hostnames.isolate(&mut copy.run);
        self.passwords.isolate(&mut copy.run);
        // The server orders a copy after its own release job.
        let release_job = self.state.release_command(original).and_then(|_| original.id.release_job());
        let is_release_job = |it: &&PathId| release_job.as_ref().is_some_and(|job| job.as_str() == it.as_str());
        let dependencies = copy.policy.dependencies.iter().filter(|it| !is_release_job(it));
        copy.policy.dependencies = dependencies.filter_map(|it| self.dependency(it)).collect();
        Ok(copy)
    }

    /// Returns the problem and the fix if the copy has a fixed address of a database that the environment has copied.
    fn fixed_address(&self, copy: &AppSpec) -> Option<String> {
        fixed_addresses::in_definition(self.state, copy, &self.databases).filter(|_| self.state.supports(COPIED_DATA))
    }

    /// Maps a dependency to the environment's copy. Dependencies on uncopied apps of the base are dropped, since those
    /// already run.
    fn dependency(&self, original: &PathId) -> Option<PathId> {
        match rebase_path(original, self.base, self.path) {
            None => Some(original.clone()),
            Some(own) => self.apps.iter().any(|it| own.covers(it.as_str())).then_some(own),
        }
    }

    /// Rejects the copies whose job or release command could change the base's data, or suspends such jobs on request.
    fn check_jobs(&self, copies: &mut [AppSpec]) -> Result<(), Vec<CopyError>> {
        let preview = Preview::with_changes(self.state, self.base, self.path, &copies.iter().collect::<Vec<_>>());
        let problem = |copy: &AppSpec| {
            let release = copy.release_command().and_then(|command| command.job(copy));
            let own = Some(copy).filter(|copy| copy.policy.is_job() && copy.instances > 0);
            let shared = release.iter().chain(own).find_map(|job| preview.changed_by(job))?;
            let what = if release.is_some() { "its release command" } else { "is a job that" };
            // No option overrides a fixed address, so it must be reported first.
            Some(self.fixed_address(copy).unwrap_or_else(|| {
                format!("{what} {}. `--skip-release` creates the preview without running it", shared.explain())
            }))
        };
        let problems: Vec<Option<String>> = copies.iter().map(problem).collect();
        let mut wrong = Vec::new();
        for (copy, why) in copies.iter_mut().zip(problems).filter_map(|(copy, why)| Some((copy, why?))) {
            match self.release {
                ReleaseMode::AllowBase => {}
                ReleaseMode::Skip => copy.instances = 0,
                ReleaseMode::OwnDatabaseOnly => {
                    let place = rebase_path(&PathId::from(&copy.id), self.path, &PathId::root());
                    wrong.push(CopyError { app: place.map_or_else(|| copy.id.clone(), |path| path.as_app()), why });
                }
            }
        }
        if wrong.is_empty() { Ok(()) } else { Err(wrong) }
    }

    /// Gives the copy its own service names and removes its load balancer routes.
    fn rename(&self, copy: &mut AppSpec) {
        let is_route = |name: &str| {
            let name = name.to_ascii_lowercase();
            ROUTES.iter().any(|it| name.starts_with(it))
        };
        let own = |name: &mut String| {
            if !matches!(name.as_str(), "" | "true" | "tag" | "false") {
                *name = dns_label(&format!("{name}-{}", suffix(self.path)));
            }
        };
        let relabel = |labels: &mut BTreeMap<String, String>| {
            labels.retain(|name, _| !is_route(name));
            for name in [LABEL, NAME_OVERRIDE] {
                labels.get_mut(name).into_iter().for_each(own);
            }
        };
        relabel(&mut copy.policy.labels);
        copy.policy.settings.clear_routes();
        let run = &mut *copy.run;
        run.ports.iter_mut().for_each(|it| relabel(&mut it.labels));
        run.env.get_mut(NAME_OVERRIDE).into_iter().for_each(own);
        run.parameters.retain(|(name, value)| name != "label" || !is_route(value));
        for container in run.pod.iter_mut().flat_map(|it| &mut it.containers) {
            container.labels.retain(|name, _| !is_route(name));
        }
    }

    /// Gives the copy its own volumes. Returns an error for each that cannot be separated.
    fn separate_volumes(&self, run: &mut RunSpec) -> Vec<String> {
        let shared = |path: &str| {
            format!(
                "would write to the same host path '{path}' as the original: mount it read-only, or leave the app out"
            )
        };
        let mut wrong = Vec::new();
        for volume in &mut run.volumes {
            match volume {
                Volume::Host(it) if it.mode == VolumeMode::Rw && it.host_path.starts_with('/') => {
                    wrong.push(shared(&it.host_path));
                }
                Volume::External(it) => it.name = format!("{}-{}", it.name, suffix(self.path)),
                // A shared volume names an app in the copy's own group.
                Volume::Host(_) | Volume::Persistent(_) | Volume::Secret(_) | Volume::Shared(_) => {}
            }
        }
        if let Some(Pod { containers, volumes }) = &run.pod {
            let is_written =
                |name: &str| containers.iter().flat_map(|it| &it.mounts).any(|it| it.volume == name && !it.read_only);
            let written = volumes.iter().filter(|it| is_written(&it.name)).filter_map(|it| it.host_path.as_ref());
            wrong.extend(written.map(|it| shared(it)));
        }
        wrong
    }
}

/// Changes the copy's ports so that none conflicts with the original.
fn free_ports(copy: &mut AppSpec) {
    let is_host = copy.run.network == Network::Host;
    let fixed: Vec<HostPortSpec> = copy.run.ports.iter().map(|it| it.host_port).collect();
    for port in &mut copy.run.ports {
        port.service_port = 0;
        if let HostPortSpec::Fixed(_) = port.host_port {
            port.host_port = HostPortSpec::AS_SERVICE;
        }
    }
    if copy.run.ports.iter().any(|it| it.host_port == HostPortSpec::AS_SERVICE) {
        // On a single node the port is free only after the old instance stops. Downtime is acceptable for a copy.
        copy.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    }
    // On the host network, a check's port number refers to the host port.
    for check in copy.policy.health_checks.iter_mut().filter(|_| is_host) {
        if let HealthKind::Http { port, .. } | HealthKind::Tcp { port } = &mut check.kind
            && let CheckPort::Number(number) = *port
            && let Some(n) = fixed.iter().position(|it| *it == HostPortSpec::Fixed(number))
        {
            *port = CheckPort::Index(n as u32);
        }
    }
}
