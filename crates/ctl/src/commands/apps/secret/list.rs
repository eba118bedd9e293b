//! `ekiden secret list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use wire::v3;

/// List secrets with their last update and the apps that use them. Values are never shown.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::SecretList>(Request::get("/v3/secrets")).await?;
        let rows = (&["SECRET", "AGE", "BY", "APPS"][..], row);
        let nothing = "No secrets. Create one with `ekiden secret set PATH`.";
        session.list((&list.secrets, &value["secrets"]), |_| true, rows, nothing)
    }
}

fn row(session: &Session<'_>, secret: &v3::Secret) -> Vec<Cell> {
    let apps = |outdated: &str| {
        text::list(secret.users.iter().map(|it| match &it.outdated {
            Some(_) => format!("{} ({outdated})", it.app),
            None => it.app.clone(),
        }))
    };
    let apps = Cell::from(apps("outdated value")).in_csv(apps("an earlier value"));
    vec![(&secret.path).into(), Cell::right(session.age(&secret.version)), (&secret.by).into(), apps]
}
