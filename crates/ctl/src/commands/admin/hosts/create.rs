//! `ekiden cluster create`.

use super::{acme, context};
use crate::client::session::Session;
use crate::commands::admin::settings::{Set, domain};
use crate::commands::inspect::doctor::Doctor;
use crate::error::{Error, Kind, Result};
use crate::hosts::facts::Facts;
use crate::hosts::host::{self, Host, on_all};
use crate::hosts::inventory::Inventory;
use crate::hosts::plan::{self, Roles};
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{self, Assignment, NewHostOptions, Seed, ServerSettings};
use crate::hosts::target::Target;
use crate::hosts::{API_PORT, checks, config};
use crate::output::table::Tone;
use crate::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use toml::toml;

/// Install Docker and Ekiden on hosts over SSH, and form a cluster of them.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Create {
    /// The hosts, as root or as a user who may run sudo
    #[arg(value_name = "USER@HOST", required = true)]
    targets: Vec<Target>,
    /// The name of the cluster and of its context
    #[arg(long, default_value = "ekiden", value_parser = parse_name)]
    name: String,
    /// Serve the web UI and the API at ekiden.DOMAIN, and previews under preview.DOMAIN; certificates need `--acme-email`
    #[arg(long, value_name = "DOMAIN", value_parser = domain::parse)]
    domain: Option<String>,
    /// Get certificates from Let's Encrypt with this contact address, and accept its terms of service
    #[arg(long, value_name = "ADDRESS", value_parser = parse_email)]
    acme_email: Option<String>,
    /// The directory of another ACME CA
    #[arg(long, value_name = "URL", requires = "acme_email", value_parser = parse_directory)]
    acme_directory: Option<String>,
    /// The CA to trust for that directory's HTTPS
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    acme_ca_file: Option<String>,
    #[command(flatten)]
    options: NewHostOptions,
    /// Check the hosts and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
Every host becomes a node with an edge gateway. With three or more hosts, the first three also run a server; otherwise \
the first does. The command uses your `ssh` and its configuration. If it fails or you interrupt it, run it again. For \
hosts that already form a cluster, it saves the context again, and applies `--domain` and `--acme-email`.

Example: ekiden cluster create root@a root@b root@c --domain example.net --acme-email YOUR_ADDRESS";

fn parse_name(text: &str) -> Result<String, String> {
    let is_valid = (1..=63).contains(&text.len())
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected up to 63 letters, digits and hyphens".to_owned())
}

fn parse_email(text: &str) -> Result<String, String> {
    let has_parts = text.split_once('@').is_some_and(|(user, domain)| !user.is_empty() && domain.contains('.'));
    let is_valid = has_parts && !text.contains(char::is_whitespace);
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected an email address".to_owned())
}

