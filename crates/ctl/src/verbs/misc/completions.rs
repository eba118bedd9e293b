//! `ekiden completions`.

use crate::client::session::Session;
use crate::complete::VARIABLE;
use crate::error::{Error, Kind, Result};
use clap::Args;
use clap_complete::Shell;
use clap_complete::env::Shells;

/// Print a script that completes verbs, options, and the names of apps, nodes and all else that there is.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Completions {
    /// The shell
    shell: Shell,
}

const AFTER_HELP: &str = "\
bash: `echo 'source <(ekiden completions bash)' >> ~/.bashrc`
zsh:  `echo 'source <(ekiden completions zsh)' >> ~/.zshrc`
fish: `ekiden completions fish > ~/.config/fish/completions/ekiden.fish`

Names are asked of the cluster that the line is about; one that does not answer at once has none.";

impl Completions {
    pub(crate) fn run(&self, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
        let (shell, name) = (self.shell.to_string(), program.get_name());
        let failed = |why: String| Error::new(Kind::Unexpected, format!("cannot write a script for {shell}: {why}"));
        let shells = Shells::builtins();
        let completer = shells.completer(&shell).ok_or_else(|| failed("nobody knows it".to_owned()))?;
        let mut script = Vec::new();
        completer.write_registration(VARIABLE, name, name, name, &mut script).map_err(|err| failed(err.to_string()))?;
        session.data(&String::from_utf8_lossy(&script))
    }
}
