//! Names the app file key that a label stands for, so that diffs show what the user wrote.

/// Labels and their keys. A `#` in a label matches a position in a list, which the key shows unless it is the first.
const LABEL_KEYS: &[(&str, &str)] = &[
    ("EKIDEN_ANONYMIZE", "data.anonymize"),
    ("EKIDEN_APP_PROTOCOL", "appProtocol"),
    ("EKIDEN_ATTEMPTS", "job.attempts"),
    ("EKIDEN_AUTOSCALE_CONCURRENCY", "autoscale.concurrency"),
    ("EKIDEN_AUTOSCALE_CPU", "autoscale.cpu"),
    ("EKIDEN_AUTOSCALE_INTERVAL", "autoscale.interval"),
    ("EKIDEN_AUTOSCALE_MAX", "autoscale.max"),
    ("EKIDEN_AUTOSCALE_MIN", "autoscale.min"),
    ("EKIDEN_AUTOSCALE_RPS", "autoscale.rps"),
    ("EKIDEN_AUTOSCALE_SCALE_DOWN_AFTER", "autoscale.scaleDownAfter"),
    ("EKIDEN_BACKUP_CHECK", "backup.check"),
    ("EKIDEN_BACKUP_KEEP", "backup.keep"),
    ("EKIDEN_BACKUP_SCHEDULE", "backup.schedule"),
    ("EKIDEN_BACKUP_TIME_ZONE", "backup.zone"),
    ("EKIDEN_BACKUP_VERIFY", "backup.verify"),
    ("EKIDEN_DATA", "data.snapshot"),
    ("EKIDEN_DEPLOYMENT_DEADLINE", "update.deadline"),
    ("EKIDEN_DEPLOYMENT_ROLLBACK", "update.autoRollback"),
    ("EKIDEN_DRAIN_TIMEOUT", "drainTimeout"),
    ("EKIDEN_DUMP", "data.dump"),
    ("EKIDEN_INGRESS_#_HOST", "ingress#.host"),
    ("EKIDEN_INGRESS_#_PATH", "ingress#.path"),
    ("EKIDEN_INGRESS_#_PORT", "ingress#.port"),
    ("EKIDEN_INGRESS_#_REDIRECT", "ingress#.redirect"),
    ("EKIDEN_INGRESS_#_STICKY", "ingress#.sticky"),
    ("EKIDEN_INGRESS_#_STRIP_PATH", "ingress#.stripPath"),
    ("EKIDEN_INGRESS_#_TCP", "ingress#.tcp"),
    ("EKIDEN_INGRESS_#_TLS", "ingress#.tls"),
    ("EKIDEN_INGRESS_#_TLS_SECRET", "ingress#.tls.secret"),
    ("EKIDEN_JOB", "job"),
    ("EKIDEN_MIN_LIVE", "update.minHealthyTime"),
    ("EKIDEN_RESTORE", "data.restore"),
    ("EKIDEN_SCHEDULE", "job.schedule"),
    ("EKIDEN_STOP_DELAY", "stopDelay"),
    ("EKIDEN_TIMEOUT", "job.timeout"),
    ("EKIDEN_TIME_ZONE", "job.zone"),
];

/// Replaces the label at the end of a dotted path with its key. Returns `None` if the path has no such label.
pub(super) fn key_path(path: &str) -> Option<String> {
    let (owner, label) = path.split_once("labels.").filter(|it| it.0.is_empty() || it.0.ends_with(")."))?;
    let key = LABEL_KEYS.iter().find_map(|(pattern, key)| {
        let Some((before, after)) = pattern.split_once('#') else {
            return (*pattern == label).then(|| (*key).to_owned());
        };
        let n: usize = label.strip_prefix(before)?.strip_suffix(after)?.parse().ok()?;
        Some(key.replace('#', &if n == 0 { String::new() } else { format!("({n})") }))
    })?;
    Some(format!("{owner}{key}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_become_keys() {
        for (path, expect) in [
            ("labels.EKIDEN_INGRESS_0_HOST", Some("ingress.host")),
            ("labels.EKIDEN_INGRESS_12_STRIP_PATH", Some("ingress(12).stripPath")),
            ("labels.EKIDEN_INGRESS_1_TLS_SECRET", Some("ingress(1).tls.secret")),
            ("labels.EKIDEN_SCHEDULE", Some("job.schedule")),
            ("portDefinitions(1).labels.EKIDEN_APP_PROTOCOL", Some("portDefinitions(1).appProtocol")),
            ("labels.EKIDEN_INGRESS_x_HOST", None),
            ("labels.team", None),
            ("env.labels.EKIDEN_JOB", None),
        ] {
            assert_eq!(key_path(path).as_deref(), expect, "{path}");
        }
    }
}
