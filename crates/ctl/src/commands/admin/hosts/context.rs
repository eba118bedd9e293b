//! Keeps the user's context in step with the cluster's servers.

use crate::client::contexts::{Context, Contexts};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::token_store::TokenStore;
use crate::error::{Error, Kind, Result};
use crate::hosts::facts::Facts;
use crate::hosts::host::Host;
use crate::hosts::script::{self, Script};
use wire::v3;

/// Fails if the context `name` leads to another cluster than that of `seed`.
pub(super) fn check_unused(session: &Session<'_>, name: &str, seed: Option<&Facts>) -> Result<()> {
    let contexts = Contexts::read(&session.contexts())?;
    let Some(existing) = contexts.contexts.get(name) else { return Ok(()) };
    let pinned = existing.ca_fingerprint.as_ref().map(ToString::to_string);
    if pinned.zip(seed).is_some_and(|(fingerprint, seed)| seed.certificates.contains(&fingerprint)) {
        return Ok(());
    }
    Err(Error::new(Kind::Locked, format!("the context `{name}` belongs to another cluster; nothing was changed"))
        .hint(format!("choose another name with --name; if that cluster is gone, run `ekiden context remove {name}`")))
}

/// Whether later commands use a new context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Selection {
    Switch,
    Keep,
}

/// Saves a context with an admin token for the user, and connects the session with it. A token that the context already
/// has is kept.
pub(super) async fn log_in(
    session: &mut Session<'_>,
    (name, selection): (&str, Selection),
    urls: &[String],
    server: &Host,
) -> Result<()> {
    let printed = server.ssh.run(&Script::reading(&[script::SERVER]).then("ca_fingerprint")).await?;
    let fingerprint = printed.parse().map_err(|why: String| Error::new(Kind::Unexpected, why))?;
    let path = session.contexts();
    let mut contexts = Contexts::read(&path)?;
    let store = TokenStore::Context { name: name.to_owned(), contexts: path.clone() };
    let token_file = contexts.contexts.get(name).and_then(|context| context.token_file.clone());
    let saved = token_file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
    let url = session.explicit_url().unwrap_or_else(|| urls.join(","));
    let context = Context { url, ca: None, ca_fingerprint: Some(fingerprint), token_file };
    contexts.contexts.insert(name.to_owned(), context.clone());
    if selection == Selection::Switch {
        contexts.current = Some(name.to_owned());
    }
    contexts.write(&path)?;
    if let Some(token) = saved {
        session.connect_to(&context, token.trim())?;
        if !is_rejected(session).await {
            return Ok(());
        }
    }
    let owner = token_name(session.user()?.as_deref(), &machine_name());
    let token = server.ssh.run(&Script::changing(&[script::SERVER]).call("admin_token", [owner])).await?;
    store.save(&token)?;
    session.connect_to(&context, &token)
}

/// Removes a context with its token.
pub(super) fn remove(session: &Session<'_>, name: &str) -> Result<()> {
    let path = session.contexts();
    TokenStore::Context { name: name.to_owned(), contexts: path.clone() }.delete()?;
    let mut contexts = Contexts::read(&path)?;
    contexts.contexts.remove(name);
    contexts.current.take_if(|current| current == name);
    contexts.write(&path)
}

/// Returns a name of up to 64 characters. Its token is replaced, so it differs from the cluster's own `admin` and from
/// the name of the same user's token on another machine.
fn token_name(user: Option<&str>, machine: &str) -> String {
    let user = user.unwrap_or("admin").chars().take(31);
    let machine = machine.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '-').take(32);
    user.chain(['@']).chain(machine).collect()
}

fn machine_name() -> String {
    let (program, arguments) = if cfg!(windows) { ("hostname", &[][..]) } else { ("uname", &["-n"][..]) };
    let printed = std::process::Command::new(program).args(arguments).output();
    printed.map_or_else(|_| "cli".to_owned(), |output| String::from_utf8_lossy(&output.stdout).into_owned())
}

async fn is_rejected(session: &Session<'_>) -> bool {
    match session.request::<v3::Session>(Request::get("/v3/session")).await {
        Ok((user, _)) => user.role.as_deref() != Some("admin"),
        Err(error) => error.kind == Kind::Denied,
    }
}

/// Adds and removes server URLs in the selected context, if `cluster create` could have saved it. Other contexts may
/// lead to a load balancer.
pub(super) fn update_servers(session: &mut Session<'_>, added: &[String], removed: &[String]) -> Result<()> {
    let path = session.contexts();
    let mut contexts = Contexts::read(&path)?;
    let Some(name) = session.context_name(&contexts) else { return Ok(()) };
    let Some(context) = contexts.contexts.get_mut(&name).filter(|it| it.ca_fingerprint.is_some()) else {
        return Ok(());
    };
    let url = with_servers(&context.url, added, removed);
    if url == context.url {
        return Ok(());
    }
    session.note(&format!("the context `{name}` now uses {url}"));
    context.url = url;
    contexts.write(&path)?;
    session.reconnect();
    Ok(())
}

/// Edits a comma-separated list, and never empties it.
fn with_servers(list: &str, added: &[String], removed: &[String]) -> String {
    let mut urls: Vec<&str> = list.split(',').map(str::trim).collect();
    let new: Vec<&str> = added.iter().map(String::as_str).filter(|url| !urls.contains(url)).collect();
    urls.extend(new);
    urls.retain(|url| !removed.iter().any(|gone| gone == url));
    if urls.is_empty() { list.to_owned() } else { urls.join(",") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_name_is_valid_and_specific_to_the_machine() {
        assert_eq!(token_name(None, "ci-7.example\n"), "admin@ci-7");
        assert!(wire::user::is_name(&token_name(Some(&"u".repeat(64)), &"m".repeat(64))));
    }

    #[test]
    fn edits_are_repeatable_and_leave_a_server() {
        let (added, removed) = (["d".to_owned()], ["a".to_owned()]);
        assert_eq!(with_servers("a, b", &added, &removed), "b,d");
        assert_eq!(with_servers("b,d", &added, &removed), "b,d");
        assert_eq!(with_servers("a", &[], &removed), "a");
    }
}
