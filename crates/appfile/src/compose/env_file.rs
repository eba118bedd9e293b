//! Reads a `.env` file outside a Compose project.

use super::dotenv::EnvFiles;
use super::expansion_limits::Budget;
use super::variables::{Variable, is_sensitive};

/// The content of a `.env` file.
pub struct EnvFile {
    /// The variables, in the order of their first definition.
    pub values: Vec<EnvValue>,
    /// Each starts with the file name and a line number.
    pub warnings: Vec<String>,
}

/// A variable of a `.env` file.
pub struct EnvValue {
    pub name: String,
    pub value: String,
    /// Whether it looks confidential, or is built from a variable that does.
    pub is_confidential: bool,
}

impl EnvFile {
    /// Parses a file as Compose does, except that values can refer only to variables of the same file.
    ///
    /// # Errors
    ///
    /// An error starts with the file name and line number, and never quotes a value.
    pub fn read(file: &str, bytes: &[u8]) -> Result<Self, String> {
        let (budget, outer) = (Budget::default(), |_: &str| None::<Variable>);
        let mut files = EnvFiles::new(&outer, &[], &budget);
        files.read(file, bytes, false)?;
        let value = |it: Variable| EnvValue { name: it.name, value: it.value, is_confidential: it.is_sensitive };
        Ok(Self { values: files.variables.into_entries().into_iter().map(value).collect(), warnings: files.warnings })
    }
}

/// Returns whether a variable looks confidential, by its name or value.
pub fn is_confidential(name: &str, value: &str) -> bool {
    is_sensitive(name, value)
}
