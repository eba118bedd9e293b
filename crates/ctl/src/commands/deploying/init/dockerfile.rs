//! Extracts app settings from a Dockerfile.

/// The settings of the Dockerfile's final stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Dockerfile {
    /// The first exposed port.
    pub(super) port: Option<u16>,
    /// The `HEALTHCHECK` command.
    pub(super) health: Option<String>,
}

impl Dockerfile {
    /// Parses the relevant instructions and ignores everything else.
    pub(super) fn read(text: &str) -> Self {
        let mut read = Self::default();
        let joined = text.replace("\\\r\n", " ").replace("\\\n", " ");
        for line in joined.lines().map(str::trim).filter(|it| !it.starts_with('#')) {
            let Some((word, rest)) = line.split_once(char::is_whitespace) else { continue };
            let rest = rest.trim();
            match word.to_ascii_uppercase().as_str() {
                // A new stage discards the earlier settings.
                "FROM" => read = Self::default(),
                "EXPOSE" => {
                    let first = rest.split_whitespace().next().and_then(|it| it.split('/').next()?.parse().ok());
                    read.port = read.port.or(first);
                }
                "HEALTHCHECK" => {
                    let command = rest.split_once("CMD").map(|it| it.1.trim());
                    // The exec form is not a shell command.
                    read.health = command.filter(|it| !it.starts_with('[')).map(str::to_owned);
                }
                _ => {}
            }
        }
        read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_only_the_final_stage() {
        let text = "\
FROM rust AS build
EXPOSE 1
CMD build

# CMD nothing
FROM debian
EXPOSE 8080/tcp 9090
HEALTHCHECK --interval=5s \\
  CMD curl -f localhost:8080 || exit 1
CMD [\"/serve\", \\
  \"--port\", \"8080\"]
";
        let read = Dockerfile::read(text);
        assert_eq!(read.port, Some(8080));
        assert_eq!(read.health.as_deref(), Some("curl -f localhost:8080 || exit 1"));
        assert_eq!(Dockerfile::read("FROM scratch\nEXPOSE $PORT\n"), Dockerfile::default());
    }
}
