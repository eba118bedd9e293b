//! Lays a message out as text. Any part of an event may quote an app, so each becomes one line and is escaped.

use std::cmp::Reverse;
use wire::shell::clip;
use wire::v3::{NotificationData, NotificationEvent};

/// Longer messages give only the first fix of each event, and no effects.
const DETAILED_EVENTS_MAX: usize = 3;

/// Room for the line that counts the remaining events.
const FOOTER_BYTES: usize = 80;

const TITLE_BYTES_MAX: usize = 200;

/// How much attention an event needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Test,
    Resolved,
    Warning,
    Critical,
}

impl Level {
    pub(super) fn of(event: &NotificationEvent) -> Self {
        match event.kind.as_str() {
            "test" => Self::Test,
            "problem.resolved" | "job.recovered" => Self::Resolved,
            _ if event.severity == "critical" => Self::Critical,
            _ => Self::Warning,
        }
    }
}

/// Returns one line of ASCII for a header. It has no `=`, which could start an encoded word.
pub(super) fn title(data: &NotificationData) -> String {
    let title = match (by_urgency(data).first(), data.events.len() as u64 + data.omitted) {
        (Some(first), 1) => heading(data, first),
        (Some(first), count) => format!("{} (and {} more)", heading(data, first), count - 1),
        (None, count) => format!("[{}] {count} undelivered events", data.cluster),
    };
    title.replace(|letter: char| !letter.is_ascii_graphic() || letter == '=', " ")
}

/// Returns the link of the most urgent event.
pub(super) fn link(data: &NotificationData) -> &str {
    by_urgency(data).into_iter().next().map_or("", |event| event.link.as_str())
}

/// Returns plain text and the link.
pub(super) fn plain(data: &NotificationData, bytes_max: usize) -> String {
    let link = link(data);
    format!("{}\n\n{link}", body(data, bytes_max.saturating_sub(link.len() + 2), str::to_owned))
}

/// Returns a code block, in which chat services interpret no markup, and the link. `escape` is the service's own rule.
pub(super) fn code_block(data: &NotificationData, bytes_max: usize, escape: fn(&str) -> String) -> String {
    let link = link(data);
    let body = body(data, bytes_max.saturating_sub(link.len() + 9), |line| escape(&defuse(line)));
    format!("```\n{body}\n```\n{link}")
}

/// Omits whole lines that do not fit, so that no command is cut short.
fn body(data: &NotificationData, bytes_max: usize, escape: impl Fn(&str) -> String) -> String {
    let (mut text, mut n_omitted) = (String::new(), data.omitted);
    let mut add = |separator: &str, line: &str| {
        let line = escape(&line.replace(is_layout_control, " "));
        let fits = text.len() + separator.len() + line.len() + FOOTER_BYTES <= bytes_max;
        if fits {
            text.extend([separator, line.as_str()]);
        }
        fits
    };
    let (n_fixes, n_effects) = if data.events.len() > DETAILED_EVENTS_MAX { (1, 0) } else { (usize::MAX, usize::MAX) };
    for event in by_urgency(data) {
        if !add("\n\n", &heading(data, event)) {
            n_omitted += 1;
            continue;
        }
        if event.summary != event.title {
            add("\n  ", &event.summary);
        }
        for fix in event.fixes.iter().take(n_fixes) {
            add("\n  Fix: ", fix);
        }
        for effect in event.effects.iter().take(n_effects) {
            add("\n  Effect: ", effect);
        }
        add("\n  Began: ", &event.since);
    }
    if n_omitted > 0 {
        text = format!("{text}\n\nEvents not shown: {n_omitted}. See 'ekiden problem list'.");
    }
    text.trim_start().to_owned()
}

/// Puts the most urgent subjects first. The events of one subject keep their order, so that the last one is current.
fn by_urgency(data: &NotificationData) -> Vec<&NotificationEvent> {
    let mut events: Vec<_> = data.events.iter().collect();
    events.sort_by_cached_key(|event| {
        Reverse(data.events.iter().filter(|other| other.subject == event.subject).map(Level::of).max())
    });
    events
}

fn heading(data: &NotificationData, event: &NotificationEvent) -> String {
    let level = match Level::of(event) {
        Level::Test => "TEST",
        Level::Resolved => "RESOLVED",
        Level::Warning => "WARNING",
        Level::Critical => "CRITICAL",
    };
    clip(&format!("[{}] {level}: {}", data.cluster, event.title), TITLE_BYTES_MAX)
}

/// Returns whether a character can break a line or change its direction.
fn is_layout_control(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Keeps a line from ending its code block or mentioning anyone. `root@host` stays intact, so that it can be copied.
fn defuse(line: &str) -> String {
    let mut defused = String::new();
    for (position, letter) in line.char_indices() {
        defused.push(if letter == '`' { '\'' } else { letter });
        let is_broadcast = || ["@everyone", "@here"].iter().any(|name| line[position..].starts_with(name));
        if letter == '@' && (!line[..position].ends_with(|last: char| last.is_ascii_alphanumeric()) || is_broadcast()) {
            defused.push('\u{200b}');
        }
    }
    defused
}
