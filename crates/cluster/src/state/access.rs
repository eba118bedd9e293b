//! Authorization: what a token may change and see.
//!
//! Every command is checked again when it is applied, against the current tokens. This covers checks that the API
//! misses and tokens revoked while a request is in flight. Reads are restricted by giving the caller a copy of the
//! state that contains only its scope.

use crate::command::{AccessDenied, Command, Principal, Rejected};
use crate::event::Event;
use crate::state::external_volumes::ExternalVolumeIndex;
use crate::state::format_version::PROJECT_PREVIEWS;
use crate::state::services::Services;
use crate::state::{Lookups, State};
use imbl::OrdMap;
use model::operation::OperationChange;
use model::{
    App, AppId, Deployment, DeploymentId, GroupUpdate, Hash128, InstanceId, PathId, Role, SNAPSHOT_COMMAND, Token,
    VolumeChange,
};
use std::sync::Arc;

impl State {
    /// Returns all tokens.
    pub fn tokens(&self) -> impl Iterator<Item = &Arc<Token>> {
        self.tokens.values()
    }

    /// Returns whether authentication is enabled, which it is once a token exists.
    pub fn has_tokens(&self) -> bool {
        !self.tokens.is_empty()
    }

    /// Returns the unrevoked token with this hash.
    pub fn token(&self, sum: Hash128) -> Option<&Arc<Token>> {
        self.tokens.get(&sum)
    }

    /// Returns the state visible within `scope`.
    ///
    /// All nodes are visible, with their free capacity, but not the other instances on them. Deployments are trimmed to
    /// their changes in the scope. The cost is proportional to the size of the scope, not of the cluster.
    #[must_use]
    pub fn within(&self, scope: &PathId) -> Self {
        if scope.is_root() {
            return self.clone();
        }
        let own = self.apps.get(&scope.as_app()).into_iter();
        let apps: OrdMap<AppId, Arc<App>> =
            own.chain(self.apps_in(scope)).map(|it| (it.id.clone(), Arc::clone(it))).collect();
        let instances = apps.values().flat_map(|app| self.instances_of(app)).map(|it| (it.id, Arc::clone(it)));
        let is_in = |it: &AppId| scope.covers(it.as_str());
        let seen = |it: &Arc<Deployment>| Some((it.id, deployment_in_scope(it, scope)?));
        let deployments: OrdMap<DeploymentId, Arc<Deployment>> = self.deployments.values().filter_map(seen).collect();
        let completed_requests =
            self.completed_requests.iter().filter(|(_, it)| deployments.contains_key(&it.deployment));
        let completed_requests = completed_requests.map(|(index, it)| (*index, *it)).collect();
        let groups = self.groups.iter().filter(|(path, _)| scope.covers(path.as_str()));
        // A lock on an ancestor also applies to the scope.
        let holds = |it: &PathId| scope.covers(it.as_str()) || it.covers(scope.as_str());
        let mut seen = Self {
            instances: instances.collect(),
            active: self.active.iter().filter(|it| deployments.contains_key(*it)).copied().collect(),
            deployments,
            groups: groups.map(|(path, it)| (path.clone(), Arc::clone(it))).collect(),
            operations: self
                .operations()
                .filter_map(|operation| Some((operation.id, Arc::new(operation.within(scope)?))))
                .collect(),
            tombstones: filter_by_scope(scope, &self.tombstones),
            retained_moves: filter_by_scope(scope, &self.retained_moves),
            reservations: self
                .reservations
                .iter()
                .filter(|(_, it)| is_in(&it.app))
                .map(|(id, it)| (*id, Arc::clone(it)))
                .collect(),
            locks: self.locks.iter().filter(|(_, it)| holds(&it.path)).map(|(id, it)| (*id, Arc::clone(it))).collect(),
            tokens: self
                .tokens
                .iter()
                .filter(|(_, it)| scope.covers(it.scope.as_str()))
                .map(|(sum, it)| (*sum, Arc::clone(it)))
                .collect(),
            secrets: self
                .secrets
                .iter()
                .filter(|(path, _)| is_secret_visible(path, scope))
                .map(|(path, it)| (path.clone(), Arc::clone(it)))
                .collect(),
            environments: self
                .environments
                .iter()
                .filter(|(path, _)| holds(path))
                .map(|(path, it)| (path.clone(), Arc::clone(it)))
                .collect(),
            run_policies: self
                .run_policies
                .iter()
                .filter(|(path, _)| holds(path))
                .map(|(path, it)| (path.clone(), Arc::clone(it)))
                .collect(),
            images: self
                .images
                .iter()
                .filter(|(_, image)| image.is_usable_in(scope))
                .map(|(name, image)| (name.clone(), Arc::clone(image)))
                .collect(),
            costs: model::CostHistory::default(),
            mutes: OrdMap::new(),
            ledgers: OrdMap::new(),
            applied_records: self
                .applied_records
                .iter()
                .filter(|(object, _)| scope.covers(object.path.as_str()))
                .map(|(object, it)| (object.clone(), it.clone()))
                .collect(),
            completed_requests,
            apps,
            ..self.clone()
        };
        seen.external = ExternalVolumeIndex::of(seen.apps.values().map(AsRef::as_ref));
        seen.services = Services::of(seen.apps.values().map(AsRef::as_ref));
        seen.lookups = Lookups::of(&seen);
        seen
    }

