//! `ekiden cluster create`.

use super::consul_options::ConsulOptions;
use super::context::{self, Selection};
use super::{acme, first_server};
use crate::client::session::Session;
use crate::commands::admin::settings::{Set, domain};
use crate::commands::admin::settings_change::SettingsChange;
use crate::commands::admin::store_access::StoreAccess;
use crate::commands::inspect::doctor::Doctor;
use crate::error::{Error, Kind, Result};
use crate::hosts::consul::{Consul, Start};
use crate::hosts::facts::Facts;
use crate::hosts::host::{self, Host};
use crate::hosts::inventory::Inventory;
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{self, Assignment, NewHostOptions, ServerSettings};
use crate::hosts::target::Target;
use crate::hosts::{checks, config};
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
    /// Serve the web UI and the API at ekiden.DOMAIN, and previews under preview.DOMAIN, with certificates from Let's Encrypt
    #[arg(long, value_name = "DOMAIN", value_parser = domain::parse)]
    domain: Option<String>,
    /// Get certificates from Let's Encrypt with this contact address, and accept its terms of service [default with --domain: hostmaster@DOMAIN]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_email)]
    acme_email: Option<String>,
    /// The directory of another ACME CA
    #[arg(long, value_name = "URL", requires = "acme_email", value_parser = parse_directory)]
    acme_directory: Option<String>,
    /// The CA to trust for that directory's HTTPS
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    acme_ca_file: Option<String>,
    /// Keep encrypted backups of the apps' data and of the cluster itself in s3://bucket/prefix
    #[arg(long, value_name = "URL", group = "which_store")]
    store: Option<String>,
    #[command(flatten)]
    access: StoreAccess,
    /// Use the recovery key in this file, from `age-keygen`; `-` is stdin [default: generate one]
    #[arg(long, value_name = "FILE", requires = "store")]
    recovery_key_file: Option<String>,
    /// Send notifications to a Slack, Discord, ntfy, SMTP or webhook URL; `-` asks for it, and `@FILE` reads it
    #[arg(long, value_name = "URL")]
    notify: Option<String>,
    #[command(flatten)]
    consul: ConsulOptions,
    #[command(flatten)]
    options: NewHostOptions,
    /// Check the hosts and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
Every host becomes a node with an edge gateway. With three or more hosts, the first three also run a server; otherwise \
the first does. The command uses your `ssh` and its configuration. If it fails or you interrupt it, run it again. For \
hosts that already form a cluster, it saves the context again, and applies the flags for settings.

Example: ekiden cluster create root@a root@b root@c --domain example.net --acme-email YOUR_ADDRESS";

