//! Checks the data of a preview's copies against secrets, which the state machine cannot read, and warns of shared data.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::copies::fixed_addresses::{self, has_data};
use cluster::copies::shared_data::Preview;
use cluster::{AppSpec, PathId, Rejected, State};
use wire::parse::Warning;

/// Rejects a preview in which a secret has a fixed address of data that the preview has its own copy of.
pub(super) fn check_secrets(
    api: &Api,
    state: &State,
    base: &PathId,
    path: &PathId,
    copies: &[AppSpec],
) -> Result<(), Error> {
    let stored = state.apps_in(path).filter(|app| !app.removing && copies.iter().all(|copy| copy.id != app.id));
    let apps: Vec<&AppSpec> = copies.iter().chain(stored.map(|app| &app.current.spec)).collect();
    let original_of = |copy: &AppSpec| {
        let id = PathId::parse(&format!("{base}/{}", copy.id.as_str().strip_prefix(path.as_str())?)).ok()?;
        state.live_app(&id.as_app()).map(|app| &app.current.spec)
    };
    let copied = apps.iter().filter_map(|copy| original_of(copy)).filter(|original| has_data(original));
    let removed = state.environment(path).into_iter().flat_map(|environment| state.copied_data(environment));
    let originals: Vec<&AppSpec> = copied.chain(removed).collect();
    for app in apps.iter().filter(|_| !originals.is_empty()) {
        let own = original_of(app).map(|original| &original.id);
        let others: Vec<&AppSpec> = originals.iter().copied().filter(|original| Some(&original.id) != own).collect();
        let examine = |value: &str| fixed_addresses::find(state, app, &[value], &others);
        for secret in app.run.secrets.values().filter_map(|path| state.secret(path)) {
            let newest = secret.at(secret.newest()).map(|(_, value)| &value.sealed);
            if let Some(problem) = newest.and_then(|sealed| api.control.examine_secret(&secret.path, sealed, &examine))
            {
                let why = format!("cannot run '{}': its secret '{}' {problem}", app.id, secret.path);
                return Err(Rejected::InvalidEnvironment { path: path.clone(), why }.into());
            }
        }
    }
    Ok(())
}

/// Returns a warning if an environment's apps can reach apps of the base that store data.
pub(super) fn warning(state: &State, path: &PathId) -> Option<Warning> {
    let base = state.environment(path)?.base.as_ref().filter(|_| state.apps_in(path).any(|app| !app.removing))?;
    let preview = Preview::with_changes(state, base, path, &[]);
    let shared: Vec<&str> =
        preview.shared_apps().filter(|(_, has_data)| *has_data).map(|(id, _)| id.as_str()).collect();
    let message =
        format!("its apps can change the base's data in {}; `--data` or `--full` makes a copy", shared.join(", "));
    (!shared.is_empty()).then(|| Warning { path: path.to_string(), message, has_no_effect: false })
}
