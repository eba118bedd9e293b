//! Scenarios for the problems of notifications.

use super::Recipe;
use crate::Kind;

const ERROR: &str = "it responded with 404 Not Found";

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::NotificationFailing, |cluster| {
        cluster.seen.channel_errors = [("slack".to_owned(), ERROR.to_owned())].into();
    }),
    (Kind::HeartbeatFailing, |cluster| cluster.seen.heartbeat_error = Some(ERROR.to_owned())),
];
