//! Image references.

/// The default registry.
pub const DOCKER_HUB: &str = "docker.io";

/// Returns an image reference's registry, or [`DOCKER_HUB`] if it has none (`distribution/reference`).
pub fn registry_of(image: &str) -> &str {
    match image.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first == "localhost" => first,
        _ => DOCKER_HUB,
    }
}

/// An image reference in normalized form.
pub struct ImageReference<'a> {
    /// With its registry, such as `docker.io/library/redis`.
    pub repository: String,
    /// `latest` if the reference has neither a tag nor a digest.
    pub tag: Option<&'a str>,
    /// The digest, if the reference has one.
    pub digest: Option<&'a str>,
    /// The reference as the start of an image id, if Docker could read it as one.
    pub id_prefix: Option<&'a str>,
}

impl<'a> ImageReference<'a> {
    /// Parses a reference as Docker does.
    pub fn parse(text: &'a str) -> Self {
        let (name, digest) = text.split_once('@').map_or((text, None), |(name, digest)| (name, Some(digest)));
        let (name, tag) = match name.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
            _ => (name, digest.is_none().then_some("latest")),
        };
        let registry = registry_of(name);
        let path = name.strip_prefix(registry).and_then(|it| it.strip_prefix('/')).unwrap_or(name);
        let registry = if registry == "index.docker.io" { DOCKER_HUB } else { registry };
        let namespace = if registry == DOCKER_HUB && !path.contains('/') { "library/" } else { "" };
        let id = text.trim_start_matches("sha256:");
        let id_prefix = (id.len() >= 4 && id.bytes().all(|it| it.is_ascii_hexdigit())).then_some(id);
        Self { repository: format!("{registry}/{namespace}{path}"), tag, digest, id_prefix }
    }

    /// Whether both name the same tag of the same repository.
    pub fn has_tag_of(&self, other: &ImageReference<'_>) -> bool {
        self.repository == other.repository && self.tag == other.tag
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_registry_from_image() {
        for (image, expect) in [
            ("busybox", "docker.io"),
            ("library/busybox:1", "docker.io"),
            ("registry.example/pay-api:1.2", "registry.example"),
            ("localhost/a", "localhost"),
            ("registry:5000/a/b@sha256:00", "registry:5000"),
        ] {
            assert_eq!(registry_of(image), expect);
        }
    }
}
