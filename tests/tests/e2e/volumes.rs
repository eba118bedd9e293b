//! A volume keeps its data through scaling, a failed import and the removal of its app.

use crate::harness::ekiden::{CliOutput, run_cli};
use crate::harness::{Dev, Tool, docker, eventually, have, seconds};
use std::fs;

/// The restore command fails for a dump that contains `bad`.
const FILE: &str = r#"
project: shop
apps:
  db:
    image: ekiden-demo-shell:1
    cpus: 0.1
    mem: 32MiB
    run: "trap exit TERM; touch /data/rows; sleep 9999 & wait"
    volumes: { data: { path: /data, size: 16MiB } }
    labels: { EKIDEN_MIN_LIVE: "0" }
    data:
      dump: cat /data/rows
      restore: 'cat > /data/rows; test "$(cat /data/rows)" != bad || { echo syntax error >&2; exit 1; }'
"#;

#[test]
fn data_survives_scaling_failed_import_and_removal() {
    if !have(&[Tool::Docker]) {
        return;
    }
    docker::image_with_shell();
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let file = dev.scratch.path("ekiden.yaml");
    fs::write(&file, FILE).expect("the app file is written");
    let run = |code: i32, line: &str| -> CliOutput {
        let output = run_cli(&cluster, &line.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, code, "{line}: {output:?}");
        output
    };
    let shell = |command: &str| {
        let output = run_cli(&cluster, &["exec", "/shop/db", "--", "sh", "-c", command]);
        assert_eq!(output.code, 0, "{command}: {output:?}");
        output.out.trim().to_owned()
    };
    let rows = || shell("cat /data/rows");
    let deploy = format!("deploy {} --wait", file.display());
    run(0, &deploy);
    shell("echo bad > /data/rows");
    run(0, "data snapshot /shop/db --name /shop/bad");
    shell("echo precious > /data/rows");

    assert!(run(0, "app scale /shop/db 2 --wait").err.contains("starts empty"));
    run(0, "app scale /shop/db 1 --wait");
    run(0, "app restart /shop/db --wait");
    assert_eq!(rows(), "precious");
    assert!(run(0, "app show /shop/db").out.contains("unused"));

    assert!(run(3, "data import /shop/db /shop/bad").err.contains("syntax error"));
    assert_eq!(rows(), "precious");

    assert!(run(0, "app remove /shop/db --wait").err.contains("for 7 days"));
    run(0, &deploy);
    assert_eq!(rows(), "");
    run(0, "volume restore /shop/db --wait");
    assert_eq!(rows(), "precious");

    run(0, "app remove /shop/db --destroy-data --wait");
    eventually("the volumes are deleted", seconds(20), || {
        let left = fs::read_dir(dev.scratch.path("data/agent/volumes")).expect("the volume directory").count();
        if left == 0 { Ok(()) } else { Err(format!("{left} are left")) }
    });
}
