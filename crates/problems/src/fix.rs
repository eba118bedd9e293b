//! Fixes: typed actions, each with its CLI command and API request.

use model::{AppId, DeploymentId, InstanceId, NodeId};
use wire::problem_kinds::Kind;
use wire::shell::shell_quote;
use wire::v3;

/// What a fix does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Work outside Ekiden, or in an app file.
    Manual,
    /// A command that changes nothing.
    Inspect(String),
    RestartApp(AppId),
    RollBackApp(AppId),
    ReplaceInstance(InstanceId),
    TakeSnapshot(AppId),
    RollBackDeployment(DeploymentId),
    CancelOperation(model::OperationId),
    RenewCertificate(String),
    ApproveEdge(NodeId),
    RemoveGateway(NodeId),
    RemoveNode {
        node: NodeId,
        has_volumes: bool,
    },
    RemoveServer(u64),
    ReplaceNode(NodeId),
    /// A recovery step. Its description has conditions that only the user can confirm, so it has no request.
    Recover {
        command: Option<String>,
        can_lose_data: bool,
    },
}

/// A step toward solving a problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fix {
    action: Action,
    description: String,
}

impl Action {
    const fn can_lose_data(&self) -> bool {
        match self {
            Self::RemoveNode { has_volumes, .. } => *has_volumes,
            Self::Recover { can_lose_data, .. } => *can_lose_data,
            Self::Manual
            | Self::Inspect(_)
            | Self::RestartApp(_)
            | Self::RollBackApp(_)
            | Self::ReplaceInstance(_)
            | Self::TakeSnapshot(_)
            | Self::RollBackDeployment(_)
            | Self::CancelOperation(_)
            | Self::RenewCertificate(_)
            | Self::ApproveEdge(_)
            | Self::RemoveGateway(_)
            | Self::ReplaceNode(_)
            | Self::RemoveServer(_) => false,
        }
    }

    /// Returns its public name and its command.
    fn command(&self) -> (&'static str, Option<String>) {
        let (name, command) = match self {
            Self::Manual => return ("manual", None),
            Self::Recover { command, .. } => return ("recover", command.clone()),
            Self::Inspect(command) => ("inspect", command.clone()),
            Self::RestartApp(app) => ("restart-app", format!("ekiden app restart {app}")),
            Self::RollBackApp(app) => ("roll-back-app", format!("ekiden rollback {app}")),
            Self::ReplaceInstance(id) => ("replace-instance", format!("ekiden task kill {id}")),
            Self::TakeSnapshot(app) => ("take-snapshot", format!("ekiden data snapshot {app}")),
            Self::CancelOperation(id) => ("cancel-operation", format!("ekiden operation cancel {id}")),
            Self::RollBackDeployment(id) => ("roll-back-deployment", format!("ekiden deployment rollback {id}")),
            Self::RenewCertificate(name) => ("renew-certificate", format!("ekiden cert renew {}", shell_quote(name))),
            Self::ApproveEdge(node) => ("approve-edge", format!("ekiden route approve-edge {node}")),
            Self::RemoveGateway(node) => ("remove-gateway", format!("ekiden route remove-gateway {node}")),
            Self::RemoveNode { node, .. } => ("remove-node", format!("ekiden node remove {node}")),
            Self::ReplaceNode(node) => ("replace-node", format!("ekiden node replace {node} USER@HOST")),
            Self::RemoveServer(id) => ("remove-server", format!("ekiden server remove {id}")),
        };
        (name, Some(command))
    }

    /// Removals have no request, because they are right only if the host is gone permanently.
    fn request(&self) -> Option<v3::FixRequest> {
        let (label, method, path, field) = match self {
            Self::RestartApp(app) => ("Restart", "POST", format!("/v2/apps{app}/restart"), None),
            Self::TakeSnapshot(app) => ("Take a snapshot", "POST", "/v3/data".to_owned(), Some(("app", app.as_str()))),
            Self::CancelOperation(id) => ("Cancel", "POST", format!("/v3/operations/{id}/cancel"), None),
            Self::RollBackDeployment(id) => ("Roll back", "POST", format!("/v3/deployments/{id}/rollback"), None),
            Self::RenewCertificate(name) => {
                ("Renew", "POST", "/v3/certificates/renew".to_owned(), Some(("host", name.as_str())))
            }
            Self::ApproveEdge(node) => ("Approve", "PUT", format!("/v3/gateways/{node}/approval"), None),
            Self::Manual
            | Self::Inspect(_)
            | Self::RollBackApp(_)
            | Self::ReplaceInstance(_)
            | Self::RemoveGateway(_)
            | Self::RemoveNode { .. }
            | Self::ReplaceNode(_)
            | Self::RemoveServer(_)
            | Self::Recover { .. } => return None,
        };
        let body = field.map(|(name, value)| [(name.to_owned(), value.to_owned())].into());
        Some(v3::FixRequest { label: label.to_owned(), method: method.to_owned(), path, body })
    }
}

impl Fix {
    /// The description must contain the action's command in backticks.
    pub fn new(action: Action, description: impl Into<String>) -> Self {
        Self { action, description: description.into() }
    }

    /// Describes an action as `lead`, followed by its command: "if it was uninstalled, run".
    pub fn run(lead: &str, action: Action) -> Self {
        let description = format!("{lead} `{}`", action.command().1.unwrap_or_default());
        Self { action, description }
    }

    pub fn manual(description: impl Into<String>) -> Self {
        Self::new(Action::Manual, description)
    }

    /// Refers to a command that changes nothing.
    pub fn inspect(command: impl Into<String>) -> Self {
        Self::run("see", Action::Inspect(command.into()))
    }

    /// Refers to a kind's runbook.
    pub fn runbook(kind: Kind) -> Self {
        Self::inspect(format!("ekiden cluster runbook {}", kind.declaration().page))
    }

    pub(crate) const fn can_lose_data(&self) -> bool {
        self.action.can_lose_data()
    }

    pub(crate) fn render(&self) -> v3::ProblemFix {
        let (name, command) = self.action.command();
        v3::ProblemFix {
            action: name.to_owned(),
            description: self.description.clone(),
            command,
            request: self.action.request(),
            can_lose_data: self.can_lose_data(),
        }
    }
}
