//! What an archive contains, and which times it can restore. No I/O.
//!
//! PostgreSQL recovers to a time by stopping at the first commit after it. So the agent regularly makes a commit of its
//! own and finishes the segment, which *seals* it: that segment and those before it can restore every earlier time.

use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const SEGMENTS: &str = "wal/";
const BASES: &str = "base/";
const HISTORY: &str = ".history";

/// The suffix of an empty object that marks another one as damaged.
pub(super) const DAMAGED: &str = ".damaged";

/// A WAL segment. Its number is its position divided by the segment size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Segment {
    pub(super) timeline: u32,
    pub(super) number: u64,
}

/// An object of an archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Object {
    /// Its path within the archive.
    pub(super) key: String,
    pub(super) bytes: u64,
}

#[derive(Clone, Debug)]
pub(super) struct StoredSegment {
    pub(super) object: Object,
    sealed: Option<Timestamp>,
}

/// A base backup.
#[derive(Clone, Debug)]
pub(super) struct Base {
    pub(super) object: Object,
    /// The numbers of the segments that were written while it was taken, on this timeline.
    pub(super) first: u64,
    last: u64,
    timeline: u32,
    pub(super) finished: Timestamp,
}

/// A period, including both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Span {
    pub(super) from: Timestamp,
    pub(super) until: Timestamp,
}

/// A timeline, and where it left each of its ancestors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct History {
    pub(super) timeline: u32,
    /// The content of its history file. The first timeline has none.
    pub(super) text: String,
}

/// What a recovery reads.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) base: Object,
    pub(super) segments: Vec<(Segment, Object)>,
    /// The time to give to PostgreSQL.
    pub(super) target: Timestamp,
}

#[derive(Clone, Debug)]
pub(super) struct Catalog {
    pub(super) segment_bytes: u64,
    /// The newest timeline. What a deposed primary wrote after that one had branched off is never restored.
    pub(super) history: History,
    pub(super) segments: BTreeMap<Segment, StoredSegment>,
    pub(super) bases: Vec<Base>,
    /// The keys of damaged objects.
    pub(super) damaged: BTreeSet<String>,
}

impl History {
    pub(super) fn file_name(timeline: u32) -> String {
        format!("{timeline:08X}{HISTORY}")
    }

    /// Returns the timeline of a history file.
    pub(super) fn parse_file_name(name: &str) -> Option<u32> {
        u32::from_str_radix(name.strip_suffix(HISTORY)?, 16).ok()
    }

    /// Returns the segment with this number. One in which timelines switch belongs to the later timeline.
    pub(super) fn segment(&self, number: u64, segment_bytes: u64) -> Segment {
        let ancestor = |line: &str| {
            let mut fields = line.split('\t');
            let timeline = fields.next()?.parse().ok()?;
            let (high, low) = fields.next()?.split_once('/')?;
            let end = u64::from_str_radix(high, 16).ok()? << 32 | u64::from_str_radix(low, 16).ok()?;
            (number < end / segment_bytes).then_some(timeline)
        };
        Segment { timeline: self.text.lines().find_map(ancestor).unwrap_or(self.timeline), number }
    }
}

impl Catalog {
    pub(super) fn new(segment_bytes: u64, history: History) -> Self {
        Self { segment_bytes, history, segments: BTreeMap::new(), bases: Vec::new(), damaged: BTreeSet::new() }
    }

    /// Returns PostgreSQL's name for a segment.
    pub(super) fn file_name(&self, segment: Segment) -> String {
        let (high, low) = (segment.number / self.segments_per_log(), segment.number % self.segments_per_log());
        format!("{:08X}{high:08X}{low:08X}", segment.timeline)
    }

    pub(super) fn segment_key(&self, segment: Segment, sealed: Option<Timestamp>) -> String {
        let seal = sealed.map(|time| format!("-{}", time.0)).unwrap_or_default();
        format!("{SEGMENTS}{}{seal}.zst", self.file_name(segment))
    }

