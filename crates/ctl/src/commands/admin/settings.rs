//! `ekiden cluster settings`.

pub(crate) mod domain;
mod edge_dns;

use super::recovery_key;
use super::settings_change::{self, SettingsChange};
use super::store_access::StoreAccess;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Card, Cell, Table, Tone};
use clap::{ArgGroup, Args, Subcommand};
use serde_json::Value;
use std::fmt::Write as _;
use std::io;
use std::time::Duration;
use wire::v3::{
    ClusterSettings, ClusterSettingsChange, DeliveryStatus, NodeSettings, NotificationChannelChange,
    NotificationSettingsChange, PreviewAuth, RecoveryKey, RecoverySettings, SnapshotStore,
};

pub(super) const PATH: &str = "/v3/settings";

/// The subcommands of `ekiden cluster settings`.
#[derive(Clone, Debug, Subcommand)]
pub enum Settings {
    /// Show the settings, and test the snapshot store on every node
    Show,
    /// Set the domain or the store for backups, send notifications, enable exec, or protect previews
    Set(Box<Set>),
}

/// Change the settings of all nodes. A node's own agent.toml overrides them. Needs the admin role.
#[derive(Clone, Debug, Default, Args)]
#[command(after_help = AFTER_HELP, group = ArgGroup::new("change").required(true).multiple(true))]
#[command(group = ArgGroup::new("which_channel").args(["notify", "channel"]).multiple(true))]
#[command(group = ArgGroup::new("which_store").args(["store", "snapshot_store"]))]
pub struct Set {
    /// Allow `ekiden exec`, `port-forward` and `cp`
    #[arg(long, group = "change", value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    pub(crate) exec: Option<bool>,
    /// Keep encrypted backups of the apps' data and of the cluster itself in s3://bucket/prefix, or in a directory that
    /// all hosts share; `none` uses each host's disk
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) store: Option<String>,
    /// Like --store, but add no recovery key: without one, the store holds only the apps' data
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) snapshot_store: Option<String>,
    #[command(flatten)]
    pub(crate) access: StoreAccess,
    /// Confirm your copy of the recovery key in this file, or set the first one; `-` is stdin [default: --store generates one]
    #[arg(long, group = "change", value_name = "FILE")]
    pub(crate) recovery_key_file: Option<String>,
    /// Let that key replace the cluster's recovery key
    #[arg(long, requires = "recovery_key_file")]
    pub(crate) replace_recovery_key: bool,
    /// Add the snapshot keys in this file, one per line; the first encrypts from now on [default: generate the first]
    #[arg(long, group = "change", value_name = "FILE")]
    pub(crate) snapshot_key_file: Option<String>,
    /// Stop reading an earlier store. Its data is not deleted
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) forget_store: Option<String>,
    /// Make the visitors of previews authenticate: `basic:SECRET`, `oidc` or `none`
    #[arg(long, group = "change", value_name = "METHOD", value_parser = preview_auth)]
    pub(crate) preview_auth: Option<PreviewAuth>,
    /// With `oidc`, admit these email addresses, @DOMAIN or group:NAME [default: anyone who may view the app]
    #[arg(long, requires = "preview_auth", value_name = "USER", value_delimiter = ',')]
    pub(crate) preview_users: Vec<String>,
    /// Admit only these client addresses or networks to previews; `any` admits all
    #[arg(long, group = "change", value_name = "CIDR", value_delimiter = ',')]
    pub(crate) preview_allow: Vec<String>,
    /// Serve the web UI and the API at ekiden.DOMAIN, and previews under preview.DOMAIN; `none` unsets it
    #[arg(long, group = "change", value_name = "DOMAIN", value_parser = domain::parse)]
    pub(crate) domain: Option<String>,
    #[command(flatten)]
    pub(crate) dns: edge_dns::EdgeDnsOptions,
    /// Send notifications to a Slack, Discord, ntfy, SMTP or webhook URL; `-` asks for it, and `@FILE` reads it
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) notify: Option<String>,
    /// Name the new notification channel, or change the one with this name [default: its kind]
    #[arg(long, group = "change", value_name = "NAME")]
    pub(crate) channel: Option<String>,
    /// Notify the channel only of these projects; `all` removes the limit
    #[arg(long, requires = "which_channel", value_name = "PATH", value_delimiter = ',')]
    pub(crate) projects: Vec<String>,
    /// Notify the channel only of this severity and above [default: warning]
    #[arg(long, requires = "which_channel", value_name = "LEVEL", value_parser = ["warning", "critical"])]
    pub(crate) severity: Option<String>,
    /// Read a webhook's signing secret from this file; `-` is stdin [default: generate one]
    #[arg(long, requires = "which_channel", value_name = "FILE")]
    pub(crate) signing_secret_file: Option<String>,
    /// Request this URL every minute while the cluster has a leader; also `-`, `@FILE` or `none`
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) heartbeat: Option<String>,
    /// Report a problem as resolved once it has stayed away this long [default: 5m]
    #[arg(long, group = "change", value_name = "DURATION", value_parser = wire::time::parse_duration)]
    pub(crate) resolve_after: Option<Duration>,
    /// Link to the web UI at this URL in notifications; `none` uses the domain or the leader's address
    #[arg(long, group = "change", value_name = "URL")]
    pub(crate) ui_url: Option<String>,
    /// Set the store even if a node or the leader cannot write to it
    #[arg(long, requires = "which_store")]
    pub(crate) force: bool,
}

