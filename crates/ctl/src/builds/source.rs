//! Reads what a build needs from this machine.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use appfile::{BuildArg, BuildSecret, Recipe};
use image_build::context::{self, IGNORE_FILE};
use image_build::{BuildRequest, Ignore, REQUEST_BYTES_MAX};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

/// Returns the build arguments that have a value.
pub(super) fn args(recipe: &Recipe, var: impl Fn(&str) -> Option<String>) -> BTreeMap<String, String> {
    let value = |arg: &BuildArg| match arg {
        BuildArg::Text(text) => Some(text.clone()),
        BuildArg::Env(variable) => var(variable),
    };
    recipe.args.iter().filter_map(|(name, arg)| Some((name.clone(), value(arg)?))).collect()
}

pub(super) fn secrets(session: &Session<'_>, recipe: &Recipe) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut values = BTreeMap::new();
    for (name, secret) in &recipe.secrets {
        let value = match secret {
            BuildSecret::Env(variable) => {
                session.var(variable).map(String::into_bytes).ok_or_else(|| format!("{variable} is not set"))
            }
            BuildSecret::File(path) => fs::read(path).map_err(|err| format!("{}: {err}", path.display())),
        };
        let missing = |why| Error::new(Kind::NotFound, format!("cannot read the build secret `{name}`: {why}"));
        values.insert(name.clone(), value.map_err(missing)?);
    }
    Ok(values)
}

pub(super) fn request(session: &Session<'_>, recipe: &Recipe) -> Result<BuildRequest> {
    Ok(BuildRequest {
        dockerfile: fs::read_to_string(&recipe.dockerfile).map_err(unreadable(&recipe.dockerfile))?,
        target: recipe.target.clone(),
        args: args(recipe, |name| session.raw_var(name)),
        secrets: secrets(session, recipe)?,
    })
}

/// Returns the first line of a node's input.
pub(super) fn encode(request: &BuildRequest) -> Result<Vec<u8>> {
    let line = format!("{}\n", serde_json::json!(request));
    if line.len() > REQUEST_BYTES_MAX {
        let what = format!("the Dockerfile, arguments and secrets exceed {} MiB as JSON", REQUEST_BYTES_MAX >> 20);
        return Err(Error::new(Kind::Invalid, what));
    }
    Ok(line.into_bytes())
}

/// Packs the context into a temporary file.
pub(super) fn pack(recipe: &Recipe) -> Result<File> {
    let mut specific = recipe.dockerfile.clone().into_os_string();
    specific.push(IGNORE_FILE);
    let ignore = match [specific.into(), recipe.context.join(IGNORE_FILE)].iter().find(|path| path.exists()) {
        Some(path) => fs::read_to_string(path).and_then(|text| Ignore::parse(&text)).map_err(unreadable(path))?,
        None => Ignore::default(),
    };
    let packed = tempfile::tempfile().and_then(|mut file| {
        context::pack(&recipe.context, &ignore, &file)?;
        file.flush().map(|()| file)
    });
    packed.map_err(|err| Error::new(Kind::Invalid, format!("cannot send {}: {err}", recipe.context.display())))
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> Error {
    move |err| Error::new(Kind::Invalid, format!("cannot read {}: {err}", path.display()))
}