    pub(super) fn base_key(&self, first: Segment, last: Segment, finished: Timestamp) -> String {
        format!("{BASES}{}-{}-{}.tar.zst", self.file_name(first), self.file_name(last), finished.0)
    }

    /// Records an object. One with an unknown name is ignored.
    pub(super) fn add(&mut self, object: Object) {
        if let Some(key) = object.key.strip_suffix(DAMAGED) {
            self.damaged.insert(key.to_owned());
        } else if let Some((segment, sealed)) = self.parse_segment_key(&object.key) {
            self.segments.insert(segment, StoredSegment { object, sealed });
        } else {
            self.bases.extend(self.parse_base(object));
            self.bases.sort_by_key(|base| base.finished);
        }
    }

    /// Returns the periods that can be restored, oldest first. `idle` is a period without commits that began with a seal.
    pub(super) fn spans(&self, idle: Option<Span>) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        for base in self.usable_bases() {
            let Some((_, sealed)) = self.seals(base).last() else { continue };
            let until = idle.filter(|idle| idle.from == sealed).map_or(sealed, |idle| idle.until);
            match spans.last_mut().filter(|span| base.finished <= span.until) {
                Some(span) => span.until = span.until.max(until),
                None => spans.push(Span { from: base.finished, until }),
            }
        }
        spans
    }

    /// Returns how to restore a time, from the newest base backup that can.
    pub(super) fn plan(&self, at: Timestamp, idle: Option<Span>) -> Option<Plan> {
        let target = idle.filter(|idle| (idle.from..=idle.until).contains(&at)).map_or(at, |idle| idle.from);
        self.usable_bases().rev().filter(|base| base.finished <= target).find_map(|base| {
            let (last, _) = self.seals(base).find(|(_, sealed)| *sealed >= target)?;
            let needed = self.chain(base).take_while(|(segment, _)| segment.number <= last);
            let segments = needed.map(|(segment, stored)| (segment, stored.object.clone())).collect();
            Some(Plan { base: base.object.clone(), segments, target })
        })
    }

    /// Returns whether a base backup is needed: the newest is from before `since`, or WAL is missing between it and the
    /// segment `next`, which is the first that the server still has to deliver.
    pub(super) fn needs_base(&self, next: u64, since: Timestamp) -> bool {
        let newest = self.usable_bases().next_back();
        newest.is_none_or(|base| base.finished < since || base.first + (self.chain(base).count() as u64) < next)
    }

    /// Returns whether another server has written on from where this one is, or from before that.
    pub(super) fn is_ahead_of(&self, history: &History, current: u64) -> bool {
        let own = Segment { timeline: history.timeline, number: current };
        let has_other_history = self.history.timeline >= history.timeline && self.history != *history;
        has_other_history || self.segments.range(own..).next().is_some()
    }

    /// Removes what no time since `cutoff` needs, and returns its keys, base backups first.
    pub(super) fn expire(&mut self, cutoff: Timestamp) -> Vec<String> {
        let Some(oldest) = self.usable_bases().rfind(|base| base.finished <= cutoff).cloned() else {
            return Vec::new();
        };
        let bases = self.bases.extract_if(.., |base| base.finished < oldest.finished);
        let mut keys: Vec<String> = bases.map(|base| base.object.key).collect();
        self.segments.retain(|segment, stored| {
            let is_needed = segment.number >= oldest.first;
            keys.extend((!is_needed).then(|| stored.object.key.clone()));
            is_needed
        });
        let marked = keys.iter().filter(|key| self.damaged.remove(*key));
        let markers: Vec<String> = marked.map(|key| format!("{key}{DAMAGED}")).collect();
        [keys, markers].concat()
    }

    fn usable_bases(&self) -> impl DoubleEndedIterator<Item = &Base> {
        self.bases.iter().filter(|base| {
            let is_in_history = self.history.segment(base.last, self.segment_bytes).timeline == base.timeline;
            is_in_history && !self.damaged.contains(&base.object.key)
        })
    }

    /// Returns the segments that follow a base backup, up to the first gap.
    fn chain(&self, base: &Base) -> impl Iterator<Item = (Segment, &StoredSegment)> {
        (base.first..u64::MAX).map_while(|number| {
            let segment = self.history.segment(number, self.segment_bytes);
            let stored = self.segments.get(&segment).filter(|stored| !self.damaged.contains(&stored.object.key))?;
            Some((segment, stored))
        })
    }

    /// Returns the segment number and the time of each seal that a recovery from a base backup can stop at.
    fn seals(&self, base: &Base) -> impl Iterator<Item = (u64, Timestamp)> {
        let seals = self.chain(base).filter_map(|(segment, stored)| Some((segment.number, stored.sealed?)));
        seals.filter(move |(number, sealed)| *number >= base.last && *sealed >= base.finished)
    }

    const fn segments_per_log(&self) -> u64 {
        (1 << 32) / self.segment_bytes
    }

    fn parse_file_name(&self, name: &str) -> Option<Segment> {
        let part = |range| u32::from_str_radix(name.get(range)?, 16).ok();
        let number = u64::from(part(8..16)?) * self.segments_per_log() + u64::from(part(16..name.len())?);
        Some(Segment { timeline: part(0..8)?, number })
    }

    fn parse_segment_key(&self, key: &str) -> Option<(Segment, Option<Timestamp>)> {
        let mut parts = key.strip_prefix(SEGMENTS)?.strip_suffix(".zst")?.split('-');
        let segment = self.parse_file_name(parts.next()?)?;
        Some((segment, parts.next().and_then(|time| time.parse().ok()).map(Timestamp)))
    }

    fn parse_base(&self, object: Object) -> Option<Base> {
        let mut parts = object.key.strip_prefix(BASES)?.strip_suffix(".tar.zst")?.split('-');
        let (first, last) = (self.parse_file_name(parts.next()?)?, self.parse_file_name(parts.next()?)?);
        let finished = Timestamp(parts.next()?.parse().ok()?);
        Some(Base { object, first: first.number, last: last.number, timeline: last.timeline, finished })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Timeline 2 branches off inside segment 5.
    fn promoted() -> History {
        History { timeline: 2, text: "1\t0/5000100\tno recovery target specified\n".to_owned() }
    }

    /// Base backups in segments 1 and 4 of the first timeline. Segment `n` is sealed at time `10 n`.
    fn catalog(last: u64) -> Catalog {
        let mut catalog = Catalog::new(16 << 20, History { timeline: 1, text: String::new() });
        (1..=last).for_each(|number| add_segment(&mut catalog, 1, number, number * 10));
        add_base(&mut catalog, 1, 5);
        add_base(&mut catalog, 4, 35);
        catalog
    }

    fn add_segment(catalog: &mut Catalog, timeline: u32, number: u64, sealed: u64) {
        let key = catalog.segment_key(Segment { timeline, number }, Some(Timestamp(sealed)));
        catalog.add(Object { key, bytes: 1 });
    }

    fn add_base(catalog: &mut Catalog, number: u64, finished: u64) {
        let segment = Segment { timeline: 1, number };
        catalog.add(Object { key: catalog.base_key(segment, segment, Timestamp(finished)), bytes: 1 });
    }

    fn span(from: u64, until: u64) -> Span {
        Span { from: Timestamp(from), until: Timestamp(until) }
    }

    fn needed(catalog: &Catalog, at: u64) -> Option<Vec<(u32, u64)>> {
        let plan = catalog.plan(Timestamp(at), None)?;
        Some(plan.segments.iter().map(|(segment, _)| (segment.timeline, segment.number)).collect())
    }

    #[test]
    fn names_segments_as_postgresql_does() {
        for (segment_bytes, name) in [(16 << 20, "0000000A000000010000002C"), (64 << 20, "0000000A000000040000002C")] {
            let (catalog, segment) = (Catalog::new(segment_bytes, promoted()), Segment { timeline: 10, number: 300 });
            assert_eq!(catalog.file_name(segment), name);
            assert_eq!(catalog.parse_file_name(name), Some(segment));
        }
    }

    #[test]
    fn restores_from_the_newest_base_backup_up_to_the_next_seal() {
        let catalog = catalog(6);
        assert_eq!(catalog.spans(None), [span(5, 60)]);
        assert_eq!(needed(&catalog, 21), Some(vec![(1, 1), (1, 2), (1, 3)]));
        assert_eq!(needed(&catalog, 50), Some(vec![(1, 4), (1, 5)]));
        assert!(!catalog.needs_base(7, Timestamp(35)));
        assert!(catalog.needs_base(7, Timestamp(36)) && catalog.needs_base(8, Timestamp(0)));
    }

    #[test]
    fn the_window_has_exactly_the_times_that_can_be_restored_whatever_is_lost() {
        let (whole, idle) = (catalog(6), Some(span(60, 70)));
        let segments = whole.segments.values().map(|stored| &stored.object);
        let objects: Vec<&Object> = segments.chain(whole.bases.iter().map(|base| &base.object)).collect();
        for lost in 0..1 << objects.len() {
            let (mut missing, mut damaged) = (Catalog::new(16 << 20, whole.history.clone()), whole.clone());
            for (index, object) in objects.iter().enumerate() {
                if lost >> index & 1 == 0 {
                    missing.add((*object).clone());
                } else {
                    damaged.add(Object { key: format!("{}{DAMAGED}", object.key), bytes: 0 });
                }
            }
            let spans = missing.spans(idle);
            assert_eq!(damaged.spans(idle), spans);
            for at in (0..80).map(Timestamp) {
                let is_shown = spans.iter().any(|span| (span.from..=span.until).contains(&at));
                assert_eq!(missing.plan(at, idle).is_some(), is_shown, "{lost:b} at {at}");
            }
        }
    }

    #[test]
    fn a_gap_splits_the_window_and_an_idle_database_extends_it() {
        let mut catalog = catalog(6);
        catalog.segments.remove(&Segment { timeline: 1, number: 3 });
        assert_eq!(catalog.spans(Some(span(60, 99))), [span(5, 20), span(35, 99)]);
        assert_eq!(catalog.plan(Timestamp(99), Some(span(60, 99))).unwrap().target, Timestamp(60));
    }

    #[test]
    fn follows_a_promotion_and_ignores_what_the_deposed_primary_adds() {
        let mut catalog = catalog(8);
        add_base(&mut catalog, 6, 55);
        let deposed = std::mem::replace(&mut catalog.history, promoted());
        assert_eq!(catalog.spans(Some(span(80, 99))), [span(5, 40)]);
        add_segment(&mut catalog, 2, 5, 52);
        add_segment(&mut catalog, 2, 6, 62);
        assert_eq!(catalog.spans(None), [span(5, 62)]);
        assert_eq!(needed(&catalog, 60), Some(vec![(1, 4), (2, 5), (2, 6)]));
        assert!(!catalog.needs_base(7, Timestamp(0)));

        assert!(!catalog.is_ahead_of(&promoted(), 7));
        assert!(catalog.is_ahead_of(&deposed, 9));
        // An older copy of the volume, and another standby that was promoted to the same timeline.
        assert!(catalog.is_ahead_of(&promoted(), 6));
        assert!(catalog.is_ahead_of(&History { timeline: 2, text: "1\t0/5000200\t\n".to_owned() }, 9));
    }

    #[test]
    fn expiry_keeps_every_time_since_the_cutoff() {
        for cutoff in 0..=70 {
            let mut catalog = catalog(6);
            let n_removed = catalog.expire(Timestamp(cutoff)).len();
            let expected = if cutoff < 35 { (0, span(5, 60)) } else { (4, span(35, 60)) };
            assert_eq!((n_removed, catalog.spans(None)[0]), expected, "{cutoff}");
        }
        let mut catalog = catalog(6);
        catalog.damaged.insert(catalog.bases[1].object.key.clone());
        assert!(catalog.expire(Timestamp(70)).is_empty());
    }
}