fn parse_directory(text: &str) -> Result<String, String> {
    let is_valid = text.parse::<hyper::Uri>().is_ok_and(|uri| uri.scheme_str() == Some("https"));
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected an https:// URL".to_owned())
}

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let settings = self.server_settings(session)?;
        let mut packages = self.options.package.read(session)?;
        let hosts = Host::survey_all(session, &self.targets).await?;
        let facts: Vec<&Facts> = hosts.iter().map(|host| &host.facts).collect();
        let names = sorted_names(&facts);
        let first = hosts.iter().find(|host| host.facts.is_server && host.facts.created_from.as_ref() == Some(&names));
        if let Some(index) = common_server(&facts).filter(|_| first.is_none()) {
            return self.reconnect(session, &hosts, &hosts[index], &settings).await;
        }
        let servers = plan::choose_servers(&facts, plan::wanted_servers(hosts.len()));
        let roles: Vec<Roles> = servers.into_iter().map(|is_server| Roles { is_server, is_edge: true }).collect();
        let plan = self.options.assign(session, &hosts, &roles, first, &mut packages).await?;
        context::check_unused(session, &self.name, first.map(|host| &host.facts))?;
        let acme_edits = acme::edits(&hosts, &settings)?;
        setup::print_plan(session, &plan, self.dry_run)?;
        if self.dry_run {
            return Ok(());
        }
        session.confirm(&format!("Create the cluster `{}` on {}?", self.name, text::count(hosts.len(), "host")))?;
        let is_first = |it: &&Assignment<'_>| first.is_some_and(|host| host.facts.name == it.name());
        let first = plan.iter().find(is_first).unwrap_or(&plan[0]);
        let formed = async {
            setup::install(session, &plan, None).await?;
            self.bootstrap(session, &plan, first, &settings, &names).await?;
            acme::apply(session, &acme_edits, &settings).await?;
            let seed = Seed::new(first.host, &first.address);
            for server in plan.iter().filter(|it| it.roles.is_server && it.name() != first.name()) {
                setup::add_server(session, server, &seed).await?;
            }
            setup::add_nodes(session, &plan, &seed).await
        };
        formed.await.map_err(host::resumable)?;
        let checked = Doctor::default().run(session).await;
        // This follows the checks, because the certificate cannot be obtained before the DNS records exist.
        self.set_domain(session).await?;
        session.note_toned("✓ ", Tone::Good, &format!("the context `{}` is selected: {}", self.name, first.url()));
        session.warn_if_context_overridden();
        session.warn_if_token_overridden();
        setup::print_dns_records(session, &plan).await;
        if self.acme_email.is_none() && first.host.facts.server_config.as_deref().and_then(acme::section).is_none() {
            session.note("for certificates that browsers trust, run this command again with `--acme-email ADDRESS`");
        }
        session.note("`ekiden cluster settings set` chooses a store for backups of app data, and allows `exec`");
        checked
    }

    /// Saves a context for a cluster whose hosts have changed since it was created.
    async fn reconnect(
        &self,
        session: &mut Session<'_>,
        hosts: &[Host],
        seed: &Host,
        settings: &ServerSettings,
    ) -> Result<()> {
        context::check_unused(session, &self.name, Some(&seed.facts))?;
        let acme_edits = acme::edits(hosts, settings)?;
        session.note("these hosts already form a cluster, so nothing is installed");
        if self.dry_run {
            return if session.is_json() { session.json(&[(); 0]) } else { Ok(()) };
        }
        session.confirm(&format!("Save it as the context `{}`, with an admin token?", self.name))?;
        let servers = hosts.iter().filter(|host| host.facts.is_server);
        let urls: Vec<String> =
            servers.map(|host| host.api_url(host.facts.advertised.as_deref().unwrap_or_default())).collect();
        context::log_in(session, &self.name, &urls, seed).await?;
        let n_servers = Inventory::fetch(session).await?.members.len();
        if urls.len() < n_servers {
            session.warn(&format!(
                "you named {} of {n_servers} servers; run the command again with all of them",
                urls.len()
            ));
        }
        acme::apply(session, &acme_edits, settings).await.map_err(host::resumable)?;
        self.set_domain(session).await?;
        session.note_toned(
            "✓ ",
            Tone::Good,
            &format!("the context `{}` is selected: {}", self.name, session.servers()),
        );
        session.warn_if_context_overridden();
        session.warn_if_token_overridden();
        Ok(())
    }

    async fn set_domain(&self, session: &mut Session<'_>) -> Result<()> {
        if self.domain.is_none() {
            return Ok(());
        }
        Set { domain: self.domain.clone(), ..Set::default() }.run(session).await.map_err(host::resumable)
    }

    fn server_settings(&self, session: &Session<'_>) -> Result<ServerSettings> {
        let Some(email) = self.acme_email.as_deref() else { return Ok(ServerSettings::default()) };
        acme::check_email(email, self.acme_directory.as_deref())?;
        let mut acme = toml! {
            email = email
            accept_terms = true
        };
        acme.extend(self.acme_directory.clone().map(|url| ("directory".to_owned(), url.into())));
        let mut files = Vec::new();
        if let Some(file) = &self.acme_ca_file {
            let pem = std::fs::read_to_string(session.path(file));
            let pem = pem.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {file}: {err}")))?;
            if !pem.contains("BEGIN CERTIFICATE") {
                return Err(Error::new(Kind::Invalid, format!("{file} contains no PEM certificate")));
            }
            acme.insert("ca_file".to_owned(), config::ACME_CA_FILE.into());
            files.push((config::ACME_CA_FILE.to_owned(), STANDARD.encode(pem)));
        }
        Ok(ServerSettings { table: toml! { acme = acme }, files })
    }

    /// Starts the first server, and connects the session to it.
    async fn bootstrap(
        &self,
        session: &mut Session<'_>,
        plan: &[Assignment<'_>],
        first: &Assignment<'_>,
        settings: &ServerSettings,
        names: &str,
    ) -> Result<()> {
        session.note(&format!("starting the first server on {}", first.name()));
        let script = first.configure_server(Script::changing(&[script::SERVER]), &settings.with_backups());
        first.host.ssh.run(&script.call("init_server", [&self.name, names]).then("start_server")).await?;
        // The quorum may need servers that an earlier run has added.
        let start = Script::changing(&[script::SERVER]).then("start_server");
        on_all(plan.iter().filter(|it| it.host.facts.is_server).map(|it| it.host.ssh.run(&start))).await?;
        let urls: Vec<String> = plan.iter().filter(|it| it.roles.is_server).map(Assignment::url).collect();
        context::log_in(session, &self.name, &urls, first.host).await?;
        let pings = session.ping().await?;
        if let Some((url, Some(why))) = pings.first().filter(|_| pings.iter().all(|(_, error)| error.is_some())) {
            let address = first.host.ssh.target.command();
            return Err(Error::new(Kind::Unreachable, format!("the server runs, but {url} is unreachable: {why}"))
                .detail(format!("behind a jump host, run `{address} -N -L 8080:localhost:{API_PORT}`"))
                .detail("and add `--url https://localhost:8080` to this command")
                .hint(format!("allow TCP port {API_PORT} in your provider's firewall")));
        }
        Inventory::wait(session, |inventory| inventory.server_problem(&first.address)).await.map(drop)
    }
}

/// Identifies a set of hosts, however they were named on the command line.
fn sorted_names(hosts: &[&Facts]) -> String {
    let mut names: Vec<&str> = hosts.iter().map(|facts| facts.name.as_str()).collect();
    names.sort_unstable();
    names.join(" ")
}

/// Returns a server among the hosts, if all of them are nodes of its cluster.
fn common_server(hosts: &[&Facts]) -> Option<usize> {
    let index = hosts.iter().position(|facts| facts.is_server)?;
    hosts
        .iter()
        .all(|facts| facts.is_node && checks::other_cluster(facts, Some(hosts[index])).is_none())
        .then_some(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hosts_of_one_cluster_restore_a_context() {
        let server = Facts::debian("a", "role=server\nrole=agent\ncertificate=ca\nagent_certificate=ca");
        let node = |ca: &str| Facts::debian("b", &format!("role=agent\nagent_certificate={ca}"));
        assert_eq!(common_server(&[&node("ca"), &server]), Some(1));
        assert_eq!(common_server(&[&node("ca")]), None);
        assert_eq!(common_server(&[&server, &node("other")]), None);
        assert_eq!(common_server(&[&server, &Facts::debian("c", "")]), None);
    }
}
