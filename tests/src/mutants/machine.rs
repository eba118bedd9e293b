//! Injected bugs in the replicated state machine and in the state that leaders plan from.

use super::edits::{
    edit, keys_of, values, with_agent_versions, with_cordons, with_double_capacity, with_inflated_counts,
    with_original_specs, with_pauses, with_steps, without_agent_versions, without_constraints, without_cordons,
    without_min_health, without_min_healthy_time, without_pauses, without_readiness_checks, without_steps,
};
use super::{BROKEN_SERVER, MEMBER, Mutant, PLANTED, volumes};
use crate::sim::EPOCH;
use crate::sim::stack::{RESTRICTED, YEARLY};
use cluster::{
    Applied, ClusterTime, Command, Entry, Expect, Principal, Rejected, State, Step, Timestamp, VolumeChange,
};

/// Calls `State::apply`, altered by the injected bug if there is one.
pub fn apply(state: &mut State, mut entry: Entry) -> Result<Applied, Rejected> {
    match PLANTED.get() {
        Some(Mutant::DivergentApply) if MEMBER.get() == BROKEN_SERVER => {
            if let Command::Execute { steps } = &mut entry.command {
                steps.retain(|it| !matches!(it, Step::Stop { .. }));
            }
            state.apply(entry)
        }
        Some(Mutant::StopsReturned) if matches!(entry.command, Command::Register { .. }) => {
            *state = edit(state, |json| {
                for instance in values(&mut json["instances"]).filter(|instance| instance["goal"]["Stop"] == "Lost") {
                    instance["goal"]["Stop"] = "Replaced".into();
                }
            });
            state.apply(entry)
        }
        Some(Mutant::PortsFreedOnStop) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                let stopping = keys_of(&json["instances"], |it| it["goal"] != "Run");
                for node in values(&mut json["nodes"]) {
                    let Some(ports) = node["ports"].as_object_mut() else { continue };
                    for holders in ports.values_mut().filter_map(serde_json::Value::as_object_mut) {
                        holders.retain(|_, holder| !stopping.iter().any(|it| holder == it));
                    }
                    ports
                        .retain(|_, holders| holders.as_object().is_some_and(|it| it.values().any(|it| !it.is_null())));
                }
            });
            res
        }
        Some(Mutant::NoFitCheck) if matches!(entry.command, Command::Execute { .. }) => {
            let capacities = state.clone();
            *state = with_double_capacity(state);
            let res = state.apply(entry);
            *state = edit(state, |json| {
                let before = serde_json::to_value(&capacities).unwrap_or_default();
                let names: Vec<String> =
                    json["nodes"].as_object().into_iter().flat_map(|it| it.keys().cloned()).collect();
                for name in names {
                    let capacity = before["nodes"][&name]["description"]["capacity"].clone();
                    json["nodes"][&name]["description"]["capacity"] = capacity;
                }
            });
            res
        }
        Some(Mutant::IgnoresMinHealth) if matches!(entry.command, Command::Execute { .. }) => {
            *state = without_min_health(state);
            let res = state.apply(entry);
            *state = with_original_specs(state);
            res
        }
        Some(Mutant::IgnoresReadiness) if matches!(entry.command, Command::Execute { .. }) => {
            *state = without_readiness_checks(state);
            let res = state.apply(entry);
            *state = with_original_specs(state);
            res
        }
        Some(Mutant::CountsAtOnce) if matches!(entry.command, Command::Execute { .. }) => {
            let live_ms = state.settings().min_live_ms;
            *state = without_min_healthy_time(state);
            let res = state.apply(entry);
            *state = edit(state, |json| json["settings"]["min_live_ms"] = live_ms.into());
            res
        }
        Some(Mutant::EditsAllAtOnce) if matches!(entry.command, Command::Execute { .. }) => {
            let Command::Execute { steps } = &entry.command else { return state.apply(entry) };
            let edited = |it: &Step| match it {
                Step::Follow { instance, .. } => state.instance(*instance).map(|it| it.app.to_string()),
                _ => None,
            };
            let apps: Vec<String> = steps.iter().filter_map(edited).collect();
            let res = state.apply(entry);
            if !apps.is_empty() {
                *state = edit(state, |json| {
                    let current = json["apps"].clone();
                    for it in values(&mut json["instances"]) {
                        let app = it["app"].as_str().unwrap_or_default().to_owned();
                        let version = &current[&app]["current"];
                        if apps.contains(&app) && it["run"] == version["run"] {
                            it["follows"] = version["configured"].clone();
                        }
                    }
                });
            }
            res
        }
        Some(Mutant::PlacesFreedOnStop) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                let stopping = keys_of(&json["instances"], |it| it["goal"] != "Run");
                for place in values(&mut json["reservations"]) {
                    if stopping.iter().any(|it| place["holder"] == **it) {
                        place["holder"] = serde_json::Value::Null;
                    }
                }
            });
            res
        }
        Some(Mutant::SharesHostnames) if matches!(entry.command, Command::PutEnvironment { .. }) => {
            let result = state.apply(entry);
            *state = super::edits::with_shared_hostnames(state);
            result
        }
        Some(Mutant::AllowsBaseMigrations) => {
            if let Command::PutEnvironment { path, options, .. } = &mut entry.command
                && path.as_str() == RESTRICTED
            {
                options.allows_base_migration = Some(true);
            }
            state.apply(entry)
        }
        Some(Mutant::ForgetsBaseGuards) => {
            let result = state.apply(entry);
            let has_base =
                state.environments().any(|preview| preview.path.as_str() == RESTRICTED && preview.base.is_some());
            if has_base && state.apps().any(|app| app.id.as_str() == "/shop/wiki") {
                *state = edit(state, |json| json["environments"][RESTRICTED]["base"] = serde_json::Value::Null);
            }
            result
        }
        Some(Mutant::TakesSpareVolume) => volumes::prefer_spare_volumes(state, entry),
        Some(Mutant::LeaksClaims) => volumes::keep_claims_of_moves(state, entry),
        Some(Mutant::SkipsRetention) => volumes::skip_retention(state, entry),
        Some(Mutant::ForgetsLostVolumes) => volumes::forget_lost_volumes(state, entry),
        Some(Mutant::DropsFallbackVolumes) => volumes::drop_fallback_volumes(state, entry),
        Some(Mutant::ForgetsHomes) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                let Some(first) = keys_of(&json["nodes"], |_| true).into_iter().next() else { return };
                for place in values(&mut json["reservations"]).filter(|it| it["holder"].is_null()) {
                    place["node"] = first.clone().into();
                }
            });
            res
        }
        Some(Mutant::IgnoresOrder) if matches!(entry.command, Command::Execute { .. }) => {
            *state = without_steps(state);
            let res = state.apply(entry);
            *state = with_steps(state);
            res
        }
        Some(Mutant::IgnoresPauses) if matches!(entry.command, Command::Execute { .. }) => {
            let before = state.clone();
            *state = without_pauses(state);
            let res = state.apply(entry);
            *state = with_pauses(state, &before);
            res
        }
        Some(Mutant::ForgetsOrders) if matches!(entry.command, Command::Deploy { .. }) => {
            let res = state.apply(entry);
            *state = edit(state, |json| json["answered"] = serde_json::json!({}));
            res
        }
        Some(Mutant::StaleLeader) if matches!(entry.command, Command::Execute { .. }) => {
            *state = with_inflated_counts(state);
            let res = state.apply(entry);
            *state = with_original_specs(state);
            res
        }
        Some(Mutant::ForgetsFailures) if matches!(entry.command, Command::Report { .. }) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                values(&mut json["nodes"]).for_each(|it| it["trouble"] = serde_json::Value::Null);
                values(&mut json["apps"]).for_each(|it| it["shunned"] = serde_json::json!({}));
            });
            res
        }
        Some(Mutant::KeepsFirstStandings) => {
            let before = state.clone();
            let res = state.apply(entry);
            *state = edit(state, |json| {
                for (id, app) in json["apps"].as_object_mut().into_iter().flatten() {
                    let known = before.apps().find(|it| it.id.as_str() == id).map(|it| it.status_history);
                    if let Some(known) = known {
                        app["standing"]["whole"] = known.whole.into();
                        app["standing"]["moment"] = known.moment.0.into();
                    }
                }
            });
            res
        }
        Some(Mutant::BelievesAnybody) => {
            if let Command::Report { node, observations, .. } = &mut entry.command
                && let Some(instance) = observations.first().and_then(|it| state.instance(it.instance))
            {
                *node = instance.node.clone();
            }
            state.apply(entry)
        }
        Some(Mutant::ForgetsWhoAsks) => {
            let takes = matches!(entry.command, Command::Lock { .. } | Command::Pin { .. } | Command::Unlock { .. });
            if !takes && matches!(entry.principal, Principal::User { .. }) {
                entry.principal = Principal::Leader;
            }
            state.apply(entry)
        }
        Some(Mutant::IdentityByName) => {
            if let Command::Register { node } = &mut entry.command {
                node.agent = node.id.as_str().bytes().fold(7, |sum, it| (sum * 31 + u64::from(it)) % 0xffff_fffb);
            }
            state.apply(entry)
        }
        Some(Mutant::TimeGoesBack) => {
            let moment = entry.moment.0.saturating_sub(entry.index % 5 * 300).max(1);
            let res = state.apply(entry);
            *state = edit(state, |json| json["moment"] = moment.into());
            res
        }
        Some(Mutant::CountsByWallClocks) => {
            entry.moment = by_wall_clock(entry.time);
            state.apply(entry)
        }
        Some(Mutant::AppliesByItsOwnClock) => {
            entry.time.0 += MEMBER.get();
            state.apply(entry)
        }
        Some(Mutant::PlacesOnClosedNodes) if matches!(entry.command, Command::Execute { .. }) => {
            let before = state.clone();
            *state = without_cordons(state);
            let res = state.apply(entry);
            *state = with_cordons(state, &before);
            res
        }
        Some(Mutant::StopsBeforePull) if matches!(entry.command, Command::Execute { .. }) => {
            let before = state.clone();
            *state = without_agent_versions(state);
            let res = state.apply(entry);
            *state = with_agent_versions(state, &before);
            res
        }
        Some(Mutant::IgnoresConstraints) if matches!(entry.command, Command::Execute { .. }) => {
            *state = without_constraints(state);
            let res = state.apply(entry);
            *state = with_original_specs(state);
            res
        }
        Some(Mutant::ForgetsBackoff) if matches!(entry.command, Command::Report { .. }) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                let none = serde_json::json!({ "failures": 0, "delay_ms": 0, "until": 0, "failed_at": 0 });
                values(&mut json["apps"]).for_each(|it| it["backoff"] = none.clone());
            });
            res
        }
        Some(Mutant::LeaksPorts) => {
            let before = state.clone();
            let res = state.apply(entry);
            let before = serde_json::to_value(&before).unwrap_or_default();
            *state = edit(state, |json| {
                for (id, node) in json["nodes"].as_object_mut().into_iter().flatten() {
                    let Some(ports) = node["ports"].as_object_mut() else { continue };
                    for (port, holders) in before["nodes"][id]["ports"].as_object().into_iter().flatten() {
                        ports.entry(port.clone()).or_insert_with(|| holders.clone());
                    }
                }
            });
            res
        }
        Some(Mutant::GivesServicePortsTwice) => {
            let res = state.apply(entry);
            *state = edit(state, |json| {
                json["service_ports"] = serde_json::json!({});
                json["next_service_port"] = json["settings"]["service_ports"]["first"].clone();
            });
            res
        }
        Some(Mutant::IgnoresBuildSources) => super::directories::ignore_build_sources(state, entry),
        Some(Mutant::IgnoresEnvironments) => super::directories::ignore_environments(state, entry),
        Some(Mutant::PrunesFirst) => super::directories::prune_first(state, entry),
        Some(Mutant::IgnoresSortOrder) => super::services::ignore_sort_order(state, entry),
        Some(Mutant::AcceptsOlderTemplates) => super::services::accept_older_templates(state, entry),
        Some(Mutant::ForgetsFailedReleases) => {
            let res = state.apply(entry);
            if state.apps().any(|it| it.is_blocked() && it.deployment.is_none()) {
                *state = edit(state, |json| {
                    for app in values(&mut json["apps"]).filter(|it| it["deployment"].is_null()) {
                        app["gate"] = serde_json::json!({ "blocked": {}, "fallback": null });
                    }
                });
            }
            res
        }
        Some(_) => {
            alter_command(&mut entry.command, state);
            state.apply(entry)
        }
        None => state.apply(entry),
    }
}

