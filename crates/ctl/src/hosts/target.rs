//! An SSH destination.

use std::fmt;
use std::str::FromStr;

/// `[USER@]HOST[:PORT]`, where `HOST` may be an alias from the user's SSH configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    destination: String,
    port: Option<u16>,
}

impl Target {
    /// Returns the arguments of `ssh` that select this host.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let port = self.port.into_iter().flat_map(|port| ["-p".to_owned(), port.to_string()]);
        port.chain([self.destination.clone()]).collect()
    }

    /// Returns the same user and port on another host.
    pub(crate) fn on(&self, host: &str) -> Option<Self> {
        let user = &self.destination[..self.destination.rfind('@').map_or(0, |at| at + 1)];
        Some(Self { port: self.port, ..format!("{user}{host}").parse().ok()? })
    }

    /// Returns the command that opens a shell on this host.
    pub(crate) fn command(&self) -> String {
        format!("ssh {}", self.arguments().join(" "))
    }
}

impl FromStr for Target {
    type Err = String;

    /// The check is strict, because a node reports its own target, which must never become an option of `ssh`.
    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("`{text}` is not an SSH destination; expected USER@HOST or USER@HOST:PORT");
        let (destination, port) = match text.split_once(':') {
            Some((destination, port)) => (destination, Some(port.parse().map_err(|_| invalid())?)),
            None => (text, None),
        };
        let is_name = |part: &str| {
            part.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
                && part.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        };
        if !destination.split('@').all(is_name) {
            return Err(invalid());
        }
        Ok(Self { destination: destination.to_owned(), port })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.destination)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_destinations() {
        for (text, command) in [
            ("a", "ssh a"),
            ("root@10.0.0.1", "ssh root@10.0.0.1"),
            ("me@corp.example@vm-1.example:2222", "ssh -p 2222 me@corp.example@vm-1.example"),
        ] {
            let target: Target = text.parse().unwrap();
            assert_eq!((target.command().as_str(), target.to_string().as_str()), (command, text));
        }
    }

    #[test]
    fn rejects_options_and_shell_syntax() {
        for text in ["", "-oProxyCommand=x", "root@-v", "root@", "a b", "a;b", "$(a)", "a:", "a:70000", "ssh://a"] {
            assert!(text.parse::<Target>().is_err(), "{text}");
        }
    }

    #[test]
    fn keeps_the_login_on_another_host() {
        let moved = |text: &str, host| text.parse::<Target>().unwrap().on(host).map(|target| target.to_string());
        assert_eq!(moved("me@a:2222", "b").as_deref(), Some("me@b:2222"));
        assert_eq!((moved("a", "b").as_deref(), moved("a", "-v")), (Some("b"), None));
    }
}
