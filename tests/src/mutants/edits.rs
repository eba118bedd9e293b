//! Helpers that derive corrupted states from valid ones.

use cluster::State;

pub(super) fn without_min_healthy_time(state: &State) -> State {
    edit(state, |json| json["settings"]["min_live_ms"] = 0.into())
}

pub(super) fn with_double_capacity(state: &State) -> State {
    edit(state, |json| {
        for node in values(&mut json["nodes"]) {
            for amount in values(&mut node["description"]["capacity"]) {
                *amount = (amount.as_u64().unwrap_or(0) * 2).into();
            }
        }
    })
}

pub(super) fn without_min_health(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            app["current"]["spec"]["policy"]["upgrade"]["min_health_ppm"] = 0.into();
        }
    })
}

pub(super) fn without_readiness_checks(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            app["current"]["spec"]["policy"]["readiness_checks"] = serde_json::json!([]);
        }
    })
}

/// Gives every app with a hostname the last segment of its ID as that name, so that copies share their originals'.
pub(super) fn with_shared_hostnames(state: &State) -> State {
    fn rename(json: &mut serde_json::Value, name: &str) {
        match json {
            serde_json::Value::Array(pair) if pair.len() == 2 && pair[0] == "hostname" => pair[1] = name.into(),
            serde_json::Value::Array(items) => items.iter_mut().for_each(|item| rename(item, name)),
            serde_json::Value::Object(fields) => fields.values_mut().for_each(|field| rename(field, name)),
            _ => {}
        }
    }
    edit(state, |json| {
        for (id, app) in json["apps"].as_object_mut().into_iter().flatten() {
            rename(app, id.rsplit('/').next().unwrap_or_default());
        }
    })
}

/// Makes every agent look too old to pull images ahead of a start.
pub(super) fn without_agent_versions(state: &State) -> State {
    edit(state, |json| values(&mut json["nodes"]).for_each(|it| it["description"]["versions"] = serde_json::json!({})))
}

/// Restores the agents' versions from `before`.
pub(super) fn with_agent_versions(state: &State, before: &State) -> State {
    let before = serde_json::to_value(before).expect("a state can be encoded");
    edit(state, |json| {
        for (id, node) in json["nodes"].as_object_mut().into_iter().flatten() {
            node["description"] = before["nodes"][id]["description"].clone();
        }
    })
}

/// Lets every app proceed without waiting for its deployment step.
pub(super) fn without_steps(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            app["held"] = serde_json::Value::Null;
        }
    })
}

pub(super) fn without_pauses(state: &State) -> State {
    edit(state, |json| {
        values(&mut json["deployments"]).for_each(|it| it["paused"] = serde_json::Value::Null);
        for app in values(&mut json["apps"]).filter(|it| !it["held"]["keeps"].is_null()) {
            app["held"] = serde_json::Value::Null;
        }
    })
}

/// Restores the pauses from `before`.
pub(super) fn with_pauses(state: &State, before: &State) -> State {
    let before = serde_json::to_value(before).expect("a state can be encoded");
    edit(state, |json| {
        for (id, deployment) in json["deployments"].as_object_mut().into_iter().flatten() {
            if deployment["outcome"].is_null() {
                deployment["paused"] = before["deployments"][id]["paused"].clone();
            }
        }
        for (id, app) in json["apps"].as_object_mut().into_iter().flatten() {
            let then = &before["apps"][id];
            if !then["held"]["keeps"].is_null() && app["deployment"] == then["deployment"] {
                app["held"] = then["held"].clone();
            }
        }
    })
}

/// Makes apps wait for their deployment steps again.
pub(super) fn with_steps(state: &State) -> State {
    edit(state, |json| {
        let deployments = json["deployments"].clone();
        for app in values(&mut json["apps"]) {
            let Some(deployment) = app["deployment"].as_str().map(|it| &deployments[it]) else { continue };
            let Some(id) = app["id"].as_str() else { continue };
            let change = &deployment["changes"][id];
            if change["step"].as_u64() > deployment["step"].as_u64() && app["removing"] == false {
                app["held"] = serde_json::json!({ "at": change["from"] });
            }
        }
    })
}

/// Sets every app's instance count to 1,000.
pub(super) fn with_inflated_counts(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            app["current"]["spec"]["instances"] = 1_000.into();
        }
    })
}

/// Restores each app's current definition from its version history.
pub(super) fn with_original_specs(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            let version = app["current"]["version"].to_string();
            let honest = app["versions"][&version]["spec"].clone();
            if !honest.is_null() {
                app["current"]["spec"] = honest;
            }
        }
    })
}

pub(super) fn without_cordons(state: &State) -> State {
    edit(state, |json| values(&mut json["nodes"]).for_each(|it| it["cordon"] = serde_json::Value::Null))
}

/// Restores the cordons from `before`, except expired ones.
pub(super) fn with_cordons(state: &State, before: &State) -> State {
    let before = serde_json::to_value(before).expect("a state can be encoded");
    edit(state, |json| {
        for (id, node) in json["nodes"].as_object_mut().into_iter().flatten() {
            let cordon = &before["nodes"][id]["cordon"];
            if cordon["until"].as_u64().is_none_or(|it| it > state.moment().0) {
                node["cordon"] = cordon.clone();
            }
        }
    })
}

pub(super) fn without_constraints(state: &State) -> State {
    edit(state, |json| {
        for app in values(&mut json["apps"]) {
            app["current"]["spec"]["policy"]["constraints"] = serde_json::json!([]);
        }
    })
}

/// Edits a state through its JSON form.
pub(super) fn edit(state: &State, change: impl FnOnce(&mut serde_json::Value)) -> State {
    let mut json = serde_json::to_value(state).expect("a state can be encoded");
    change(&mut json);
    let state: State = serde_json::from_value(json).expect("the edited JSON is a valid state");
    state.indexed()
}

/// Iterates over an object's values.
pub(super) fn values(json: &mut serde_json::Value) -> impl Iterator<Item = &mut serde_json::Value> {
    json.as_object_mut().into_iter().flat_map(|it| it.values_mut())
}

/// Returns the keys whose values satisfy `which`.
pub(super) fn keys_of(json: &serde_json::Value, which: impl Fn(&serde_json::Value) -> bool) -> Vec<String> {
    let all = json.as_object().into_iter().flatten();
    all.filter(|(_, it)| which(it)).map(|(key, _)| key.clone()).collect()
}
