//! Pieces of a large JSON response, serialized one at a time.

use cluster::{App, AppVersion, Instance};
use std::borrow::Cow;
use std::sync::Arc;

/// A piece of a large response.
#[derive(Clone, Debug)]
pub enum Piece {
    /// Literal JSON text.
    Text(Cow<'static, str>),
    /// An app's current state.
    App(Arc<App>),
    /// A pod's current state, with its instances.
    Pod(Arc<App>),
    /// An earlier version of an app.
    AppVersion(Arc<AppVersion>),
    /// An instance.
    Task(Arc<Instance>),
}

impl Piece {
    /// Creates a piece of static text.
    pub const fn literal(text: &'static str) -> Self {
        Self::Text(Cow::Borrowed(text))
    }
}

/// Puts commas between pieces.
pub fn separated(pieces: impl Iterator<Item = Piece>) -> impl Iterator<Item = Piece> {
    pieces.enumerate().flat_map(|(n, piece)| {
        let comma = (n > 0).then_some(Piece::literal(","));
        comma.into_iter().chain([piece])
    })
}
