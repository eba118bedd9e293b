//! `ekiden login`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use std::time::{Duration, Instant};
use wire::v3;

/// Log in by your company's identity provider: it prints an address and a code, and waits until you have typed that there,
/// in any browser. You are known to this cluster until the login is over, or `ekiden logout` ends it.
#[derive(Clone, Debug, Args)]
pub struct Login {}

impl Login {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        // Nobody types a code for a token that cannot be kept.
        let keeper = session.keeper()?;
        session.be_a_stranger();
        let (begun, _) = session.ask::<v3::DeviceLogin>(Request::post("/v3/login/device", "{}")).await?;
        let (url, code) = (text::line(&begun.url), text::line(&begun.user_code));
        let direct =
            begun.url_with_code.as_deref().map(|it| format!("or open {}\n", text::line(it))).unwrap_or_default();
        // Also who wants to hear nothing wants to log in.
        session.draw(&format!("Open {url} and type {code}\n{direct}"));
        let token = wait(session, &begun).await?;
        let secret =
            token.token.as_deref().ok_or_else(|| Error::new(Kind::Unexpected, "the server has told no token"))?;
        let before = keeper.keep(secret)?;
        let until = token.until.map(|it| format!(", until {it}")).unwrap_or_default();
        session.note(&format!("You are {}, {} of {}{until}", token.name, token.role, token.scope));
        if let Some(before) = before {
            session.note(&format!("The context has your login's token now, and had {} before", before.display()));
        }
        session.warn_of_token();
        Ok(())
    }
}

/// Asks again and again whether the person has typed the code.
async fn wait(session: &Session<'_>, begun: &v3::DeviceLogin) -> Result<v3::Token> {
    let began = Instant::now();
    let mut interval = begun.interval_seconds;
    while began.elapsed() < Duration::from_secs(begun.lasts_seconds) {
        tokio::time::sleep(Duration::from_secs(interval)).await;
        let wish =
            v3::DeviceRequest { device_code: begun.device_code.clone(), interval_seconds: Some(interval.max(1)) };
        let wish = serde_json::to_string(&wish).unwrap_or_default();
        match session.ask::<v3::DeviceAnswer>(Request::post("/v3/login/device/look", wish)).await {
            Ok((v3::DeviceAnswer { token: Some(token), .. }, _)) => return Ok(token),
            Ok((answer, _)) => interval = answer.interval_seconds.unwrap_or(interval),
            // Another member leads soon, or the provider is back.
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => {}
            Err(err) => return Err(err),
        }
    }
    Err(Error::new(Kind::Denied, "nobody has typed the code in time").hint("`ekiden login` makes another one"))
}
