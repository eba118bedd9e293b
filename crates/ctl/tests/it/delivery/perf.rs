//! Tests of `ekiden perf` with real commands. They do not depend on host speed: the commands count their own steps, and
//! noisy metrics only warn.

use crate::fake::{User, check};
use std::path::Path;
use std::time::Duration;

/// Options that make the noisy metrics warn-only, so that only counted metrics can fail.
const WARN_ONLY_FLAGS: &str = "--metric wall-time,warn-only --metric cpu-time,warn-only --metric peak-memory,warn-only";

/// A shell loop that reports its number of steps as a metric.
fn counting(n_steps: u32) -> String {
    format!("i=0\nwhile [ $i -lt {n_steps} ]; do i=$((i+1)); done\necho ekiden-metric steps $i\n")
}

/// Creates a directory with two build scripts. Test arguments cannot contain spaces, so `sh<parent` runs the first.
fn builds(parent: &str, child: &str) -> (tempfile::TempDir, User) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("parent"), parent).unwrap();
    std::fs::write(dir.path().join("child"), child).unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    (dir, user)
}

fn read(dir: &Path, file: &str) -> String {
    std::fs::read_to_string(dir.join(file)).unwrap()
}

#[tokio::test]
async fn exit_7_on_30_percent_regression() {
    let (dir, user) = builds(&counting(1000), &counting(1300));
    let line = format!("perf compare sh<parent sh<child --name loop --report out/perf {WARN_ONLY_FLAGS}");
    let seen = user.run("", &line).await;
    assert!(seen.contains("block 5 of 5: ") && !seen.contains("block 6"), "{seen}");
    assert!(seen.contains("steps") && seen.contains("fail: beyond +10.0 %\n"), "{seen}");
    assert!(seen.ends_with("error: worse than its parent: steps +30.0 %\n-- exit 7\n"), "{seen}");

    let out = dir.path().join("out/perf");
    let rows = read(&out, "report.csv");
    let head = "app,metric,unit,parent_version,parent_sha,child_sha,parent_median,child_median,ratio,ci_low,ci_high,blocks,\
                threshold,verdict\n";
    assert!(rows.starts_with(head) && rows.contains("\nloop,steps,,,,,1000,1300,1.3,1.3,1.3,5,1.1,fail\n"), "{rows}");
    for file in ["report.html", "report.md", "junit.xml", "teamcity.txt", "metrics.prom"] {
        assert!(read(&out, file).contains("steps"), "{file}");
    }
}

#[tokio::test]
async fn exit_0_without_regression() {
    let (_dir, user) = builds(&counting(100), &counting(100));
    let seen = user.run("", &format!("perf compare sh<parent sh<child --name loop -o csv {WARN_ONLY_FLAGS}")).await;
    assert!(seen.contains("\nloop,steps,,,,,100,100,1,1,1,5,1.1,pass\n") && seen.ends_with("-- exit 0\n"), "{seen}");
}

#[tokio::test]
async fn reports_output_of_failed_command() {
    let (_dir, user) = builds("true", "echo migrating\necho no such table >&2\nexit 3\n");
    check(
        &user.run("", "perf compare sh<parent sh<child --warm-up 0").await,
        "
-- stderr
error: `sh<child` failed: exit status: 3
  at: run 2 of block 1
  migrating
  no such table
-- exit 1
",
    );
    let (_dir, user) = builds("echo ekiden-metric p95 fast", "true");
    check(
        &user.run("", "perf compare sh<parent sh<child").await,
        "
-- stderr
error: `sh<parent` printed an invalid metric: invalid value `fast`: use a number such as 12.5, or failures per attempts such as 3/1200
  at: the warm-up
-- exit 1
",
    );
}

