//! What an environment has of its base: copies of apps that are in nobody's way.
//!
//! A copy runs beside its original, perhaps on the same node, and is found under another name. It gets none of the traffic
//! that is for the original, and none of its data.

mod databases;
mod hostnames;

use crate::state::State;
use crate::state::environments::moved;
use databases::{Database, Shared};
use hostnames::Hostnames;
use model::catalog::{LABEL, NAME_OVERRIDE, dns_label};
use model::{
    AppId, AppSpec, CheckPort, DATA_LABEL, HealthKind, Network, PathId, Pod, RELEASE_COMMAND_LABEL, RELEASE_EXEC_LABEL,
    ReleaseCommand, RunSpec, SnapshotName, UpgradeStrategy, Volume, VolumeMode, WantedHostPort,
};
use std::collections::{BTreeMap, BTreeSet};

/// How the names of labels begin, in lower case, by which load balancers learn what to send to an app.
const ROUTES: [&str; 3] = ["haproxy_", "traefik.", "urlprefix-"];

/// Where there is no original of a name, so many are told that there are.
const NAMES_TOLD: usize = 10;

/// In what a copy is to differ from its original.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyWish {
    /// Another image.
    pub image: Option<String>,
    /// How many instances; as many as the copy has, and one of a new one, where nobody says it.
    pub instances: Option<u32>,
    /// Further variables, or others.
    pub env: BTreeMap<String, String>,
    /// With which data its volumes begin.
    pub data: Option<SnapshotName>,
}

/// What a preview does with the release commands of the apps that it copies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReleaseMode {
    /// Run them, and refuse a copy whose command could migrate a database of the base.
    #[default]
    OwnDatabaseOnly,
    /// Run them, even against a database of the base.
    AllowBase,
    /// Leave them out.
    Skip,
}

/// An app that cannot be copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uncopied {
    /// Its place in the environment.
    pub app: AppId,
    /// Why, and what to do.
    pub why: String,
}

/// Copies apps of a base into an environment: those that are wished for, by their place there, or all of them.
///
/// The result also has the environment's other apps that must be redeployed to find the new copies.
///
/// # Errors
/// All that cannot be copied.
pub fn copies(
    state: &State,
    base: &PathId,
    path: &PathId,
    wishes: &BTreeMap<AppId, CopyWish>,
    full: bool,
    release: ReleaseMode,
) -> Result<Vec<AppSpec>, Vec<Uncopied>> {
    let originals =
        || state.apps_in(base).filter(move |it| !it.removing && !state.is_apart(base, &PathId::from(&it.id)));
    let place = |id: &AppId| moved(&PathId::from(id), base, &PathId::root()).map(|it| it.as_app());
    let mut all: BTreeMap<AppId, CopyWish> = wishes.clone();
    if full {
        // Each copy gets its own release job.
        for place in originals().filter(|it| state.release_owner(&it.id).is_none()).filter_map(|it| place(&it.id)) {
            all.entry(place).or_default();
        }
    }
    let there = state.apps_in(path).filter(|it| !it.removing).map(|it| it.id.clone());
    let new = all.keys().filter_map(|it| moved(&PathId::from(it), &PathId::root(), path)).map(|it| it.as_app());
    let there: BTreeSet<AppId> = there.chain(new).collect();
    let is_copied =
        |it: &AppSpec| moved(&PathId::from(&it.id), base, path).is_some_and(|it| there.contains(&it.as_app()));
    let specs = || originals().map(|it| &it.current.spec);
    let databases = specs().filter(|it| databases::is_database(it));
    let databases = databases.map(|spec| Database { spec, is_copied: is_copied(spec) }).collect();
    let hostnames = Hostnames::of(specs().filter(|it| is_copied(it)), suffix(path));
    let copying = Copying { state, base, path, there, release, databases, hostnames };
    let (mut copies, mut wrong) = (Vec::new(), Vec::new());
    for (app, wish) in &all {
        let original = moved(&PathId::from(app), &PathId::root(), base).map(|it| it.as_app());
        let original = original.and_then(|it| originals().find(|other| other.id == it));
        let copy = if let Some(original) = original {
            copying.copy(&original.current.spec, wish)
        } else {
            let names = originals().filter_map(|it| place(&it.id)).take(NAMES_TOLD);
            let names: Vec<String> = names.map(|it| it.joined("/")).collect();
            Err(vec![format!("is no app of the base '{base}', which has {}", names.join(", "))])
        };
        match copy {
            Ok(copy) => copies.push(copy),
            Err(reasons) => wrong.extend(reasons.into_iter().map(|why| Uncopied { app: app.clone(), why })),
        }
    }
    if !wrong.is_empty() {
        return Err(wrong);
    }
    let others = state.apps_in(path).filter(|it| !it.removing && copies.iter().all(|copy| copy.id != it.id));
    // Running a job again is not part of this, and release jobs follow their apps.
    let others = others.filter(|it| !it.current.spec.is_unscheduled_job());
    let isolated = others.filter_map(|it| {
        let mut spec = it.current.spec.clone();
        copying.hostnames.isolate(&mut spec.run);
        (spec.run != it.current.spec.run).then_some(spec)
    });
    let isolated: Vec<AppSpec> = isolated.collect();
    copies.extend(isolated);
    Ok(copies)
}

