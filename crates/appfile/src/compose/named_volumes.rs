//! Converts named volumes. Each becomes a persistent volume of one app, which the other services' apps mount.

use super::forms::name;
use super::log::ImportLog;
use super::mounts::Mount;
use super::service::{AppBuilder, NamedMount};
use super::write::ImportedApp;
use crate::Node;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The number of other apps that a message names.
const NAMES_SHOWN: usize = 5;

impl AppBuilder<'_> {
    /// Converts a named volume to a volume of this app. [`share`] then leaves only one app with its `size`.
    pub(super) fn named_volume(&mut self, mount: &Mount, source: &str) {
        let declared = self.project.declared["volumes"].get(source).copied();
        if let Some(device) = declared.and_then(bound_directory) {
            return self.bind_mount(mount, device);
        }
        let driver = declared.and_then(driver);
        let mut volume = json!({ "path": mount.target });
        match driver {
            Some(driver) => volume["driver"] = driver.into(),
            None => volume["size"] = "1GiB".into(),
        }
        let key = self.add_volume(&name(source), volume, mount.read_only);
        let (at, read_only, has_driver) = (mount.at, mount.read_only, driver.is_some());
        self.named_mounts.push(NamedMount { at, source: source.to_owned(), key, read_only, has_driver });
    }
}

/// Reports the options of the top-level `volumes`.
pub(super) fn check_declarations(volumes: &Node, log: &mut ImportLog) {
    for declared in volumes.fields().unwrap_or_default().iter().map(|volume| &volume.node) {
        for option in declared.fields().unwrap_or_default() {
            let is_off = option.node.is_null() || super::forms::boolean(&option.node) == Some(false);
            match option.name.as_str() {
                name if name.starts_with("x-") => {}
                "driver" => log.imported(option),
                "driver_opts" | "external" if is_off => log.imported(option),
                "driver_opts" if bound_directory(declared).is_some() => {
                    log.differs(option.at, "the services mount the directory in `device` directly");
                }
                "driver_opts" => log.blocked(
                    option.at,
                    "volumes have no driver options; mount the storage on the nodes and use a bind mount",
                ),
                "external" if driver(declared).is_none() => log.blocked(
                    option.at,
                    "an app cannot use an existing Docker volume; remove `external` to start with a new one, and copy \
                     the data into it with `ekiden cp`",
                ),
                "labels" => log.differs(option.at, "volumes have no labels"),
                _ => log.differs(option.at, "the volume is new; copy the data from the existing Docker volume"),
            }
        }
    }
}

/// Gives each named volume one owner, and makes the other apps mount the owner's. `mounts` has the mounts of each app.
pub(super) fn share(apps: &mut [ImportedApp], mounts: &[Vec<NamedMount>], log: &mut ImportLog) {
    let mut users: BTreeMap<&str, Vec<(usize, &NamedMount)>> = BTreeMap::new();
    for (index, of_app) in mounts.iter().enumerate() {
        for mount in of_app {
            users.entry(&mount.source).or_default().push((index, mount));
        }
    }
    let is_shared = |source: &str| users[source].iter().any(|(index, _)| *index != users[source][0].0);
    let shared: BTreeSet<&str> = users.keys().copied().filter(|source| is_shared(source)).collect();
    // One order for all volumes, so that no two apps mount each other's.
    let rank = |(app, mounts): (&ImportedApp, &Vec<NamedMount>)| {
        let writes = mounts.iter().any(|mount| !mount.read_only && shared.contains(mount.source.as_str()));
        (instances(app) > 1, app.fields.contains_key("job"), !writes, !app.fields.contains_key("build"))
    };
    let ranks: Vec<_> = apps.iter().zip(mounts).map(rank).collect();
    for (source, users) in &users {
        let Some(&(owner, first)) = users.iter().min_by_key(|(index, _)| ranks[*index]) else { continue };
        let n_instances = instances(&apps[owner]);
        if first.has_driver {
            if users.len() > 1 || n_instances > 1 {
                let why =
                    format!("only one container can mount `{source}` from its driver; remove `driver` to share it");
                log.blocked(first.at, why);
            }
            continue;
        }
        if n_instances > 1 {
            let why = format!(
                "each of the {n_instances} replicas would get its own `{source}`; use one replica, or also mount it in a \
                 service that has one"
            );
            log.blocked(first.at, why);
        }
        let owner_name = apps[owner].name.clone();
        for (index, mount) in users.iter().filter(|(_, mount)| !std::ptr::eq(*mount, first)) {
            let is_owner = *index == owner;
            refer_to(&mut apps[*index], &mount.key, (!is_owner).then_some(&owner_name), &first.key);
        }
        let others: BTreeSet<&str> =
            users.iter().filter(|(index, _)| *index != owner).map(|(index, _)| &*apps[*index].name).collect();
        let what = describe(source, &others);
        apps[owner].comments.push(("volumes", format!("{what}.")));
        log.differs(first.at, what);
    }
}

/// Replaces a volume's `size` with a reference to the volume `target` of `owner`, or of the app itself.
fn refer_to(app: &mut ImportedApp, key: &str, owner: Option<&String>, target: &str) {
    let volume = app.fields.get_mut("volumes").and_then(|volumes| volumes.get_mut(key)).and_then(Value::as_object_mut);
    let Some(volume) = volume else { return };
    volume.shift_remove("size");
    volume.shift_remove("seed");
    if let Some(owner) = owner {
        volume.insert("app".to_owned(), json!(owner));
        if key != target {
            volume.insert("volume".to_owned(), json!(target));
        }
    } else {
        volume.insert("from".to_owned(), json!(target));
    }
}