    /// Rejects commands that the caller's token does not allow. Everything is allowed while no token exists.
    pub(crate) fn check_access(&self, principal: &Principal, command: &Command) -> Result<(), Rejected> {
        let Principal::User { token, .. } = principal else { return Ok(()) };
        if !self.has_tokens() {
            return Ok(());
        }
        let token = token.and_then(|it| self.token(it)).filter(|it| it.is_valid_at(self.time));
        let token = token.ok_or(Rejected::NoToken)?;
        let forbidden = |needs: Role, path: Option<PathId>| {
            let (name, role, scope) = (token.name.clone(), token.role, token.scope.clone());
            Err(Rejected::Forbidden(Box::new(AccessDenied { name, role, scope, needs, path })))
        };
        // Taking a snapshot is logged like a command in the container. The API admits only operators to real commands.
        let is_snapshot =
            matches!(command, Command::RecordExec { command, .. } if command.starts_with(SNAPSHOT_COMMAND));
        let is_input =
            matches!(command, Command::RecordExec { command, .. } if command == model::protocol::ATTACH_COMMAND);
        let is_build =
            matches!(command, Command::RecordExec { command, .. } if command == model::protocol::BUILD_COMMAND);
        let role = if (is_snapshot && self.supports(PROJECT_PREVIEWS))
            || (is_input && self.supports(super::format_version::JOB_INPUT))
            || (is_build && self.supports(super::format_version::NODE_BUILDS))
        {
            Role::Deployer
        } else {
            command.required_role()
        };
        if token.role < role {
            return forbidden(role, None);
        }
        if token.scope.is_root() {
            return Ok(());
        }
        let outside = self.touched_by(command).into_iter().find(|it| !token.scope.covers(it.as_str()));
        outside.map_or(Ok(()), |path| forbidden(role, Some(path)))
    }

    /// Rejects a caller whose token does not cover an app that a command affects indirectly.
    pub(crate) fn check_scope(&self, principal: &Principal, app: &AppId) -> Result<(), Rejected> {
        let Principal::User { token: Some(sum), .. } = principal else { return Ok(()) };
        let Some(token) = self.token(*sum).filter(|token| !token.scope.covers(app.as_str())) else { return Ok(()) };
        let (name, role, scope) = (token.name.clone(), token.role, token.scope.clone());
        let denied = AccessDenied { name, role, scope, needs: Role::Deployer, path: Some(PathId::from(app)) };
        Err(Rejected::Forbidden(Box::new(denied)))
    }

