//! Parses container volumes: host, persistent, shared, external (Docker driver) and secret.

use super::duplicates::Seen;
use super::read::Object;
use super::secrets::{DeclaredSecrets, reference};
use super::{Problems, fetch};
use model::{
    AppId, ExternalVolume, Fetch, HostVolume, PersistentVolume, SecretVolume, SharedVolume, Volume, VolumeMode,
};
use std::collections::BTreeMap;

const KNOWN: &[&str] = &["containerPath", "hostPath", "mode", "persistent", "external", "secret", "shared"];
const KNOWN_PERSISTENT_FIELDS: &[&str] = &["type", "size", "maxSize", "profileName", "constraints"];
const KNOWN_EXTERNAL_FIELDS: &[&str] = &["provider", "name", "options", "size", "shared"];
/// One PiB: larger than any disk.
const MIB_MAX: u64 = 1 << 30;
/// The option that names the driver.
pub(crate) const DRIVER: &str = "dvdi/driver";
/// The option that stores the size, which is a separate field in the API.
pub(crate) const SIZE: &str = "dvdi/size";

/// Reads `volumes` of a container.
pub(super) fn read(
    problems: &mut Problems,
    container: &Object,
    mesos: bool,
    fetch: &[Fetch],
    secrets: &DeclaredSecrets,
) -> Vec<Volume> {
    let objects = container.objects(problems, "volumes").unwrap_or_default();
    let sandbox = Sandbox {
        persistent: objects.iter().filter_map(sandbox_volume_name).collect(),
        fetched: fetch.iter().map(fetch::name_of).collect(),
        is_unpacked: fetch.iter().any(fetch::is_unpacked),
    };
    let volumes: Vec<Volume> = objects.iter().filter_map(|it| volume(problems, it, mesos, &sandbox, secrets)).collect();
    let (mut paths, mut names) = (Seen::new(), Seen::new());
    for it in &volumes {
        if !paths.is_new(it.container_path()) {
            let path = it.container_path();
            problems.invalid(&container.at("volumes"), format!("two volumes must not have the same path: '{path}'"));
        }
        if let Volume::External(it) = it
            && !names.is_new(&it.name)
        {
            let name = &it.name;
            problems.invalid(&container.at("volumes"), format!("external volume names must be unique: '{name}'"));
        }
    }
    volumes
}

/// The sandbox contents that a host volume may mount at another path.
struct Sandbox<'a> {
    /// The names of persistent volumes.
    persistent: Seen<&'a str>,
    /// The names of fetched files.
    fetched: Seen<&'a str>,
    /// Whether an archive is extracted, so that the file names are unknown.
    is_unpacked: bool,
}

impl Sandbox<'_> {
    /// Returns whether a relative path may exist: a persistent volume, a fetched file, or any path if an archive is
    /// extracted.
    fn has(&self, path: &str) -> bool {
        let is_plain = !path.is_empty() && !path.starts_with('/') && !path.split('/').any(|it| it == "..");
        let path = path.strip_prefix("./").unwrap_or(path);
        self.persistent.has(path) || (is_plain && (self.is_unpacked || self.fetched.has(path)))
    }
}

/// Returns a persistent volume's name in the sandbox, which a host volume can refer to.
fn sandbox_volume_name<'a>(object: &'a Object) -> Option<&'a str> {
    let path = object.get("containerPath")?.as_str()?;
    (object.get("persistent").is_some() && !path.starts_with('/')).then_some(path)
}

fn volume(
    problems: &mut Problems,
    object: &Object,
    mesos: bool,
    sandbox: &Sandbox<'_>,
    secrets: &DeclaredSecrets,
) -> Option<Volume> {
    object.check_known(problems, KNOWN);
    let kinds = ["persistent", "external", "secret", "shared", "hostPath"];
    let given: Vec<&str> = kinds.into_iter().filter(|it| object.get(it).is_some()).collect();
    if given.len() > 1 {
        problems.invalid(object.path(), format!("must be one kind of volume, but has {}", given.join(" and ")));
        return None;
    }
    match given.first() {
        Some(&"persistent") => persistent(problems, object),
        Some(&"external") => external(problems, object, mesos),
        Some(&"shared") => shared(problems, object),
        Some(&"secret") => {
            let container_path = path(problems, object, "containerPath");
            if object.one_of(problems, "mode", &["RO", "RW"]) == Some("RW") {
                problems.invalid(&object.at("mode"), "must be RO or omitted: secrets are read-only");
            }
            let secret = reference(problems, object, secrets);
            Some(Volume::Secret(SecretVolume { container_path: container_path?, secret: secret? }))
        }
        _ => host(problems, object, sandbox),
    }
}

fn host(problems: &mut Problems, object: &Object, sandbox: &Sandbox<'_>) -> Option<Volume> {
    let container_path = absolute(problems, object, "containerPath");
    let is_there = |it: &&str| sandbox.has(it) && !it.contains(':');
    let named = object.get("hostPath").and_then(|it| it.as_str()).filter(is_there);
    let host_path = named.map(str::to_owned).or_else(|| absolute(problems, object, "hostPath"));
    let mode = mode(problems, object);
    Some(Volume::Host(HostVolume { container_path: container_path?, host_path: host_path?, mode }))
}

