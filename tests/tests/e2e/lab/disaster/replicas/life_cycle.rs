//! What an operator does with a replicated service, under continuous writes.

use super::super::clients::now_ms;
use super::commits::{Clients, query};
use super::{DB, Shop, url};
use crate::harness::process::Scratch;
use crate::harness::wait::print_measurement;
use crate::harness::{eventually, seconds};
use crate::lab::{N, lab_command};
use serde_json::json;
use std::ops::RangeInclusive;

#[test]
#[ignore = "needs the lab hosts and disrupts them: make replicas"]
fn operations_keep_every_row() {
    let scratch = Scratch::new();
    let Some(shop) = Shop::form(&scratch) else { return };
    shop.deploy(json!({}), 1);
    let clients = Clients::start();
    let step = |name: &str, work: &dyn Fn()| {
        let pause_ms = clients.longest_pause(work);
        let (n_rows, _) = clients.check();
        print_measurement(name, format!("writes paused for {pause_ms} ms; {n_rows} rows"));
    };
    step("too many replicas", &|| shop.refuse_four_replicas());
    step("first standby", &|| shop.deploy(json!({ "replicas": 2, "replaceAfter": "5s" }), 1));
    shop.read_from_the_standby();
    step("switchover", &|| shop.switch_over());
    step("no servers", &|| shop.stop_all_servers(&clients));
    step("lost standby", &|| shop.replace_a_lost_standby());
    step("damaged primary", &|| shop.damage_the_primary());
    step("stop and start", &|| shop.stop_and_start());
    step("change of mem", &|| shop.change_mem_and_settings());
    step("second standby", &|| shop.deploy(json!({ "replicas": 3, "mem": "600MiB" }), 1));
    step("patching all hosts", &|| (1..=N).for_each(|host| shop.patch(host)));
    step("no replicas", &|| shop.deploy(json!({}), 0));
    step("replicas again", &|| shop.deploy(json!({ "replicas": 2 }), 1));
    drop(clients);
    shop.import_a_snapshot();
    shop.force_a_standby_that_is_behind();
    shop.restore_across_a_failover();
    shop.rotate_without_a_gap();
    shop.await_green_status();
}

