//! Passes the listening sockets and the state from a running gateway to a new process.
//!
//! 1. The new process finds the data directory locked, and connects to the upgrade socket.
//! 2. The old one sends its state and its descriptors. It keeps serving, but applies no changes until step 4.
//! 3. The new one binds any new addresses, loads the state and reports that it is ready.
//! 4. The old one confirms and stops accepting, and the new one starts. The sockets never close, so connections that
//!    arrive in between wait in the kernel's queue.
//!
//! If the new process fails before step 4, the old one continues unchanged. Different releases exchange these
//! messages, so they must stay compatible.

use super::data_dir::DataDir;
use super::saved::State;
use super::sockets::{Purpose, Sockets};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// The upgrade socket's name in the data directory.
pub(super) const SOCKET: &str = "upgrade.sock";

/// The time for a whole handover, during which the old process applies no changes.
pub(super) const TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Serialize, Deserialize)]
enum Request {
    Pid,
    TakeOver,
    Ready,
}

#[derive(Serialize, Deserialize)]
enum Response {
    Pid(u32),
    Refused(String),
    /// One descriptor follows for each purpose.
    Offer {
        state: Box<State>,
        purposes: Vec<Purpose>,
    },
    Retired,
}

/// Returns the process ID of the gateway that accepts connections for this data directory.
pub async fn running_pid(data_dir: &Path) -> io::Result<u32> {
    let query = async {
        let dir = DataDir::open(data_dir)?;
        let mut stream = UnixStream::connect(dir.socket_path(SOCKET)).await?;
        write(&mut stream, &Request::Pid).await?;
        let Response::Pid(pid) = read(&mut stream).await? else { return Err(unexpected()) };
        Ok(pid)
    };
    timeout(TIMEOUT, query).await?
}

/// The new process's first step: gets the state and the sockets.
pub(super) async fn request(stream: &mut UnixStream) -> io::Result<(State, Sockets)> {
    write(stream, &Request::TakeOver).await?;
    match read(stream).await? {
        Response::Offer { state, purposes } => {
            let mut sockets = Sockets::default();
            for purpose in purposes {
                sockets.insert(purpose, receive_descriptor(stream).await?);
            }
            Ok((*state, sockets))
        }
        Response::Refused(reason) => Err(io::Error::new(io::ErrorKind::PermissionDenied, reason)),
        Response::Pid(_) | Response::Retired => Err(unexpected()),
    }
}

/// The new process's second step. It may accept connections once this succeeds.
pub(super) async fn commit(stream: &mut UnixStream) -> io::Result<()> {
    write(stream, &Request::Ready).await?;
    if matches!(read(stream).await?, Response::Retired) { Ok(()) } else { Err(unexpected()) }
}

/// The old process's side. Returns whether the peer has taken over.
pub(super) async fn respond(stream: &mut UnixStream, state: State, sockets: &Sockets) -> io::Result<bool> {
    match read(stream).await? {
        Request::Pid => return write(stream, &Response::Pid(std::process::id())).await.map(|()| false),
        Request::Ready => return Err(unexpected()),
        Request::TakeOver => {}
    }
    let (peer, user) = (stream.peer_cred()?, rustix::process::geteuid().as_raw());
    if peer.uid() != user {
        let reason = format!("it runs as user {user}; run `systemctl reload ekiden-gateway`, or start as that user");
        return write(stream, &Response::Refused(reason)).await.map(|()| false);
    }
    let purposes = sockets.iter().map(|it| it.0).collect();
    write(stream, &Response::Offer { state: Box::new(state), purposes }).await?;
    for (_, descriptor) in sockets.iter() {
        send_descriptor(stream, descriptor).await?;
    }
    let Request::Ready = read(stream).await? else { return Err(unexpected()) };
    write(stream, &Response::Retired).await?;
    if let Some(pid) = peer.pid()
        && let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::MainPid(pid as u32)])
    {
        tracing::warn!(%error, "cannot report the new process to systemd");
    }
    Ok(true)
}

/// Writes a message. Unlike a cluster RPC frame, it may be large enough for a whole table.
pub(super) async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    let bytes = rmp_serde::to_vec_named(message).map_err(io::Error::other)?;
    stream.write_u64(bytes.len() as u64).await?;
    stream.write_all(&bytes).await
}

/// Reads a message and nothing beyond it, since a plain read would discard the descriptors that follow. Not cancel
/// safe.
pub(super) async fn read<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    let length = stream.read_u64().await?;
    let mut bytes = Vec::new();
    stream.take(length).read_to_end(&mut bytes).await?;
    rmp_serde::from_slice(&bytes).map_err(|it| io::Error::new(io::ErrorKind::InvalidData, it))
}

async fn send_descriptor(stream: &UnixStream, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let send = || {
        let descriptors = [descriptor];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        sendmsg(stream, &[IoSlice::new(&[0])], &mut control, SendFlags::NOSIGNAL)?;
        Ok(())
    };
    stream.async_io(Interest::WRITABLE, send).await
}

async fn receive_descriptor(stream: &UnixStream) -> io::Result<OwnedFd> {
    let receive = || {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        recvmsg(stream, &mut [IoSliceMut::new(&mut [0])], &mut control, RecvFlags::CMSG_CLOEXEC)?;
        let descriptor = control.drain().find_map(|it| match it {
            RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
            _ => None,
        });
        descriptor.ok_or_else(|| io::Error::other("a listening socket did not arrive"))
    };
    stream.async_io(Interest::READABLE, receive).await
}

fn unexpected() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "unexpected message")
}
