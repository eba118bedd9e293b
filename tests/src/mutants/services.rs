//! Injected bugs in the protection of a database's data.

use cluster::{AppSpec, Applied, Command, Entry, Rejected, State};

/// Deploys a database as if its user had allowed another sort order.
pub(super) fn ignore_sort_order(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    apply_changed(state, entry, |spec| {
        spec.run.env.insert("ON_SORT_ORDER_CHANGE".to_owned(), "accept".to_owned());
    })
}

/// Deploys an older template as if it were an operator's own.
pub(super) fn accept_older_templates(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    apply_changed(state, entry, |spec| spec.policy.settings.data_dump.clear())
}

fn apply_changed(state: &mut State, mut entry: Entry, change: fn(&mut AppSpec)) -> Result<Applied, Rejected> {
    if let Command::PutApps { apps, .. } = &mut entry.command {
        for (spec, _) in apps {
            change(spec);
        }
    }
    state.apply(entry)
}
