//! An app file to begin with, of options and of the Dockerfile that is there.

use super::{Init, dockerfile::Dockerfile};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text::{self, input};
use clap::Args;
use std::fmt::Write as _;

/// What is known of the app already.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Begin {
    /// The image
    #[arg(long)]
    image: Option<String>,
    /// The port that it listens on; `0` for none
    #[arg(long)]
    port: Option<u16>,
    /// The path that is asked whether it is healthy, such as `/healthz`
    #[arg(long, value_name = "PATH")]
    health: Option<String>,
    /// How many instances shall run
    #[arg(long, default_value_t = 1, value_parser = text::instances, allow_negative_numbers = true)]
    instances: u32,
}

/// Files that Compose looks for.
const COMPOSE: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

impl Begin {
    pub(super) fn run(&self, init: &Init, session: &mut Session<'_>) -> Result<()> {
        let dockerfile = match std::fs::File::open(session.path("Dockerfile")).and_then(input::read) {
            Ok(bytes) => Dockerfile::read(&input::decode(&bytes).text),
            Err(_) => Dockerfile::default(),
        };
        let id = match &init.id {
            Some(id) => text::app_id(id),
            None => format!("/{}", name_of(session, "")?),
        };
        if !init.save(session, &self.write(&id, &dockerfile))? {
            return Ok(());
        }
        session.note(&format!("{} is written; `{}` makes it so", init.file, init.deploy_command()));
        if self.image.is_none() {
            session.note("its image is a guess: name the one that you build");
        }
        if let Some(file) = COMPOSE.into_iter().find(|it| session.path(it).exists()) {
            session.note(&format!("`ekiden init --from {file} --force` takes over what {file} says"));
        }
        Ok(())
    }

    fn write(&self, id: &str, dockerfile: &Dockerfile) -> String {
        let (group, name) = id.rsplit_once('/').unwrap_or(("", id));
        let port = self.port.or(dockerfile.port).unwrap_or(8080);
        let image = self.image.clone().unwrap_or_else(|| format!("registry.example/{name}:1"));
        let mut text = String::from(HEAD);
        if !group.is_empty() {
            writeln!(
                text,
                "# The group that the apps are in: this one is {id}.\nproject: {}\n",
                group.trim_start_matches('/')
            )
            .expect("a String takes all");
        }
        let mut line = |line: &str| {
            text.push_str(line);
            text.push('\n');
        };
        line("apps:");
        line(&format!("  {name}:"));
        line(&format!("    image: {}", quoted(&image)));
        line("    # What is run instead of the image's own command: a line for a shell, or a list of words.");
        let own = dockerfile.command.as_deref().unwrap_or("[\"serve\", \"--verbose\"]");
        line(&format!("    # run: {}", if own.starts_with('[') { own.to_owned() } else { quoted(own) }));
        line(&format!("    instances: {}", self.instances));
        line("    # For each instance: a share of processor time, and memory that it cannot exceed.");
        line("    cpus: 0.1");
        line("    mem: 128MiB");
        if port > 0 {
            line("    # Ports of the container, by name. The node's are chosen, and stand in Consul and in PORT0.");
            line(&format!("    ports: {{ http: {port} }}"));
            line("    # An instance counts, and is found by others, as long as it answers.");
            match (&self.health, &dockerfile.health) {
                (Some(path), _) => line(&format!("    health: {{ http: {}, every: 10s, grace: 30s }}", quoted(path))),
                (None, Some(command)) => line(&format!("    health: {{ command: {}, every: 10s }}", quoted(command))),
                (None, None) => line("    health: { tcp: http, every: 10s, grace: 30s }  # or { http: /healthz }"),
            }
        }
        line("    env:");
        line("      LOG_LEVEL: info");
        text.push_str(TAIL);
        text
    }
}

/// What an app is called after a directory.
pub(super) fn name_of(session: &Session<'_>, dir: &str) -> Result<String> {
    let dir = std::path::absolute(session.path(dir)).unwrap_or_default();
    let name = dir.file_name().map(|it| it.to_string_lossy().to_lowercase()).unwrap_or_default();
    let name = name.replace(|it: char| !it.is_ascii_alphanumeric(), "-");
    let name = name.trim_matches('-');
    if name.is_empty() {
        let err = Error::new(Kind::Usage, "this directory has no name for an app");
        return Err(err.hint("write `ekiden init web`"));
    }
    Ok(name.to_owned())
}

const HEAD: &str = "\
# What runs, and how. `ekiden deploy` makes it so, `ekiden validate` checks this file, `ekiden help app-file` lists all
# that can stand here. Every field of a Marathon app is a field of an app here too.

";

const TAIL: &str = "    # One version replaces another while so many stay healthy; a failed one is taken back.
    # update: { minHealthy: 50%, autoRollback: true }
    # place: { spread: hostname }
    # volumes: { data: { path: /data, size: 1GiB } }

# What is different elsewhere: `ekiden deploy --env production`.
# environments:
#   production: { apps: { NAME: { instances: 3 } } }
";

/// A text as YAML has it on one line.
fn quoted(text: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '/' | '.' | '-' | '_' | ':' | '@');
    let is_plain =
        !text.is_empty() && text.chars().all(is_plain) && !text.ends_with(':') && !text.starts_with(['-', '@', ':']);
    if is_plain { text.to_owned() } else { serde_json::Value::from(text).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::appfile::{self, Wish};

    #[test]
    fn what_is_written_is_valid_with_its_comments_and_without() {
        let init = Begin { instances: 2, ..Begin::default() };
        let dockerfile = Dockerfile::read(
            "FROM x\nEXPOSE 3000/tcp\nHEALTHCHECK CMD curl -f \"localhost\"\nCMD [\"node\", \"a.js\"]\n",
        );
        for (init, dockerfile) in [
            (init.clone(), Dockerfile::default()),
            (init.clone(), dockerfile),
            (Begin { port: Some(0), image: Some("a:5000/b:1-c".to_owned()), ..init.clone() }, Dockerfile::default()),
            (Begin { health: Some("/ok?a={b,c}".to_owned()), ..init }, Dockerfile::default()),
        ] {
            let text = init.write("/demo/web", &dockerfile);
            let spoken = text.replace("    # run:", "    run:").replace("    # update:", "    update:");
            let spoken = spoken.replace("    # place:", "    place:").replace("    # volumes:", "    volumes:");
            let spoken = spoken.replace("# environments:", "environments:").replace("#   production:", "  production:");
            let wish = Wish { environment: Some("production".to_owned()), ..Wish::default() };
            for (text, wish) in [(&text, Wish::default()), (&spoken.replace("NAME", "web"), wish)] {
                let (apps, faults) = appfile::read(text, &wish);
                assert_eq!(faults, [], "{text}");
                assert_eq!(apps[0].id, "/demo/web");
                assert_eq!(appfile::check(&apps[0]), [], "{text}");
            }
        }
    }
}