const AFTER_HELP: &str = "\
Snapshots in earlier stores stay listed and restorable, and earlier keys still decrypt.

  ekiden cluster settings set --notify https://hooks.slack.com/services/T0/B0/KEY
  ekiden cluster settings set --notify - --channel on-call --severity critical
  ekiden cluster settings set --domain example.net
  ekiden cluster settings set --edge-dns cloudflare --dns-secret-file FILE
  ekiden cluster settings set --exec
  ekiden cluster settings set --preview-auth basic:admin/preview-users
  ekiden cluster settings set --store s3://backups/prod --region eu-central-1 \\
      --access-key-id ID --secret-access-key-file FILE
";

impl Settings {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Show => show(session).await,
            Self::Set(set) => set.run(session).await,
        }
    }
}

impl Set {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let change = self.read(session)?;
        let for_nodes =
            ClusterSettingsChange { notifications: None, domain: None, edge_dns: None, ..change.body.clone() };
        let (after, json) = change.apply(session).await?;
        if self.domain.is_some() {
            domain::print_next_steps(session, &after);
        }
        if self.notify.is_some() {
            session.note("send a test message with `ekiden notification test`");
        }
        if for_nodes != ClusterSettingsChange::default() {
            return show(session).await;
        }
        // Notifications, the domain and DNS change nothing on the nodes, so those are not tested.
        if session.is_json() { session.json(&json) } else { session.card(&card(&after)) }
    }

    /// Reads the files and the prompts that the flags name.
    pub(crate) fn read(&self, session: &mut Session<'_>) -> Result<SettingsChange> {
        let url = self.store.as_ref().or(self.snapshot_store.as_ref());
        let snapshot_store = url.map(|url| self.access.read(session, url)).transpose()?;
        let keys = self.snapshot_key_file.as_ref().map(|file| read(session, file)).transpose()?;
        let key = self.recovery_key_file.as_ref().map(|file| recovery_key::load(session, file)).transpose()?;
        let body = ClusterSettingsChange {
            exec: self.exec,
            notifications: self.notifications(session)?,
            snapshot_store,
            snapshot_keys: keys.as_deref().map(settings_change::lines).unwrap_or_default(),
            recovery_key: key.map(|key| RecoveryKey {
                public_key: key.recipient().to_string(),
                confirmed: true,
                replace: self.replace_recovery_key,
            }),
            forget_store: self.forget_store.clone(),
            domain: self.domain.clone(),
            edge_dns: self.dns.change(session)?,
            preview_auth: self
                .preview_auth
                .clone()
                .map(|auth| PreviewAuth { users: self.preview_users.clone(), ..auth }),
            preview_allow: match &self.preview_allow[..] {
                [] => None,
                [only] if only == "any" => Some(Vec::new()),
                ranges => Some(ranges.to_vec()),
            },
        };
        let (needs_recovery_key, recovery_key_file) = (self.store.is_some(), self.recovery_key_file.clone());
        Ok(SettingsChange { body, needs_recovery_key, recovery_key_file, force: self.force })
    }

    fn notifications(&self, session: &mut Session<'_>) -> Result<Option<NotificationSettingsChange>> {
        let channel = NotificationChannelChange {
            name: self.channel.clone(),
            url: self.notify.as_ref().map(|typed| secret_url(session, typed, "Notification URL")).transpose()?,
            projects: match &self.projects[..] {
                [] => None,
                [only] if only == "all" => Some(Vec::new()),
                paths => Some(paths.to_vec()),
            },
            severity: self.severity.clone(),
            signing_secret: self.signing_secret_file.as_ref().map(|file| read(session, file)).transpose()?,
        };
        let change = NotificationSettingsChange {
            channel: (channel != NotificationChannelChange::default()).then_some(channel),
            remove_channel: None,
            heartbeat: self.heartbeat.as_ref().map(|typed| secret_url(session, typed, "Heartbeat URL")).transpose()?,
            resolve_after_seconds: self.resolve_after.as_ref().map(Duration::as_secs),
            ui_url: self.ui_url.clone(),
        };
        Ok((change != NotificationSettingsChange::default()).then_some(change))
    }
}

