//! Creates the initial admin token of a cluster whose API is exposed, and writes it to a file on the leader.

use crate::context::Api;
use crate::transport::user::new_token;
use cluster::{ClusterId, Command, PathId, Principal, Rejected, Role, TokenOptions};
use control::truncated_sha256;
use control::{Freshness, SubmitError};
use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

/// The token's owner.
const NAME: &str = "admin";
/// How often to check for leadership or an existing token.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Api {
    /// Creates the token once this server is the leader, unless one exists by then or none is required.
    pub async fn make_first_token(self) {
        let Some(file) = &self.config.first_token else { return };
        let mut output = String::new();
        loop {
            match self.try_first_token(file).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(why) if why == output => {}
                Err(why) => {
                    tracing::warn!(file = %file.display(), "cannot create the initial admin token yet: {why}");
                    output = why;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns whether a token exists.
    async fn try_first_token(&self, file: &Path) -> Result<bool, String> {
        let Ok(state) = self.control.view(Freshness::Local).await else { return Ok(false) };
        if state.has_tokens() {
            return Ok(true);
        }
        if !self.control.leadership().leading || state.cluster() == ClusterId::default() {
            return Ok(false);
        }
        drop(state);
        let token = read_or_create(file).map_err(|error| error.to_string())?;
        let (name, sum, role, scope) = (NAME.to_owned(), truncated_sha256(&token), Role::Admin, PathId::root());
        let options = TokenOptions { name, sum, role, scope, for_ms: None, replaces: false, is_oidc_session: false };
        match self.control.submit(Principal::Leader, Command::AddToken { options }).await {
            Ok(_) => {
                tracing::warn!(
                    file = %file.display(),
                    "this API requires a token: the `{NAME}` token is in the file, and `ekiden token create` creates \
                     more"
                );
                Ok(true)
            }
            Err(SubmitError::Rejected(Rejected::NameHasToken { .. })) => Ok(true),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Reads the token from `file`, or writes a new one if the file does not exist.
fn read_or_create(file: &Path) -> io::Result<String> {
    match fs::read_to_string(file) {
        Ok(text) if text.trim().is_empty() => Err(io::Error::new(ErrorKind::InvalidData, "the file is empty")),
        Ok(text) => Ok(text.trim().to_owned()),
        Err(err) if err.kind() == ErrorKind::NotFound => {
            let token = new_token()?;
            let mut new = OpenOptions::new().write(true).create_new(true).mode(0o600).open(file)?;
            new.write_all(format!("{token}\n").as_bytes())?;
            new.sync_all()?;
            Ok(token)
        }
        Err(err) => Err(err),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Config;
    use crate::shared::metrics::HttpMetrics;
    use crate::testing::FakeControlPlane;
    use std::os::unix::fs::PermissionsExt;
    use tokio_util::sync::CancellationToken;

    #[tokio::test]
    async fn writes_token_to_owner_only_file() {
        let dir = std::env::temp_dir().join(new_token().unwrap());
        fs::create_dir(&dir).unwrap();
        let file = dir.join("admin-token");
        let make = async |fake: &FakeControlPlane| {
            let config = Config { first_token: Some(file.clone()), ..Config::default() };
            let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
            Api::new(fake.clone(), config, metrics, CancellationToken::new()).make_first_token().await;
            fake.state()
        };
        let fake = FakeControlPlane::new();
        let state = make(&fake).await;
        let token = fs::read_to_string(&file).unwrap();
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(
            state.token(truncated_sha256(token.trim())).map(|it| (&*it.name, it.role)),
            Some(("admin", Role::Admin))
        );
        // No second token is created.
        assert_eq!(make(&fake).await.tokens().count(), 1);

        // A token that the operator wrote to the file is used.
        fs::write(&file, "chosen\n").unwrap();
        assert!(make(&FakeControlPlane::new()).await.token(truncated_sha256("chosen")).is_some());
        fs::write(&file, "\n").unwrap();
        assert!(read_or_create(&file).is_err());
        fs::remove_dir_all(&dir).unwrap();
    }
}