fn describe(source: &str, others: &BTreeSet<&str>) -> String {
    let mut names: Vec<String> = others.iter().take(NAMES_SHOWN).map(|other| format!("`{other}`")).collect();
    names.extend(others.len().checked_sub(NAMES_SHOWN + 1).map(|more| format!("{} more", more + 1)));
    let tied = if names.is_empty() {
        "the app is then tied to that node".to_owned()
    } else {
        format!("the app runs there together with {}", names.join(", "))
    };
    format!("`{source}` is a new volume on one node, which reserves its size; {tied}")
}

fn instances(app: &ImportedApp) -> u64 {
    app.fields.get("instances").and_then(Value::as_u64).unwrap_or(1)
}

/// Returns the plugin that provides a volume.
fn driver(declared: &Node) -> Option<&str> {
    declared.get("driver").and_then(Node::as_written).filter(|driver| *driver != "local")
}

/// Returns the host directory of a volume that the `local` driver only binds.
fn bound_directory(declared: &Node) -> Option<&str> {
    let options = declared.get("driver_opts").filter(|_| driver(declared).is_none())?;
    let is_bind = options.get("o")?.as_written()?.split(',').any(|flag| matches!(flag.trim(), "bind" | "rbind"));
    options.get("device")?.as_written().filter(|_| is_bind)
}

#[cfg(test)]
mod tests {
    use crate::compose::tests::imported;
    use serde_json::{Value, json};

    /// Returns each app's `volumes`.
    fn volumes(services: &str) -> Value {
        let import = imported(&format!("services:\n{services}"), &[], &[]);
        assert_eq!(import.blockers(), []);
        let file = crate::parse(&import.text).unwrap().to_json();
        let apps = file["apps"].as_object().unwrap().iter();
        Value::Object(apps.map(|(name, app)| (name.clone(), app["volumes"].clone())).collect())
    }

    #[test]
    fn long_running_writer_with_one_replica_owns_the_volume() {
        let found = volumes(
            "  fill: { image: x, volumes: ['files:/out'] }
  many: { image: x, scale: 3, volumes: ['files:/many'] }
  proxy: { image: x, volumes: ['files:/in:ro'] }
  web:
    image: x
    volumes: ['files:/files', 'files:/again']
    depends_on: { fill: { condition: service_completed_successfully } }",
        );
        let expected = json!({
            "fill": { "files": { "path": "/out", "app": "web" } },
            "many": { "files": { "path": "/many", "app": "web" } },
            "proxy": { "files": { "path": "/in", "app": "web", "readOnly": true } },
            "web": { "files": { "path": "/files", "size": "1GiB" }, "files-2": { "path": "/again", "from": "files" } },
        });
        assert_eq!(found, expected);
    }

    #[test]
    fn one_app_owns_the_volumes_that_two_share_even_if_their_names_collide() {
        let found = volumes(
            "  a: { image: x, volumes: ['v_1:/one:ro', 'v-1:/two'] }
  b: { image: x, volumes: ['v-1:/two:ro', 'v_1:/one'] }",
        );
        let expected = json!({
            "v-1": { "path": "/two", "app": "a", "volume": "v-1-2", "readOnly": true },
            "v-1-2": { "path": "/one", "app": "a", "volume": "v-1" },
        });
        assert_eq!(found["b"], expected);
    }

    #[test]
    fn volumes_from_inherits_named_anonymous_and_host_mounts() {
        let found = volumes(
            "  data: { image: x, volumes: ['files:/files', /cache, '/srv/conf:/conf:ro', 'unused:/own'] }
  web: { image: x, volumes_from: [data], volumes: ['own:/own'] }
  backup: { image: x, volumes_from: ['web:ro'] }",
        );
        let expected = json!({
            "files": { "path": "/files", "app": "data", "readOnly": true },
            "data-cache": { "path": "/cache", "app": "data", "readOnly": true },
            "conf": { "path": "/conf", "from": "/srv/conf", "readOnly": true },
            "own": { "path": "/own", "app": "web", "readOnly": true },
        });
        assert_eq!(
            (&found["backup"], &found["web"]["files"]),
            (&expected, &json!({ "path": "/files", "app": "data" }))
        );
    }

    #[test]
    fn local_bind_volume_is_a_host_mount() {
        let found = volumes(
            "  web: { image: x, volumes: ['media:/media'] }
volumes: { media: { driver_opts: { type: none, o: bind, device: /srv/media } } }",
        );
        assert_eq!(found["web"], json!({ "media": { "path": "/media", "from": "/srv/media" } }));
    }

    #[test]
    fn volumes_that_cannot_work_block_the_import() {
        for (service, declared, expected) in [
            ("volumes: ['v:/v'], scale: 2", "", "each of the 2 replicas"),
            ("volumes: ['v:/v']", "{ external: true }", "existing Docker volume"),
            ("volumes: ['v:/v']", "{ driver_opts: { type: nfs, device: ':/v' } }", "no driver options"),
            ("volumes: ['v:/v'], scale: 2", "{ driver: rexray }", "only one container"),
            ("volumes: [{ type: volume, source: v, target: /v, volume: { subpath: a } }]", "", "mounted whole"),
            ("volumes_from: ['container:old']", "", "not an imported service"),
        ] {
            let text = format!("services:\n  web: {{ image: x, {service} }}\nvolumes:\n  v: {declared}\n");
            let blockers = crate::compose::tests::try_import(&text, &[], &[]).unwrap().blockers();
            assert!(format!("{blockers:?}").contains(expected), "{text}{blockers:?}");
        }
    }
}