#[tokio::test]
async fn interrupt_reports_partial_results() {
    // The 13th run hangs, after three complete blocks.
    let hangs = "echo run >> runs\n[ $(wc -l < runs) -lt 13 ] || { echo $$ > hangs; mv hangs hung; sleep 1000; }\n";
    let (dir, user) = builds(&(counting(100) + hangs), &(counting(200) + hangs));
    let user = User { interrupts_at: Some(dir.path().join("hung")), ..user };
    let seen = user.run("", &format!("perf compare sh<parent sh<child --warm-up 0 -o csv {WARN_ONLY_FLAGS}")).await;
    assert!(seen.contains(",steps,,,,,100,200,2,2,2,3,1.1,fail\n"), "{seen}");
    assert!(seen.ends_with("error: interrupted\n-- exit 130\n"), "{seen}");
    // The process is not reaped, so it may remain as a zombie, but it must not keep running.
    let process = format!("/proc/{}/stat", read(dir.path(), "hung").trim());
    let runs = || std::fs::read_to_string(&process).is_ok_and(|it| !it.contains(") Z "));
    while runs() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn measures_resource_usage() {
    // The input is one long line, so `tail` buffers all of it.
    let (_dir, user) = builds("true", "head -c 50000000 /dev/zero | tail -n 1 | wc -c\n");
    let seen = user.run("", "perf compare sh<parent sh<child --name use -o csv --blocks 2 --max-blocks 2").await;
    let of = |column: usize, metric: &str| -> f64 {
        let row = seen.lines().find(|it| it.starts_with(&format!("use,{metric},"))).expect(&seen);
        row.split(',').nth(column).unwrap().parse().unwrap()
    };
    let (parent, child) = (6, 7);
    // A shell uses far less memory than the test process that starts it.
    assert!(of(parent, "peak-memory") < 1e7 && of(child, "peak-memory") >= 5e7, "{seen}");
    assert!(of(child, "cpu-time") > 0.0 && of(child, "wall-time") > 0.0, "{seen}");
}

#[tokio::test]
async fn prints_reports_in_every_format() {
    let (_dir, user) = builds(&counting(10), &counting(10));
    for (form, begins) in [
        ("table", "METRIC  "),
        ("name", "wall-time\ncpu-time\npeak-memory\nsteps\n"),
        ("json", "{\n  \"kind\": \"Comparison/v1\",\n  \"name\": \"x\",\n  \"verdict\": "),
        ("markdown", "### Performance of x: "),
        ("html", "<!doctype html>"),
        ("junit", "<?xml "),
        ("teamcity", "##teamcity[buildStatisticValue key='x wall-time parent' "),
        ("prometheus", "# HELP ekiden_perf_value "),
    ] {
        let line = format!(
            "perf compare sh<parent sh<child --name x -q --blocks 2 --max-blocks 2 -o {form} {WARN_ONLY_FLAGS}"
        );
        let seen = user.run("", &line).await;
        assert!(seen.starts_with(&format!("-- stdout\n{begins}")) && seen.ends_with("-- exit 0\n"), "{form}: {seen}");
    }
}

#[tokio::test]
async fn rejects_invalid_metric_rules() {
    let (_dir, user) = builds("true", "true");
    check(
        &user.run("", "perf compare sh<parent sh<child -q --metric p95,fail=20%").await,
        "
-- stderr
error: unknown metric `p95`
  hint: available metrics: wall-time, cpu-time, peak-memory
-- exit 64
",
    );
    for (typed, why) in [
        ("--fail 10", "`10` is not a positive percentage, such as 5%"),
        ("--metric p95,fail", "`fail` is not a valid rule; use a form such as warn=5%, fail=10% or warn-only"),
        ("--metric ,fail=5%", "`` is not a valid metric name"),
        ("--blocks 1", "1 is not in 2.."),
    ] {
        let line = format!("ekiden perf compare a b {typed}");
        let err = ctl::client_cli("ekiden").try_get_matches_from(line.split(' ')).unwrap_err().to_string();
        assert!(err.contains(why), "{typed}: {err}");
    }
}

#[tokio::test]
async fn calibrates_host_with_one_build() {
    let (_dir, user) = builds(&counting(100), "");
    let seen = user.run("", "perf calibrate sh<parent --blocks 3").await;
    assert!(seen.contains("METRIC") && seen.contains("40 BLOCKS\n") && seen.ends_with("-- exit 0\n"), "{seen}");
    // A constant metric has no noise.
    let steps = seen.lines().find(|it| it.starts_with("steps ")).expect(&seen);
    assert_eq!(steps.split_whitespace().collect::<String>(), "steps±0.0%0.0%0.0%0.0%0.0%");
}
