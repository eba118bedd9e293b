//! `ekiden apply` with a real app and encrypted secrets.

use crate::harness::ekiden::{CliOutput, ekiden};
use crate::harness::{Dev, Tool, have, http};
use std::process::Command;

const APPS: &str = "\
project: shop
defaults: { image: 'ekiden-demo:1', cpus: 0.1, mem: 32 }
apps:
  web:
    ports: { http: 8080 }
    health: { http: /health, interval: 1s, timeout: 5s, delay: 0s }
    secrets: { key: { source: shop/key } }
    env: { KEY: { secret: key } }
";

/// Runs a shell script in the directory `shop`, with the CLI as `$EKIDEN`. No output may contain a secret's value.
fn shell(dev: &Dev, script: &str) -> CliOutput {
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script]).current_dir(dev.scratch.path("shop"));
    command.env_clear().env("PATH", std::env::var("PATH").unwrap()).env("XDG_CONFIG_HOME", dev.scratch.path("config"));
    command
        .env("EKIDEN", ekiden())
        .env("EKIDEN_URL", format!("http://{}", dev.cluster().http))
        .env("EKIDEN_USER", "ops");
    let output = command.output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    assert!(!out.contains("horse") && !err.contains("horse"), "{out}{err}");
    CliOutput { code: output.status.code().unwrap(), out, err }
}

#[track_caller]
fn succeed(dev: &Dev, script: &str) -> String {
    let output = shell(dev, script);
    assert_eq!(output.code, 0, "{script}: {output:?}");
    output.out
}

#[test]
fn applies_encrypted_secrets_and_changes_nothing_without_the_right_key() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    std::fs::create_dir(dev.scratch.path("shop")).unwrap();
    let write = |dev: &Dev, name: &str, text: &str| std::fs::write(dev.scratch.path("shop").join(name), text).unwrap();
    let key = || http::get(cluster.settled("/shop/web", 1)[0].address(), "/env").unwrap().json()["KEY"].clone();
    write(&dev, "ekiden.yaml", APPS);
    write(&dev, "old.yaml", "id: /shop/old\nimage: 'ekiden-demo:1'\ninstances: 0\n");
    succeed(&dev, "echo horse-1 | $EKIDEN secret edit --set shop/key; $EKIDEN apply --wait");
    assert_eq!(key(), "horse-1");

    // Each of these attempts would set a secret, create a policy and prune an app.
    write(&dev, "policies.yaml", "policies: { shop: { quota: { instances: 5 } } }");
    succeed(&dev, "rm old.yaml; echo horse-2 | $EKIDEN secret edit --set shop/key; cp secrets.enc.yaml ../good");
    succeed(&dev, "XDG_CONFIG_HOME=$PWD/../other $EKIDEN secret recipients --my-key >../ci");
    let content = || ["/v2/apps", "/v3/secrets", "/v3/policies", "/v3/deployments"].map(|it| cluster.get(it));
    let before = content();
    for (setup, code) in [
        ("export EKIDEN_AGE_KEY=AGE-SECRET-KEY-1WRONG", 65),
        ("export EKIDEN_AGE_KEY_FILE=../other/ekiden/age-key.txt", 77),
        // The user hands the file over and stops being a recipient.
        ("$EKIDEN secret recipients --add ci=$(cat ../ci) --remove $($EKIDEN secret recipients -o name) --yes", 77),
        (r"sed -i -E 's|^(  shop/key: .*).{12}$|\1|' secrets.enc.yaml", 65),
        (": >secrets.enc.yaml", 65),
    ] {
        let output = shell(&dev, &format!("cp ../good secrets.enc.yaml; {setup}; $EKIDEN apply --prune --yes"));
        assert!(output.code == code && output.err.contains("error"), "{setup}: {output:?}");
        assert_eq!(content(), before, "{setup}");
    }

    let plan = succeed(&dev, "cp ../good secrets.enc.yaml; $EKIDEN apply --prune --wait");
    for line in ["policy /shop  create", "secret /shop/key  update", "/shop/web  restart", "/shop/old  remove"] {
        assert!(plan.contains(line), "{plan}");
    }
    assert_eq!(key(), "horse-2");

    dev.kill_hard();
    dev.restart();
    let (tasks, deployments) = (cluster.settled("/shop/web", 1), cluster.get("/v3/deployments"));
    assert!(succeed(&dev, "$EKIDEN apply --prune --wait; $EKIDEN drift").contains("no changes, 3 unchanged"));
    assert_eq!((cluster.tasks("/shop/web"), cluster.get("/v3/deployments")), (tasks, deployments));
    let drift = shell(&dev, "$EKIDEN app scale /shop/web 0 >&2; $EKIDEN drift");
    assert!(drift.code == 2 && drift.out.contains("~ instances 1 → 0") && drift.out.contains("ops"), "{drift:?}");
    assert!(!dev.log_text().contains("horse"));
}
