//! Allocates and reference-counts service ports.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::State;
use imbl::OrdMap;
use model::{App, AppSpec, PortRange};

impl State {
    /// Recounts the allocated service ports after their range has changed.
    pub(crate) fn count_chosen_service_ports(&mut self) {
        let PortRange { first, last } = self.settings.service_ports;
        self.n_service_ports = self.service_ports.range(first..=last).count();
    }

    /// Sets the reference count of a service port.
    fn hold_service_port(&mut self, number: u16, n_ports: u32) {
        let was_there = self.service_ports.insert(number, n_ports).is_some();
        if !was_there && self.settings.service_ports.contains(number) {
            self.n_service_ports += 1;
        }
    }

    fn free_service_port(&mut self, number: u16) {
        let was_there = self.service_ports.remove(&number).is_some();
        if was_there && self.settings.service_ports.contains(number) {
            self.n_service_ports -= 1;
        }
    }
}

impl Applier<'_> {
    /// Keeps apps' previous service ports where the definition leaves them unspecified. Pod endpoints have none.
    pub(super) fn keep_service_ports(&self, targets: &mut Targets) {
        for target in &mut targets.apps {
            if let Target::Spec(spec, _) = target
                && spec.run.pod.is_none()
                && let Some(app) = self.state.apps.get(&spec.id)
            {
                reuse_service_ports(spec, app, self.state.settings.service_ports);
            }
        }
    }

    /// Checks that enough service ports are free.
    pub(super) fn check_service_ports(&self, targets: &Targets) -> Result<(), Rejected> {
        let open = |it: &Target| match it {
            Target::Spec(spec, _) if spec.run.pod.is_none() => {
                spec.run.ports.iter().filter(|it| it.service_port == 0).count()
            }
            Target::Spec(..) | Target::Scaled(..) | Target::Restart(_) | Target::Removed(_) => 0,
        };
        let wanted: usize = targets.apps.iter().map(open).sum();
        let range = self.state.settings.service_ports;
        let fits = wanted == 0 || self.state.n_service_ports + wanted <= range.len();
        if fits { Ok(()) } else { Err(Rejected::NoServicePort) }
    }

    /// Allocates the unspecified service ports.
    pub(super) fn choose_service_ports(&mut self, spec: &mut AppSpec) {
        let open = spec.run.ports.iter().any(|it| it.service_port == 0);
        if spec.run.pod.is_none() && open {
            for port in spec.run.ports.iter_mut().filter(|it| it.service_port == 0) {
                port.service_port = self.choose_service_port();
            }
        }
    }

    /// Allocates the next free service port. `check_service_ports` guarantees that one exists.
    fn choose_service_port(&mut self) -> u16 {
        let PortRange { first, last } = self.state.settings.service_ports;
        let start = self.state.next_service_port.clamp(first, last);
        let held = &self.state.service_ports;
        let port = first_free(held, start, last).or_else(|| first_free(held, first, last)).unwrap_or(start);
        self.state.next_service_port = port.checked_add(1).unwrap_or(first);
        // Reserve it with a count of 0, so that the app's next port gets a different one.
        self.state.hold_service_port(port, 0);
        port
    }

    /// Moves service port references from an app's old desired version to the new one.
    pub(super) fn count_service_ports(&mut self, before: Option<&App>, after: Option<&AppSpec>) {
        for port in after.into_iter().flat_map(|it| &it.run.ports).filter(|it| it.service_port != 0) {
            let there = self.state.service_ports.get(&port.service_port).copied().unwrap_or_default();
            self.state.hold_service_port(port.service_port, there + 1);
        }
        for port in before.into_iter().flat_map(|it| &it.current.spec.run.ports).filter(|it| it.service_port != 0) {
            let left = self.state.service_ports.get(&port.service_port).copied().unwrap_or_default().saturating_sub(1);
            if left == 0 {
                self.state.free_service_port(port.service_port);
            } else {
                self.state.hold_service_port(port.service_port, left);
            }
        }
    }
}

/// Returns the first free port in `from..=to`. Visits only the allocated ports before it.
fn first_free(held: &OrdMap<u16, u32>, from: u16, to: u16) -> Option<u16> {
    let taken = held.range(from..=to).zip(from..=to).take_while(|((held, _), number)| *held == number).count();
    u16::try_from(usize::from(from) + taken).ok().filter(|it| *it <= to)
}

/// Gives each unspecified port the service port that it had at the same index, unless another port now uses it.
fn reuse_service_ports(spec: &mut AppSpec, before: &App, range: PortRange) {
    for n in 0..spec.run.ports.len() {
        let Some(had) = before.current.spec.run.ports.get(n).map(|it| it.service_port) else { return };
        let is_given = || spec.run.ports.iter().any(|it| it.service_port == had);
        if spec.run.ports[n].service_port == 0 && range.contains(had) && !is_given() {
            spec.run.ports[n].service_port = had;
        }
    }
}
