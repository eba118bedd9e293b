//! `ekiden pod kill`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use serde_json::json;
use wire::v2::PodInstance;

/// Kill a pod's instances so that they are replaced.
#[derive(Clone, Debug, Args)]
pub struct Kill {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
    /// Instance IDs or ID suffixes, as shown by `ekiden pod show` [default: all]
    #[arg(value_name = "INSTANCE", value_parser = text::id)]
    instances: Vec<String>,
    /// Also destroy the instances' persistent volumes
    #[arg(long)]
    wipe: bool,
}

impl Kill {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        if self.instances.is_empty() {
            session.confirm(&format!("Kill all instances of {id}?"))?;
        }
        let (pod, _) = super::fetch(session, &self.id).await?;
        let all: Vec<&str> = pod.instances.iter().map(|it| it.id.as_str()).collect();
        let chosen = if self.instances.is_empty() {
            all
        } else {
            self.instances.iter().map(|typed| find(&all, typed, &id)).collect::<Result<_>>()?
        };
        let request = Request::delete_listed(format!("{}::instances", super::path(&id)), json!(chosen).to_string());
        let (killed, value) = session.request::<Vec<PodInstance>>(request.with_flag("wipe", self.wipe)).await?;
        if session.is_json() {
            return session.json(&value);
        }
        for it in &killed {
            session.data(&format!("{}\n", text::line(&it.instance_id)))?;
        }
        session.note(&format!("killed {}", text::count(killed.len(), "instance")));
        Ok(())
    }
}

/// Finds the single instance whose ID ends with `typed`.
fn find<'a>(all: &[&'a str], typed: &str, pod: &str) -> Result<&'a str> {
    let found: Vec<&str> = all.iter().filter(|it| it.ends_with(typed)).copied().collect();
    match found[..] {
        [one] => Ok(one),
        [] => {
            let err = Error::new(Kind::NotFound, format!("{pod} has no instance `{typed}`"));
            Err(err.hint(format!("list its instances with `ekiden pod show {pod}`")))
        }
        _ => Err(Error::new(Kind::Usage, format!("`{typed}` is ambiguous: it matches {} instances", found.len()))),
    }
}
