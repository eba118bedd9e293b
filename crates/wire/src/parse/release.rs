//! Parses releases submitted by CI builds.

use super::Problems;
use super::deploy::{build, commit};
use super::lock::strict_result;
use super::packed::{UNPACKED_BYTES_MAX, pack, unpack};
use super::read::Object;
use crate::time;
use crate::v3::ReleaseContent;
use model::{FILES_BYTES_MAX, Provenance, RELEASE_BYTES_MAX, Release, Timestamp};
use serde::Deserialize;
use serde_json::{Map, Value};

/// Parses the body of `PUT /v3/releases/{id}`.
///
/// # Errors
/// Returns all validation errors.
pub fn release(name: &str, body: &Map<String, Value>) -> Result<Release, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["content", "committedAt", "git", "ci"]);
    let committed_at = object.text(&mut problems, "committedAt").and_then(|it| {
        let read = time::parse(it);
        if read.is_none() {
            problems.invalid("/committedAt", "must be a time such as 2026-12-24T12:00:00Z");
        }
        read
    });
    let mut content = ReleaseContent::default();
    if let Some(it) = object.object(&mut problems, "content") {
        it.check_known(&mut problems, &["notes", "file", "images", "files"]);
        it.text(&mut problems, "notes").unwrap_or_default().clone_into(&mut content.notes);
        it.text(&mut problems, "file").unwrap_or_default().clone_into(&mut content.file);
        match it.get("files").map(Deserialize::deserialize) {
            Some(Ok(files)) => content.files = files,
            Some(Err(error)) => problems.invalid(&it.at("files"), format!("must map sources to their files: {error}")),
            None => {}
        }
        if let Some(images) = it.object(&mut problems, "images") {
            for (app, _) in images.fields() {
                if let Some(image) = images.text(&mut problems, app) {
                    content.images.insert(app.clone(), image.to_owned());
                }
            }
        }
    }
    if content.file.is_empty() {
        problems.invalid("/content/file", "must be the app file of the release");
    }
    let packed = pack(&content);
    // There is room for the files of one app, even if they do not compress.
    let bytes_max = RELEASE_BYTES_MAX + if content.files.is_empty() { 0 } else { FILES_BYTES_MAX };
    if packed.len() > bytes_max {
        problems.invalid("/content", format!("must be at most {bytes_max} bytes after compression"));
    } else if release_content(&packed).is_none() {
        problems.invalid("/content", format!("must be at most {UNPACKED_BYTES_MAX} bytes before compression"));
    }
    let provenance = Provenance {
        git: object.object(&mut problems, "git").map(|it| commit(&mut problems, &it)).unwrap_or_default(),
        ci: object.object(&mut problems, "ci").map(|it| build(&mut problems, &it)).unwrap_or_default(),
        ..Provenance::default()
    };
    let release = Release {
        name: name.to_owned(),
        provenance: provenance.into(),
        at: Timestamp::default(),
        committed_at: committed_at.unwrap_or_default(),
        content: packed,
        uploaded_images: content.images.into_values().filter(|image| model::is_uploaded_image(image)).collect(),
    };
    strict_result(problems, release)
}

/// Decodes a release's content, or returns `None` if it is invalid.
pub fn release_content(content: &[u8]) -> Option<ReleaseContent> {
    unpack(content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn accepts_the_app_file_and_notes_of_a_real_project() {
        let text = "x".repeat(20_000);
        let body = json!({ "content": { "notes": text, "file": text } });
        let read = release("1", body.as_object().unwrap()).unwrap();
        assert_eq!(release_content(&read.content).unwrap().file, text);
    }

    #[test]
    fn release_round_trips() {
        let content = json!({
            "notes": "# 1.4.0", "file": "project: pay", "images": { "api": "api:1@sha256:a" },
            "files": { "./a.conf": { "": { "content": "a" } } },
        });
        let body = json!({ "content": content, "committedAt": "2026-12-24T12:00:00Z", "git": { "sha": "abc" } });
        let read = release("1.4.0", body.as_object().unwrap()).unwrap();
        assert_eq!((&*read.name, &*read.provenance.git.sha), ("1.4.0", "abc"));
        assert_eq!(serde_json::to_value(release_content(&read.content).unwrap()).unwrap(), content);
        assert_eq!(release_content(b"no"), None);
        for (body, path) in [
            (json!({}), "/content/file"),
            (json!({ "content": { "file": "a", "files": { "./a": "b" } } }), "/content/files"),
            (
                json!({ "content": { "file": "a", "files": { "./a": { "": { "content": "x".repeat(3 << 20) } } } } }),
                "/content",
            ),
            (json!({ "content": { "file": "a", "images": { "api": 1 } } }), "/content/images/api"),
            (json!({ "content": { "file": "a" }, "committedAt": "now" }), "/committedAt"),
            (json!({ "content": { "file": "a", "note": "" } }), "/content/note"),
        ] {
            let problems = release("1", body.as_object().unwrap()).unwrap_err().details();
            assert_eq!(problems[0].path, path, "{body}");
        }
    }
}
