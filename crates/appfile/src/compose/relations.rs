//! Converts `depends_on` and `links`.
//!
//! A service that waits for another's health or completion gets it in `dependencies`, and so deploys in a later step. One
//! that waits only for the start gets it in `startsAfter`, and must not deploy in an earlier step than the other.

use super::forms::{boolean, has_check, items, name, pairs};
use super::log::ImportLog;
use crate::{Field, Node, Position};
use std::collections::{BTreeMap, BTreeSet};

/// What a service waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// An entry of `depends_on` or `links`.
#[derive(Debug)]
pub(super) struct Dependency {
    pub(super) target: String,
    pub(super) condition: Condition,
    at: Position,
    is_required: bool,
    /// The other name that a link gives the target.
    alias: Option<String>,
}

/// The relations between the imported services.
#[derive(Debug, Default)]
pub(super) struct Relations {
    dependencies: BTreeMap<String, Vec<Dependency>>,
    /// The names that links add, by target.
    aliases: BTreeMap<String, BTreeSet<String>>,
    /// Each service's step, counted from 0, and the service of the step before that puts it there.
    steps: BTreeMap<String, (usize, Option<String>)>,
}

/// Returns the services that a service names in `depends_on` and `links`.
pub(super) fn dependencies(service: &Node) -> Vec<Dependency> {
    let declared = service.get("depends_on").map(pairs).unwrap_or_default().into_iter().map(|it| Dependency {
        condition: match it.node.get("condition").and_then(Node::as_written) {
            Some("service_healthy") => Condition::Healthy,
            Some("service_completed_successfully") => Condition::Completed,
            _ => Condition::Started,
        },
        is_required: it.node.get("required").and_then(boolean) != Some(false),
        at: it.at,
        target: it.name,
        alias: None,
    });
    let links = service.get("links").map(items).unwrap_or_default().into_iter().filter_map(|it| {
        let text = it.as_written()?;
        let (target, alias) = text.split_once(':').map_or((text, None), |(target, alias)| (target, Some(alias)));
        let alias = alias.filter(|it| *it != target).map(str::to_ascii_lowercase);
        Some(Dependency {
            target: target.to_owned(),
            condition: Condition::Started,
            at: it.at,
            is_required: true,
            alias,
        })
    });
    declared.chain(links).collect()
}

impl Relations {
    /// Reads the relations, and reports those that cannot work.
    pub(super) fn of(services: &[(&Field, Node)], log: &mut ImportLog) -> Self {
        let is_checked: BTreeMap<&str, bool> = services.iter().map(|it| (&*it.0.name, has_check(&it.1))).collect();
        let mut owners: BTreeMap<String, String> =
            services.iter().map(|it| (name(&it.0.name), it.0.name.clone())).collect();
        let mut relations = Self::default();
        for (service, node) in services {
            let mut all = dependencies(node);
            all.retain(|it| check(it, is_checked.get(&*it.target).copied(), log));
            for (link, alias) in all.iter().filter_map(|it| Some((it, it.alias.as_ref()?))) {
                let owner = owners.entry(alias.clone()).or_insert_with(|| link.target.clone());
                if *owner == link.target {
                    relations.aliases.entry(link.target.clone()).or_default().insert(alias.clone());
                } else {
                    let what =
                        format!("`{alias}` also names `{owner}`, and a name leads to one app; choose another alias");
                    log.blocked(link.at, what);
                }
            }
            relations.dependencies.insert(service.name.clone(), all);
        }
        relations.number_steps(log);
        relations
    }

    pub(super) fn has_dependencies(&self, service: &str) -> bool {
        self.dependencies.get(service).is_some_and(|it| !it.is_empty())
    }

    /// Returns the names that other services' links give a service.
    pub(super) fn link_aliases(&self, service: &str) -> impl Iterator<Item = &str> {
        self.aliases.get(service).into_iter().flatten().map(String::as_str)
    }

    /// Returns the apps that must be deployed before a service, and those that must only have started.
    pub(super) fn awaited_by(&self, service: &str) -> (Vec<String>, Vec<String>) {
        let all = self.dependencies.get(service).map(Vec::as_slice).unwrap_or_default();
        let (started, awaited): (Vec<_>, Vec<_>) = all.iter().partition(|it| it.condition == Condition::Started);
        let before = self.steps.get(service).and_then(|it| it.1.as_ref());
        let mut seen = BTreeSet::new();
        let mut new_name = |target: &String| seen.insert(target.clone()).then(|| name(target));
        let awaited: Vec<String> =
            awaited.iter().map(|it| &it.target).chain(before).filter_map(&mut new_name).collect();
        let started: Vec<String> = started.iter().map(|it| &it.target).filter_map(&mut new_name).collect();
        (awaited, started)
    }

    /// Visits each service after its dependencies. Those that are never visited are on a cycle or behind one.
    fn number_steps(&mut self, log: &mut ImportLog) {
        let mut open: BTreeMap<&String, usize> = self.dependencies.iter().map(|(it, all)| (it, all.len())).collect();
        let mut dependents: BTreeMap<&String, Vec<&String>> = BTreeMap::new();
        for (service, all) in &self.dependencies {
            for it in all {
                dependents.entry(&it.target).or_default().push(service);
            }
        }
        let mut ready: Vec<&String> = open.iter().filter(|it| *it.1 == 0).map(|it| *it.0).collect();
        while let Some(service) = ready.pop() {
            let after = |it: &Dependency| match (it.condition, &self.steps[&it.target]) {
                (Condition::Started, step) => step.clone(),
                (_, (step, _)) => (step + 1, Some(it.target.clone())),
            };
            let step = self.dependencies[service].iter().map(after).max().unwrap_or_default();
            self.steps.insert(service.clone(), step);
            for &dependent in dependents.get(service).into_iter().flatten() {
                let left = open.entry(dependent).or_default();
                *left -= 1;
                ready.extend((*left == 0).then_some(dependent));
            }
        }
        if let Some(it) = self.dependencies.values().flatten().find(|it| !self.steps.contains_key(&it.target)) {
            log.blocked(it.at, format!("the dependencies of `{}` form a cycle; remove one of them", it.target));
        }
    }
}

/// Returns whether a dependency can be imported. `is_checked` is `None` if its target is not.
fn check(dependency: &Dependency, is_checked: Option<bool>, log: &mut ImportLog) -> bool {
    let Dependency { target, at, .. } = dependency;
    match is_checked {
        None if dependency.is_required => {
            log.blocked(
                *at,
                format!("`{target}` is not imported; define it, enable its profile, or remove this entry"),
            );
        }
        None => log.differs(*at, format!("`{target}` is not an app in this file, so the dependency is dropped")),
        Some(false) if dependency.condition == Condition::Healthy => {
            let what = format!(
                "`{target}` has no `healthcheck.test`, and Ekiden does not run an image's own check; copy it from the \
                 output of `docker image inspect --format '{{{{json .Config.Healthcheck.Test}}}}' IMAGE`"
            );
            log.blocked(*at, what);
        }
        Some(_) => {}
    }
    is_checked.is_some()
}
