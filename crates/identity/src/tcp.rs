//! TCP where packets are lost. By itself it waits for longer and longer, and soon for longer than a node may be silent.

use futures::future::select_all;
use rustix::net::sockopt;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::time::Duration;
use tokio::net::TcpStream;

/// After so long without an answer another attempt is made beside the first: the least that RFC 8305, section 5, advises.
const STAGGER: Duration = Duration::from_millis(100);

/// They fill most of the second that TCP waits before it asks again by itself.
const ATTEMPTS_MAX: u32 = 8;

/// Connects to the first of the addresses that takes it, and [`hasten`]s the connection.
///
/// # Errors
/// None takes it. Who does not answer is waited for as long as the system does: the caller sets a limit.
pub async fn reach(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let attempt = |n| async move {
        if n > 0 {
            tokio::time::sleep(STAGGER * n).await;
        }
        TcpStream::connect(addresses).await
    };
    let stream = select_all((0..ATTEMPTS_MAX).map(|n| Box::pin(attempt(n)))).await.0?;
    hasten(&stream)?;
    Ok(stream)
}

/// Has little things arrive soon: what is written leaves at once, and what was lost on its way is sent again at a steady
/// pace.
///
/// # Errors
/// It is no TCP connection.
pub fn hasten(stream: &impl AsFd) -> io::Result<()> {
    sockopt::set_tcp_nodelay(stream, true)?;
    Ok(sockopt::set_tcp_thin_linear_timeouts(stream, true)?)
}
