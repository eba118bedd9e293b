//! Caches the JSON of app definitions, which rarely change, to speed up list responses.

use crate::transport::stream;
use axum::response::Response;
use cluster::{App, AppId, AppVersion, ClusterTime, State};
use render::{Embed, Piece};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The JSON of each app's current version. Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(crate) struct DefinitionCache(Arc<Mutex<BTreeMap<AppId, CachedJson>>>);

/// A version and its JSON object.
#[derive(Clone, Debug)]
struct CachedJson {
    version: Arc<AppVersion>,
    /// The autoscaler changes the count without a new version.
    instances: u32,
    json: Arc<[u8]>,
}

impl DefinitionCache {
    /// Streams the pieces as one JSON response.
    pub(crate) async fn respond(
        &self,
        pieces: Vec<Piece>,
        state: Arc<State>,
        embed: Embed,
        now: ClusterTime,
    ) -> Response {
        let definitions = self.clone();
        stream::stream_json(pieces.into_iter(), move |piece, text| match piece {
            Piece::Text(it) => {
                text.extend_from_slice(it.as_bytes());
                Ok(())
            }
            Piece::App(app) => definitions.write_app(&app, &state, embed, now, text),
            Piece::Pod(pod) => serde_json::to_writer(text, &render::pod_status(&state, &pod)),
            Piece::AppVersion(version) => serde_json::to_writer(text, &render::app(&version)),
            Piece::Task(instance) => serde_json::to_writer(text, &render::task(&state, &instance)),
        })
        .await
    }

    /// Writes an app's definition and the requested embeds.
    fn write_app(
        &self,
        app: &App,
        state: &State,
        embed: Embed,
        now: ClusterTime,
        text: &mut Vec<u8>,
    ) -> Result<(), serde_json::Error> {
        let definition = self.json(app, state.n_apps())?;
        // Merge `{"id":…}` and `{"tasksStaged":…}` into one object.
        text.extend_from_slice(&definition[..definition.len() - 1]);
        let seam = text.len();
        serde_json::to_writer(&mut *text, &render::app_embeds(state, app, embed, now))?;
        if text[seam..] == *b"{}" {
            text.remove(seam);
        } else {
            text[seam] = b',';
        }
        Ok(())
    }

    /// Returns the JSON of an app's current version.
    fn json(&self, app: &App, n_apps: usize) -> Result<Arc<[u8]>, serde_json::Error> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(printed) = kept.get(&app.id)
            && Arc::ptr_eq(&printed.version, &app.current)
            && printed.instances == app.instance_count()
        {
            return Ok(Arc::clone(&printed.json));
        }
        // Evict the entries of removed apps eventually.
        if kept.len() > 2 * n_apps + 64 {
            kept.clear();
        }
        let json: Arc<[u8]> = serde_json::to_vec(&render::current_app(app))?.into();
        kept.insert(
            app.id.clone(),
            CachedJson { version: Arc::clone(&app.current), instances: app.instance_count(), json: Arc::clone(&json) },
        );
        Ok(json)
    }
}
