//! Checks the ACME settings of `cluster create`, and gives them to servers that already run.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::facts::host_of;
use crate::hosts::host::Host;
use crate::hosts::inventory::Inventory;
use crate::hosts::script::{self, Script};
use crate::hosts::setup::ServerSettings;
use serde::Deserialize;
use toml::{Spanned, Table, Value};

/// Fails for a contact address at a reserved domain, for which Let's Encrypt registers no account.
pub(super) fn check_email(email: &str, directory: Option<&str>) -> Result<()> {
    let domain = email.rsplit('@').next().unwrap_or_default().to_ascii_lowercase();
    let is_reserved = matches!(domain.as_str(), "example.com" | "example.net" | "example.org")
        || matches!(
            domain.rsplit('.').next(),
            Some("example" | "invalid" | "localhost" | "test" | "local" | "internal")
        );
    if is_reserved && directory.is_none_or(|url| url.contains(".letsencrypt.org/")) {
        return Err(Error::new(
            Kind::Usage,
            format!("Let's Encrypt rejects addresses at {domain}; nothing was changed"),
        )
        .hint("pass your own address to --acme-email"));
    }
    Ok(())
}

/// Returns the standard contact address of a domain (RFC 2142), unless Let's Encrypt would reject it.
pub(super) fn default_email(domain: &str) -> Option<String> {
    Some(format!("hostmaster@{domain}")).filter(|email| domain.contains('.') && check_email(email, None).is_ok())
}

/// Returns the `[acme]` section of a `server.toml`.
pub(super) fn section(config: &str) -> Option<Value> {
    config.parse::<Table>().ok()?.remove("acme")
}

/// Returns the servers whose file must change, each with the new text. Fails if one uses another CA.
pub(super) fn edits<'a>(hosts: &'a [Host], settings: &ServerSettings) -> Result<Vec<(&'a Host, String)>> {
    let mut edits = Vec::new();
    for host in hosts {
        let Some((config, wanted)) = host.facts.server_config.as_ref().zip(settings.table.get("acme")) else {
            continue;
        };
        let edited = with_section(config, wanted).ok_or_else(|| {
            Error::new(
                Kind::Locked,
                format!("{} already has other ACME settings; nothing was changed", host.ssh.target),
            )
            .hint("edit [acme] in /etc/ekiden/server.toml on each server")
        })?;
        if edited != *config {
            edits.push((host, edited));
        }
    }
    Ok(edits)
}

/// Writes the files, and restarts one server at a time.
pub(super) async fn apply(
    session: &mut Session<'_>,
    edits: &[(&Host, String)],
    settings: &ServerSettings,
) -> Result<()> {
    for (host, config) in edits {
        session.note(&format!("updating the ACME settings of {}", host.facts.name));
        let address = host.facts.advertised.as_deref().unwrap_or_default();
        Inventory::wait(session, |inventory| inventory.other_server_problem(address)).await?;
        let script = settings.put_files(Script::changing(&[script::SERVER]));
        host.ssh.run(&script.call("reconfigure_server", [config])).await?;
        Inventory::wait(session, |inventory| {
            inventory.members.iter().find_map(|member| inventory.server_problem(host_of(&member.address)))
        })
        .await?;
    }
    Ok(())
}

/// Adds the section or changes its address, and keeps all other text. Returns `None` if the CA would change.
fn with_section(config: &str, wanted: &Value) -> Option<String> {
    #[derive(Deserialize)]
    struct File {
        acme: Contact,
    }
    #[derive(Deserialize)]
    struct Contact {
        email: Spanned<String>,
    }
    let Some(found) = section(config) else { return Some(format!("{config}\n[acme]\n{}", wanted.as_table()?)) };
    if ["directory", "ca_file"].into_iter().any(|key| found.get(key) != wanted.get(key)) {
        return None;
    }
    let mut edited = config.to_owned();
    if found.get("email") != wanted.get("email") {
        edited.replace_range(toml::from_str::<File>(config).ok()?.acme.email.span(), &wanted.get("email")?.to_string());
    }
    Some(edited)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_ca_may_get_a_reserved_address() {
        for email in ["ops@Example.com", "ops@corp.test"] {
            assert!(check_email(email, None).is_err());
            assert!(check_email(email, Some("https://acme-staging-v02.api.letsencrypt.org/directory")).is_err());
            assert!(check_email(email, Some("https://ca.test/dir")).is_ok());
        }
        assert!(check_email("ops@mail.example.com", None).is_ok());
        assert_eq!(default_email("apps.example.com").unwrap(), "hostmaster@apps.example.com");
        assert_eq!(["corp.internal", "none"].map(default_email), [None, None]);
    }

    #[test]
    fn edits_only_the_address() {
        let wanted = section("acme = { email = 'new@a.test', accept_terms = true }").unwrap();
        let added = with_section("[backup]\nretain = 3", &wanted).unwrap();
        assert_eq!(section(&added).as_ref(), Some(&wanted));
        assert_eq!(with_section(&added, &wanted).unwrap(), added);
        let own = "# Ours\n[acme]\nemail = \"old@a.test\" # the team\nchallenge = 'dns-01'\n";
        assert_eq!(with_section(own, &wanted).unwrap(), own.replace("old@", "new@"));
        assert_eq!(with_section(&format!("{own}directory = 'https://ca.test'"), &wanted), None);
    }
}
