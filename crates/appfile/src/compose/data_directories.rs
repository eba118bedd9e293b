//! Rewrites the bind mounts that need none of the project's files, before the services are converted.
//!
//! A missing or empty directory that a service writes to becomes a named volume, so that services share it as they share
//! any other. A mount of the source code that the image already contains is removed.

use super::ImportContext;
use super::forms::{is_true, list, name, normalize_path, relative_path};
use super::log::ImportLog;
use crate::{Data, Field, Node};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Files that only keep an empty directory in Git.
const PLACEHOLDERS: [&str; 4] = ["", ".gitkeep", ".gitignore", ".keep"];

/// A bind mount of a path in the project.
struct Bind {
    path: PathBuf,
    target: String,
    read_only: bool,
}

/// Returns whether the source of a bind mount belongs to the project, not to the host that runs it.
pub(super) fn is_in_project(source: &str, context: &ImportContext<'_>) -> bool {
    !source.starts_with(['/', '~']) || context.dir.parent().is_some() && Path::new(source).starts_with(context.dir)
}

/// Rewrites the mounts of all services. `declared` is the file's top-level `volumes`.
pub(super) fn rewrite(
    services: &mut [(&Field, Node)],
    declared: Option<&Node>,
    context: &ImportContext<'_>,
    log: &mut ImportLog,
) {
    let names = volume_names(services, declared, context);
    for (_, service) in services {
        let copied = copied_context(service, context);
        let Data::Map(fields) = &mut service.data else { continue };
        let volumes = fields.iter_mut().find(|field| field.name == "volumes").map(|field| &mut field.node.data);
        let Some(Data::List(mounts)) = volumes else { continue };
        mounts.retain_mut(|mount| {
            let Some(Bind { path, target, read_only }) = bind(mount, context) else { return true };
            let shown = relative_path(&path, context.dir);
            if copied.as_ref() == Some(&path) {
                log.skipped(mount.at, format!("the image already contains `{shown}`, and each deploy builds it again"));
                return false;
            }
            let Some(volume) = names.get(&path) else { return true };
            if let Some(outer) = path.ancestors().skip(1).find(|outer| names.contains_key(*outer)) {
                let outer = relative_path(outer, context.dir);
                log.differs(mount.at, format!("`{shown}` is a volume of its own, and no longer visible inside `{outer}`"));
            }
            log.differs(mount.at, format!("`{shown}` is missing or empty, so it becomes the volume `{volume}`"));
            let named = json!({
                "type": "volume", "source": volume, "target": target, "read_only": read_only, "volume": { "nocopy": true },
            });
            *mount = Node::from_json(mount.at, &named);
            true
        });
    }
}

/// Returns a unique volume name for each missing or empty directory that a service may write to.
fn volume_names(
    services: &[(&Field, Node)],
    declared: Option<&Node>,
    context: &ImportContext<'_>,
) -> BTreeMap<PathBuf, String> {
    let mounts = services.iter().filter_map(|(_, service)| service.get("volumes")).flat_map(list);
    let writable = mounts.filter_map(|mount| bind(mount, context)).filter(|bind| !bind.read_only);
    let paths: BTreeSet<PathBuf> = writable.filter(|bind| is_empty(bind, context)).map(|bind| bind.path).collect();
    let declared = declared.and_then(Node::fields).unwrap_or_default();
    let mut taken: BTreeSet<String> = declared.iter().map(|volume| name(&volume.name)).collect();
    let with_name = |path: PathBuf| {
        let wanted = Some(name(&relative_path(&path, context.dir))).filter(|name| !name.is_empty());
        let wanted = wanted.unwrap_or_else(|| "data".to_owned());
        let (mut unique, mut number) = (wanted.clone(), taken.len());
        while !taken.insert(unique.clone()) {
            number += 1;
            unique = format!("{wanted}-{number}");
        }
        (path, unique)
    };
    paths.into_iter().map(with_name).collect()
}

fn is_empty(bind: &Bind, context: &ImportContext<'_>) -> bool {
    // Docker would put a directory in place of a missing file, which is never what the user wants.
    let is_file_name = |path: &Path| {
        path.extension().is_some_and(|it| it != "d" && it.to_string_lossy().contains(char::is_alphabetic))
    };
    match (context.read_tree)(&bind.path) {
        Ok(tree) => {
            tree.get("").is_some_and(wire::v2::MountedFile::is_directory)
                && tree.keys().all(|path| PLACEHOLDERS.contains(&path.as_str()))
        }
        Err(error) => error.kind() == ErrorKind::NotFound && !is_file_name(Path::new(&bind.target)),
    }
}

fn bind(mount: &Node, context: &ImportContext<'_>) -> Option<Bind> {
    let (source, target, read_only) = if let Some(text) = mount.as_written() {
        let (source, rest) = text.split_once(':').filter(|(source, _)| source.starts_with(['.', '/']))?;
        let (target, options) = rest.split_once(':').unwrap_or((rest, ""));
        (source, target, options.rsplit(',').find(|option| matches!(*option, "ro" | "rw")) == Some("ro"))
    } else {
        let of = |key| mount.get(key).and_then(Node::as_written);
        of("type").filter(|kind| *kind == "bind")?;
        (of("source")?, of("target")?, mount.get("read_only").is_some_and(is_true))
    };
    let path = normalize_path(&context.dir.join(source));
    is_in_project(source, context).then(|| Bind { path, target: target.to_owned(), read_only })
}

/// Returns a service's build context, if its Dockerfile copies all of it into the image.
fn copied_context(service: &Node, context: &ImportContext<'_>) -> Option<PathBuf> {
    let build = service.get("build")?;
    let of = |key| build.get(key).and_then(Node::as_written);
    let dir = normalize_path(&context.dir.join(build.as_written().or_else(|| of("context")).unwrap_or(".")));
    let dockerfile = (context.read)(&dir.join(of("dockerfile").unwrap_or("Dockerfile"))).ok()?;
    let copies_all = |line: &str| {
        let mut words = line.split_whitespace().filter(|word| !word.starts_with("--"));
        words.next().is_some_and(|word| word.eq_ignore_ascii_case("COPY") || word.eq_ignore_ascii_case("ADD"))
            && matches!(words.next(), Some("." | "./"))
    };
    String::from_utf8_lossy(&dockerfile).lines().any(copies_all).then_some(dir)
}
