//! Whether somebody may ask for something, and what there is for him.
//!
//! A role and a scope are checked here by the route, before a body is read. What a body names is judged where it is
//! applied, by `cluster`; what is answered comes through [`Scoped`], which has no more than may be seen.

use crate::context::{Api, NOTICES_WAITING_MAX};
use crate::router::routes::Endpoint;
use crate::shared::printed::Definitions;
use crate::shared::told::Told;
use crate::transport::error::Error;
use crate::transport::user::{Visitor, claimed, credentials, is_token};
use cluster::{PathId, Principal, Refusal, Rejected, Role, State, TOKENS_MAX, Token};
use control::sum_of;
use control::{ControlPlane, Freshness};
use http::HeaderMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::sync::broadcast;
use tokio::time::interval;

/// Who may ask for something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Everybody: it says nothing of the cluster.
    Everybody,
    /// Who has this role, for what is in his scope.
    Of(Role),
    /// Who has this role for the whole cluster.
    OfAll(Role),
}

/// Who may ask for what: the table of rules beside that of the routes. An endpoint without one does not compile.
pub(crate) const fn rule(endpoint: Endpoint) -> Access {
    use Access::{Everybody, Of, OfAll};
    match endpoint {
        Endpoint::ErrorPage
        | Endpoint::Help
        | Endpoint::LoginBegin
        | Endpoint::LoginFinish
        | Endpoint::LoginLook
        | Endpoint::LoginOfDevice
        | Endpoint::OpenApi
        | Endpoint::Ping
        | Endpoint::Ready
        | Endpoint::Root
        | Endpoint::SchemaApp
        | Endpoint::SchemaGroup
        | Endpoint::SessionBegin
        | Endpoint::SessionEnd
        | Endpoint::SessionGet
        | Endpoint::UiAsset
        | Endpoint::UiPage => Everybody,
        Endpoint::AppExplain
        | Endpoint::AppGet
        | Endpoint::AppList
        | Endpoint::AppListBelow
        | Endpoint::AppSummary
        | Endpoint::AppSummaryList
        | Endpoint::AppTaskList
        | Endpoint::AppTaskListBelow
        | Endpoint::AppVersionGet
        | Endpoint::AppVersionHistory
        | Endpoint::AppVersionList
        | Endpoint::DeploymentEvents
        | Endpoint::DeploymentExplain
        | Endpoint::DeploymentGet
        | Endpoint::DeploymentHistory
        | Endpoint::DeploymentList
        | Endpoint::EnvironmentGet
        | Endpoint::EnvironmentList
        | Endpoint::Events
        | Endpoint::GroupApps
        | Endpoint::GroupGet
        | Endpoint::GroupVersionGet
        | Endpoint::GroupVersionList
        | Endpoint::Happenings
        | Endpoint::Info
        | Endpoint::InstanceExplain
        | Endpoint::Leader
        | Endpoint::LockGet
        | Endpoint::LockList
        | Endpoint::Logs
        | Endpoint::MemberList
        | Endpoint::NodeExplain
        | Endpoint::NodeGet
        | Endpoint::NodeList
        | Endpoint::PluginList
        | Endpoint::PodGet
        | Endpoint::PodList
        | Endpoint::PodStatus
        | Endpoint::PodStatusList
        | Endpoint::PodVersionGet
        | Endpoint::PodVersionList
        | Endpoint::PolicyGet
        | Endpoint::PolicyList
        | Endpoint::QueueList
        | Endpoint::Flow
        | Endpoint::DataList
        | Endpoint::ImportGet
        | Endpoint::VolumeList
        | Endpoint::PerfReportList
        | Endpoint::ReleaseGet
        | Endpoint::ReleaseList
        | Endpoint::SecretGet
        | Endpoint::SecretList
        | Endpoint::Stats
        | Endpoint::Stream
        | Endpoint::TaskList => Of(Role::Viewer),
        Endpoint::AppCreate
        | Endpoint::AppDelete
        | Endpoint::AppPatch
        | Endpoint::AppPatchMany
        | Endpoint::AppPut
        | Endpoint::AppPutMany
        | Endpoint::AppRestart
        | Endpoint::AppRollBack
        | Endpoint::AppTaskDelete
        | Endpoint::AppTasksDelete
        | Endpoint::DataTake
        | Endpoint::Deploy
        | Endpoint::DeploymentCancel
        | Endpoint::DeploymentContinue
        | Endpoint::DeploymentEnd
        | Endpoint::DeploymentPause
        | Endpoint::DeploymentRollback
        | Endpoint::ReleasePut
        | Endpoint::PerfReportAdd
        | Endpoint::EnvironmentPut
        | Endpoint::EnvironmentRemove
        | Endpoint::GroupCreate
        | Endpoint::GroupDelete
        | Endpoint::GroupPatch
        | Endpoint::GroupPut
        | Endpoint::GroupRestore
        | Endpoint::ImportCancel
        | Endpoint::ImportStart
        | Endpoint::VolumeRemove
        | Endpoint::VolumeRestore
        | Endpoint::LockAdd
        | Endpoint::LockDelete
        | Endpoint::Plan
        | Endpoint::PodCreate
        | Endpoint::PodDelete
        | Endpoint::PodInstanceDelete
        | Endpoint::PodInstancesDelete
        | Endpoint::PodPut
        | Endpoint::QueueDelayDelete
        | Endpoint::SecretRemove
        | Endpoint::SecretSet
        | Endpoint::TasksDelete => Of(Role::Deployer),
        Endpoint::InstanceExec | Endpoint::DataRemove => Of(Role::Operator),
        Endpoint::PolicyRemove
        | Endpoint::PolicySet
        | Endpoint::TokenAdd
        | Endpoint::TokenList
        | Endpoint::TokenRevoke => Of(Role::Admin),
        Endpoint::Audit | Endpoint::BreakerForce | Endpoint::SnapshotGet => OfAll(Role::Admin),
        // They count what all apps do, or name it.
        Endpoint::Metrics
        | Endpoint::MetricsText
        | Endpoint::LoggingGet
        | Endpoint::NodeDrain
        | Endpoint::OrphanAdoptPlan
        | Endpoint::OrphanList
        | Endpoint::RebalancePlan => OfAll(Role::Viewer),
        Endpoint::LeaderAbdicate
        | Endpoint::LoggingSet
        | Endpoint::MemberRemove
        | Endpoint::NodeClose
        | Endpoint::NodeDelete
        | Endpoint::NodeOpen
        | Endpoint::OrphanAdopt
        | Endpoint::OrphanDelete
        | Endpoint::RebalanceBegin
        | Endpoint::RebalanceEnd
        | Endpoint::SubscriptionAdd
        | Endpoint::SubscriptionList
        | Endpoint::SubscriptionRemove => OfAll(Role::Operator),
    }
}

