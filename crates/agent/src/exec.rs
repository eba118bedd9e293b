//! Relays an exec session between a server connection and Docker.

use crate::docker::Docker;
use identity::Stream;
use link::{Error, Link};
use model::protocol::{ExecQuery, FromExec, ToExec};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{interval, timeout};

/// The keepalive interval.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// How long the server may take to read the rest of the output and disconnect.
const LINGER: Duration = Duration::from_hours(1);

/// Messages buffered in each direction before the sender blocks.
const CHANNEL_CAPACITY: usize = 16;

/// Tells the server that exec is disabled.
pub(crate) async fn refuse(mut link: Link<Stream>) -> Result<(), Error> {
    link.send(&FromExec::Failed { reason: "exec is disabled on this node".to_owned() }).await
}

/// Runs the command and relays its input and output. Kills the command if the server disconnects.
pub(crate) async fn serve(docker: &Docker, query: ExecQuery, link: Link<Stream>) -> Result<(), Error> {
    tracing::info!(instance = %query.instance, command = ?query.command, "running a user command in a container");
    let docker = docker.clone();
    let run = |input, output| async move {
        let code = docker.exec(&query, input, &output).await?;
        code.ok_or_else(|| crate::docker::Error::Unavailable("Docker did not report an exit code".to_owned()))
    };
    relay(link, run).await
}

/// Relays the messages of a session, and then its exit code or error. Its channels close if the server disconnects.
pub(crate) async fn relay<F, E>(
    link: Link<Stream>,
    session: impl FnOnce(mpsc::Receiver<ToExec>, mpsc::Sender<FromExec>) -> F,
) -> Result<(), Error>
where
    F: Future<Output = Result<i64, E>> + Send + 'static,
    E: std::error::Error + Send + 'static,
{
    let (mut to_member, mut from_member) = link.split();
    let (say, output) = mpsc::channel::<ToExec>(CHANNEL_CAPACITY);
    let (tell, mut reported) = mpsc::channel::<FromExec>(CHANNEL_CAPACITY);
    let session = session(output, tell.clone());
    // A separate task, so that it cleans up even if the server disconnects.
    tokio::spawn(async move {
        let end = session
            .await
            .map_or_else(|error| FromExec::Failed { reason: error.to_string() }, |code| FromExec::Ended { code });
        let _ = tell.send(end).await;
    });
    let hear = async {
        while let Ok(word) = from_member.receive().await {
            // Drop input after the command exits; the server disconnects once it sees the exit.
            let _ = say.send(word).await;
        }
    };
    let speak = async {
        let mut alive = interval(KEEPALIVE_INTERVAL);
        alive.tick().await;
        loop {
            let word = tokio::select! {
                word = reported.recv() => match word {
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
