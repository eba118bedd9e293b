//! Restores what an older CLI leaves out when it promotes a release: it skips the keys that it does not know.

use super::{templates, unknown_key};
use crate::apps::updates::{UpdateKind, UpdateRequest};
use appfile::Templates;
use cluster::{FIRST_TEMPLATE, PathId, Provenance, State};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;
use wire::parse::{self, Problems};
use wire::settings::AppSettings;
use wire::v3::ReleaseContent;

/// Returns the requested apps, with the release's own definition for each that lacks a part of it. Fails if that needs
/// a service template, because only the CLI has the operator's.
pub(crate) fn complete_promotion<'a>(
    state: &State,
    provenance: &Provenance,
    requests: &'a [UpdateRequest],
) -> Result<Cow<'a, [UpdateRequest]>, Problems> {
    let Some(content) = promoted_release(state, provenance) else { return Ok(requests.into()) };
    let (templates, has_own_types) = templates_for(requests);
    let environment = Some(provenance.environment.as_str()).filter(|name| !name.is_empty());
    let Ok(released) = appfile::promotion::apps(&content, environment, templates) else { return Ok(requests.into()) };
    let (mut requests, mut problems) = (requests.to_vec(), Problems::default());
    let mut by_id: BTreeMap<String, _> = requests.iter_mut().map(|request| (request.id.to_string(), request)).collect();
    for app in released {
        let Value::Object(mut definition) = app.definition.to_json() else { continue };
        let unsupported =
            || format!("this CLI does not support all that the release defines for {}; upgrade the CLI", app.id);
        match by_id.remove(&app.id) {
            None if app.service.is_some() => problems.invalid("/release", unsupported()),
            Some(request) if app.service.is_some() => {
                let [full, sent] =
                    [&definition, &request.update].map(|fields| parse::app(&request.id, fields, state.settings()));
                if let (Ok((full, _)), Ok((sent, _))) = (full, sent)
                    && sent.template_revision().is_none_or(|revision| revision == FIRST_TEMPLATE)
                    && let Some(key) = templates::dropped_key(&full, &sent)
                {
                    problems.invalid("/release", unknown_key(&full, key));
                }
            }
            Some(request) if request.kind == UpdateKind::Replace && lacks_part(&request.update, &definition) => {
                if has_own_types {
                    problems.invalid("/release", unsupported());
                }
                // An operator's template may have another URL.
                if let (Some(Value::Object(env)), Some(Value::Object(sent))) =
                    (definition.get_mut("env"), request.update.remove("env"))
                {
                    env.extend(sent);
                }
                request.update = definition;
            }
            _ => {}
        }
    }
    Ok(problems.into_result(requests)?.0.into())
}

/// Returns the release of a request from `release promote`. Other clients may name one only for the record.
fn promoted_release(state: &State, provenance: &Provenance) -> Option<ReleaseContent> {
    let name = provenance.comment.strip_prefix("release ")?;
    let path = PathId::parse(&provenance.release).ok().filter(|path| path.segments().next_back() == Some(name))?;
    parse::release_content(&state.release(&path.parent(), name)?.content)
}

/// Returns the built-in templates with a placeholder for each other type in the request, and whether there is any.
fn templates_for(requests: &[UpdateRequest]) -> (Templates, bool) {
    let (mut templates, mut has_own_types) = (Templates::default(), false);
    for (n, request) in requests.iter().enumerate() {
        let label = request
            .update
            .get("labels")
            .and_then(|labels| labels[AppSettings::DECLARED.backing_service.label].as_str());
        if let Some((kind, _)) = label.and_then(|label| label.split_once(':')).filter(|(kind, _)| !templates.has(kind))
        {
            let app = "{ volumes: { data: { path: /data, size: 1GiB } } }";
            let placeholder = format!("version: 1\nimage: unknown\nvariable: UNKNOWN_{n}\nurl: unknown\napp: {app}");
            has_own_types |= templates.add(kind, &placeholder).is_ok();
        }
    }
    (templates, has_own_types)
}

/// Returns whether `sent` lacks a field, label or list item of `released`, apart from those that templates determine.
fn lacks_part(sent: &Map<String, Value>, released: &Map<String, Value>) -> bool {
    fn lacks(sent: &Value, released: &Value) -> bool {
        match released {
            Value::Object(fields) => {
                let mut own = fields.iter().filter(|(name, _)| *name != AppSettings::DECLARED.build_source.label);
                own.any(|(name, value)| lacks(&sent[name], value))
            }
            Value::Array(items) => items.iter().enumerate().any(|(n, item)| lacks(&sent[n], item)),
            value => sent.is_null() && !value.is_null(),
        }
    }
    let mut own = released.iter().filter(|(name, _)| !["env", "secrets"].contains(&name.as_str()));
    own.any(|(name, value)| lacks(sent.get(name).unwrap_or(&Value::Null), value))
}
