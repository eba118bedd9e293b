//! Carries one TCP connection to a port of a container, published or not.

use super::CHUNK_BYTES;
use super::channels::disconnected;
use super::error::Error;
use crate::docker::Docker;
use crate::probe::socket_inside;
use agent_core::Container;
use model::protocol::{FromExec, ToExec};
use model::{InstanceId, Stream};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Connects to the container's address, or else to its loopback interface if the agent may enter its network.
pub(super) async fn connect(
    docker: &Docker,
    instance: InstanceId,
    port: u16,
    is_host_network: bool,
) -> Result<TcpStream, Error> {
    let Container::Running { ip, ipv6 } = docker.inspect(instance).await? else {
        return Err(Error::NotRunning);
    };
    let own: Option<IpAddr> = ip.or(ipv6).and_then(|address| address.parse().ok());
    let direct = match if is_host_network { Some(Ipv4Addr::LOCALHOST.into()) } else { own } {
        Some(address) => in_time(TcpStream::connect((address, port))).await,
        None => Err(io::Error::other("the container has no IP address")),
    };
    let cause = match direct {
        Ok(stream) => return Ok(stream),
        Err(cause) => cause,
    };
    match socket_inside(docker, instance).await {
        Ok(socket) => in_time(socket.connect((Ipv4Addr::LOCALHOST, port).into()))
            .await
            .map_err(|_| Error::Connect { port, cause }),
        Err(_) if is_host_network => Err(Error::Connect { port, cause }),
        Err(_) => Err(Error::ConnectFromOutside { port, cause }),
    }
}

async fn in_time(connecting: impl Future<Output = io::Result<TcpStream>>) -> io::Result<TcpStream> {
    timeout(CONNECT_TIMEOUT, connecting).await?
}

/// Relays both directions until each has ended on its own.
pub(super) async fn forward(
    mut stream: TcpStream,
    mut input: mpsc::Receiver<ToExec>,
    output: &mpsc::Sender<FromExec>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let send = async |message| output.send(message).await.map_err(|_| disconnected());
    send(FromExec::Started).await?;
    let (mut reader, mut writer) = stream.split();
    let up = async {
        loop {
            match input.recv().await.ok_or_else(disconnected)? {
                ToExec::Input(bytes) => writer.write_all(&bytes).await?,
                // The app may have closed the connection already.
                ToExec::InputEnds => return writer.shutdown().await.or(io::Result::Ok(())),
                ToExec::Resize(_) => {}
            }
        }
    };
    let down = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            match reader.read(&mut chunk).await? {
                0 => return send(FromExec::OutputEnds).await,
                count => send(FromExec::Output(Stream::Stdout, chunk[..count].to_vec())).await?,
            }
        }
    };
    // After a failed write, the app's last words may still be waiting to be read.
    let both = async { tokio::try_join!(async { Ok(up.await) }, down)?.0 };
    tokio::select! {
        ended = both => ended,
        () = output.closed() => Err(disconnected()),
    }
}
