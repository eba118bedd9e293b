//! Plans a migration against the cluster and applies it.

use super::Migrate;
use super::marathon::Service;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::pod;
use crate::commands::change::Accepted;
use crate::commands::deploying::{deploy, plan};
use crate::diff;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use wire::v2::{DeploymentResult, Pod};
use wire::v3::{DeployResponse, Plan, PlannedApp};

/// The plan for a migration.
pub(super) struct MigrationPlan {
    /// The deploy request for all apps.
    body: Map<String, Value>,
    /// The cluster's plan for that request.
    plan: Plan,
    /// The pods to create or update, one request each.
    pods: Vec<(Service, PlannedApp)>,
    /// Existing apps and pods that differ but are left unchanged.
    kept: Vec<PlannedApp>,
    /// Apps and pods that cannot be migrated.
    pub(super) rejected: Vec<Service>,
    /// Fields that have no effect.
    ignored_fields: Vec<String>,
}

/// The cluster's current apps, with their instance counts, and its pods.
struct Existing {
    apps: BTreeMap<String, u32>,
    pods: BTreeMap<String, Map<String, Value>>,
}

impl Existing {
    async fn fetch(session: &Session<'_>) -> Result<Self> {
        let (_, apps) = session.request::<Value>(Request::get("/v2/apps")).await?;
        let apps = apps["apps"].as_array().into_iter().flatten();
        let apps = apps.filter_map(|it| Some((it["id"].as_str()?.to_owned(), it["instances"].as_u64()? as u32)));
        let (_, pods) = session.request::<Value>(Request::get("/v2/pods")).await?;
        let pods = pods.as_array().into_iter().flatten().filter_map(Value::as_object);
        let pods = pods.filter_map(|it| Some((it.get("id")?.as_str()?.to_owned(), it.clone())));
        Ok(Self { apps: apps.collect(), pods: pods.collect() })
    }
}

impl MigrationPlan {
    /// Builds the plan by querying the cluster.
    pub(super) async fn build(session: &Session<'_>, services: Vec<Service>, asked: &Migrate) -> Result<Self> {
        let here = Existing::fetch(session).await?;
        let ignored_fields = services
            .iter()
            .flat_map(|it| it.ignored_fields.iter().map(|ignored_fields| format!("{}: {ignored_fields}", it.id)))
            .collect();
        let (services, rejected): (Vec<_>, Vec<_>) = services.into_iter().partition(|it| it.errors.is_empty());
        let (pods, mut apps): (Vec<_>, Vec<_>) = services.into_iter().partition(|it| it.is_pod);
        // Keep the current instance counts: a migrated app is scaled up here and down in Marathon.
        for app in &mut apps {
            if let Some(n) = here.apps.get(&app.id) {
                app.set_instances(*n);
            }
        }
        let (body, plan) = (Map::new(), Plan::default());
        let mut outlook = Self { body, plan, pods: Vec::new(), kept: Vec::new(), rejected, ignored_fields };
        outlook.sort_pods(pods, &here, asked.update);
        outlook.plan_apps(session, apps, asked).await?;
        Ok(outlook)
    }

    fn sort_pods(&mut self, pods: Vec<Service>, here: &Existing, with_updates: bool) {
        for mut pod in pods {
            let planned = PlannedApp { id: pod.id.clone(), ..PlannedApp::default() };
            let Some(there) = here.pods.get(&pod.id) else {
                self.pods.push((pod, PlannedApp { action: "create".to_owned(), ..planned }));
                continue;
            };
            pod.set_instances(scaling(there));
            let diff = wire::diff::changes(there, &pod.definition);
            let planned = PlannedApp { action: "update".to_owned(), diff, ..planned };
            match planned.diff[..] {
                [] => self.plan.unchanged.push(pod.id),
                _ if with_updates => self.pods.push((pod, planned)),
                _ => self.kept.push(planned),
            }
        }
    }