/// Alters a command if the injected bug calls for it.
fn alter_command(command: &mut Command, state: &State) {
    match (PLANTED.get(), command) {
        (Some(Mutant::NeverOpensAgain), Command::Execute { steps }) => {
            steps.retain(|it| !matches!(it, Step::Uncordon { .. }));
        }
        (Some(Mutant::NeverFails), Command::Execute { steps }) => {
            steps.retain(|it| !matches!(it, Step::Expire { .. }));
        }
        (Some(Mutant::KeepsLocks), Command::Execute { steps }) => {
            steps.retain(|it| !matches!(it, Step::Unlock { .. }));
        }
        (Some(Mutant::IgnoresExpectations), Command::ScaleApps { apps, .. }) => {
            for it in apps.iter_mut() {
                it.expect = Expect::Any;
            }
        }
        (Some(Mutant::TakesOverUnasked), Command::Deploy { request }) => request.force = true,
        (
            Some(Mutant::TakesOverUnasked),
            Command::PutApps { force, .. }
            | Command::ScaleApps { force, .. }
            | Command::RestartApp { force, .. }
            | Command::RemoveApp { force, .. },
        ) => *force = true,
        (Some(Mutant::KillsBystanders), Command::Kill { instances, .. }) => {
            let bystander = state.instances().map(|it| it.id).find(|it| !instances.contains(it));
            instances.extend(bystander);
        }
        (Some(Mutant::RunsJobsForSecrets), command @ Command::SetSecret { restart: true, .. }) => {
            *command = Command::RestartApp { app: cluster::AppId::parse(YEARLY).expect("a valid id"), force: true };
        }
        (
            Some(Mutant::FailoverWaitsForBackup),
            Command::ChangeVolumes { change: VolumeChange::StepReplication { generation, .. } },
        ) if state.agent_operations().next().is_some() => *generation = 0,
        (Some(Mutant::HalfAnOrder), Command::PutApps { apps, .. }) => apps.truncate(1),
        _ => {}
    }
}