/// Returns the URL that an argument stands for. `-` and `@FILE` keep it out of the shell's history.
fn secret_url(session: &mut Session<'_>, typed: &str, label: &str) -> Result<String> {
    match typed {
        "-" if session.is_interactive() => {
            session.prompt_password(&format!("{label}: ")).ok_or_else(|| Error::new(Kind::Usage, "no URL was entered"))
        }
        "-" => read(session, typed),
        _ => typed.strip_prefix('@').map_or_else(|| Ok(typed.to_owned()), |file| read(session, file)),
    }
}

pub(super) fn describe_delivery(status: &DeliveryStatus) -> String {
    match (&status.error, &status.last_success) {
        (Some(error), _) => format!("failed: {error}"),
        (None, Some(time)) => format!("accepted at {time}"),
        (None, None) => "not sent yet by this leader".to_owned(),
    }
}

fn preview_auth(typed: &str) -> std::result::Result<PreviewAuth, String> {
    let (method, secret) = match typed.split_once(':') {
        Some(("basic", secret)) => ("basic", Some(secret.to_owned())),
        None if matches!(typed, "oidc" | "none") => (typed, None),
        _ => return Err("use `basic:SECRET` with the secret that lists the users, `oidc` or `none`".to_owned()),
    };
    Ok(PreviewAuth { method: method.to_owned(), secret, users: Vec::new() })
}

/// Returns the settings, with the results of the nodes' checks if `check` is set.
pub(crate) async fn fetch(session: &Session<'_>, check: bool) -> Result<(ClusterSettings, Value)> {
    session.request_optional(Request::get(PATH).with_flag("check", check)).await?.ok_or_else(|| {
        Error::new(Kind::NotFound, "the servers are too old for cluster settings")
            .hint("upgrade them, or set `exec` and `[data]` in each node's agent.toml")
    })
}

async fn show(session: &mut Session<'_>) -> Result<()> {
    let (settings, json) = fetch(session, true).await?;
    if session.is_json() {
        return session.json(&json);
    }
    if session.is_human_readable() {
        session.card(&card(&settings))?;
        session.data("\n")?;
    }
    let mut table = Table::new(&["NODE", "EXEC", "STORE", "KEY", "WRITABLE"]);
    for node in &settings.nodes {
        let marked =
            |value: &str, name| if overrides(node, name) { format!("{value} (agent.toml)") } else { value.to_owned() };
        let writable = match (&node.unchecked, &node.write_error) {
            (Some(_), _) => Cell::toned("unknown", Tone::Busy),
            (None, Some(_)) => Cell::toned("no", Tone::Bad),
            (None, None) => Cell::toned("yes", Tone::Good),
        };
        table.row(vec![
            (&node.node).into(),
            marked(&node.exec.to_string(), "exec").into(),
            marked(node.snapshot_store.as_deref().unwrap_or("-"), "snapshotStore").into(),
            node.snapshot_key_id.as_deref().unwrap_or("-").into(),
            writable,
        ]);
    }
    session.table(&table, "the cluster has no nodes")?;
    for node in &settings.nodes {
        let unchecked = node.unchecked.iter().filter(|_| settings.snapshot_store.is_some());
        let unchecked = unchecked.map(|reason| format!("its snapshot store was not checked: {reason}"));
        let unlisted = node.unlisted_stores.iter().map(|url| {
            format!(
                "it no longer reads {url}, which may hold its snapshots; set it again, or use `--forget-store {url}`"
            )
        });
        let errors = node.write_error.iter().chain(&node.read_errors).chain(&node.limitations);
        for error in errors.cloned().chain(unlisted).chain(unchecked) {
            session.note_toned("warning: ", Tone::Busy, &format!("node {}: {error}", node.node));
        }
    }
    Ok(())
}