    /// Requests a plan repeatedly, dropping apps that are rejected or must stay unchanged, until it has only the
    /// requested changes.
    async fn plan_apps(&mut self, session: &Session<'_>, mut apps: Vec<Service>, asked: &Migrate) -> Result<()> {
        while !apps.is_empty() {
            self.body = body(&apps, asked);
            let plan = match request_plan(session, &self.body).await {
                Ok(plan) => plan,
                Err(err) => {
                    let refused = rejected(session, &apps, asked, err).await?;
                    apps.retain(|it| refused.iter().all(|other| other.id != it.id));
                    self.rejected.extend(refused);
                    continue;
                }
            };
            // The plan also finishes the unrelated changes of any deployment that it overrides.
            let ids: BTreeSet<&str> = apps.iter().map(|it| it.id.as_str()).collect();
            let is_wanted = |it: &PlannedApp| match it.action.as_str() {
                "create" => true,
                "finish" => !ids.contains(&*it.id),
                _ => asked.update || !ids.contains(&*it.id),
            };
            let (wanted, others): (Vec<_>, Vec<_>) = plan.apps.into_iter().partition(is_wanted);
            if others.is_empty() {
                let unchanged = self.plan.unchanged.drain(..).chain(plan.unchanged).collect();
                self.plan = Plan { apps: wanted, unchanged, ..plan };
                // Replace the app's index with its ID.
                for it in &mut self.plan.warnings {
                    if let Some((n, rest)) = split_app_path(&it.path) {
                        it.path = format!("{}{rest}", apps.get(n).map_or("", |it| &it.id));
                    }
                }
                return Ok(());
            }
            apps.retain(|it| others.iter().all(|other| other.id != it.id));
            // An app that a running deployment is still applying counts as unchanged.
            let (finishing, kept): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| it.action == "finish");
            self.plan.unchanged.extend(finishing.into_iter().map(|it| it.id));
            self.kept.extend(kept);
        }
        Ok(())
    }

    /// Returns the number of creations and updates.
    pub(super) fn counts(&self) -> (usize, usize) {
        let all = || requested_changes(&self.plan).chain(self.pods.iter().map(|it| &it.1));
        let n_new = all().filter(|it| it.action == "create").count();
        (n_new, all().count() - n_new)
    }

    /// Formats the plan as text.
    pub(super) fn print(&self, session: &Session<'_>) -> String {
        let mut output = plan::print(session, &self.plan);
        let mut tell = |id: &str, (tone, word): (Tone, &str), more: &str, lines: &[String]| {
            let _ = writeln!(output, "{}  {}{more}", text::line(id), session.paint(tone, word));
            for line in lines {
                let _ = writeln!(output, "  {}", text::line(line));
            }
        };
        for (pod, it) in &self.pods {
            let tone = if it.action == "create" { Tone::Good } else { Tone::Busy };
            let more = format!("  pod with {}", text::count(scaling(&pod.definition) as usize, "instance"));
            tell(&pod.id, (tone, it.action.as_str()), &more, &diff::lines(&it.diff));
        }
        for it in &self.kept {
            tell(
                &it.id,
                (Tone::Busy, "differs"),
                "  left unchanged; use --update to change it",
                &diff::lines(&it.diff),
            );
        }
        for it in &self.rejected {
            tell(&it.id, (Tone::Bad, "rejected"), "", &it.errors);
        }
        for it in &self.ignored_fields {
            let _ = writeln!(output, "{} {}", session.paint(Tone::Busy, "!"), text::line(it));
        }
        output
    }

    /// Formats the plan as JSON.
    pub(super) fn json(&self) -> Value {
        let refused = self.rejected.iter().map(|it| json!({ "id": it.id, "why": it.errors }));
        json!({
            "kind": "Migration/v1",
            "apps": self.plan,
            "pods": self.pods.iter().map(|it| &it.1).collect::<Vec<_>>(),
            "differ": self.kept,
            "refused": refused.collect::<Vec<_>>(),
        })
    }

    /// Applies the plan. Pods go first, because apps may depend on them.
    pub(super) async fn apply(&mut self, session: &mut Session<'_>, force: bool) -> Result<Vec<Accepted>> {
        let mut accepted = Vec::new();
        for (mut it, planned) in std::mem::take(&mut self.pods) {
            let body = Value::Object(it.definition.clone()).to_string();
            let (request, did) = if planned.action == "create" {
                (Request::post("/v2/pods", body), "created")
            } else {
                (Request::put(format!("/v2/pods{}", it.id), body), "updated")
            };
            match session.request::<Pod>(request.with_flag("force", force)).await {
                Ok((pod, _)) => accepted.push(pod::accepted(session, &pod.id, &pod.version, did)),
                Err(err) if is_definition_error(&err) => {
                    it.errors = reasons(&err);
                    session.note_toned("rejected: ", Tone::Bad, &format!("{}: {}", it.id, it.errors.join("; ")));
                    self.rejected.push(it);
                }
                Err(err) => return Err(err),
            }
        }
        if self.plan.apps.is_empty() {
            return Ok(accepted);
        }
        // Apply exactly the plan that was shown, or fail.
        self.body.insert("plan".to_owned(), self.plan.token.clone().into());
        let (deployed, _) =
            session.request::<DeployResponse>(deploy::request(&self.body, deploy::random_key())).await?;
        for it in requested_changes(&self.plan) {
            let deployment = &deployed.deployment;
            let result = DeploymentResult { deployment_id: deployment.id.clone(), version: deployment.version.clone() };
            let did = if it.action == "create" { "created" } else { "updated" };
            accepted.push(Accepted::new(it.id.clone(), result, did));
        }
        Ok(accepted)
    }
}

