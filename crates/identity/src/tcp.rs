//! TCP tuning for lossy networks, where exponential backoff soon exceeds the heartbeat timeout.

use futures::future::select_all;
use rustix::net::sockopt;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::time::Duration;
use tokio::net::TcpStream;

/// Delay between parallel connection attempts: the minimum that RFC 8305, section 5, recommends.
const STAGGER: Duration = Duration::from_millis(100);

/// Enough attempts to cover most of the second before TCP's first retransmission.
const ATTEMPTS_MAX: u32 = 8;

/// Connects to the first address that accepts, and applies [`set_low_latency`].
///
/// # Errors
/// Fails if no address accepts. Only the system's timeout applies, so callers should set their own.
pub async fn connect_staggered(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let attempt = |n| async move {
        if n > 0 {
            tokio::time::sleep(STAGGER * n).await;
        }
        TcpStream::connect(addresses).await
    };
    let stream = select_all((0..ATTEMPTS_MAX).map(|n| Box::pin(attempt(n)))).await.0?;
    set_low_latency(&stream)?;
    Ok(stream)
}

/// Disables Nagle's algorithm and enables linear retransmission timeouts, so that small messages arrive quickly.
///
/// # Errors
/// Fails if the socket is not TCP.
pub fn set_low_latency(stream: &impl AsFd) -> io::Result<()> {
    sockopt::set_tcp_nodelay(stream, true)?;
    Ok(sockopt::set_tcp_thin_linear_timeouts(stream, true)?)
}
