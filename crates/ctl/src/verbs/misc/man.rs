//! `ekiden man`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Args;
use clap_mangen::Man as Page;

/// Print the manual page of a verb, or write all of them into a directory.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Man {
    /// The verb, such as `app scale`; without one, the program
    #[arg(value_name = "VERB")]
    words: Vec<String>,
    /// Write a page for every verb here, such as ~/.local/share/man/man1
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
            session.note(&format!("the pages are in {dir}"));
            return Ok(());
        }
        let mut program = program.clone();
        program.build();
        let mut command = &program;
        for word in &self.words {
            command = command.find_subcommand(word).ok_or_else(|| {
                Error::new(Kind::NotFound, format!("there is no verb `{}`", self.words.join(" ")))
                    .hint("`ekiden --help` lists all")
            })?;
        }
        let mut page = Vec::new();
        Page::new(command.clone()).render(&mut page)?;
        session.data(&String::from_utf8_lossy(&page))
    }
}
