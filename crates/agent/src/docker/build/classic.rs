//! Passes an instruction that runs no command to Docker's classic builder, which also caches its result.

use super::{Build, BuildError, StageState};
use crate::docker::uploaded::BUILD_CACHE;
use crate::docker::{Error, WRITE_DEADLINE};
use crate::state::random_id;
use bollard::query_parameters::{BuildImageOptions, TagImageOptions};
use futures::TryStreamExt as _;
use image_build::context;
use std::fmt::Write as _;
use std::io::{self, BufWriter, Write as _};
use tokio_util::io::{ReaderStream, SyncIoBridge};

const BUFFER_BYTES: usize = 256 << 10;

/// The files that an instruction can read.
#[derive(Clone, Copy)]
pub(super) enum Files {
    None,
    /// The build's context, with other permissions if `mode` is set.
    Context {
        mode: Option<u32>,
    },
}

impl Build<'_> {
    /// Returns the ID of the resulting image.
    pub(super) async fn pass(&self, state: &StageState, instruction: &str, files: Files) -> Result<String, BuildError> {
        let (mut args, mut text) = (state.args.clone(), format!("FROM {}\n", state.image));
        // Each ARG costs an image.
        args.retain(|name, _| instruction.contains('$') && instruction.contains(name));
        for name in args.keys() {
            let _ = writeln!(text, "ARG {name}");
        }
        text += instruction;
        // No file of the context can replace one whose name is unknown.
        let dockerfile = format!(".ekiden-{:016x}", random_id());
        let (reader, writer) = tokio::io::duplex(BUFFER_BYTES);
        let writer = BufWriter::with_capacity(BUFFER_BYTES, SyncIoBridge::new(writer));
        let (name, packed) = (dockerfile.clone(), self.context.to_owned());
        let sending = tokio::task::spawn_blocking(move || {
            let mut archive = context::with_dockerfile(&name, &text, writer)?;
            if let Files::Context { mode } = files {
                context::unpack_into(std::fs::File::open(packed)?, mode, &mut archive)?;
            }
            archive.into_inner()?.flush()
        });
        let buildargs = Some(args.into_iter().collect());
        let options = BuildImageOptions { dockerfile, buildargs, rm: true, forcerm: true, ..Default::default() };
        let body = bollard::body_try_stream(ReaderStream::with_capacity(reader, BUFFER_BYTES));
        let mut messages = std::pin::pin!(self.docker.client()?.build_image(options, None, Some(body)));
        let mut image = None;
        while let Some(message) = messages.try_next().await.map_err(Error::from)? {
            let id = message.stream.as_deref().and_then(image_of_step);
            if let Some(id) = id.filter(|id| !state.image.contains(id)) {
                image = Some(self.keep(id).await?);
            }
        }
        sending.await.map_err(io::Error::other)??;
        image.ok_or_else(|| Error::Unavailable("Docker's builder reported no image".to_owned()).into())
    }

    /// Applies a `WORKDIR`. BuildKit gives a new directory to the current user, so an empty `COPY` does that first.
    pub(super) async fn enter(&self, state: &StageState, path: &str) -> Result<String, BuildError> {
        let user = state.config.user.as_deref().unwrap_or_default();
        let is_plain = user.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-.:".contains(letter));
        if user.is_empty() || !is_plain {
            return self.pass(state, &format!("WORKDIR {path}"), Files::None).await;
        }
        let paths = serde_json::json!([".", format!("{path}/")]);
        let as_owner = |owner: &str| format!("COPY --chown={owner} -- {paths}\nWORKDIR {path}");
        match self.pass(state, &as_owner(user), Files::None).await {
            // No group has the user's name.
            Err(_) if !user.contains(':') => self.pass(state, &as_owner(&format!("{user}:0")), Files::None).await,
            result => result,
        }
    }

    /// Names an image, which keeps other apps from running it by its ID.
    async fn keep(&self, id: &str) -> Result<String, Error> {
        let options = TagImageOptions { repo: Some(BUILD_CACHE.to_owned()), tag: Some(id.to_owned()) };
        self.docker.call("tag", WRITE_DEADLINE, |docker| docker.tag_image(id, Some(options))).await?;
        self.record(format!("{BUILD_CACHE}:{id}")).await
    }
}

/// Parses the line that follows each instruction, such as ` ---> 0a1b2c3d4e5f`.
fn image_of_step(line: &str) -> Option<&str> {
    let id = line.strip_prefix(" ---> ")?.trim_end();
    (!id.is_empty() && id.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(id)
}