pub(super) fn parse_name(text: &str) -> Result<String, String> {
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
        let mut settings = self.server_settings(session, self.acme_email.as_deref())?;
        let change = self.settings_change(session)?;
        let mut packages = self.options.package.read(session)?;
        let requested = self.consul.read(session)?;
        let hosts = Host::survey_all(session, &self.targets).await?;
        let has_acme = self.acme_email.is_some()
            || hosts.iter().any(|host| host.facts.server_config.as_deref().and_then(acme::section).is_some());
        let default_email = self.domain.as_deref().filter(|_| !has_acme).and_then(acme::default_email);
        if let Some(email) = &default_email {
            session.note(&format!(
                "certificates will come from Let's Encrypt, whose terms of service you accept by continuing; the \
                 contact address is {email}, unless you pass `--acme-email`"
            ));
            settings = self.server_settings(session, Some(email))?;
        }
        let consul = match requested {
            Some(requested) => Some(requested.choose(&hosts).await?),
            None => None,
        };
        let facts: Vec<&Facts> = hosts.iter().map(|host| &host.facts).collect();
        let first = first_server::of_earlier_run(&hosts);
        if let Some(index) = common_server(&facts).filter(|_| first.is_none()) {
            return self.reconnect(session, &hosts, &hosts[index], (&settings, consul.as_ref()), change).await;
        }
        let (roles, is_new) = (first_server::roles(&hosts), first.is_none());
        let plan = self.options.assign(session, &hosts, &roles, first, &mut packages).await?;
        context::check_unused(session, &self.name, first.map(|host| &host.facts))?;
        let acme_edits = acme::edits(&hosts, &settings)?;
        consul.iter().try_for_each(|consul| consul.check(&plan))?;
        setup::print_plan(session, &plan, self.dry_run)?;
        if let Some(consul) = &consul {
            session.note(consul.describe());
        }
        if self.dry_run {
            return Ok(());
        }
        session.confirm(&format!("Create the cluster `{}` on {}?", self.name, text::count(hosts.len(), "host")))?;
        let first = first_server::choose(&plan, first);
        let formed = async {
            setup::install(session, &plan, None).await?;
            session.note(&format!("starting the first server on {}", first.name()));
            let script = first.configure_server(Script::changing(&[script::SERVER]), &settings.with_backups());
            first.host.ssh.run(&script.call("init_server", [&self.name, &first_server::sorted_names(&hosts)])).await?;
            first_server::start(session, (&self.name, Selection::Switch), &plan, first).await?;
            acme::apply(session, &acme_edits, &settings).await?;
            first_server::join_others(session, &plan, first).await?;
            apply(session, change).await?;
            set_up_consul(session, consul.as_ref(), &plan).await
        };
        formed.await.map_err(host::resumable)?;
        let checked = Doctor::default().run(session).await;
        // This follows the checks, because the certificate cannot be obtained before the DNS records exist.
        self.set_domain(session).await?;
        session.note_toned("✓ ", Tone::Good, &format!("the context `{}` is selected: {}", self.name, first.url()));
        session.warn_if_context_overridden();
        session.warn_if_token_overridden();
        setup::print_dns_records(session, &plan).await;
        if !has_acme && default_email.is_none() {
            session.note("for certificates that browsers trust, run this command again with `--acme-email ADDRESS`");
        }
        if self.store.is_none() && is_new {
            session.note("before you store data, run `ekiden cluster settings set --store s3://BUCKET/PREFIX`");
        }
        checked
    }

    /// Saves a context for a cluster whose hosts have changed since it was created.
    async fn reconnect(
        &self,
        session: &mut Session<'_>,
        hosts: &[Host],
        seed: &Host,
        (settings, consul): (&ServerSettings, Option<&Consul>),
        change: SettingsChange,
    ) -> Result<()> {
        context::check_unused(session, &self.name, Some(&seed.facts))?;
        let acme_edits = acme::edits(hosts, settings)?;
        session.note("these hosts already form a cluster, so Ekiden is not installed again");
        if let Some(consul) = consul {
            session.note(consul.describe());
        }
        if self.dry_run {
            return if session.is_json() { session.json(&[(); 0]) } else { Ok(()) };
        }
        session.confirm(&format!("Save it as the context `{}`, with an admin token?", self.name))?;
        let servers = hosts.iter().filter(|host| host.facts.is_server);
        let urls: Vec<String> =
            servers.map(|host| host.api_url(host.facts.advertised.as_deref().unwrap_or_default())).collect();
        context::log_in(session, (&self.name, Selection::Switch), &urls, seed).await?;
        let inventory = Inventory::fetch(session).await?;
        let n_servers = inventory.members.len();
        if urls.len() < n_servers {
            session.warn(&format!(
                "you named {} of {n_servers} servers; run the command again with all of them",
                urls.len()
            ));
        }
        acme::apply(session, &acme_edits, settings).await.map_err(host::resumable)?;
        apply(session, change).await?;
        if let Some(consul) = consul {
            let plan = running_hosts(session, &inventory, hosts)?;
            consul.check(&plan)?;
            set_up_consul(session, Some(consul), &plan).await.map_err(host::resumable)?;
        }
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
        let change = Set { domain: self.domain.clone(), ..Set::default() }.read(session)?;
        let (settings, _) = change.apply(session).await.map_err(host::resumable)?;
        domain::print_next_steps(session, &settings);
        Ok(())
    }

    fn server_settings(&self, session: &Session<'_>, email: Option<&str>) -> Result<ServerSettings> {
        let Some(email) = email else { return Ok(ServerSettings::default()) };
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

    /// Reads and checks the cluster settings, before any host is changed.
    fn settings_change(&self, session: &mut Session<'_>) -> Result<SettingsChange> {
        let set = Set {
            store: self.store.clone(),
            access: self.access.clone(),
            recovery_key_file: self.recovery_key_file.clone(),
            notify: self.notify.clone(),
            ..Set::default()
        };
        let change = set.read(session)?;
        change.validate().map(|()| change)
    }
}

async fn apply(session: &mut Session<'_>, change: SettingsChange) -> Result<()> {
    if change.body == wire::v3::ClusterSettingsChange::default() {
        return Ok(());
    }
    change.apply(session).await.map(drop)
}

async fn set_up_consul(session: &mut Session<'_>, consul: Option<&Consul>, plan: &[Assignment<'_>]) -> Result<()> {
    let Some(consul) = consul else { return Ok(()) };
    consul.set_up(session, plan, Start::Bootstrap).await?;
    consul.print_usage(session, plan);
    Ok(())
}

/// Returns the hosts with their present roles. Consul needs all that run a server.
fn running_hosts<'a>(
    session: &mut Session<'_>,
    inventory: &Inventory,
    hosts: &'a [Host],
) -> Result<Vec<Assignment<'a>>> {
    let mut plan = Vec::new();
    for machine in inventory.machines() {
        let name = &machine.name;
        match hosts.iter().find(|host| machine.matches(&host.facts)) {
            Some(host) => plan.push(Assignment::existing(&machine, host)),
            None if machine.member.is_some() => {
                return Err(Error::new(
                    Kind::Usage,
                    format!("Consul was not set up, because {name} is not among the hosts"),
                )
                .hint("name all hosts that run a server"));
            }
            None => session.warn(&format!("{name} is not among the hosts; name it too, unless it has Consul already")),
        }
    }
    Ok(plan)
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
