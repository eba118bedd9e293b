//! Recognizes the parts of a service's definition that come from a built-in template.
//!
//! The CLI expands `use`, so each release sends other scripts for the same declaration. A script is recognized by its
//! checksum, which keeps an operator's own, or an edited copy, from being taken for a built-in one.

use crate::settings::{AppSettings, Setting};
use crate::{AppSpec, HealthKind};

/// The revision of the templates of version 0.3.0, which set no user and no Docker parameters.
pub const FIRST_TEMPLATE: u32 = 1;

/// The first revision in which PostgreSQL checks its sort order.
pub const SORT_ORDER_TEMPLATE: u32 = 3;

/// The checksum of every built-in script, with the revision that introduced it: 1 is version 0.3.0, 2 is 0.4.0, and 3 is
/// 0.5.0. The state machine reads this, so a released row never changes, and a new revision needs a format version.
const SCRIPTS: &[(u32, u64)] = &[
    (1, 0x245c_950e_4b12_2212), // postgres health
    (1, 0x380e_92e8_76c2_a663), // postgres dump
    (1, 0x4389_2f31_a5ae_fed8), // postgres restore
    (1, 0x9f03_5e8a_6fa4_8414), // mysql run
    (1, 0xfd02_084f_34d4_4058), // mysql health
    (1, 0xec4a_bbbe_be08_a531), // mysql dump
    (1, 0x25fa_1e6a_6488_1fea), // mysql restore
    (1, 0x47d8_6e5a_f3ce_0796), // mariadb run
    (1, 0x99f9_9bf5_b795_3088), // mariadb health
    (1, 0xab40_6c2d_492f_0578), // mariadb dump
    (1, 0x9f73_e2be_4cd3_0374), // mariadb restore
    (1, 0x317f_43df_a662_1311), // redis run
    (1, 0xdb0a_cc31_4183_541f), // redis health
    (1, 0x55da_3c82_625f_870a), // valkey run
    (1, 0x1fcb_293e_fee3_e8cc), // valkey health
    (1, 0x47fe_470b_7818_2aa9), // memcached run
    (2, 0xe7e3_3322_7131_0c5d), // postgres run
    (2, 0xd990_05a0_195f_67ba), // postgres health
    (2, 0x6a24_72ef_4d39_b088), // postgres dump
    (2, 0x48fa_316c_6207_86c8), // postgres restore
    (2, 0x1a71_bd7b_2170_8c3f), // postgres replica run
    (2, 0xaae9_5091_349e_4784), // postgres replica health
    (2, 0x2ceb_604c_5bc8_bdd9), // postgres replica command
    (2, 0x7961_8b27_255a_d71b), // mysql run
    (2, 0xbae1_fd5a_2ea2_749a), // mysql dump
    (2, 0xb69f_0983_9357_29a7), // mysql restore
    (2, 0x6d42_4986_f111_8b6a), // redis run
    (2, 0x861d_0dd9_0db0_9dfb), // valkey run
    (3, 0x3c5d_04d6_3827_0627), // postgres run
    (3, 0x32ce_aab8_2348_f5d9), // postgres health
    (3, 0xc32f_9611_89d5_d8db), // postgres dump
    (3, 0x6d80_dd0d_4cc3_13da), // postgres replica run
    (3, 0xee23_40bf_2fa3_c8d1), // postgres replica command
    (3, 0x290d_1b82_ec99_521a), // mysql run
];

