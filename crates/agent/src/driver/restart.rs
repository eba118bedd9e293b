//! Tells the leader that the agent stops while its containers keep running, so that the node is not marked lost.

use super::Event;
use agent_core::Input;
use model::NodeCondition;
use model::protocol::FromAgent;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::{Instant, timeout, timeout_at};

/// How long the exit waits for a leader. An upgrade may have just restarted the one on this host.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// The announcement counts as delivered if its connection lasts this much longer.
const DELIVERY_TIME: Duration = Duration::from_millis(200);

const SYSTEMD_TIMEOUT: Duration = Duration::from_secs(1);

/// Announces a restart, unless the host is shutting down and takes the containers with it.
pub(super) async fn announce(outbox: Option<UnboundedSender<FromAgent>>, events: &mut UnboundedReceiver<Event>) {
    if is_host_stopping().await {
        tracing::info!("the host is shutting down, so the leader will not wait for this agent");
    } else if timeout(LEADER_TIMEOUT, deliver(outbox, events)).await.is_err() {
        tracing::warn!("cannot announce the restart to a leader; the node may be marked lost");
    }
}

/// Sends the announcement over each new connection, until one outlasts it.
async fn deliver(outbox: Option<UnboundedSender<FromAgent>>, events: &mut UnboundedReceiver<Event>) {
    let send = |outbox: UnboundedSender<FromAgent>| {
        let reason = Some(NodeCondition::RESTARTING.to_owned());
        outbox.send(FromAgent::Degraded { reason, consul_error: None }).ok()?;
        // Dropping the outbox would close the connection.
        Some((Instant::now() + DELIVERY_TIME, outbox))
    };
    let mut sent = outbox.and_then(send);
    loop {
        let event = match &sent {
            Some((delivered_at, _)) => timeout_at(*delivered_at, events.recv()).await.unwrap_or_default(),
            None => events.recv().await,
        };
        match event {
            Some(Event::Connected { outbox, .. }) => sent = send(outbox),
            Some(Event::Input(Input::Disconnected)) => sent = None,
            Some(_) => {}
            None => return,
        }
    }
}

async fn is_host_stopping() -> bool {
    if !Path::new("/run/systemd/system").exists() {
        return false;
    }
    let output = Command::new("systemctl").arg("is-system-running").kill_on_drop(true).output();
    matches!(timeout(SYSTEMD_TIMEOUT, output).await, Ok(Ok(output)) if output.stdout.trim_ascii() == b"stopping")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::mpsc::unbounded_channel;

    #[tokio::test]
    async fn announces_again_to_the_next_leader() {
        let ((first, mut at_first), (second, mut at_second)) = (unbounded_channel(), unbounded_channel());
        let (events, mut inbox) = unbounded_channel();
        assert!(events.send(Event::Input(Input::Disconnected)).is_ok());
        assert!(events.send(Event::Connected { cluster: model::ClusterId(1), outbox: second }).is_ok());
        deliver(Some(first), &mut inbox).await;
        let expected = FromAgent::Degraded { reason: Some(NodeCondition::RESTARTING.to_owned()), consul_error: None };
        assert_eq!([at_first.try_recv(), at_second.try_recv()], [Ok(expected.clone()), Ok(expected)]);
    }
}