fn card(settings: &ClusterSettings) -> Card {
    let mut card = Card::new("Cluster settings", Vec::new());
    card.field("exec", settings.exec.to_string());
    card.field("store", settings.snapshot_store.as_ref().map_or_else(|| "each node's own disk".to_owned(), describe));
    for store in &settings.earlier_stores {
        card.field("earlier store", describe(store));
    }
    if !settings.snapshot_key_ids.is_empty() {
        card.field("keys", settings.snapshot_key_ids.join(", "));
    }
    if let Some(recovery) = &settings.recovery {
        let copy = if recovery.key_confirmed { "" } else { " (no copy confirmed)" };
        card.field("recovery key", format!("{}{copy}", recovery.key_id));
        card.field(
            "last backup",
            if settings.drill { "none in a drill".to_owned() } else { describe_backup(recovery) },
        );
    }
    if let Some(PreviewAuth { method, secret, users }) = &settings.preview_auth {
        let details: Vec<&str> = secret.iter().chain(users).map(String::as_str).collect();
        card.field("preview auth", format!("{method} {}", details.join(", ")).trim_end().to_owned());
    }
    if !settings.preview_allow.is_empty() {
        card.field("preview allow", settings.preview_allow.join(", "));
    }
    domain::add_fields(&mut card, settings);
    edge_dns::add_fields(&mut card, settings);
    let notifications = &settings.notifications;
    if !notifications.channels.is_empty() {
        let names: Vec<&str> = notifications.channels.iter().map(|channel| channel.name.as_str()).collect();
        card.field("notify", names.join(", "));
        card.field("resolve after", crate::text::duration(Duration::from_secs(notifications.resolve_after_seconds)));
    }
    if let Some(url) = &notifications.ui_url {
        card.field("UI URL", url.clone());
    }
    if let Some(status) = &notifications.heartbeat {
        card.field("heartbeat", describe_delivery(status));
    }
    card
}

fn describe_backup(recovery: &RecoverySettings) -> String {
    let mut text = recovery.last_backup.clone().unwrap_or_else(|| "none yet by this leader".to_owned());
    if recovery.pending_images > 0 {
        let _ = write!(text, "; copying {}", crate::text::count(recovery.pending_images as usize, "image"));
    }
    for error in recovery.backup_error.iter().chain(&recovery.image_error) {
        let _ = write!(text, "; failed: {error}");
    }
    text
}

fn describe(store: &SnapshotStore) -> String {
    let mut text = store.url.clone();
    for (label, value) in
        [(" at", &store.endpoint), (", region", &store.region), (", access key", &store.access_key_id)]
    {
        if let Some(value) = value {
            let _ = write!(text, "{label} {value}");
        }
    }
    text
}

fn overrides(node: &NodeSettings, setting: &str) -> bool {
    node.overrides.iter().any(|name| name == setting)
}

/// Returns the trimmed text of a file; `-` is stdin.
pub(super) fn read(session: &mut Session<'_>, file: &str) -> Result<String> {
    let bytes = if file == "-" { session.stdin() } else { std::fs::read(session.path(file)) };
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).map_err(|_| io::Error::other("it is not UTF-8 text")));
    let text = text.map_err(|err| Error::new(Kind::Usage, format!("cannot read {file}: {err}")))?;
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Err(Error::new(Kind::Usage, format!("{file} is empty"))),
        text => Ok(text.to_owned()),
    }
}
