//! Brings the entries of `files` into their map form, and moves the volumes' `seed` keys to their setting.

use super::Expander;
use crate::diagnostic::Diagnostic;
use crate::tree::{Data, Field, Node};
use crate::{names, settings};
use std::collections::BTreeSet;
use wire::settings::{AppSettings, SettingValue as _, Words};

impl Expander<'_> {
    /// Expands `/path: ./source`. [`crate::files::resolve`] reads the sources later.
    pub(super) fn files(&mut self) {
        let Some(files) = self.take("files") else { return };
        let Some(fields) = files.node.fields() else {
            let what = format!("`files` must be a map by path in the container, but is {}", files.node.kind());
            let hint = "write `files: { /etc/nginx/nginx.conf: ./nginx.conf }`";
            return self.faults.push(Diagnostic::new(files.node.at, what).hint(hint));
        };
        let (mut entries, mut paths) = (Vec::new(), BTreeSet::new());
        for field in fields.iter().filter(|field| !field.node.is_null()) {
            let name = Some(field.name.trim_end_matches('/')).filter(|name| !name.is_empty()).unwrap_or(&field.name);
            if !name.starts_with('/') {
                let hint = "the path in the container comes first: `/etc/app.conf: ./app.conf`";
                self.faults.push(Diagnostic::new(field.at, format!("`{name}` is not an absolute path")).hint(hint));
            } else if !paths.insert(name) {
                self.report(field.at, format!("`{name}` is listed twice"));
            } else if let Some(node) = self.file(field) {
                entries.push(Field { name: name.to_owned(), at: field.at, node });
            }
        }
        self.fields.push(Field { node: Node::new(files.node.at, Data::Map(entries)), ..files });
    }

    fn file(&mut self, entry: &Field) -> Option<Node> {
        let at = entry.node.at;
        let mut fields = if entry.node.as_written().is_some() {
            vec![Field { name: "source".to_owned(), at, node: entry.node.clone() }]
        } else {
            let fields = self.fields_of(entry, names::MOUNTED_FILE);
            entry.node.fields().map(|_| fields)?
        };
        for field in fields.iter_mut().filter(|field| field.name != "directory") {
            field.node = self.text(field)?;
            let (at, text) = (field.node.at, field.node.as_text().unwrap_or_default());
            if field.name == "mode" {
                let mode = self.read(at, wire::parse::file_mode(text).map_err(|why| format!("`mode` {why}")))?;
                field.node = Node::text(at, format!("{mode:04o}"));
            } else if field.name == "source" && text.is_empty() {
                self.report(at, "`source` must not be empty; write `{ content: \"\" }` for an empty file");
                return None;
            }
        }
        if fields.iter().filter(|field| field.name != "mode").count() != 1 {
            self.report(entry.at, format!("`{}` must have exactly one of `source` and `content`", entry.name));
            return None;
        }
        Some(Node::new(at, Data::Map(fields)))
    }

    /// Removes `seed` from each volume, and lists the volumes that have `seed: true` in the app's setting.
    pub(super) fn seeds(&mut self) {
        let Some(volumes) = self.fields.iter_mut().find(|field| field.name == "volumes") else { return };
        let Data::Map(entries) = &mut volumes.node.data else { return };
        let (at, mut seeded) = (volumes.at, Vec::new());
        for volume in entries {
            let is_persistent = volume.node.get("size").is_some();
            let Data::Map(keys) = &mut volume.node.data else { continue };
            let Some(seed) = keys.iter().position(|key| key.name == "seed").map(|n| keys.remove(n)) else { continue };
            match seed.node.data {
                Data::Bool(true) if is_persistent => seeded.push(volume.name.clone()),
                Data::Bool(true) => {
                    self.faults.push(Diagnostic::new(seed.at, "`seed` applies only to a volume that has `size`"));
                }
                Data::Bool(false) | Data::Null => {}
                _ => self.faults.push(Diagnostic::new(seed.node.at, "`seed` must be true or false")),
            }
        }
        if !seeded.is_empty() {
            let path = settings::path(AppSettings::DECLARED.seeded_volumes.label);
            self.put("seed", at, &path, Node::text(at, Words(seeded).format()));
        }
    }
}