impl Shop<'_> {
    fn refuse_four_replicas(&self) {
        self.write(json!({ "replicas": 4 }), 1);
        let refusal = self.operator.attempt("ekiden deploy --yes").expect_err("four replicas do not fit");
        assert!(refusal.contains("4 replicas need 4 nodes"), "{refusal}");
    }

    fn read_from_the_standby(&self) {
        let script = "import os, psycopg2\nfor name in ['DATABASE_URL', 'DATABASE_READ_URL']:\n \
            cursor = psycopg2.connect(os.environ[name]).cursor()\n \
            cursor.execute('SELECT current_user, pg_is_in_recovery(), count(*) > 0 FROM commits'); print(cursor.fetchone())";
        assert_eq!(self.in_web(&["python", "-c", script]), "('app', False, True)\n('app', True, True)");
    }

    fn switch_over(&self) {
        let standby = self.hosts_of("synchronous")[0];
        self.operator.run(&format!("ekiden service switchover {DB}"));
        assert_eq!(self.primary(), standby);
        self.await_standbys(1);
        assert!(self.operator.run("ekiden service list").contains(&format!("machine-{standby} (primary)")));
    }

    /// Commits continue without the servers, and their return changes no role.
    fn stop_all_servers(&self, clients: &Clients) {
        let primary = self.primary();
        (1..=N).for_each(|host| self.hosts.stop_server(host));
        clients.await_commit(now_ms() + 15_000);
        (1..=N).for_each(|host| self.hosts.lab.mark_ready(host, "server"));
        self.await_standbys(1);
        assert_eq!(self.primary(), primary);
    }

    fn replace_a_lost_standby(&self) {
        let lost = self.hosts_of("synchronous")[0];
        lab_command(&format!("crash {lost}"));
        eventually("another host has a standby", seconds(180), || {
            self.hosts_of("synchronous").into_iter().find(|host| *host != lost).ok_or("none has")
        });
        lab_command(&format!("on {lost}"));
        self.await_standbys(1);
    }

    /// The server keeps running and streaming, but fails every new connection.
    fn damage_the_primary(&self) {
        let host = self.primary();
        self.in_container(DB, &["rm", "-r", "/pgdata/data/base", "/pgdata/data/global"], host..=host);
        eventually("a standby takes over", seconds(60), || (self.primary() != host).then_some(()).ok_or("not yet"));
        self.await_standbys(1);
    }

    fn stop_and_start(&self) {
        self.operator.run(&format!("ekiden app stop {DB} --wait"));
        self.operator.run(&format!("ekiden app start {DB} --wait"));
        assert_eq!(self.hosts_of("synchronous").len(), 1);
    }

    /// A standby must get the primary's settings, and start although its own limits were lower.
    fn change_mem_and_settings(&self) {
        let before = self.primary();
        query(&url(1), "ALTER SYSTEM SET max_connections = 120").unwrap();
        self.deploy(json!({ "replicas": 2, "mem": "600MiB" }), 1);
        assert_ne!(self.primary(), before);
        self.operator.run(&format!("ekiden app restart {DB} --wait"));
        assert_eq!(query(&url(1), "SHOW max_connections").unwrap(), "120");
    }

    fn patch(&self, host: u64) {
        self.operator.run(&format!("ekiden node drain machine-{host}"));
        lab_command(&format!("off {host}"));
        lab_command(&format!("on {host}"));
        eventually("the host is uncordoned", seconds(60), || {
            self.operator.attempt(&format!("ekiden node uncordon machine-{host}"))
        });
        if host == N {
            self.await_standbys(2);
        }
    }

    fn import_a_snapshot(&self) {
        let count =
            || eventually("the rows are counted", seconds(60), || query(&url(1), "SELECT count(*) FROM commits"));
        let before = count();
        self.operator.run(&format!("ekiden data snapshot {DB}"));
        self.operator.run(&format!("ekiden service switchover {DB}"));
        eventually("the table is dropped", seconds(60), || query(&url(1), "DROP TABLE commits"));
        self.operator.run(&format!("ekiden data verify {DB}"));
        self.operator.run(&format!("ekiden data import {DB} {DB}"));
        self.await_standbys(1);
        assert_eq!(count(), before);
    }

    fn force_a_standby_that_is_behind(&self) {
        let (primary, standby) = (self.primary(), self.hosts_of("synchronous")[0]);
        self.operator.run(&format!("ekiden node drain machine-{standby}"));
        query(&url(primary), "CREATE TABLE lost ()").unwrap();
        lab_command(&format!("off {primary}"));
        eventually("the host is uncordoned", seconds(60), || {
            self.operator.attempt(&format!("ekiden node uncordon machine-{standby}"))
        });
        let force = self.operator.advice(&format!("ekiden explain {DB}"), "ekiden service switchover");
        assert_eq!(force, self.operator.advice("ekiden status", "ekiden service switchover"));
        assert_eq!(self.hosts_of("primary"), [0_u64; 0], "nothing is promoted");
        self.operator.run(&force);
        assert_eq!(query(&url(standby), "SELECT to_regclass('lost') IS NULL").unwrap(), "t");
        lab_command(&format!("on {primary}"));
        self.await_standbys(1);
        assert!(self.operator.run(&format!("ekiden volume list {DB} -o json")).contains("forced-switchover"));
    }

    /// The only base backup is from the host that crashes, so the restore must follow two timelines.
    fn restore_across_a_failover(&self) {
        self.deploy(json!({ "replicas": 2, "backup": { "continuous": true } }), 1);
        eventually("the window opens", seconds(120), || {
            let listed = self.operator.read(&format!("ekiden data list {DB} 2>&1"));
            if listed.contains("any time from") { Ok(()) } else { Err(listed) }
        });
        let (clients, lost) = (Clients::start(), self.primary());
        lab_command(&format!("crash {lost}"));
        clients.check();
        drop(clients);
        let sql = |sql: &str| query(&url(self.primary()), sql).unwrap();
        let before = sql("SELECT count(*) FROM commits");
        sql("SELECT pg_sleep(1.1)");
        let dropped = sql("DROP TABLE commits; SELECT now() - interval '1 s'");
        self.operator.run(&format!("ekiden data import {DB} --at '{}'", dropped.lines().last().expect("a time")));
        assert_eq!(sql("SELECT count(*) FROM commits"), before);
        lab_command(&format!("on {lost}"));
        self.await_standbys(1);
    }

    fn rotate_without_a_gap(&self) {
        let old_url = self
            .in_web(&["printenv", "DATABASE_URL"])
            .replace("db:5432", &crate::lab::address(1, super::PORT).to_string());
        let last_failure = || self.operator.json("ekiden app show /shop/web")["lastTaskFailure"].clone();
        let before = last_failure();
        query(&old_url, "SELECT 1").unwrap();
        self.operator.run(&format!("ekiden service rotate {DB} --wait"));
        assert_eq!(last_failure(), before, "no instance was refused");
        eventually("the old password is refused", seconds(30), || match query(&old_url, "SELECT 1") {
            Err(error) if error.contains("authentication failed") => Ok(()),
            other => Err(format!("{other:?}")),
        });
        self.read_from_the_standby();
    }

    fn in_web(&self, command: &[&str]) -> String {
        self.in_container("/shop/web", command, 1..=N)
    }

    /// Runs a command in an app's container on one of these hosts.
    fn in_container(&self, app: &str, command: &[&str], hosts: RangeInclusive<u64>) -> String {
        let find = |host| {
            let ids = self.hosts.lab.docker(host, &["ps", "--quiet", "--filter", &format!("label=ekiden.app={app}")]);
            Some((host, ids.lines().next()?.to_owned()))
        };
        let (host, container) =
            eventually("the app runs", seconds(60), || hosts.clone().find_map(find).ok_or("it does not"));
        self.hosts.lab.docker(host, &[&["exec", container.as_str()], command].concat()).trim().to_owned()
    }
}
