//! Limits the total size of the hand-written Markdown pages, so that they stay a short manual.

use super::{File, sources};

const WORDS_MAX: usize = 55_000;

/// Pages that a tool writes in full: `make bench`, and the golden test of performance reports.
const GENERATED_PAGES: [&str; 2] = ["docs/reference/benchmarks.md", "crates/perf/tests/golden/report.md"];

#[test]
fn pages_stay_within_word_limit() {
    let words: usize = sources().iter().map(hand_written_words).sum();
    println!("hand-written pages have {words} words");
    assert!(words <= WORDS_MAX, "hand-written pages have {words} words; cut them to {WORDS_MAX}");
}

#[test]
fn counts_only_hand_written_words() {
    let count = |path: &str| {
        let text = "# One\n<!-- BEGIN GENERATED: command -->\nnot these\n<!-- END GENERATED -->\ntwo three\n";
        hand_written_words(&File { path: path.to_owned(), text: text.to_owned() })
    };
    assert_eq!(["docs/a.md", "a.rs", GENERATED_PAGES[0]].map(count), [4, 0, 0]);
}

/// Counts a page's words as `wc -w` does, without its generated parts.
fn hand_written_words(file: &File) -> usize {
    if !file.is("md") || GENERATED_PAGES.contains(&file.path.as_str()) {
        return 0;
    }
    let mut words = 0;
    let mut is_generated = false;
    for line in file.text.lines() {
        if line.starts_with("<!-- BEGIN GENERATED") {
            is_generated = true;
        } else if line.starts_with("<!-- END GENERATED") {
            is_generated = false;
        } else if !is_generated {
            words += line.split_whitespace().count();
        }
    }
    words
}
