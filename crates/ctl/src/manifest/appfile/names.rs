//! The names that a file knows beside Marathon's, and what each one says: for who reads files, for editors, and for the test
//! that the documentation has them all.

/// A name and what it says.
pub(crate) type Name = (&'static str, &'static str);

/// What an app file has at its top.
pub(super) const FILE: &[Name] = &[
    ("project", "The group that the apps are in: with `project: pay` the app `api` is `/pay/api`."),
    ("defaults", "What every app has that does not say otherwise."),
    ("apps", "The apps, by name."),
    ("environments", "What is different somewhere: laid over the whole file by `--env NAME`, where null takes away."),
];

/// Short forms of an app. `ports` is one where it is a map, `mem` and `disk` where they have a unit.
pub(super) const APP: &[Name] = &[
    ("image", "The image. The app is on a network of containers, unless `network` says otherwise."),
    ("run", "What is run instead of the image's own command: a line for a shell, or a list of words."),
    ("network", "`bridge`, `host`, or the name of one of Docker's networks."),
    ("ports", "Ports by name: `http: 8080`, `dns: 53/udp`, or a map."),
    (
        "health",
        "How instances are asked whether they are healthy: a path such as `/healthz`, a map, or a list of maps.",
    ),
    ("volumes", "What is mounted, by name."),
    ("place", "On which nodes instances go."),
    ("update", "How one version replaces another."),
    ("restart", "How launches are delayed after failures."),
    ("job", "It runs to its end: `true` when it is deployed, or a map with its schedule."),
    ("data", "The snapshot with which its new volumes begin, or a map that also says how its data are taken."),
    (
        "release",
        "What is run to its end before each new version of the app, such as a migration: as `run`. If it fails, nothing is replaced.",
    ),
];

/// A port that has more to say than its number.
pub(super) const PORT: &[Name] = &[
    ("port", "Its number in the container."),
    ("host", "Its number on the node: 0 for any free port, `false` to keep it unpublished on a named network."),
    ("protocol", "`tcp`, `udp` or `udp,tcp`."),
    ("service", "Its number for load balancers."),
    ("labels", "Labels of the port."),
];

/// A health check.
pub(super) const HEALTH: &[Name] = &[
    ("http", "The path that is asked for by HTTP."),
    ("https", "The path that is asked for by HTTPS."),
    ("tcp", "The port that is connected to, by name; `true` for the first one."),
    ("command", "A line for a shell in the container; it succeeds with exit code 0."),
    ("port", "The port that is asked, by name or number; the first one by default."),
    ("every", "From one question to the next: `10s`."),
    ("timeout", "An answer that takes longer is a failure."),
    ("grace", "Failures do not count for so long after the start."),
    ("delay", "From the start to the first question."),
    ("fails", "So many failures in a row end the instance."),
];

/// A volume.
pub(super) const VOLUME: &[Name] = &[
    ("path", "Where it is in the container."),
    ("size", "A directory that is kept on the node and given to the instance's successor: `10GiB`."),
    ("from", "A directory or file of the node."),
    ("driver", "The plugin of Docker that has the volume of this name."),
    ("secret", "One of the app's `secrets`, as a file."),
    ("readOnly", "Whether the app may only read it."),
];

/// On which nodes instances go. A node is known by `hostname` and its attributes.
pub(super) const PLACE: &[Name] = &[
    ("spread", "Instances are spread evenly over the values of this attribute."),
    ("unique", "No two instances share a value of this attribute."),
    ("together", "All instances share a value of this attribute."),
    ("only", "Nodes with this value, or one of these: `{ rack: r1 }`."),
    ("not", "Nodes without these values."),
    ("max", "At most so many instances share a value: `{ rack: 2 }`."),
];

/// How one version replaces another.
pub(super) const UPDATE: &[Name] = &[
    ("minHealthy", "So many instances stay healthy: `50%`, or a number."),
    ("maxExtra", "So many may run beyond the wanted number: `25%`, or a number."),
    ("deadline", "Without progress for so long the deployment has failed."),
    ("autoRollback", "Whether a failed deployment is rolled back."),
    ("minLive", "A new instance counts when it has lived for so long."),
];

/// How launches are delayed after failures.
pub(super) const RESTART: &[Name] =
    &[("backoff", "The first delay, and the longest: `1s..5m`."), ("factor", "Each delay is so many times the last.")];

/// How an app's data are taken, and with which it begins.
pub(super) const DATA: &[Name] = &[
    ("snapshot", "The snapshot with which its new volumes begin: `/staging-db@latest`."),
    ("dump", "A line for a shell in the container that writes the app's data to its output: `pg_dump app`."),
    ("restore", "A line for a shell in the container that reads from its input what `dump` wrote: `psql app`."),
];

/// A job.
pub(super) const JOB: &[Name] = &[
    ("schedule", "When it runs, as `cron` has it: `30 3 * * *`; when it is deployed, where there is none."),
    ("zone", "Where it is so late: `Europe/Berlin`; in UTC by default."),
    ("attempts", "A run has failed when so many tries have; one by default."),
    ("timeout", "A try that takes longer has failed: `2h`; a day by default."),
];

/// Every table, and where its names stand.
pub(crate) fn all() -> [(&'static str, &'static [Name]); 10] {
    [
        ("The file:", FILE),
        ("An app:", APP),
        ("A port in `ports`:", PORT),
        ("`health`:", HEALTH),
        ("A volume in `volumes`:", VOLUME),
        ("`place`:", PLACE),
        ("`update`:", UPDATE),
        ("`restart`:", RESTART),
        ("`data`:", DATA),
        ("`job`:", JOB),
    ]
}

/// The names of a table alone.
pub(super) fn of(table: &[Name]) -> Vec<&'static str> {
    table.iter().map(|it| it.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_has_every_name() {
        let docs = include_str!("../../../../../docs/app-file.md");
        for (_, table) in all() {
            for (name, _) in table {
                assert!(docs.contains(&format!("`{name}`")), "docs/app-file.md does not name `{name}`");
            }
        }
    }
}
