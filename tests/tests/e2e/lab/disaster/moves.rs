//! Volumes that move between hosts under continuous writes and faults, and an app that restores itself.

use super::Drill;
use crate::harness::cluster::list;
use crate::harness::{eventually, seconds};
use crate::lab::{N, lab_command};

#[test]
#[ignore = "needs the lab hosts and disrupts them: make disaster"]
fn moves_keep_every_row() {
    Drill::run(|drill| {
        let verified = drill.verify_last_backup();
        let emptied = drill.host_of(&drill.postgres);
        drill.retire_and_reboot(emptied);
        drill.refuse_a_full_disk(emptied);
        drill.move_through_power_cuts();
        drill.restore_without_an_operator(verified);
    });
}

impl Drill<'_> {
    /// Verifies the newest backup of SQLite, and returns its time.
    fn verify_last_backup(&self) -> u64 {
        let taken = self.last_backup(&self.sqlite);
        let verify = format!("ekiden data verify {}@{}", self.sqlite.app, model::Timestamp(taken));
        // The node may still be verifying another app's first backup.
        eventually("the backup is verified", seconds(180), || self.operator.attempt(&verify));
        taken
    }

    /// Empties a host, and reboots it while nothing needs it.
    fn retire_and_reboot(&self, host: u64) {
        self.operator.run(&format!("ekiden node drain machine-{host} --move-volumes"));
        assert!(self.stores_on(host).is_empty());
        lab_command(&format!("off {host}"));
        self.stores().into_iter().for_each(|store| store.check(host % N + 1));
        lab_command(&format!("on {host}"));
        eventually("the host is uncordoned", seconds(60), || {
            self.operator.attempt(&format!("ekiden node uncordon machine-{host}"))
        });
        self.check();
    }

    /// A move to a host whose disk has no room fails, and leaves the app where it is.
    fn refuse_a_full_disk(&self, host: u64) {
        let (app, volumes) = (self.postgres.app, format!("{}/agent/volumes", self.hosts.lab.disk(host)));
        let containers = self.hosts.containers(app);
        lab_command(&format!("in {host} mount -t tmpfs -o size=1m tmpfs {volumes}"));
        let refusal =
            self.operator.attempt(&format!("ekiden volume move {app} --to machine-{host} --yes")).unwrap_err();
        lab_command(&format!("in {host} umount --lazy {volumes}"));
        assert!(refusal.contains("MiB") && refusal.contains("free"), "{refusal}");
        assert_eq!(self.hosts.containers(app), containers);
        self.check();
    }

    /// Cuts the power of the target, and then of the source, in the middle of a copy.
    fn move_through_power_cuts(&self) {
        let app = self.sqlite.app;
        let (from, to) = (self.host_of(&self.sqlite), self.host_of(&self.sqlite) % N + 1);
        let in_volume = |script: &str| {
            let container = self.hosts.containers(app).remove(0);
            let id = container.rsplit(' ').next().expect("a container ID");
            self.hosts.lab.docker(self.host_of(&self.sqlite), &["exec", id, "python", "-c", script])
        };
        in_volume("import os; f = open('/data/large', 'wb'); f.write(os.urandom(40 << 20)); f.flush(); os.fsync(f)");
        let checksum = "import hashlib; print(hashlib.sha256(open('/data/large', 'rb').read()).hexdigest())";
        let before = in_volume(checksum);

        // The delay keeps the copy running until the power is cut.
        lab_command(&format!("delay {to} 100"));
        self.operator.run(&format!("ekiden volume move {app} --to machine-{to} --detach"));
        for host in [to, from] {
            lab_command(&format!("off {host}"));
            std::thread::sleep(seconds(3));
            lab_command(&format!("on {host}"));
            eventually("the host is back", seconds(120), || {
                let node = self.operator.json(&format!("ekiden node show machine-{host}"));
                if node["status"] == "ready" { Ok(()) } else { Err(node.to_string()) }
            });
        }
        lab_command("pass");
        self.operator.run(&format!("ekiden volume move {app} --to machine-{to}"));
        self.check();
        assert_eq!((self.host_of(&self.sqlite), in_volume(checksum)), (to, before));
        eventually("the volume is measured", seconds(60), || {
            let volumes = self.operator.json(&format!("ekiden volume list {app}"));
            let used =
                list(&volumes).find(|volume| volume["status"] == "in-use").and_then(|it| it["usedBytes"].as_u64());
            used.filter(|bytes| *bytes >= 40 << 20).ok_or_else(|| volumes.to_string())
        });
    }

    /// Loses the host of an app with `onNodeLoss: restore`, which has moved since the backup at `verified`.
    fn restore_without_an_operator(&self, verified: u64) {
        let (app, host) = (self.sqlite.app, self.host_of(&self.sqlite));
        for other in self.stores_on(host).into_iter().filter(|store| store.app != app) {
            self.operator.run(&format!("ekiden volume move {}", other.app));
        }
        let labels = "labels.EKIDEN_ON_NODE_LOSS=restore labels.EKIDEN_RESTORE_AFTER=10";
        self.operator.run(&format!("ekiden app update {app} {labels} --wait"));
        self.sqlite.importing(verified, || {
            lab_command(&format!("off {host}"));
            eventually("the lost volume is set aside", seconds(180), || {
                let volumes = self.operator.json(&format!("ekiden volume list {app}"));
                let lost = list(&volumes).find(|volume| volume["reason"] == "node-lost");
                lost.filter(|volume| volume["expiresAt"].is_null()).map(drop).ok_or_else(|| volumes.to_string())
            });
        });
        self.sqlite.check(host % N + 1);
        lab_command(&format!("on {host}"));
        self.check();
    }
}