/// Returns the requested changes, without those of an overridden deployment.
fn requested_changes(plan: &Plan) -> impl Iterator<Item = &PlannedApp> {
    plan.apps.iter().filter(|it| it.action != "finish")
}

/// Returns a pod's instance count.
fn scaling(pod: &Map<String, Value>) -> u32 {
    pod.get("scaling").and_then(|it| it.get("instances")?.as_u64()).unwrap_or(0) as u32
}

/// Builds the deploy request for these apps.
fn body(apps: &[Service], asked: &Migrate) -> Map<String, Value> {
    let apps = apps.iter().map(|it| Value::Object(it.definition.clone())).collect();
    let comment = format!("from Marathon at {}", asked.marathon);
    [("apps", apps), ("comment", comment.into()), ("force", asked.force.into())]
        .into_iter()
        .map(|(name, it)| (name.to_owned(), it))
        .collect()
}

async fn request_plan(session: &Session<'_>, body: &Map<String, Value>) -> Result<Plan> {
    Ok(session.request::<Plan>(Request::post("/v3/plan", Value::Object(body.clone()).to_string())).await?.0)
}

/// Finds the apps that caused an error. Some rules report only the first violation and no path; each app is then
/// planned on its own.
async fn rejected(session: &Session<'_>, apps: &[Service], asked: &Migrate, err: Error) -> Result<Vec<Service>> {
    if !is_definition_error(&err) {
        return Err(err);
    }
    let mut found: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for (path, errors) in &err.violations {
        let Some((n, rest)) = split_app_path(path).filter(|it| it.0 < apps.len()) else { return Err(err) };
        found.entry(n).or_default().push(format!("{rest}: {errors}"));
    }
    if found.is_empty() {
        for (n, it) in apps.iter().enumerate() {
            match request_plan(session, &body(std::slice::from_ref(it), asked)).await {
                Err(err) if is_definition_error(&err) => drop(found.insert(n, reasons(&err))),
                Err(err) => return Err(err),
                Ok(_) => {}
            }
        }
    }
    if found.is_empty() {
        return Err(err.hint("each app is accepted on its own; migrate them in parts with `--group`"));
    }
    Ok(found.into_iter().map(|(n, errors)| Service { errors, ..apps[n].clone() }).collect())
}

/// Returns whether an error concerns a specific definition, so that others may still succeed.
fn is_definition_error(err: &Error) -> bool {
    matches!(err.kind, Kind::Invalid | Kind::Locked | Kind::Denied | Kind::NotFound)
}

fn reasons(err: &Error) -> Vec<String> {
    let places =
        err.violations.iter().map(|(path, why)| format!("{}: {why}", split_app_path(path).map_or(&**path, |it| it.1)));
    let places: Vec<String> = places.collect();
    if places.is_empty() { vec![err.message.to_string()] } else { places }
}

/// Splits `/apps(17)/cpus` into the app's index and the remaining path.
fn split_app_path(path: &str) -> Option<(usize, &str)> {
    let (n, rest) = path.strip_prefix("/apps(")?.split_once(')')?;
    Some((n.parse().ok()?, rest))
}
