//! Parses `container`: image, options and volumes. [`super::ports`] parses the ports.

use super::read::Object;
use super::secrets::DeclaredSecrets;
use super::{Problems, image, secrets, unsupported, volumes};
use model::{Fetch, Volume};

/// A parsed `container`.
#[derive(Default)]
pub(super) struct Container {
    /// `None` selects the configured default image.
    pub(super) image: Option<String>,
    pub(super) force_pull: bool,
    pub(super) parameters: Vec<(String, String)>,
    pub(super) volumes: Vec<Volume>,
    /// The name of the app secret that holds the registry credentials.
    pub(super) pull_secret: Option<String>,
    /// Whether the user named the `MESOS` containerizer.
    pub(super) mesos: bool,
    /// Parsing failed and was reported, so skip follow-up errors about missing fields.
    pub(super) is_invalid: bool,
}

const KNOWN: &[&str] = &["type", "docker", "volumes", "portMappings", "linuxInfo"];
const KNOWN_DOCKER_FIELDS: &[&str] =
    &["image", "forcePullImage", "privileged", "parameters", "pullConfig", "network", "portMappings", "credential"];

/// Parses the optional `container` of an app with the given fetches and secrets.
pub(super) fn read(problems: &mut Problems, app: &Object, fetch: &[Fetch], named: &DeclaredSecrets) -> Container {
    if app.get("container").is_none() {
        return Container::default();
    }
    let refused = Container { is_invalid: true, ..Container::default() };
    let Some(container) = app.object(problems, "container") else { return refused };
    container.check_known(problems, KNOWN);
    unsupported::check_container(problems, &container);
    let kind = container.one_of(problems, "type", &["DOCKER", "MESOS"]);
    // Without `type` and `docker`, assume `MESOS`, although Marathon's default is Docker.
    let is_meant = container.get("type").is_none() && container.get("docker").is_none();
    let mesos = kind == Some("MESOS") || is_meant;
    let volumes = volumes::read(problems, &container, mesos, fetch, named);
    if container.get("docker").is_none() {
        if !mesos {
            problems.invalid(
                &container.at("docker"),
                "not defined: set 'docker.image', or use type 'MESOS' for a container without its own image",
            );
        }
        return Container { volumes, mesos, is_invalid: !mesos, ..Container::default() };
    }
    let Some(docker) = container.object(problems, "docker") else { return refused };
    docker.check_known(problems, KNOWN_DOCKER_FIELDS);
    unsupported::check_docker(problems, &docker);
    let pull_secret = docker.object(problems, "pullConfig").and_then(|it| {
        it.check_known(problems, &["secret"]);
        secrets::reference(problems, &it, named)
    });
    let mut parameters = parameters(problems, &docker);
    let is_privileged = docker.boolean(problems, "privileged") == Some(true);
    parameters.extend(is_privileged.then(privileged));
    Container {
        image: Some(image::read(problems, &docker, "image")),
        force_pull: docker.boolean(problems, "forcePullImage").unwrap_or(false),
        parameters,
        volumes,
        pull_secret,
        mesos,
        is_invalid: false,
    }
}

/// Returns the parameter that represents `docker.privileged`.
pub(crate) fn privileged() -> (String, String) {
    ("privileged".to_owned(), "true".to_owned())
}

fn parameters(problems: &mut Problems, docker: &Object) -> Vec<(String, String)> {
    let mut parameters = Vec::new();
    for parameter in docker.objects(problems, "parameters").unwrap_or_default() {
        parameter.check_known(problems, &["key", "value"]);
        let key = parameter.required_text(problems, "key");
        let value = parameter.required_text(problems, "value");
        let (Some(key), Some(value)) = (key, value) else { continue };
        if key == privileged().0 {
            let error = "Docker parameter 'privileged' is not supported: use 'docker.privileged'";
            problems.invalid(parameter.path(), error);
        } else if let Err(error) = model::protocol::check_parameter(key, value) {
            problems.invalid(parameter.path(), error.to_string());
        }
        parameters.push((key.to_owned(), value.to_owned()));
    }
    parameters
}
