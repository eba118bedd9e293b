//! `ekiden open`.

use super::status;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::text;
use clap::Args;

/// Open the page of an app, a group, a deployment or a node in the browser; and print its address.
#[derive(Clone, Debug, Args)]
pub struct Open {
    /// An app or a group such as /demo/web, or a deployment's id; without one, the page of all apps
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// The page of this node
    #[arg(long, value_name = "NODE", conflicts_with = "id", value_parser = text::id)]
    node: Option<String>,
    /// Only print the address
    #[arg(long)]
    print: bool,
}

impl Open {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let page = match (&self.id, &self.node) {
            (_, Some(node)) => format!("node/{}", text::percent(node)),
            (Some(id), _) if is_deployment(id) => format!("deployment/{id}"),
            (Some(id), _) => page_of(session, &text::app_id(id)).await,
            (None, None) => "apps".to_owned(),
        };
        let address = format!("{}/ui/{page}", session.server()?);
        session.data(&format!("{address}\n"))?;
        if !self.print && !session.browse(&address) {
            session.note("there is no browser here that could be told");
        }
        Ok(())
    }
}

/// The page of an app. What is none is taken for a group, whose page is that of all apps with a filter.
async fn page_of(session: &Session<'_>, id: &str) -> String {
    let is_app = id != "/" && !matches!(status::summary(session, id).await, Err(err) if err.kind == Kind::NotFound);
    let path = text::percent(id);
    if is_app { format!("app{path}") } else { format!("apps?filter=group:{path}") }
}

/// Deployments are called by UUIDs.
fn is_deployment(id: &str) -> bool {
    let lengths: Vec<usize> = id.split('-').map(str::len).collect();
    lengths == [8, 4, 4, 4, 12] && id.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_is_known_by_its_form() {
        assert!(is_deployment("12345678-9abc-8000-8000-000010000000"));
        for other in
            ["/demo/web", "web", "12345678-9abc-8000-8000-00001000000x", "/12345678-9abc-8000-8000-000010000000"]
        {
            assert!(!is_deployment(other), "{other}");
        }
    }
}