    /// Returns the paths that a command changes, or the root for cluster-wide commands.
    fn touched_by(&self, command: &Command) -> Vec<PathId> {
        let app = |it: &AppId| vec![PathId::from(it)];
        let deployment = |id: &DeploymentId| {
            let changes = self.deployment(*id).map(|it| it.changes.keys().map(PathId::from).collect());
            changes.unwrap_or_default()
        };
        match command {
            Command::PutApps { apps, .. } => apps.iter().map(|(it, _)| PathId::from(&it.id)).collect(),
            Command::Deploy { request } => request.apps.iter().map(|(it, _)| PathId::from(&it.id)).collect(),
            // Copying apps, falling back to them or sharing their network requires access to them.
            Command::PutEnvironment { path, options, request } => {
                let apps = request.apps.iter().map(|(it, _)| PathId::from(&it.id));
                let shared = options.network_of.as_ref().map(PathId::from);
                std::iter::once(path.clone()).chain(options.base.clone()).chain(shared).chain(apps).collect()
            }
            Command::Apply { request } => self.touched_by_apply(request),
            Command::ScaleApps { apps, .. } => apps.iter().map(|it| PathId::from(&it.app)).collect(),
            Command::RestoreApps { apps, .. } => apps.iter().map(|(it, _)| PathId::from(it)).collect(),
            Command::RestartApp { app: id, .. }
            | Command::RemoveApp { app: id, .. }
            | Command::RestoreApp { app: id, .. }
            | Command::ResetBackoff { app: id }
            | Command::SetMaintenance { app: id, .. }
            | Command::Pin { app: id, .. } => app(id),
            Command::PutGroup { update, .. } => paths_of(update),
            Command::ScaleGroup { group, .. }
            | Command::RestoreGroup { group, .. }
            | Command::RemoveGroup { group, .. } => vec![group.clone()],
            Command::RollBack { deployment: id }
            | Command::Cancel { deployment: id }
            | Command::Pause { deployment: id }
            | Command::PromoteCanaries { deployment: id, .. }
            | Command::Continue { deployment: id } => deployment(id),
            Command::Kill { instances, .. } => {
                let known = instances.iter().filter_map(|it| self.instances.get(it));
                known.map(|it| PathId::from(&it.app)).collect()
            }
            Command::ChangeVolumes { change } => {
                let owner = |it: &InstanceId| self.reservation(*it).map(|it| PathId::from(&it.app));
                match change {
                    VolumeChange::Remove { volume }
                    | VolumeChange::Move { volume, .. }
                    | VolumeChange::ReplaceLost { volume, .. } => owner(volume).into_iter().collect(),
                    VolumeChange::Restore { volumes, app: id, .. } => {
                        volumes.iter().filter_map(owner).chain(app(id)).collect()
                    }
                    VolumeChange::Import { app: id, .. }
                    | VolumeChange::CancelImport { app: id }
                    | VolumeChange::CancelMove { app: id }
                    | VolumeChange::Switchover { app: id, .. }
                    | VolumeChange::StepReplication { app: id, .. }
                    | VolumeChange::StepMove { app: id, .. } => app(id),
                }
            }
            Command::ChangeOperation { change } => match &**change {
                OperationChange::BeginBackup(request) => vec![PathId::from(&request.app), request.name.clone()],
                OperationChange::BeginVerification(request) => app(&request.app),
                OperationChange::Cancel(id) => {
                    self.operation(*id).and_then(|operation| operation.app()).map(app).unwrap_or_default()
                }
                OperationChange::Stored(_) | OperationChange::Finish { .. } | OperationChange::Discarded(_) => {
                    vec![PathId::root()]
                }
            },
            Command::RecordExec { instance, .. } => {
                self.instances.get(instance).map(|it| PathId::from(&it.app)).into_iter().collect()
            }
            Command::AddImage { image, .. } => image.users.iter().cloned().collect(),
            Command::AddRelease { project: path, .. } | Command::AddPerfReport { app: path, .. } => vec![path.clone()],
            Command::Lock { path, .. } | Command::EndEnvironment { path } | Command::RemoveSecret { path } => {
                vec![path.clone()]
            }
            Command::Mute { problem, .. } | Command::Unmute { problem } => vec![problem.path()],
            Command::Unlock { lock, .. } => self.lock(*lock).map(|it| it.path.clone()).into_iter().collect(),
            Command::AddToken { options } => {
                let replaced = self.tokens().filter(|it| it.name == options.name).map(|it| it.scope.clone());
                std::iter::once(options.scope.clone()).chain(replaced).collect()
            }
            Command::RevokeToken { name } => {
                self.tokens().filter(|it| it.name == *name).map(|it| it.scope.clone()).collect()
            }
            // Users can revoke their own tokens in any scope.
            Command::LogOut { .. } => Vec::new(),
            Command::SetSecret { path, restart, .. } => {
                let restarted =
                    self.restarted_for(path).into_iter().filter(|_| *restart).map(|it| PathId::from(&it.id));
                std::iter::once(path.clone()).chain(restarted).collect()
            }
            Command::RenewCertificate { name } => {
                let users = super::certificates::needs(self, self.time).remove(name).map(|it| it.users);
                let apps: Vec<PathId> = users.iter().flatten().map(|it| PathId::from(&it.1)).collect();
                if apps.is_empty() { vec![PathId::root()] } else { apps }
            }
            // Users must not be able to relax the policy on their own scope.
            Command::SetRunPolicy { path, .. } => vec![path.parent()],
            // Cluster-wide and internal commands.
            Command::Cordon { .. }
            | Command::Move { .. }
            | Command::RemoveNode { .. }
            | Command::RemoveGateway { .. }
            | Command::RegisterGateway { .. }
            | Command::JudgeCanary { .. }
            | Command::Autoscale { .. }
            | Command::ChangeSleep { .. }
            | Command::ApproveEdge { .. }
            | Command::SetNodeDefaults { .. }
            | Command::RemoveMember { .. }
            | Command::RemoveOrphans { .. }
            | Command::AdoptOrphans { .. }
            | Command::Bootstrap { .. }
            | Command::Configure { .. }
            | Command::Announce { .. }
            | Command::Compare {}
            | Command::Compared { .. }
            | Command::InviteMember { .. }
            | Command::AddMembers { .. }
            | Command::Revoke { .. }
            | Command::RaiseFormatVersion { .. }
            | Command::Register { .. }
            | Command::MarkLost { .. }
            | Command::ChangeCertificates { .. }
            | Command::ChangeLedger { .. }
            | Command::RecordCosts { .. }
            | Command::ChangeImages { .. }
            | Command::SetBreakerNodes { .. }
            | Command::Degrade { .. }
            | Command::ReportUnassigned { .. }
            | Command::ReportInventory { .. }
            | Command::Report { .. }
            | Command::ReportPull { .. }
            | Command::Execute { .. } => vec![PathId::root()],
        }
    }
}