/// Returns the FNV-1a hash of a script.
pub fn script_checksum(script: &str) -> u64 {
    script
        .trim()
        .bytes()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// Returns the revision that introduced a script, if it is a built-in one.
pub fn script_revision(script: &str) -> Option<u32> {
    let checksum = script_checksum(script);
    SCRIPTS.iter().find(|row| row.1 == checksum).map(|row| row.0)
}

impl AppSpec {
    /// Returns the type of a backing service, such as `postgres`.
    pub fn service_type(&self) -> Option<&str> {
        self.backing_service()?.split(':').next()
    }

    /// Returns the revision of the built-in template that a service is based on, if any.
    pub fn template_revision(&self) -> Option<u32> {
        self.backing_service()?;
        self.command_revision().or_else(|| self.scripts().filter_map(script_revision).max())
    }

    /// Returns the revision of a service's command, unless that is an operator's own.
    pub fn command_revision(&self) -> Option<u32> {
        let run = &self.run;
        match (self.service_type()?, &run.cmd) {
            // The second revision differs only in its user.
            ("memcached", Some(command)) if run.user.is_some() => {
                script_revision(command).map(|revision| revision.max(2))
            }
            (_, Some(command)) => script_revision(command),
            // The first revision ran the image's command.
            ("postgres", None) if run.args.is_empty() => {
                self.scripts().filter_map(script_revision).find(|revision| *revision == FIRST_TEMPLATE)
            }
            _ => None,
        }
    }

    /// Returns the shell commands that a template can set.
    pub fn scripts(&self) -> impl Iterator<Item = &str> {
        let AppSettings { data_dump, data_restore, replica_command, .. } = &self.policy.settings;
        let settings = [data_dump, data_restore, replica_command].map(Setting::text);
        [self.run.cmd.as_deref(), self.health_command()].into_iter().chain(settings).flatten()
    }

    /// Returns this service with the built-in parts of `other` in place of its own. Both must have the same type, and
    /// either both or neither have replicas. What a declaration or an operator's template has set stays.
    #[must_use]
    pub fn with_template_of(&self, other: &Self) -> Self {
        let mut spec = self.clone();
        let replacement = |own: Option<&str>, theirs: Option<&str>| {
            let (own, theirs) = own.zip(theirs)?;
            (own == theirs || self.is_from_template(own) && other.is_from_template(theirs)).then(|| theirs.to_owned())
        };
        if self.command_revision().is_some() && other.command_revision().is_some() {
            spec.run.cmd.clone_from(&other.run.cmd);
            if self.run.user.as_deref() == self.template_user() {
                spec.run.user = other.template_user().map(str::to_owned);
            }
        }
        let memory_bytes = self.run.resources.memory_bytes;
        if self.run.parameters == self.template_parameters(memory_bytes) {
            spec.run.parameters = other.template_parameters(memory_bytes);
        }
        if let Some(command) = replacement(self.health_command(), other.health_command())
            && let HealthKind::Command { value, .. } = &mut spec.policy.health_checks[0].kind
        {
            *value = command;
        }
        let (own, theirs) = (&mut spec.policy.settings, &other.policy.settings);
        // An operator's restore command may be unable to read another revision's dump.
        if let Some(restore) = replacement(own.data_restore.text(), theirs.data_restore.text()) {
            own.data_restore = restore.into();
            if let Some(dump) = replacement(own.data_dump.text(), theirs.data_dump.text()) {
                own.data_dump = dump.into();
            }
        }
        if let Some(command) = replacement(own.replica_command.text(), theirs.replica_command.text()) {
            own.replica_command = command.into();
        }
        spec
    }

    /// Returns whether this requested definition has the image of a stored one. It has a digest only if that was looked up.
    pub fn keeps_image(&self, stored: &Self) -> bool {
        self.run.image == stored.run.image && (self.run.digests.is_empty() || self.run.digests == stored.run.digests)
    }

    /// Returns whether this requested definition keeps the containers of a stored one, once the state machine has
    /// completed it.
    pub fn keeps_containers(&self, stored: &Self) -> bool {
        let mut run = self.run.clone();
        run.digests.clone_from(&stored.run.digests);
        run.addresses.clone_from(&stored.run.addresses);
        for (port, before) in run.ports.iter_mut().zip(&stored.run.ports).filter(|(port, _)| port.service_port == 0) {
            port.service_port = before.service_port;
        }
        self.keeps_image(stored) && run == stored.run
    }

    /// The first scripts are short, so an operator may have written the same into a later template.
    fn is_from_template(&self, script: &str) -> bool {
        script_revision(script)
            .is_some_and(|revision| revision > FIRST_TEMPLATE || self.template_revision() == Some(revision))
    }

    fn health_command(&self) -> Option<&str> {
        let HealthKind::Command { value, .. } = &self.policy.health_checks.first()?.kind else { return None };
        Some(value)
    }

    /// Returns the user that the service's revision sets.
    pub fn template_user(&self) -> Option<&'static str> {
        match self.service_type().filter(|_| self.command_revision() > Some(FIRST_TEMPLATE))? {
            "postgres" => Some("postgres"),
            "mysql" | "mariadb" => Some("mysql"),
            "redis" => Some("redis"),
            "valkey" => Some("999"),
            "memcached" => Some("memcache"),
            _ => None,
        }
    }

    /// Returns the Docker parameters that the service's revision sets.
    fn template_parameters(&self, memory_bytes: u64) -> Vec<(String, String)> {
        let tmpfs = |directory: &str| ("tmpfs".to_owned(), format!("{directory}:mode=1777"));
        match self.service_type().filter(|_| self.template_revision() > Some(FIRST_TEMPLATE)) {
            Some("postgres") => {
                vec![
                    ("shm-size".to_owned(), format!("{}m", memory_bytes.div_ceil(1 << 20))),
                    tmpfs("/var/run/postgresql"),
                ]
            }
            Some("mysql" | "mariadb") => vec![tmpfs("/run/mysqld")],
            _ => Vec::new(),
        }
    }
}
