//! `ekiden completions`.

use crate::client::session::Session;
use crate::complete::VARIABLE;
use crate::error::{Error, Kind, Result};
use clap::Args;
use clap_complete::Shell;
use clap_complete::env::Shells;

/// Print a shell script that completes commands, options and the names of apps, nodes and other objects.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Completions {
    /// The shell to generate the script for
    shell: Shell,
}

const AFTER_HELP: &str = "\
bash: `echo 'source <(ekiden completions bash)' >> ~/.bashrc`
zsh:  `echo 'source <(ekiden completions zsh)' >> ~/.zshrc`
fish: `ekiden completions fish > ~/.config/fish/completions/ekiden.fish`

Names come from the cluster that the command line selects, and are skipped if it does not respond quickly.";

impl Completions {
    pub(crate) fn run(&self, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
        let (shell, name) = (self.shell.to_string(), program.get_name());
        let failed = |why: String| Error::new(Kind::Unexpected, format!("cannot generate a script for {shell}: {why}"));
        let shells = Shells::builtins();
        let completer = shells.completer(&shell).ok_or_else(|| failed("unsupported shell".to_owned()))?;
        let mut script = Vec::new();
        completer.write_registration(VARIABLE, name, name, name, &mut script).map_err(|err| failed(err.to_string()))?;
        session.data(&String::from_utf8_lossy(&script))
    }
}