/// Derives cluster time from a wall-clock time.
pub fn by_wall_clock(time: Timestamp) -> ClusterTime {
    ClusterTime(time.0.saturating_sub(EPOCH))
}

/// Returns the distorted state that the leader plans from, if the injected bug distorts it.
pub fn view(state: &State) -> Option<State> {
    match PLANTED.get() {
        Some(Mutant::IgnoresRestarts) if state.nodes().any(|node| node.is_restarting()) => Some(edit(state, |json| {
            for reason in values(&mut json["nodes"]).filter_map(|node| node.pointer_mut("/status/Degraded/reason")) {
                *reason = "unknown".into();
            }
        })),
        Some(Mutant::NoFitCheck) => Some(with_double_capacity(state)),
        Some(Mutant::IgnoresMinHealth) => Some(without_min_health(state)),
        Some(Mutant::IgnoresReadiness) => Some(without_readiness_checks(state)),
        Some(Mutant::IgnoresOrder) => Some(without_steps(state)),
        Some(Mutant::IgnoresPauses) => Some(without_pauses(state)),
        Some(Mutant::CountsAtOnce) => Some(without_min_healthy_time(state)),
        Some(Mutant::PlacesOnClosedNodes) => Some(without_cordons(state)),
        Some(Mutant::StopsBeforePull) => Some(without_agent_versions(state)),
        Some(Mutant::IgnoresConstraints) => Some(without_constraints(state)),
        _ => None,
    }
}
