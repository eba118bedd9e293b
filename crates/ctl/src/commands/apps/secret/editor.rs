//! Runs the user's editor on a file that exists only in memory.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::process::Command;

/// Text that is being edited. It has its own directory, which also receives the editor's swap and backup files, and
/// is deleted on drop.
pub(super) struct Draft {
    dir: TempDir,
}

impl Draft {
    pub(super) fn new(session: &Session<'_>, text: &str) -> Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("ekiden-secrets-").permissions(Permissions::from_mode(0o700));
        let candidates = session.var("XDG_RUNTIME_DIR").into_iter().chain(["/dev/shm".to_owned()]);
        let dir = candidates.filter(|it| is_in_memory(Path::new(it))).find_map(|it| builder.tempdir_in(it).ok());
        let dir = dir.ok_or_else(|| {
            Error::new(Kind::Unexpected, "cannot open an editor: there is no in-memory directory for the plaintext")
                .hint("set XDG_RUNTIME_DIR to a tmpfs, or use `ekiden secret edit --set PATH < FILE`")
        })?;
        let draft = Self { dir };
        file::write(&draft.path(), text)?;
        Ok(draft)
    }

    /// Runs the editor and returns the saved text.
    pub(super) async fn edit(&self, session: &Session<'_>) -> Result<String> {
        let editor = match session.var("VISUAL").or_else(|| session.var("EDITOR")) {
            Some(editor) => editor,
            None if session.is_interactive() => "vi".to_owned(),
            None => {
                let err = Error::new(Kind::Usage, "cannot open an editor without a terminal");
                return Err(err.hint("set one value with `ekiden secret edit --set PATH < FILE`"));
            }
        };
        // Like Git, let the shell split the variable, which may have arguments: `code --wait`.
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(self.path());
        let status = command.env_remove("EKIDEN_AGE_KEY").kill_on_drop(true).status().await;
        let failure = match status {
            Ok(status) if status.success() => return file::read_file(session, &self.path().display().to_string()),
            Ok(status) => status.to_string(),
            Err(err) => err.to_string(),
        };
        Err(Error::new(Kind::Unexpected, format!("the editor `{editor}` failed ({failure}); nothing was changed")))
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join("secrets.yaml")
    }
}

fn is_in_memory(dir: &Path) -> bool {
    const TMPFS_MAGIC: i128 = 0x0102_1994;
    rustix::fs::statfs(dir).is_ok_and(|it| i128::from(it.f_type) == TMPFS_MAGIC)
}