/// What stays open is looked at so often, whether who opened it may still read it.
const LOOK: Duration = Duration::from_secs(1);

impl Api {
    /// Waits until who asks would be turned away: his token has ended or was revoked, or he has none and now needs one.
    /// For what stays open after it was admitted.
    pub(crate) fn until_unknown(&self, visitor: &Visitor) -> impl Future<Output = ()> + Send + 'static {
        let (control, sum) = (self.control.clone(), visitor.token.as_ref().map(|it| it.sum));
        async move {
            let mut look = interval(LOOK);
            loop {
                look.tick().await;
                let Ok(state) = control.view(Freshness::Local).await else { continue };
                let is_known = match sum {
                    Some(sum) => state.token(sum).is_some_and(|it| it.holds(control.now())),
                    None => !state.has_users(),
                };
                if !is_known {
                    return;
                }
            }
        }
    }
}

impl Api {
    /// Finds out who asks, before anything of the request is read but its head.
    ///
    /// # Errors
    /// He is not known, or may not ask for this.
    pub(crate) async fn admit(&self, endpoint: Endpoint, headers: &HeaderMap, peer: &str) -> Result<Visitor, Error> {
        let rule = rule(endpoint);
        let state = self.control.view(Freshness::Local).await?;
        if !state.has_users() && (self.config.first_token.is_none() || rule == Access::Everybody) {
            return Ok(Visitor { principal: Principal::named(peer, claimed(headers)?), token: None });
        }
        let token = match credentials(headers) {
            Some(text) => self.token(&state, &text).await?,
            None => None,
        };
        let Some(token) = token else {
            return match rule {
                Access::Everybody => Ok(Visitor { principal: Principal::at(peer), token: None }),
                _ => Err(Rejected::NoToken.into()),
            };
        };
        let (needs, is_far) = match rule {
            Access::Everybody => (Role::Viewer, false),
            Access::Of(role) => (role, false),
            Access::OfAll(role) => (role, !token.scope.is_root()),
        };
        if token.role < needs || is_far {
            let path = (token.role >= needs).then(PathId::root);
            let Token { name, role, scope, .. } = Token::clone(&token);
            return Err(Rejected::Forbidden(Box::new(Refusal { name, role, scope, needs, path })).into());
        }
        let principal = Principal::User { address: peer.to_owned(), name: token.name.clone(), token: Some(token.sum) };
        Ok(Visitor { principal, token: Some(token) })
    }

    /// What the cluster keeps of a token, if it is good.
    async fn token(&self, state: &State, text: &str) -> Result<Option<Arc<Token>>, Error> {
        let sum = sum_of(text);
        let now = self.control.now();
        let find = |state: &State| state.token(sum).filter(|it| it.holds(now)).map(Arc::clone);
        if let Some(token) = find(state) {
            return Ok(Some(token));
        }
        if !is_token(text) || self.control.leadership().leading {
            return Ok(None);
        }
        // It may have been made a moment ago, and this member be behind.
        Ok(find(&*self.control.view(Freshness::Linearizable).await?))
    }

    /// The API as there is of it for who asks.
    pub(crate) fn seen_by(&self, visitor: &Visitor) -> Option<Self> {
        let scope = visitor.part()?;
        let mut parts = self.parts.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(part) = parts.get(scope) {
            return Some(part.clone());
        }
        if parts.len() >= TOKENS_MAX {
            parts.clear();
        }
        let part = self.within(scope);
        parts.insert(scope.clone(), part.clone());
        Some(part)
    }

    /// The same API over a part of the cluster. What is printed once for all who read along is printed anew for those who
    /// may see that part.
    fn within(&self, scope: &PathId) -> Self {
        Self {
            control: self.control.within(scope.clone()),
            definitions: Definitions::default(),
            told: Told::default(),
            notices: broadcast::channel(NOTICES_WAITING_MAX).0,
            archive: self.archive.as_ref().map(|it| it.within(scope.clone())),
            parts: Arc::default(),
            ..self.clone()
        }
    }
}