/// What names something of an environment, where the path does not do it.
fn suffix(environment: &PathId) -> String {
    environment.segments().rev().collect::<Vec<_>>().join("-")
}

/// An environment that is filled.
struct Copying<'a> {
    state: &'a State,
    base: &'a PathId,
    path: &'a PathId,
    /// What is in it in the end.
    there: BTreeSet<AppId>,
    release: ReleaseMode,
    databases: Vec<Database<'a>>,
    hostnames: Hostnames<'a>,
}

impl Copying<'_> {
    fn copy(&self, original: &AppSpec, wish: &CopyWish) -> Result<AppSpec, Vec<String>> {
        let Some(id) = moved(&PathId::from(&original.id), self.base, self.path) else {
            return Err(vec![format!("would have too long a path in '{}'", self.path)]);
        };
        let mut copy = AppSpec { id: id.as_app(), ..original.clone() };
        // One that sleeps wakes when it is changed.
        let slept_with = self.state.environment(self.path).and_then(|it| it.rest.awake.get(&copy.id).copied());
        let now = self.state.live_app(&copy.id).map(|it| it.current.spec.instances).filter(|it| *it > 0).or(slept_with);
        copy.instances =
            wish.instances.or(now).unwrap_or(if *wish == CopyWish::default() { original.instances.min(1) } else { 1 });
        let mut wrong = self.separate_volumes(&mut copy.run);
        if copy.run.parameters.iter().any(|(name, _)| name == "publish") {
            wrong.push("takes a port of its node by Docker's option 'publish': give it a port mapping".to_owned());
        }
        if let Some(image) = &wish.image {
            let run = &mut *copy.run;
            match run.pod.as_mut().map(|it| &mut it.containers[..]) {
                None => run.image.clone_from(image),
                Some([one]) => one.image.clone_from(image),
                Some(_) => wrong.push("is a pod of several containers, and nobody knows whose the image is".to_owned()),
            }
        }
        wrong.extend(self.copy_release_command(original, wish, &mut copy));
        if let Some(data) = wish.data.as_ref().filter(|it| !it.is_for(&copy.id) && !it.is_for(&original.id)) {
            let group = data.name.parent();
            wrong.push(format!("cannot start from the snapshot {data}, which is available only to apps in '{group}'"));
        }
        if !wrong.is_empty() {
            return Err(wrong);
        }
        copy.run.secret_env.retain(|name, _| !wish.env.contains_key(name));
        copy.run.env.extend(wish.env.clone());
        if let Some(data) = &wish.data {
            copy.policy.labels.insert(DATA_LABEL.to_owned(), data.to_string());
        }
        let images: BTreeSet<String> = copy.run.tagged().map(str::to_owned).collect();
        copy.run.digests.retain(|name, _| images.contains(name));
        copy.run.addresses.clear();
        free_ports(&mut copy);
        self.rename(&mut copy);
        self.hostnames.isolate(&mut copy.run);
        // The server orders a copy after its own release job.
        let release_job = self.state.release_command(original).and_then(|_| original.id.release_job());
        let is_release_job = |it: &&PathId| release_job.as_ref().is_some_and(|job| job.as_str() == it.as_str());
        let dependencies = copy.policy.dependencies.iter().filter(|it| !is_release_job(it));
        copy.policy.dependencies = dependencies.filter_map(|it| self.dependency(it)).collect();
        Ok(copy)
    }

    /// What a copy waits for in place of what its original waits for: the environment's own app. That of the base is there.
    fn dependency(&self, original: &PathId) -> Option<PathId> {
        match moved(original, self.base, self.path) {
            None => Some(original.clone()),
            Some(own) => self.there.iter().any(|it| own.covers(it.as_str())).then_some(own),
        }
    }

    /// Gives the copy its original's release command, or returns why running that would be unsafe.
    fn copy_release_command(&self, original: &AppSpec, wish: &CopyWish, copy: &mut AppSpec) -> Option<String> {
        copy.policy.labels.retain(|name, _| name != RELEASE_COMMAND_LABEL && name != RELEASE_EXEC_LABEL);
        let command = self.state.release_command(original).filter(|_| self.release != ReleaseMode::Skip);
        let label = command.as_ref().and_then(ReleaseCommand::to_label);
        copy.policy.labels.extend(label.map(|(name, value)| (name.to_owned(), value)));
        // A release job can also be copied by its own name.
        let owner = self.state.release_owner(&original.id).map(|it| &it.current.spec);
        if self.release == ReleaseMode::AllowBase || (command.is_none() && owner.is_none()) {
            return None;
        }
        let (what, fix) = match databases::shared_database(owner.unwrap_or(original), wish, &self.databases)? {
            Shared::App(app) => {
                let name = app.as_str().strip_prefix(self.base.as_str()).unwrap_or_default().trim_start_matches('/');
                (
                    format!("'{app}'"),
                    format!("Give the preview its own copy with `--data {name}=SNAPSHOT` or `--full`, "),
                )
            }
            Shared::FixedAddress(app) => (
                format!("'{app}'"),
                "Refer to it by its hostname or as `${service.NAME}` instead of by a fixed address, ".to_owned(),
            ),
            Shared::External => ("the database of the base".to_owned(), String::new()),
        };
        let skip = if fix.is_empty() { "Leave" } else { "leave" };
        Some(format!(
            "its release command could migrate {what}, which the preview would share with '{}'. {fix}{skip} the command \
             out with `--skip-release`, or accept this with `--allow-base-migration`",
            self.base
        ))
    }

    /// Whoever asks for the original finds the original, and load balancers send nothing to the copy.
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
        let run = &mut *copy.run;
        run.ports.iter_mut().for_each(|it| relabel(&mut it.labels));
        run.env.get_mut(NAME_OVERRIDE).into_iter().for_each(own);
        run.parameters.retain(|(name, value)| name != "label" || !is_route(value));
        for container in run.pod.iter_mut().flat_map(|it| &mut it.containers) {
            container.labels.retain(|name, _| !is_route(name));
        }
    }

    /// Gives a copy data of its own, or says why there can be none.
    fn separate_volumes(&self, run: &mut RunSpec) -> Vec<String> {
        let shared = |path: &str| {
            format!(
                "writes to '{path}' of its node, as the original does: make it read-only there, or leave the app out"
            )
        };
        let mut wrong = Vec::new();
        for volume in &mut run.volumes {
            match volume {
                Volume::Host(it) if it.mode == VolumeMode::Rw && it.host_path.starts_with('/') => {
                    wrong.push(shared(&it.host_path));
                }
                Volume::External(it) => it.name = format!("{}-{}", it.name, suffix(self.path)),
                Volume::Host(_) | Volume::Persistent(_) | Volume::Secret(_) => {}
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

/// Takes no port that the original has.
fn free_ports(copy: &mut AppSpec) {
    let is_host = copy.run.network == Network::Host;
    let fixed: Vec<WantedHostPort> = copy.run.ports.iter().map(|it| it.host_port).collect();
    for port in &mut copy.run.ports {
        port.service_port = 0;
        if let WantedHostPort::Fixed(_) = port.host_port {
            port.host_port = WantedHostPort::AS_SERVICE;
        }
    }
    if copy.run.ports.iter().any(|it| it.host_port == WantedHostPort::AS_SERVICE) {
        // Where there is one node its port is free only when the one before has gone, and nobody relies on a copy.
        copy.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    }
    // On the node's own network the number is the host port's.
    for check in copy.policy.health_checks.iter_mut().filter(|_| is_host) {
        if let HealthKind::Http { port, .. } | HealthKind::Tcp { port } = &mut check.kind
            && let CheckPort::Number(number) = *port
            && let Some(n) = fixed.iter().position(|it| *it == WantedHostPort::Fixed(number))
        {
            *port = CheckPort::Index(n as u32);
        }
    }
}
