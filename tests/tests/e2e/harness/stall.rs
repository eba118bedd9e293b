//! A proxy between an agent and Docker that can simulate a hung daemon.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex};
use std::thread;

/// A Unix socket proxy that forwards all traffic unless it is stalled.
pub(crate) struct Stall {
    gate: Arc<Gate>,
}

#[derive(Default)]
struct Gate {
    is_shut: Mutex<bool>,
    opened: Condvar,
}

impl Stall {
    /// Listens at `path` and forwards connections to `engine`.
    pub(crate) fn listen(path: &Path, engine: &'static str) -> Self {
        let listener = UnixListener::bind(path).expect("bind proxy socket");
        let gate = Arc::new(Gate::default());
        let shared = Arc::clone(&gate);
        // The thread lives until the test process exits, after its socket's directory is removed.
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let gate = Arc::clone(&shared);
                thread::spawn(move || {
                    gate.pass();
                    let Ok(engine) = UnixStream::connect(engine) else { return };
                    let Ok((client_too, engine_too)) = client.try_clone().and_then(|it| Ok((it, engine.try_clone()?)))
                    else {
                        return;
                    };
                    let gate_too = Arc::clone(&gate);
                    thread::spawn(move || copy(engine_too, client_too, &gate_too));
                    copy(client, engine, &gate);
                });
            }
        });
        Self { gate }
    }

    /// Stalls or resumes all traffic.
    pub(crate) fn hang(&self, on: bool) {
        *self.gate.is_shut.lock().expect("lock is not poisoned") = on;
        self.gate.opened.notify_all();
    }
}

impl Gate {
    /// Blocks until the gate is open.
    fn pass(&self) {
        let is_shut = self.is_shut.lock().expect("lock is not poisoned");
        drop(self.opened.wait_while(is_shut, |it| *it));
    }
}

fn copy(mut from: UnixStream, mut to: UnixStream, gate: &Gate) {
    let mut bytes = [0; 16 * 1024];
    while let Ok(n) = from.read(&mut bytes) {
        gate.pass();
        if n == 0 || to.write_all(&bytes[..n]).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Write);
}
