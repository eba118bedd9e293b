//! Resolves image tags to digests.
//!
//! Tags can move, so a replacement instance could run an image that was never deployed. To prevent this, a tag is
//! resolved once, when a definition that introduces it is accepted, and the digest is stored with the definition.
//! Agents do the lookup, because they can reach the registries and have the credentials.

use crate::scoped::Scoped;
use cluster::{AppSpec, Command, GroupUpdate, PathId, State, registry_of};
use control::Freshness;
use futures::{StreamExt, stream};
use model::protocol::ImageResponse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use wire::parse::Warning;

/// Number of concurrent lookups.
const LOOKUP_CONCURRENCY: usize = 16;

/// Number of nodes to try before a registry is considered unreachable.
const LOOKUP_NODES_MAX: usize = 2;

/// How long a request waits for all its lookups. A tag that is still unresolved then is deployed unpinned.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(12);

/// How long to skip an unreachable registry, so that not every deploy waits for it.
const REGISTRY_BACKOFF: Duration = Duration::from_mins(1);

/// Resolves image tags. Clones share state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImageResolver {
    /// When each registry was last found unreachable.
    unreachable: Arc<Mutex<BTreeMap<String, Instant>>>,
}

/// The tags that one request could not pin.
#[derive(Debug, Default)]
pub(crate) struct Unpinned {
    /// They are not looked up again during the request.
    names: Mutex<BTreeSet<String>>,
    warnings: Mutex<Vec<Warning>>,
}

impl Unpinned {
    /// Takes the warnings that are not yet in the response.
    pub(crate) fn take_warnings(&self) -> Vec<Warning> {
        std::mem::take(&mut *lock(&self.warnings))
    }
}

/// A tag's digest; `None` if there is nothing to pin; or why the lookup failed.
type Resolution = Result<Option<String>, String>;

impl ImageResolver {
    /// Resolves the new tags in a command.
    pub(crate) async fn look_up_in(&self, control: &Scoped, command: &mut Command, unpinned: &Unpinned) {
        let mut specs = Vec::new();
        match command {
            Command::PutApps { apps, .. } => specs.extend(apps.iter_mut().map(|it| &mut it.0)),
            Command::Deploy { request } | Command::PutEnvironment { request, .. } => {
                specs.extend(request.apps.iter_mut().map(|it| &mut it.0));
            }
            Command::PutGroup { update, .. } => collect(update, &mut specs),
            _ => {}
        }
        self.look_up(control, &mut specs, false, unpinned).await;
    }

    /// Resolves the tags that these apps do not use yet, or all tags if `refreshed`. Failures go to `unpinned`.
    pub(crate) async fn look_up(
        &self,
        control: &Scoped,
        specs: &mut [&mut AppSpec],
        refreshed: bool,
        unpinned: &Unpinned,
    ) {
        let open = |it: &AppSpec| it.run.tagged().any(|name| !it.run.digests.contains_key(name));
        if !specs.iter().any(|it| open(it)) {
            return;
        }
        // For each name, one app per registry credential.
        let mut names: BTreeMap<String, BTreeMap<Option<PathId>, AppSpec>> = BTreeMap::new();
        {
            let Ok(state) = control.view(Freshness::Local).await else { return };
            let tried = lock(&unpinned.names);
            for spec in &*specs {
                let login = state.registry_login(spec).map(|it| it.path.clone());
                for name in spec.run.tagged().filter(|it| !spec.run.digests.contains_key(*it) && !tried.contains(*it)) {
                    if refreshed || !uses_image(&state, spec, name) {
                        let apps = names.entry(name.to_owned()).or_default();
                        apps.entry(login.clone()).or_insert_with(|| AppSpec::clone(spec));
                    }
                }
            }
        }
        let deadline = Instant::now() + LOOKUP_TIMEOUT;
        let resolve = |(name, apps): (String, BTreeMap<Option<PathId>, AppSpec>)| async move {
            let mut resolution = Ok(None);
            for spec in apps.values() {
                resolution = self.resolve(control, &name, spec, deadline).await;
                if matches!(resolution, Ok(Some(_))) {
                    break;
                }
            }
            (name, resolution)
        };
        let found: BTreeMap<String, Resolution> =
            stream::iter(names).map(resolve).buffer_unordered(LOOKUP_CONCURRENCY).collect().await;
        for spec in specs {
            let own = spec.run.tagged().filter_map(|it| Some((it.to_owned(), found.get(it)?.clone().ok()??)));
            let own: Vec<_> = own.collect();
            spec.run.digests.extend(own);
        }
        for (name, resolution) in found.into_iter().filter(|it| !matches!(it.1, Ok(Some(_)))) {
            if let Err(reason) = resolution {
                tracing::warn!(image = name, reason, "cannot resolve the image's tag to a digest");
                lock(&unpinned.warnings).push(warning(&name, &reason, refreshed));
            }
            lock(&unpinned.names).insert(name);
        }
    }

    async fn resolve(&self, control: &Scoped, name: &str, spec: &AppSpec, deadline: Instant) -> Resolution {
        let registry = registry_of(name);
        let is_silent = |at: &Instant| at.elapsed() < REGISTRY_BACKOFF;
        if lock(&self.unreachable).get(registry).is_some_and(is_silent) {
            return Err(format!("a lookup in {registry} got no response less than a minute ago"));
        }
        // One node's failure does not prove that the registry is down.
        let (mut reasons, mut is_unresponsive) = (Vec::new(), true);
        for node in control.answering().into_iter().take(LOOKUP_NODES_MAX) {
            match timeout_at(deadline, control.image(&node, name, spec).next()).await {
                Ok(Some(ImageResponse::Digest(digest))) => return Ok(Some(digest)),
                Ok(Some(ImageResponse::End) | None) => return Ok(None),
                Ok(Some(ImageResponse::Failed { reason })) => reasons.push(format!("{node}: {reason}")),
                Ok(Some(ImageResponse::Unresolved { reason })) => {
                    is_unresponsive = false;
                    reasons.push(format!("{node}: {reason}"));
                }
                Err(_) => {
                    reasons.push(format!("the lookups took more than {} s", LOOKUP_TIMEOUT.as_secs()));
                    return Err(reasons.swap_remove(0));
                }
            }
        }
        let Some(reason) = reasons.into_iter().next() else { return Ok(None) };
        if is_unresponsive {
            let mut silent = lock(&self.unreachable);
            silent.retain(|_, at| is_silent(at));
            silent.insert(registry.to_owned(), Instant::now());
        }
        Err(reason)
    }
}

fn warning(name: &str, reason: &str, refreshed: bool) -> Warning {
    /// The warning must fit into a header, and a registry may respond with a whole page.
    const REASON_MAX: usize = 500;
    let reason: String = reason.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(REASON_MAX).collect();
    let effect = if refreshed {
        "Apps keep the digest they have, if any"
    } else {
        "Check the image's name and its registry; if it starts anyway, instances follow the tag"
    };
    let message = format!("cannot pin the tag to a digest ({reason}). {effect}");
    Warning { path: name.to_owned(), message, has_no_effect: false }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether the app already uses this image name, pinned or not.
fn uses_image(state: &State, spec: &AppSpec, name: &str) -> bool {
    state.live_app(&spec.id).is_some_and(|it| it.current.spec.run.tagged().any(|there| there == name))
}

fn collect<'a>(update: &'a mut GroupUpdate, into: &mut Vec<&'a mut AppSpec>) {
    into.extend(update.apps.iter_mut().flatten());
    for group in update.groups.iter_mut().flatten() {
        collect(group, into);
    }
}
