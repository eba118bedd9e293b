//! The size limits on the results of probes.

use super::limits::limit_text;
use crate::outcomes::{AgentOutcomes, GatewayOutcomes};

/// The length of each list in a report.
const FAILURES_MAX: usize = 256;

impl AgentOutcomes {
    /// Applies the size limits, and removes control characters.
    #[must_use]
    pub fn limited(mut self) -> Self {
        if let Some(disks) = &mut self.disks {
            limit_list(disks, |disk| &mut disk.path);
        }
        if let Some(databases) = &mut self.databases {
            limit_list(databases, |database| &mut database.reason);
        }
        if let Some(store) = &mut self.store {
            store.error.iter_mut().chain([&mut store.url]).for_each(limit_line);
        }
        self
    }
}

impl GatewayOutcomes {
    /// Applies the size limits, and removes control characters.
    #[must_use]
    pub fn limited(mut self) -> Self {
        limit_list(&mut self.ports, |port| &mut port.reason);
        limit_list(&mut self.requests, |requests| &mut requests.route);
        self
    }
}

fn limit_list<T>(failures: &mut Vec<T>, text: impl Fn(&mut T) -> &mut String) {
    failures.truncate(FAILURES_MAX);
    failures.iter_mut().map(text).for_each(limit_line);
}

fn limit_line(text: &mut String) {
    *text = limit_text(std::mem::take(text)).replace(char::is_control, " ");
}
