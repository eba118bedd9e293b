//! How an app has fared: the few marks that are kept of it as things happen, so that its status can say since when it is
//! as it is, and how often it was restarted. They are read by [`cluster::scheduling::status`] alone: nothing is decided by them.

use super::{EndKind, Instance, Moment, Timestamp};
use serde::{Deserialize, Serialize};

/// An instance that had been good for so long before it failed failed by accident, and not as what it is, milliseconds.
pub const SOUND_MS: u64 = 60_000;

/// Failures in a row are over when all has been well for twice as long as those that failed had lived, but not before
/// this: between two failures of something that ends at once it is there for a moment, milliseconds.
const CALM_MS_MIN: u64 = 5_000;

/// Nobody waits longer than that for an app to be called well again, milliseconds.
const CALM_MS_MAX: u64 = 60_000;

/// How an app has fared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// Whether as many instances of what it is brought to serve as shall.
    pub whole: bool,
    /// Since when that is so, for people; 0 where an older program did not say.
    pub since: Timestamp,
    /// Since when that is so.
    pub moment: Moment,
    /// So many of its instances failed, and had to be replaced, since its definition was changed or it was restarted.
    pub restarts: u32,
    /// Its instances fail one after another.
    pub streak: Option<Streak>,
    /// It was said that no node takes an instance that it misses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub declined: bool,
}

/// Failures in a row, with no while in between in which all was well.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Streak {
    /// When the first one was seen, for people.
    pub since: Timestamp,
    /// When the first one was seen.
    pub moment: Moment,
    /// An instance that was launched after the first failure has failed as well.
    pub again: bool,
    /// Whether what failed last had run.
    pub ran: bool,
    /// So long the one of them lived that lived longest, milliseconds.
    pub lived_ms: u64,
}

/// An instance that failed.
#[derive(Clone, Copy, Debug)]
pub struct Fallen {
    /// When it was launched.
    pub(crate) launched: Moment,
    /// Whether its container had run.
    pub(crate) ran: bool,
    /// For how long, milliseconds.
    pub(crate) lived_ms: u64,
    /// Whether it was good in that time: healthy, where it is asked for that.
    pub(crate) was_good: bool,
}

impl Fallen {
    /// An instance that fails now, as it was before.
    pub fn of(it: &Instance, is_checked: bool, kind: EndKind, now: Moment) -> Self {
        let was_healthy = || !it.checks.is_empty() && it.checks.iter().all(|it| it.first_success.is_some());
        Self {
            launched: it.launched,
            ran: kind != EndKind::NotStarted,
            lived_ms: it.since.running.map_or(0, |since| now.since_ms(since)),
            was_good: !is_checked || was_healthy(),
        }
    }
}

impl Standing {
    /// As many serve as shall, or fewer, from now on.
    pub fn stand(&mut self, whole: bool, (since, moment): (Timestamp, Moment)) {
        (self.whole, self.since, self.moment, self.declined) = (whole, since, moment, false);
    }

    /// One of its instances has failed.
    pub fn failed(&mut self, it: Fallen, (since, moment): (Timestamp, Moment)) {
        self.restarts = self.restarts.saturating_add(1);
        if it.was_good && it.lived_ms >= SOUND_MS {
            return;
        }
        let streak = self.failing(moment).unwrap_or(Streak { since, moment, ..Streak::default() });
        self.streak = Some(Streak {
            again: streak.again || it.launched > streak.moment,
            ran: it.ran,
            lived_ms: streak.lived_ms.max(it.lived_ms),
            ..streak
        });
    }

    /// Another definition, or another run of the same, has not failed yet.
    pub(crate) fn begin_anew(&mut self) {
        (self.restarts, self.streak, self.declined) = (0, None, false);
    }

    /// The failures in a row, as long as they are not over.
    pub fn failing(&self, now: Moment) -> Option<Streak> {
        self.streak.filter(|it| {
            let calm_ms = it.lived_ms.saturating_mul(2).clamp(CALM_MS_MIN, CALM_MS_MAX);
            !self.whole || now.since_ms(self.moment) < calm_ms
        })
    }
}
