//! `ekiden man`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Args;
use clap_mangen::Man as Page;

/// Print the man page of a command, or write all man pages to a directory.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Man {
    /// The command, such as `app scale` [default: ekiden itself]
    #[arg(value_name = "COMMAND")]
    words: Vec<String>,
    /// Write all man pages to this directory, such as ~/.local/share/man/man1
    #[arg(long, value_name = "DIR", conflicts_with = "words")]
    dir: Option<String>,
}

const AFTER_HELP: &str = "To read a page: `ekiden man app scale | man -l -`.";

impl Man {
    pub(crate) fn run(&self, program: &clap::Command, session: &mut Session<'_>) -> Result<()> {
        if let Some(dir) = &self.dir {
            let path = session.path(dir);
            let written =
                std::fs::create_dir_all(&path).and_then(|()| clap_mangen::generate_to(program.clone(), &path));
            written.map_err(|err| Error::new(Kind::Unexpected, format!("cannot write to {dir}: {err}")))?;
            session.note(&format!("wrote man pages to {dir}"));
            return Ok(());
        }
        let mut program = program.clone();
        program.build();
        let mut command = &program;
        for word in &self.words {
            command = command.find_subcommand(word).ok_or_else(|| {
                Error::new(Kind::NotFound, format!("unknown command `{}`", self.words.join(" ")))
                    .hint("list all commands with `ekiden help --all`")
            })?;
        }
        let mut page = Vec::new();
        Page::new(command.clone()).render(&mut page)?;
        session.data(&String::from_utf8_lossy(&page))
    }
}