fn filter_by_scope<V: Clone>(scope: &PathId, all: &OrdMap<AppId, V>) -> OrdMap<AppId, V> {
    all.iter().filter(|(app, _)| scope.covers(app.as_str())).map(|(app, it)| (app.clone(), it.clone())).collect()
}

/// Returns whether a secret is in `scope` or usable by apps in it.
fn is_secret_visible(secret: &PathId, scope: &PathId) -> bool {
    scope.covers(secret.as_str()) || secret.parent().covers(scope.as_str())
}

/// Trims a deployment to `scope`. Returns `None` if it changes nothing there.
fn deployment_in_scope(deployment: &Arc<Deployment>, scope: &PathId) -> Option<Arc<Deployment>> {
    let n = deployment.changes.keys().filter(|it| scope.covers(it.as_str())).count();
    if n == deployment.changes.len() {
        return Some(Arc::clone(deployment));
    }
    let mut part = (n > 0).then(|| Deployment::clone(deployment))?;
    part.changes = filter_by_scope(scope, &part.changes);
    part.failures = filter_by_scope(scope, &part.failures);
    Some(Arc::new(part))
}

impl Event {
    /// Returns the part of the event that is visible within `scope`, if any. Node events are visible to everyone.
    #[must_use]
    pub fn within(&self, scope: &PathId) -> Option<Self> {
        let of_app = |it: &AppId| scope.covers(it.as_str()).then(|| self.clone());
        let of_path = |it: &PathId| (scope.covers(it.as_str()) || it.covers(scope.as_str())).then(|| self.clone());
        let of_deployment = |it: &Arc<Deployment>| deployment_in_scope(it, scope);
        match self {
            Self::AppPut { version, .. } => of_app(&version.spec.id),
            Self::AppRemoved { app }
            | Self::PlacementFailed { app, .. }
            | Self::BackoffReset { app }
            | Self::PullRequested { app, .. }
            | Self::PullEnded { app }
            | Self::AppAutoscaled { app, .. }
            | Self::SleepChanged { app, .. }
            | Self::ReplicationChanged { app }
            | Self::PrimaryChanged { app, .. }
            | Self::SettingsDropped { app, .. }
            | Self::RunChanged { app, .. } => of_app(app),
            Self::DeploymentStarted { deployment } => {
                Some(Self::DeploymentStarted { deployment: of_deployment(deployment)? })
            }
            Self::DeploymentStepped { deployment } => {
                Some(Self::DeploymentStepped { deployment: of_deployment(deployment)? })
            }
            Self::DeploymentPaused { deployment } => {
                Some(Self::DeploymentPaused { deployment: of_deployment(deployment)? })
            }
            Self::DeploymentResumed { deployment } => {
                Some(Self::DeploymentResumed { deployment: of_deployment(deployment)? })
            }
            Self::DeploymentSettled { deployment, app } => {
                of_app(app)?;
                Some(Self::DeploymentSettled { deployment: of_deployment(deployment)?, app: app.clone() })
            }
            Self::CanaryChanged { deployment, app, verdict } => {
                of_app(app)?;
                Some(Self::CanaryChanged {
                    deployment: of_deployment(deployment)?,
                    app: app.clone(),
                    verdict: verdict.clone(),
                })
            }
            Self::DeploymentEnded { deployment } => {
                Some(Self::DeploymentEnded { deployment: of_deployment(deployment)? })
            }
            Self::OperationChanged { operation } => {
                Some(Self::OperationChanged { operation: Arc::new(operation.within(scope)?) })
            }
            Self::ReservationChanged { reservation } => of_app(&reservation.app),
            Self::InstanceLaunched { instance }
            | Self::InstanceStopping { instance }
            | Self::InstanceChanged { instance }
            | Self::HealthChanged { instance, .. }
            | Self::InstanceReady { instance }
            | Self::InstanceReassigned { instance }
            | Self::InstanceExec { instance, .. }
            | Self::InstanceRemoved { instance } => of_app(&instance.app),
            Self::GroupChanged { group, .. } => scope.covers(group.as_str()).then(|| self.clone()),
            Self::LockTaken { lock } | Self::LockEnded { lock, .. } => of_path(&lock.path),
            Self::RunPolicyChanged { path, .. } | Self::ReleaseAdded { project: path, .. } => of_path(path),
            Self::PerfReportAdded { app, .. } => of_path(app),
            Self::EnvironmentPut { environment }
            | Self::EnvironmentEnding { environment }
            | Self::EnvironmentEnded { environment } => of_path(&environment.path),
            Self::TokenAdded { token } | Self::TokenRevoked { token } => {
                scope.covers(token.scope.as_str()).then(|| self.clone())
            }
            Self::SecretSet { path, .. } | Self::SecretRemoved { path } => {
                is_secret_visible(path, scope).then(|| self.clone())
            }
            Self::NodeChanged { .. }
            | Self::NodeTrustChanged { .. }
            | Self::NodeRemoved { .. }
            | Self::MemberAdded { .. }
            | Self::MemberRemoved { .. } => Some(self.clone()),
            Self::OrphansChanged { .. } => scope.is_root().then(|| self.clone()),
        }
    }
}

