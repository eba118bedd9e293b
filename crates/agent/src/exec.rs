//! Between a user and a command inside of a container: the connection on one side, the engine on the other.

use crate::docker::Docker;
use identity::Stream;
use link::{Error, Link};
use model::protocol::{ExecQuery, FromExec, ToExec};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{interval, timeout};

/// So often the member hears that the command goes on.
const ALIVE_EVERY: Duration = Duration::from_secs(5);

/// How long the server may take to read the rest of the output and disconnect.
const LINGER: Duration = Duration::from_hours(1);

/// So much may wait in either direction; who speaks waits then.
const WAITING_MAX: usize = 16;

/// Runs what is asked for, and passes on what both sides say. When the member hangs up, the command is ended.
pub(crate) async fn serve(docker: &Docker, query: ExecQuery, link: Link<Stream>) -> Result<(), Error> {
    let (mut to_member, mut from_member) = link.split();
    if !docker.allows_exec() {
        let reason = "its operator does not allow it: `exec = true` in agent.toml does".to_owned();
        return to_member.send(&FromExec::Failed { reason }).await;
    }
    tracing::info!(instance = %query.instance, command = ?query.command, "a user runs a command inside of a container");
    let (say, said) = mpsc::channel::<ToExec>(WAITING_MAX);
    let (tell, mut told) = mpsc::channel::<FromExec>(WAITING_MAX);
    let docker = docker.clone();
    // By itself: it tidies up also after a member that is gone.
    tokio::spawn(async move {
        let end = match docker.exec(&query, said, &tell).await {
            Ok(Some(code)) => FromExec::Ended { code },
            Ok(None) => FromExec::Failed { reason: "the engine does not say how it ended".to_owned() },
            Err(error) => FromExec::Failed { reason: error.to_string() },
        };
        let _ = tell.send(end).await;
    });
    let hear = async {
        while let Ok(word) = from_member.receive().await {
            // What has ended hears nothing; the member learns of it, and hangs up.
            let _ = say.send(word).await;
        }
    };
    let speak = async {
        let mut alive = interval(ALIVE_EVERY);
        alive.tick().await;
        loop {
            let word = tokio::select! {
                word = told.recv() => match word {
                    Some(word) => word,
                    None => return Ok::<(), Error>(()),
                },
                _ = alive.tick() => FromExec::Alive,
            };
            to_member.send(&word).await?;
        }
    };
    tokio::pin!(hear);
    tokio::select! {
        ended = speak => ended?,
        () = &mut hear => return Ok(()),
    }
    // Closing a connection that still receives input would discard the output in transit.
    let _ = timeout(LINGER, hear).await;
    Ok(())
}
