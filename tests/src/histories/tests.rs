//! Tests of the linearizability checker on small histories.

use super::*;
use crate::sim::rng::Rng;

/// Checks a history in a short notation where each letter is one call. `a?put x` is a request. The responses are `a!`
/// (success), `a!x` (read `x`), `a!-` (no such app) and `a!?` (indeterminate).
fn check(history: &str) -> Result<HistoryStats, Counterexample> {
    let (mut res, mut ids) = (History::default(), BTreeMap::new());
    for event in history.split(',').map(str::trim) {
        let (who, what) = event.split_once(['?', '!']).expect("a request or a response");
        if event.as_bytes()[who.len()] == b'?' {
            let op = match what.split_once(' ') {
                Some(("put", mark)) => Op::Put { mark: mark.to_owned(), instances: None },
                Some(("scale", n)) => Op::Scale { instances: n.parse().unwrap() },
                _ if what == "remove" => Op::Remove,
                _ => Op::Read,
            };
            ids.insert(who, res.call("/app", op));
            continue;
        }
        res.returned(
            ids[who],
            match what {
                "" => OpResult::Done { version: None },
                "-" => OpResult::NoApp,
                "?" => OpResult::Unknown,
                "refused" => OpResult::Failed,
                it => match it.parse() {
                    Ok(n) => OpResult::Found(App { instances: Some(n), ..App::default() }),
                    Err(_) => OpResult::Found(App { mark: Some(it.to_owned()), ..App::default() }),
                },
            },
        );
    }
    res.check()
}

#[test]
fn accepts_linearizable_histories() {
    for history in [
        "a?read, a!-",
        "a?put x, a!, b?read, b!x",
        // A read that overlaps a write.
        "a?put x, a!, b?read, c?put y, c!, b!x",
        "a?put x, a!, b?read, c?put y, c!, b!y",
        // Concurrent writes, in either order.
        "a?put x, b?put y, a!, b!, c?read, c!x, d?read, d!x",
        "a?put x, b?put y, a!, b!, c?read, c!y",
        // An indeterminate write may apply immediately, later or never.
        "a?put x, a!, b?put y, b!?, c?read, c!x, d?read, d!y",
        "a?put x, a!, b?put y, c?read, c!x, d?read, d!x",
        "a?put x, a!, b?remove, b!?, c?read, c!x, d?scale 3, d!-",
        "a?put x, a!, b?scale 3, b!, c?put y, c!, d?read, d!3",
        "a?put x, a!, b?put y, b!refused, c?read, c!x",
    ] {
        assert!(check(history).is_ok(), "{history}: {:?}", check(history));
    }
}

#[test]
fn rejects_stale_future_and_invented_values() {
    for history in [
        "a?read, a!x",
        "a?put x, a!, b?read, b!-",
        "a?put x, a!, b?put y, b!, c?read, c!x",
        // A value is read and then reverts, even though its write never returned.
        "a?put x, a!, b?put y, c?read, c!y, d?read, d!x",
        "a?put x, b?put y, a!, b!, c?read, c!x, d?read, d!y",
        // Two readers see two changes in two orders.
        "a?put x, b?put y, c?read, c!x, d?read, d!y, e?read, e!x",
        "a?put x, a!, b?remove, b!, c?scale 2, c!",
        "a?put x, a!, b?scale 3, b!, c?scale 2, c!, d?read, d!3",
        "a?put x, a!, b?put y, b!refused, c?read, c!y",
    ] {
        assert!(check(history).is_err(), "{history}");
    }
    let reported = check("a?put x, a!, b?read, b!-").unwrap_err().to_string();
    assert!(reported.contains("/app") && reported.ends_with("1 returns Some(NoApp)"), "{reported}");
}

#[test]
fn read_must_return_the_written_version() {
    let version = |it: &str| Some(it.to_owned());
    let history = |seen: &str| {
        let mut it = History::default();
        let put = it.call("/a", Op::Put { mark: "x".to_owned(), instances: Some(1) });
        it.returned(put, OpResult::Done { version: version("1") });
        let read = it.call("/a", Op::Read);
        it.returned(read, OpResult::Found(App { version: version(seen), ..App::default() }));
        it.check()
    };
    assert_eq!(history("1"), Ok(HistoryStats { apps: 1, writes: 1, reads: 1, ..HistoryStats::default() }));
    assert!(history("2").is_err());
}

#[test]
fn handles_many_indeterminate_writes_and_bounds_the_search() {
    let mut history = History::default();
    let put = |n: u32| Op::Put { mark: n.to_string(), instances: None };
    for n in 0..60 {
        history.call("/a", put(n));
        let read = history.call("/a", Op::Read);
        history.returned(read, OpResult::Found(App { mark: Some((n / 2).to_string()), ..App::default() }));
    }
    assert_eq!(history.check().map(|it| (it.indeterminate, it.unchecked)), Ok((60, 0)));

    let ids: Vec<usize> = (0..16).map(|it| history.call("/b", put(it))).collect();
    for id in ids {
        history.returned(id, OpResult::Done { version: None });
    }
    assert_eq!(history.check().map(|it| it.unchecked), Ok(1));
}

/// A brute-force checker that tries every order.
fn brute_force(history: &History, before: &[usize], app: Option<&App>) -> bool {
    let place = |wanted: Event| {
        let same = |it: &Event| format!("{it:?}") == format!("{wanted:?}");
        history.events.iter().position(same).unwrap_or(usize::MAX)
    };
    let left: Vec<usize> =
        (0..history.calls.len()).filter(|it| !before.contains(it) && history.calls[*it].is_relevant()).collect();
    let answered =
        |it: usize| if history.calls[it].is_indeterminate() { usize::MAX } else { place(Event::Returned(it)) };
    left.iter().all(|it| history.calls[*it].is_indeterminate())
        || left.iter().any(|it| {
            let comes_first = left.iter().all(|other| answered(*other) > place(Event::Called(*it)));
            let next = history.calls[*it].apply_to(app).ok().filter(|_| comes_first);
            next.is_some_and(|next| brute_force(history, &[before, &[*it]].concat(), next.as_ref()))
        })
}

#[test]
fn agrees_with_brute_force() {
    let mut n_fit = 0;
    for seed in 0..3_000 {
        let (mut rng, mut history, mut asked) = (Rng::new(seed), History::default(), Vec::new());
        for _ in 0..11 {
            if asked.len() < 3 && history.len() < 6 && rng.chance(600) {
                let mark = (*rng.pick(&["x", "y"])).to_owned();
                let op = rng.pick(&[Op::Put { mark, instances: None }, Op::Read, Op::Read, Op::Remove]).clone();
                asked.push(history.call("/a", op));
            } else if !asked.is_empty() {
                let id = asked.swap_remove(rng.below(asked.len() as u64) as usize);
                let there = App { mark: Some((*rng.pick(&["x", "y"])).to_owned()), ..App::default() };
                let reported = match (&history.calls[id].op, rng.below(6)) {
                    (_, 0) => OpResult::Unknown,
                    (Op::Read | Op::Remove, 1) => OpResult::NoApp,
                    (Op::Read, _) => OpResult::Found(there),
                    _ => OpResult::Done { version: None },
                };
                history.returned(id, reported);
            }
        }
        let fits = brute_force(&history, &[], None);
        n_fit += u32::from(fits);
        assert_eq!(history.check().is_ok(), fits, "seed {seed}: {history:?}");
    }
    assert!((500..2_500).contains(&n_fit), "{n_fit} of them are linearizable");
}
