//! `ekiden open`.

use super::status;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::text;
use clap::Args;

/// Open an app, group, deployment or node in the web UI, and print its URL.
#[derive(Clone, Debug, Args)]
pub struct Open {
    /// An app or group such as /demo/web, or a deployment ID [default: the list of apps]
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// Open this node's page
    #[arg(long, value_name = "NODE", conflicts_with = "id", value_parser = text::id)]
    node: Option<String>,
    /// Only print the URL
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
        let address = match public_url(session).await {
            Some(url) => format!("{url}/ui/{page}"),
            None => format!("{}/ui/{page}", session.server()?),
        };
        session.data(&format!("{address}\n"))?;
        if !self.print && !session.browse(&address) {
            session.note("cannot open a browser on this host");
        }
        Ok(())
    }
}

/// Returns the URL under the cluster's domain, if it has a certificate.
async fn public_url(session: &Session<'_>) -> Option<String> {
    let (caller, _) = session.request::<wire::v3::Session>(Request::get("/v3/session")).await.ok()?;
    caller.public_url.filter(|url| url.starts_with("https://"))
}

/// Returns an app's page. Any other ID is treated as a group, which opens the filtered app list.
async fn page_of(session: &Session<'_>, id: &str) -> String {
    let is_app = id != "/" && !matches!(status::summary(session, id).await, Err(err) if err.kind == Kind::NotFound);
    let path = text::percent(id);
    if is_app { format!("app{path}") } else { format!("apps?filter=group:{path}") }
}

/// Deployment IDs are UUIDs.
fn is_deployment(id: &str) -> bool {
    let lengths: Vec<usize> = id.split('-').map(str::len).collect();
    lengths == [8, 4, 4, 4, 12] && id.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_deployment_ids() {
        assert!(is_deployment("12345678-9abc-8000-8000-000010000000"));
        for other in
            ["/demo/web", "web", "12345678-9abc-8000-8000-00001000000x", "/12345678-9abc-8000-8000-000010000000"]
        {
            assert!(!is_deployment(other), "{other}");
        }
    }
}