impl Command {
    /// Returns the role that a user needs to submit this command.
    fn required_role(&self) -> Role {
        match self {
            Self::Apply { request } if request.written_policies().next().is_some() => Role::Admin,
            Self::LogOut { .. } => Role::Viewer,
            Self::ChangeOperation { change } if !change.is_for_users() => Role::Admin,
            Self::Mute { problem, .. } | Self::Unmute { problem } if problem.path().is_root() => Role::Operator,
            Self::PutApps { .. }
            | Self::ScaleApps { .. }
            | Self::RestartApp { .. }
            | Self::RemoveApp { .. }
            | Self::RestoreApp { .. }
            | Self::RestoreApps { .. }
            | Self::PutGroup { .. }
            | Self::ScaleGroup { .. }
            | Self::RestoreGroup { .. }
            | Self::RemoveGroup { .. }
            | Self::RollBack { .. }
            | Self::Cancel { .. }
            | Self::Deploy { .. }
            | Self::Apply { .. }
            | Self::PutEnvironment { .. }
            | Self::EndEnvironment { .. }
            | Self::Pause { .. }
            | Self::Continue { .. }
            | Self::PromoteCanaries { .. }
            | Self::Kill { .. }
            | Self::ChangeVolumes { .. }
            | Self::ChangeOperation { .. }
            | Self::ResetBackoff { .. }
            | Self::SetMaintenance { .. }
            | Self::Mute { .. }
            | Self::Unmute { .. }
            | Self::Lock { .. }
            | Self::Pin { .. }
            | Self::Unlock { .. }
            | Self::AddRelease { .. }
            | Self::AddImage { .. }
            | Self::AddPerfReport { .. }
            | Self::RenewCertificate { .. }
            | Self::SetSecret { .. }
            | Self::RemoveSecret { .. } => Role::Deployer,
            Self::RecordExec { .. }
            | Self::Cordon { .. }
            | Self::Move { .. }
            | Self::RemoveNode { .. }
            | Self::RemoveGateway { .. }
            | Self::RemoveMember { .. }
            | Self::RemoveOrphans { .. }
            | Self::AdoptOrphans { .. } => Role::Operator,
            Self::AddToken { .. }
            | Self::RevokeToken { .. }
            | Self::SetRunPolicy { .. }
            | Self::SetNodeDefaults { .. }
            | Self::Bootstrap { .. }
            | Self::Configure { .. }
            | Self::Announce { .. }
            | Self::Compare {}
            | Self::Compared { .. }
            | Self::InviteMember { .. }
            | Self::AddMembers { .. }
            | Self::Revoke { .. }
            | Self::RaiseFormatVersion { .. }
            | Self::Register { .. }
            | Self::RegisterGateway { .. }
            | Self::ApproveEdge { .. }
            | Self::MarkLost { .. }
            | Self::ChangeCertificates { .. }
            | Self::ChangeLedger { .. }
            | Self::RecordCosts { .. }
            | Self::ChangeImages { .. }
            | Self::SetBreakerNodes { .. }
            | Self::JudgeCanary { .. }
            | Self::Autoscale { .. }
            | Self::ChangeSleep { .. }
            | Self::Degrade { .. }
            | Self::ReportUnassigned { .. }
            | Self::ReportInventory { .. }
            | Self::Report { .. }
            | Self::ReportPull { .. }
            | Self::Execute { .. } => Role::Admin,
        }
    }
}

/// Returns the group's path and every path in the update. Containment is validated elsewhere.
fn paths_of(update: &GroupUpdate) -> Vec<PathId> {
    let mut paths = Vec::new();
    let mut left = vec![update];
    while let Some(GroupUpdate { id, apps, groups, .. }) = left.pop() {
        paths.push(id.clone());
        paths.extend(apps.iter().flatten().map(|it| PathId::from(&it.id)));
        left.extend(groups.iter().flatten());
    }
    paths
}
