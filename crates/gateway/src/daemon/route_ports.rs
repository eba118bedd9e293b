//! Opens and closes the ports of TCP routes as the table changes.

use super::sockets::{Purpose, Sockets};
use crate::proxy::{Listener, Proxy};
use model::AppId;
use model::gateway::{Route, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// The ports of TCP routes.
#[derive(Default)]
pub(super) struct RoutePorts {
    /// The ports on which the proxy accepts connections.
    open: BTreeSet<u16>,
    /// Why each of the other ports cannot be opened.
    failed: BTreeMap<u16, String>,
}

impl RoutePorts {
    /// Makes the open ports match the table, and retries those that failed.
    pub(super) fn sync(&mut self, table: &Table, ip: IpAddr, sockets: &mut Sockets, proxy: &Proxy) {
        let wanted = wanted_ports(table);
        for port in self.open.extract_if(.., |it| !wanted.contains_key(it)) {
            proxy.close(Listener::Tcp(port));
        }
        sockets.retain(|it| !matches!(it, Purpose::Route(port) if !wanted.contains_key(&port)));
        let failed_before = std::mem::take(&mut self.failed);
        for (port, app) in wanted {
            if self.open.contains(&port) {
                continue;
            }
            let (purpose, address) = (Purpose::Route(port), SocketAddr::new(ip, port));
            match sockets.bind(purpose, address).and_then(|_| sockets.duplicate(purpose)) {
                Ok(socket) => {
                    proxy.listen(Listener::Tcp(port), socket);
                    self.open.insert(port);
                }
                Err(error) => {
                    let problem =
                        format!("cannot listen on {address} for {app}: {error}; free the port or change the route");
                    if !failed_before.contains_key(&port) {
                        tracing::warn!("{problem}");
                    }
                    self.failed.insert(port, problem);
                }
            }
        }
    }

    /// Returns the ports that cannot be opened.
    pub(super) fn closed(&self) -> Vec<u16> {
        self.failed.keys().copied().collect()
    }

    /// Describes the ports that cannot be opened.
    pub(super) fn problems(&self) -> impl Iterator<Item = &String> {
        self.failed.values()
    }
}

fn wanted_ports(table: &Table) -> BTreeMap<u16, &AppId> {
    let routes = table.services.iter().flat_map(|(app, it)| it.routes.iter().map(move |route| (app, route)));
    routes.filter_map(|(app, route)| if let Route::Tcp(it) = route { Some((it.listen, app)) } else { None }).collect()
}
