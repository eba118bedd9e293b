//! The files that an app's definition contains. Marathon has no such field.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A file or directory that an app's containers mount read-only. It has one of `content`, `base64` and `directory`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MountedFile {
    /// The content of a text file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
    /// The content of a binary file, in Base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base64: Option<String>,
    /// Makes it a directory that has only the files below its path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<bool>,
    /// A file's permissions in octal. Default: `0644`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
}

impl MountedFile {
    /// Returns a directory.
    pub fn directory() -> Self {
        Self { directory: Some(true), ..Self::default() }
    }

    /// Returns a regular file, as text if it is UTF-8 without unusual control characters.
    pub fn regular(bytes: &[u8], mode: u32) -> Self {
        let is_binary = |it: char| it.is_control() && !matches!(it, '\n' | '\r' | '\t');
        let content = std::str::from_utf8(bytes).ok().filter(|text| !text.contains(is_binary)).map(str::to_owned);
        let base64 = content.is_none().then(|| STANDARD.encode(bytes));
        let mode = (mode != model::MountedFile::DEFAULT_MODE).then(|| format!("{mode:04o}"));
        Self { content, base64, directory: None, mode }
    }

    /// Returns whether it is a directory.
    pub fn is_directory(&self) -> bool {
        self.directory == Some(true)
    }

    /// Returns the size of its content in bytes.
    pub fn size(&self) -> usize {
        let decoded = |text: &String| text.trim_end_matches('=').len() * 3 / 4;
        self.content.as_ref().map_or(0, String::len) + self.base64.as_ref().map_or(0, decoded)
    }
}

impl From<&model::MountedFile> for MountedFile {
    fn from(file: &model::MountedFile) -> Self {
        match file {
            model::MountedFile::Directory => Self::directory(),
            model::MountedFile::Regular { content, mode } => Self::regular(content, *mode),
        }
    }
}
