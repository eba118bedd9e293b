//! Reads event streams. A followed stream reconnects and resumes after the last event.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::sse::{Event, SseParser};
use crate::error::{Error, Kind, Result};
use http_body_util::BodyExt;

/// The state of an event stream.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    /// Keep reading until Ctrl-C instead of stopping at the end.
    pub(crate) follow: bool,
    /// The ID of the event to resume after. Updated as events arrive.
    pub(crate) after: Option<String>,
    /// Whether the stream has ever connected.
    opened: bool,
}

impl Stream {
    pub(crate) fn new(follow: bool, after: Option<String>) -> Self {
        Self { follow, after, opened: false }
    }

    /// Calls `on_event` for each event.
    pub(crate) async fn read(
        &mut self,
        session: &mut Session<'_>,
        request: &Request,
        mut on_event: impl FnMut(&mut Session<'_>, &Event) -> Result<()>,
    ) -> Result<()> {
        loop {
            match self.read_once(session, request, &mut on_event).await {
                Err(err) if !self.should_reconnect(&err) => return Err(err),
                Ok(()) if !self.follow => return Ok(()),
                outcome => {
                    let why = outcome.err().map_or_else(|| "the stream ended".to_owned(), |err| err.message.into());
                    session.note(&format!("{why}; reconnecting"));
                    tokio::time::sleep(session.intervals().poll * 10).await;
                }
            }
        }
    }

    /// Only a followed stream that has connected before is retried.
    fn should_reconnect(&self, err: &Error) -> bool {
        self.follow && self.opened && matches!(err.kind, Kind::Unreachable | Kind::Temporary)
    }

    async fn read_once(
        &mut self,
        session: &mut Session<'_>,
        request: &Request,
        on_event: &mut impl FnMut(&mut Session<'_>, &Event) -> Result<()>,
    ) -> Result<()> {
        let mut body = session.stream(request, self.after.as_deref()).await?;
        self.opened = true;
        let mut reader = SseParser::default();
        while let Some(frame) = body.frame().await {
            let frame =
                frame.map_err(|err| Error::new(Kind::Unreachable, format!("the stream was interrupted: {err}")))?;
            for event in frame.data_ref().map(|it| reader.feed(it)).unwrap_or_default() {
                if event.id.is_some() {
                    self.after.clone_from(&event.id);
                }
                on_event(session, &event)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reconnects_only_followed_streams_that_connected() {
        for (follow, opened, kind, expect) in [
            (true, true, Kind::Unreachable, true),
            (true, true, Kind::Temporary, true),
            (true, true, Kind::Invalid, false),
            (true, false, Kind::Unreachable, false),
            (false, true, Kind::Unreachable, false),
        ] {
            let stream = Stream { opened, ..Stream::new(follow, None) };
            assert_eq!(stream.should_reconnect(&Error::new(kind, "x")), expect, "{follow} {opened} {kind:?}");
        }
    }
}
