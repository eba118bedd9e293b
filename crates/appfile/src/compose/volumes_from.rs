//! Resolves `volumes_from` by adding the other service's mounts to a service's own `volumes`.

use super::forms::{items, name};
use super::log::ImportLog;
use crate::{Data, Field, Node};
use std::collections::{BTreeMap, BTreeSet};

/// The most mounts that a service inherits. Services that inherit from each other would otherwise multiply them.
const MOUNTS_MAX: usize = 1_000;

/// Adds the inherited mounts to each service that has `volumes_from`.
pub(super) fn resolve(services: &mut [(&Field, Node)], log: &mut ImportLog) {
    let index: BTreeMap<String, usize> =
        services.iter().enumerate().map(|(n, (key, _))| (key.name.clone(), n)).collect();
    let sources: Vec<Vec<Source>> = services.iter().map(|(_, node)| sources(node, &index, log)).collect();
    for source in sources.iter().flatten().map(|source| source.service).collect::<BTreeSet<usize>>() {
        let (key, node) = &mut services[source];
        let named = mounts(node).into_iter().map(|mount| name_if_anonymous(&key.name, mount)).collect();
        put_mounts(node, named);
    }
    let own: Vec<Vec<Node>> = services.iter().map(|(_, node)| mounts(node)).collect();
    for (n, (_, node)) in services.iter_mut().enumerate().filter(|(n, _)| !sources[*n].is_empty()) {
        // The last mount of a path wins, so the nearest services come last.
        let (mut all, mut seen) = (Vec::new(), BTreeSet::from([n]));
        let mut next: Vec<Source> = sources[n].clone();
        while let Some(source) = next.pop() {
            if !seen.insert(source.service) {
                continue;
            }
            if all.len().max(seen.len()) > MOUNTS_MAX {
                log.blocked(source.at, format!("it inherits more than {MOUNTS_MAX} mounts; list those that it needs"));
                break;
            }
            all.extend(own[source.service].iter().rev().filter_map(|mount| inherit(mount, source)));
            let further = sources[source.service].iter();
            next.extend(further.map(|it| Source { read_only: it.read_only || source.read_only, at: source.at, ..*it }));
        }
        all.reverse();
        all.extend(own[n].iter().cloned());
        put_mounts(node, all);
    }
}

/// An entry of `volumes_from`.
#[derive(Clone, Copy)]
struct Source {
    at: crate::Position,
    service: usize,
    read_only: bool,
}

fn sources(service: &Node, index: &BTreeMap<String, usize>, log: &mut ImportLog) -> Vec<Source> {
    let entries = service.get("volumes_from").map(items).unwrap_or_default();
    let source = |entry: Node| {
        let text = entry.as_written().unwrap_or_default();
        let (other, mode) = text.split_once(':').unwrap_or((text, "rw"));
        let Some(service) = index.get(other).filter(|_| matches!(mode, "ro" | "rw")) else {
            log.blocked(
                entry.at,
                format!("`{text}` is not an imported service; list the volumes in `volumes` instead"),
            );
            return None;
        };
        let what = format!("only the `volumes` of `{other}` are shared; add any that its image declares to them");
        log.differs(entry.at, what);
        Some(Source { at: entry.at, service: *service, read_only: mode == "ro" })
    };
    entries.into_iter().filter_map(source).collect()
}

fn mounts(service: &Node) -> Vec<Node> {
    service.get("volumes").map(items).unwrap_or_default()
}

fn put_mounts(service: &mut Node, mounts: Vec<Node>) {
    let Some(at) = mounts.first().map(|mount| mount.at) else { return };
    set(service, "volumes", Node::list(at, mounts));
}

fn set(map: &mut Node, key: &str, node: Node) {
    let Data::Map(fields) = &mut map.data else { return };
    match fields.iter_mut().find(|field| field.name == key) {
        Some(field) => field.node = node,
        None => fields.push(Field { name: key.to_owned(), at: node.at, node }),
    }
}

/// Gives an anonymous volume a name, by which other services can mount it.
fn name_if_anonymous(service: &str, mut mount: Node) -> Node {
    let (at, source) = (mount.at, |target: &str| name(&format!("{service}{target}")));
    if let Some(target) = mount.as_written().filter(|text| !text.contains(':')) {
        return Node::text(at, format!("{}:{target}", source(target)));
    }
    let is_anonymous = mount.get("type").and_then(Node::as_written) == Some("volume") && mount.get("source").is_none();
    if let Some(source) = mount.get("target").and_then(Node::as_written).filter(|_| is_anonymous).map(source) {
        set(&mut mount, "source", Node::text(at, source));
    }
    mount
}

/// Returns a mount as another service inherits it. A `tmpfs` is not inherited.
fn inherit(mount: &Node, source: Source) -> Option<Node> {
    if let Some(text) = mount.as_written() {
        let separator = if text.matches(':').count() > 1 { ',' } else { ':' };
        return Some(Node::text(
            source.at,
            if source.read_only { format!("{text}{separator}ro") } else { text.to_owned() },
        ));
    }
    let mut inherited = mount.clone();
    inherited.at = source.at;
    if source.read_only {
        set(&mut inherited, "read_only", Node::new(source.at, Data::Bool(true)));
    }
    (mount.get("type").and_then(Node::as_written) != Some("tmpfs")).then_some(inherited)
}
