//! What a Dockerfile says of the app in its image.

/// The last word of the file on each: that of the image that is shipped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Dockerfile {
    /// The first port that it exposes.
    pub(super) port: Option<u16>,
    /// Its command, as a line for a shell or as a list in JSON.
    pub(super) command: Option<String>,
    /// The command that checks whether it is healthy.
    pub(super) health: Option<String>,
}

impl Dockerfile {
    /// Reads the instructions that matter; what is not understood says nothing.
    pub(super) fn read(text: &str) -> Self {
        let mut read = Self::default();
        let joined = text.replace("\\\r\n", " ").replace("\\\n", " ");
        for line in joined.lines().map(str::trim).filter(|it| !it.starts_with('#')) {
            let Some((word, rest)) = line.split_once(char::is_whitespace) else { continue };
            let rest = rest.trim();
            match word.to_ascii_uppercase().as_str() {
                // Another stage, of which nothing is known yet.
                "FROM" => read = Self::default(),
                "EXPOSE" => {
                    let first = rest.split_whitespace().next().and_then(|it| it.split('/').next()?.parse().ok());
                    read.port = read.port.or(first);
                }
                "CMD" => read.command = Some(rest.to_owned()),
                "HEALTHCHECK" => {
                    let command = rest.split_once("CMD").map(|it| it.1.trim());
                    // The form of a list has no shell around it.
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
    fn the_last_stage_says_what_runs() {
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
        assert_eq!(read.command.as_deref(), Some("[\"/serve\",    \"--port\", \"8080\"]"));
        assert_eq!(read.health.as_deref(), Some("curl -f localhost:8080 || exit 1"));
        assert_eq!(Dockerfile::read("FROM scratch\nEXPOSE $PORT\n"), Dockerfile::default());
    }
}