fn persistent(problems: &mut Problems, object: &Object) -> Option<Volume> {
    let container_path = path(problems, object, "containerPath");
    if let Some(path) = &container_path
        && !path.starts_with('/')
        && (path.contains('/') || path == ".")
    {
        let error = "must be a name in the sandbox, without '/', or an absolute path";
        problems.invalid(&object.at("containerPath"), error);
    }
    let mode = mode(problems, object);
    if mode == VolumeMode::Ro {
        problems.invalid(&object.at("mode"), "must be RW: nothing else could write to the volume");
    }
    let info = object.object(problems, "persistent")?;
    info.check_known(problems, KNOWN_PERSISTENT_FIELDS);
    if let Some(kind @ ("path" | "mount")) = info.one_of(problems, "type", &["root", "path", "mount"]) {
        problems.invalid(
            &info.at("type"),
            format!(
                "disks of type '{kind}' are Mesos resources: omit it, since agents keep persistent volumes in \
                     their data directory"
            ),
        );
    }
    if info.get("maxSize").is_some() {
        problems.invalid(&info.at("maxSize"), "Only mount volumes can have maxSize");
    }
    if info.get("profileName").is_some() {
        problems.invalid(&info.at("profileName"), "disk profiles are not supported: omit it");
    }
    if info.array(problems, "constraints").is_some_and(|it| !it.is_empty()) {
        problems.invalid(&info.at("constraints"), "Constraints on root volumes are not supported");
    }
    if info.get("size").is_none() {
        problems.wrong_type(&info.at("size"), "error.path.missing");
    }
    let size_mib = info.int(problems, "size", 1, MIB_MAX);
    Some(Volume::Persistent(PersistentVolume { container_path: container_path?, size_mib: size_mib?, mode }))
}

fn shared(problems: &mut Problems, object: &Object) -> Option<Volume> {
    let container_path = absolute(problems, object, "containerPath");
    let mode = mode(problems, object);
    let info = object.object(problems, "shared")?;
    info.check_known(problems, &["app", "name"]);
    let name = path(problems, &info, "name");
    let app = info.required_text(problems, "app")?;
    if !AppId::parse(app).is_ok_and(|id| id.name_in_group() == app) {
        problems.invalid(&info.at("app"), "must be the name of an app in the same group, such as 'web'");
        return None;
    }
    Some(Volume::Shared(SharedVolume { container_path: container_path?, mode, app: app.to_owned(), name: name? }))
}

fn external(problems: &mut Problems, object: &Object, mesos: bool) -> Option<Volume> {
    let container_path = absolute(problems, object, "containerPath");
    let mode = mode(problems, object);
    let info = object.object(problems, "external")?;
    info.check_known(problems, KNOWN_EXTERNAL_FIELDS);
    match info.required_text(problems, "provider") {
        Some("dvdi") | None => {}
        Some("csi") => {
            problems.invalid(
                &info.at("provider"),
                "CSI volumes are not supported: use a Docker volume plugin with provider 'dvdi'",
            );
            return None;
        }
        Some(_) => problems.invalid(&info.at("provider"), "is unknown provider: must be 'dvdi'"),
    }
    let name = info.required_text(problems, "name");
    if let Some(name) = name
        && !is_name(name)
    {
        problems.invalid(
            &info.at("name"),
            "must start with a letter or digit, followed by letters, digits, '_', '.' or '-'",
        );
    }
    let mut options = info.text_map(problems, "options").unwrap_or_default();
    let driver = options.remove(DRIVER).filter(|it| !it.is_empty());
    if driver.is_none() {
        problems.invalid(&info.at("options"), format!("must name the driver: \"{DRIVER}\""));
    }
    let size = info.int(problems, "size", 1, MIB_MAX);
    if !mesos {
        check_docker(problems, &info, &options);
    }
    if let Some(size) = size {
        options.insert(SIZE.to_owned(), size.to_string());
    }
    let shared = info.boolean(problems, "shared").unwrap_or(false);
    let (container_path, name) = (container_path?, name?.to_owned());
    Some(Volume::External(ExternalVolume { container_path, mode, name, driver: driver?, options, shared }))
}

/// Docker's volume mounts can only pass on the driver name.
fn check_docker(problems: &mut Problems, info: &Object, options: &BTreeMap<String, String>) {
    if info.get("size").is_some() {
        problems.invalid(&info.at("size"), "must be undefined for Docker containers");
    }
    for name in options.keys() {
        problems.invalid(
            &info.at(&format!("options/{name}")),
            format!("Docker containers only support the option \"{DRIVER}\""),
        );
    }
}

fn mode(problems: &mut Problems, object: &Object) -> VolumeMode {
    if object.get("mode").is_none() {
        problems.wrong_type(&object.at("mode"), "error.path.missing");
    }
    match object.one_of(problems, "mode", &["RO", "RW"]) {
        Some("RO") => VolumeMode::Ro,
        _ => VolumeMode::Rw,
    }
}

/// Returns whether Docker treats `name` as a volume name and not a path.
fn is_name(name: &str) -> bool {
    let inner = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'_' | b'.' | b'-');
    (2..=255).contains(&name.len())
        && name.bytes().all(inner)
        && name.starts_with(|it: char| it.is_ascii_alphanumeric())
}

/// Parses an absolute path without `..` or `:`, Docker's path separator.
pub(super) fn absolute(problems: &mut Problems, object: &Object, name: &str) -> Option<String> {
    let path = path(problems, object, name)?;
    if !path.starts_with('/') {
        problems.invalid(
            &object.at(name),
            "must be an absolute path; a hostPath may also be the containerPath of one of the app's persistent \
             volumes, or the name of a fetched file",
        );
    }
    Some(path)
}

fn path(problems: &mut Problems, object: &Object, name: &str) -> Option<String> {
    let path = object.required_text(problems, name)?;
    if path.is_empty() {
        problems.invalid(&object.at(name), "must not be empty");
    } else if path.split('/').any(|it| it == "..") {
        problems.invalid(&object.at(name), "must not contain '..'");
    } else if path.contains(':') {
        problems.invalid(&object.at(name), "must not contain ':'");
    }
    Some(path.to_owned())
}
