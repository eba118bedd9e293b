//! `ekiden config set`.

use super::update::UpdateOptions;
use super::variables::{Wanted, is_variable_name};
use crate::client::session::Session;
use crate::commands::apps::secret;
use crate::error::{Error, Kind, Result};
use appfile::compose::is_confidential;
use clap::Args;

/// Set variables and secrets, in the app file and on the running apps.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Set {
    /// The variables; a name alone takes its value from stdin
    #[arg(value_name = "NAME[=VALUE]", required = true)]
    assignments: Vec<String>,
    /// Store the values as secrets, which nobody can read back
    #[arg(short, long)]
    secret: bool,
    /// Store a new random value of 32 characters as a secret, for each name
    #[arg(long)]
    generate: bool,
    /// Write the values to the app file, even if they look confidential
    #[arg(long, conflicts_with_all = ["secret", "generate"])]
    plain: bool,
    #[command(flatten)]
    update: UpdateOptions,
}

const AFTER_HELP: &str = "\
The change is written to the app file, so that later deploys keep it, and works before the first deploy. Running apps \
get it in one deployment, without a build. A secret is stored in the cluster, and the file only refers to it. A value \
is also a secret if it looks confidential, or replaces one.

  ekiden config set LOG_LEVEL=debug WORKERS=4
  ekiden config set --secret STRIPE_KEY < key    keeps the value out of the shell's history
  ekiden config set --generate SECRET_KEY
  ekiden config set --app worker QUEUE=mail";

impl Set {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let assignments = self.parse()?;
        let selection = self.update.selection.select(session, true)?;
        let mut wanted: Vec<(String, Wanted)> = Vec::new();
        for (name, value) in assignments {
            wanted.retain(|it| it.0 != name);
            wanted.push((name.to_owned(), self.wanted(session, name, value)?));
        }
        self.update.apply(session, &selection, wanted, !self.plain).await
    }

    /// Splits the arguments. Errors do not quote them, because a stray word may be part of a secret.
    fn parse(&self) -> Result<Vec<(&str, Option<&str>)>> {
        let split = self.assignments.iter().map(|it| it.split_once('=').map_or((&**it, None), |it| (it.0, Some(it.1))));
        let split: Vec<(&str, Option<&str>)> = split.collect();
        let n_names = split.iter().filter(|it| it.1.is_none()).count();
        let problem = if let Some(index) = split.iter().position(|it| !is_variable_name(it.0)) {
            format!("argument {} does not start with the name of a variable", index + 1)
        } else if self.generate && n_names < split.len() {
            return Err(Error::new(Kind::Usage, "`--generate` takes only names").hint("set other values separately"));
        } else if !self.generate && n_names > 0 && split.len() > 1 {
            "an argument has no value".to_owned()
        } else {
            return Ok(split);
        };
        Err(Error::new(Kind::Usage, problem)
            .hint("write NAME=VALUE, with quotes around a value that has spaces, or one NAME with its value on stdin"))
    }

    fn wanted(&self, session: &mut Session<'_>, name: &str, typed: Option<&str>) -> Result<Wanted> {
        let value = match typed {
            Some(value) => value.to_owned(),
            None if self.generate => return Ok(Wanted::Generated),
            None => read_value(session, name)?,
        };
        let is_secret = self.secret || (!self.plain && is_confidential(name, &value));
        Ok(if is_secret { Wanted::Secret(value) } else { Wanted::Plain(value) })
    }
}

fn read_value(session: &mut Session<'_>, name: &str) -> Result<String> {
    let hint = format!("write {name}=VALUE, or pipe the value to stdin");
    if session.is_interactive() {
        let typed = session.prompt_password(&format!("Value of {name}: ")).filter(|it| !it.is_empty());
        return typed.ok_or_else(|| Error::new(Kind::Interrupted, "no value; nothing was changed").hint(hint));
    }
    let text = String::from_utf8(secret::read_stdin(session, &hint)?).ok().filter(|it| !it.contains('\0'));
    text.ok_or_else(|| {
        Error::new(Kind::Invalid, format!("the value of {name} is not UTF-8 text"))
            .hint("mount binary data as a file; `ekiden secret set --help` shows how")
    })
}
