//! Builds an isolated copy of an app's definition that receives no production traffic.

use serde_json::{Map, Value, json};
use wire::definition::READ_ONLY_FIELDS;
use wire::settings::{self, AppSettings};

/// Fields that are not copied. The labels would make the copy discoverable and route traffic to it.
const UNCOPIED_FIELDS: [&str; 4] = ["dependencies", "labels", "requirePorts", "version"];

/// Returns a copy of an app, as the API returns it, with a new ID and image and no instances.
///
/// # Errors
///
/// Fails if the app cannot be copied safely.
pub(super) fn copy(app: &Value, id: &str, image: &str) -> Result<Map<String, Value>, String> {
    if settings::of(app).is_job() {
        return Err("it is a job; use `ekiden perf compare` for commands that exit".to_owned());
    }
    let mut copy = app.clone();
    for volume in list(&mut copy, "/container/volumes") {
        let host = volume["hostPath"].as_str().filter(|it| it.starts_with('/') && volume["mode"] != "RO");
        let of_owner = volume["shared"]["name"].as_str().filter(|_| volume["mode"] != "RO");
        if let Some(shared) = host.or(of_owner).or(volume["external"]["name"].as_str()) {
            return Err(format!("it writes to '{shared}', and a copy would write there too"));
        }
    }
    free_ports(&mut copy);
    if let Some(Value::Array(parameters)) = copy.pointer_mut("/container/docker/parameters") {
        parameters.retain(|it| it["key"] != "label" && it["key"] != "publish");
    }
    if let Some(Value::Object(env)) = copy.get_mut("env") {
        env.remove("CONSUL_SERVICE_NAME");
    }
    copy["container"]["docker"]["image"] = image.into();
    let Value::Object(mut copy) = copy else { return Err("its definition is not an object".to_owned()) };
    copy.retain(|name, _| !READ_ONLY_FIELDS.contains(&name.as_str()) && !UNCOPIED_FIELDS.contains(&name.as_str()));
    copy.extend([("id".to_owned(), id.into()), ("instances".to_owned(), 0.into())]);
    // Measure as soon as it is healthy.
    settings::set(&mut copy, &AppSettings::DECLARED.min_healthy_time_s, "0");
    Ok(copy)
}

/// Replaces fixed ports with dynamic ones.
fn free_ports(copy: &mut Value) {
    let mut fixed = Vec::new();
    for it in list(copy, "/portDefinitions") {
        fixed.push(it["port"].take());
        it["port"] = 0.into();
        it["labels"] = json!({});
    }
    for it in list(copy, "/container/portMappings") {
        it["hostPort"] = 0.into();
        it["servicePort"] = 0.into();
        it["labels"] = json!({});
    }
    // On the host network, a check with a fixed port would reach the original app.
    for check in list(copy, "/healthChecks").filter_map(Value::as_object_mut) {
        if let Some(n) = fixed.iter().position(|it| Some(it) == check.get("port")) {
            check.remove("port");
            check.insert("portIndex".to_owned(), n.into());
        }
    }
}

/// Returns the items of the list at `path`, if any.
fn list<'a>(of: &'a mut Value, path: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    of.pointer_mut(path).and_then(Value::as_array_mut).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copied(app: &Value) -> Result<Value, String> {
        copy(app, "/pay/perf-1/child", "api:2").map(Value::Object)
    }

    #[test]
    fn copy_drops_conflicting_fields() {
        let app = json!({
            "id": "/pay/api", "version": "2026-11-21T05:24:40.000Z", "instances": 3, "cpus": 0.5, "tasksRunning": 3,
            "labels": { "HAPROXY_GROUP": "external" }, "dependencies": ["/pay/db"], "constraints": [["zone", "IS", "a"]],
            "env": { "LEVEL": "debug", "CONSUL_SERVICE_NAME": "api" },
            "container": {
                "type": "DOCKER", "volumes": [{ "containerPath": "data", "persistent": { "size": 10 }, "mode": "RW" }],
                "docker": { "image": "api:1", "parameters": [{ "key": "label", "value": "a=b" }, { "key": "init", "value": "true" }] },
                "portMappings": [{ "containerPort": 8080, "hostPort": 9000, "servicePort": 10001, "labels": { "VIP_0": "/api" } }],
            },
        });
        let expect = json!({
            "id": "/pay/perf-1/child", "instances": 0, "cpus": 0.5, "constraints": [["zone", "IS", "a"]],
            "labels": { "EKIDEN_MIN_LIVE": "0" }, "env": { "LEVEL": "debug" },
            "container": {
                "type": "DOCKER", "volumes": [{ "containerPath": "data", "persistent": { "size": 10 }, "mode": "RW" }],
                "docker": { "image": "api:2", "parameters": [{ "key": "init", "value": "true" }] },
                "portMappings": [{ "containerPort": 8080, "hostPort": 0, "servicePort": 0, "labels": {} }],
            },
        });
        assert_eq!(copied(&app), Ok(expect));
    }

    #[test]
    fn fixed_port_check_targets_the_copy() {
        let app = json!({
            "portDefinitions": [{ "port": 8080 }, { "port": 8081 }], "requirePorts": true,
            "healthChecks": [{ "port": 8081, "path": "/health" }, { "portIndex": 0 }],
        });
        let copy = copied(&app).unwrap();
        assert_eq!(copy["healthChecks"], json!([{ "path": "/health", "portIndex": 1 }, { "portIndex": 0 }]));
        assert_eq!((&copy["portDefinitions"][1]["port"], copy.get("requirePorts")), (&json!(0), None));
    }

    #[test]
    fn rejects_jobs_and_shared_writable_volumes() {
        let with = |volume: Value| json!({ "container": { "volumes": [volume] } });
        for (app, expect) in [
            (with(json!({ "hostPath": "/srv", "mode": "RW" })), Some("it writes to '/srv'")),
            (with(json!({ "external": { "name": "pay-db" }, "mode": "RW" })), Some("it writes to 'pay-db'")),
            (with(json!({ "shared": { "name": "uploads" }, "mode": "RW" })), Some("it writes to 'uploads'")),
            (with(json!({ "hostPath": "/srv", "mode": "RO" })), None),
            (json!({ "labels": { "EKIDEN_JOB": "true" } }), Some("it is a job")),
        ] {
            let why = copied(&app).err();
            assert_eq!(why.is_some(), expect.is_some(), "{app}: {why:?}");
            assert!(why.unwrap_or_default().starts_with(expect.unwrap_or_default()), "{app}");
        }
    }
}
