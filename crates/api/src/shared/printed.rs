//! Caches the JSON of app definitions, which rarely change, to speed up list responses.

use crate::transport::stream;
use axum::response::Response;
use cluster::{App, AppId, AppVersion, Moment, State};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use wire::to_wire::{self, Embed, Piece};

/// The JSON of each app's current version. Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(crate) struct Definitions(Arc<Mutex<BTreeMap<AppId, Printed>>>);

/// A version and its JSON object.
#[derive(Clone, Debug)]
struct Printed {
    version: Arc<AppVersion>,
    json: Arc<[u8]>,
}

impl Definitions {
    /// Streams the pieces as one JSON response.
    pub(crate) async fn answer(&self, pieces: Vec<Piece>, state: Arc<State>, embed: Embed, now: Moment) -> Response {
        let definitions = self.clone();
        stream::json_of(pieces.into_iter(), move |piece, text| match piece {
            Piece::Text(it) => {
                text.extend_from_slice(it.as_bytes());
                Ok(())
            }
            Piece::App(app) => definitions.print(&app, &state, embed, now, text),
            Piece::Pod(pod) => serde_json::to_writer(text, &to_wire::pod_status(&state, &pod)),
            Piece::Then(version) => serde_json::to_writer(text, &to_wire::app(&version)),
            Piece::Task(instance) => serde_json::to_writer(text, &to_wire::task(&state, &instance)),
        })
        .await
    }

    /// Writes an app's definition and the requested embeds.
    fn print(
        &self,
        app: &App,
        state: &State,
        embed: Embed,
        now: Moment,
        text: &mut Vec<u8>,
    ) -> Result<(), serde_json::Error> {
        let definition = self.of(app, state.n_apps())?;
        // Merge `{"id":…}` and `{"tasksStaged":…}` into one object.
        text.extend_from_slice(&definition[..definition.len() - 1]);
        let seam = text.len();
        serde_json::to_writer(&mut *text, &to_wire::beside(state, app, embed, now))?;
        if text[seam..] == *b"{}" {
            text.remove(seam);
        } else {
            text[seam] = b',';
        }
        Ok(())
    }

    /// Returns the JSON of an app's current version.
    fn of(&self, app: &App, n_apps: usize) -> Result<Arc<[u8]>, serde_json::Error> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(printed) = kept.get(&app.id)
            && Arc::ptr_eq(&printed.version, &app.current)
        {
            return Ok(Arc::clone(&printed.json));
        }
        // Evict the entries of removed apps eventually.
        if kept.len() > 2 * n_apps + 64 {
            kept.clear();
        }
        let json: Arc<[u8]> = serde_json::to_vec(&to_wire::app(&app.current))?.into();
        kept.insert(app.id.clone(), Printed { version: Arc::clone(&app.current), json: Arc::clone(&json) });
        Ok(json)
    }
}
