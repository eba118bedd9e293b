//! `ekiden auth login`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use std::time::{Duration, Instant};
use wire::v3;

/// Log in with OIDC single sign-on. Prints a URL and a code to enter in any browser, then waits for you to do so. The
/// session lasts until it expires or you run `ekiden auth logout`.
#[derive(Clone, Debug, Args)]
pub struct Login {}

impl Login {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        // Fail before the browser step if the token cannot be stored.
        let keeper = session.token_store()?;
        session.use_no_token();
        let (begun, _) = session.request::<v3::DeviceLogin>(Request::post("/v3/login/device", "{}")).await?;
        let (url, code) = (text::line(&begun.url), text::line(&begun.user_code));
        let direct =
            begun.url_with_code.as_deref().map(|it| format!("or open {}\n", text::line(it))).unwrap_or_default();
        // Print the instructions even with `--quiet`.
        session.draw(&format!("Open {url} and enter the code {code}\n{direct}"));
        let token = wait(session, &begun).await?;
        let secret =
            token.token.as_deref().ok_or_else(|| Error::new(Kind::Unexpected, "the server did not return a token"))?;
        let before = keeper.save(secret)?;
        let until = token.until.map(|it| format!(", until {it}")).unwrap_or_default();
        session.note(&format!("Logged in as {} with role {} on {}{until}", token.name, token.role, token.scope));
        if let Some(before) = before {
            session.note(&format!("The context now uses the login token instead of {}", before.display()));
        }
        session.warn_if_token_overridden();
        Ok(())
    }
}

/// Polls until the user has entered the code.
async fn wait(session: &Session<'_>, begun: &v3::DeviceLogin) -> Result<v3::Token> {
    let began = Instant::now();
    let mut interval = begun.interval_seconds;
    while began.elapsed() < Duration::from_secs(begun.expires_in_seconds) {
        tokio::time::sleep(Duration::from_secs(interval)).await;
        let requested =
            v3::DeviceRequest { device_code: begun.device_code.clone(), interval_seconds: Some(interval.max(1)) };
        let requested = serde_json::to_string(&requested).unwrap_or_default();
        match session.request::<v3::DevicePollResponse>(Request::post("/v3/login/device/look", requested)).await {
            Ok((v3::DevicePollResponse { token: Some(token), .. }, _)) => return Ok(token),
            Ok((response, _)) => interval = response.interval_seconds.unwrap_or(interval),
            // Retry during a leader election or a provider outage.
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => {}
            Err(err) => return Err(err),
        }
    }
    Err(Error::new(Kind::Denied, "the code expired before it was entered").hint("run `ekiden auth login` again"))
}
