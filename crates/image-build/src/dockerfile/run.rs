//! The `RUN` instruction.

use super::lines::{Instruction, heredoc_end};
use super::unsupported;
use std::collections::BTreeMap;

/// A command that runs in a container.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Run {
    pub command: Vec<String>,
    /// Whether `command` follows the image's `SHELL`.
    pub needs_shell: bool,
    pub is_offline: bool,
    pub mounts: Vec<Mount>,
}

/// A `--mount`. Its path may have variables, and may be relative to the working directory.
#[derive(Debug, PartialEq, Eq)]
pub enum Mount {
    /// A directory that starts empty and stays out of the image.
    Temporary {
        path: String,
    },
    Secret {
        id: String,
        path: Option<String>,
        variable: Option<String>,
        is_required: bool,
    },
}

impl Run {
    pub(super) fn parse(instruction: &Instruction) -> Result<Self, String> {
        let (flags, rest) = instruction.flags();
        let mut run = match serde_json::from_str(rest) {
            Ok(command) => Self { command, ..Self::default() },
            Err(_) => Self { command: vec![script(rest, instruction)?], needs_shell: true, ..Self::default() },
        };
        for flag in flags {
            match flag {
                ("mount", options) => run.mounts.push(Mount::parse(options)?),
                ("network", mode @ ("none" | "default")) => run.is_offline = mode == "none",
                (name, value) => return Err(unsupported(&format!("`RUN --{name}={value}`"))),
            }
        }
        Ok(run)
    }
}

/// A here-document without a command is itself the script.
fn script(line: &str, instruction: &Instruction) -> Result<String, String> {
    let Some(document) = &instruction.heredoc else { return Ok(line.to_owned()) };
    match heredoc_end(line).and_then(|(end, _)| document.strip_suffix(&format!("{end}\n"))) {
        Some(body) if body.starts_with("#!") => {
            Err(unsupported("`#!` in a here-document") + "; write `RUN PROGRAM <<'EOF'`")
        }
        Some(body) => Ok(body.to_owned()),
        None => Ok(format!("{line}\n{document}")),
    }
}

impl Mount {
    fn parse(text: &str) -> Result<Self, String> {
        let text = text.replace('"', "");
        let options: BTreeMap<_, _> =
            text.split(',').map(|option| option.split_once('=').unwrap_or((option, "true"))).collect();
        let get = |names: &[&str]| names.iter().find_map(|name| options.get(name)).map(|value| (*value).to_owned());
        let path = get(&["target", "dst", "destination"]);
        match options.get("type").copied().unwrap_or("bind") {
            "cache" | "tmpfs" if !options.contains_key("from") => {
                Ok(Self::Temporary { path: path.ok_or("the mount has no `target`")? })
            }
            "secret" => {
                let file_name = path.as_deref().and_then(|path| path.rsplit('/').next()).map(str::to_owned);
                let id = get(&["id", "source", "src"]).or(file_name).ok_or("the secret has no `id`")?;
                let variable = get(&["env"]);
                let path = path.or_else(|| variable.is_none().then(|| format!("/run/secrets/{id}")));
                Ok(Self::Secret { id, path, variable, is_required: options.get("required") == Some(&"true") })
            }
            "bind" | "cache" => Err(unsupported("mounting files in RUN") + "; COPY them first"),
            other => Err(unsupported(&format!("`RUN --mount=type={other}`"))),
        }
    }
}
