//! Following a log across rotations, when lagging, and from another reader's cursor.

use super::super::reassembly::PIECE_LEN;
use super::*;

#[test]
fn rotation_keeps_lines_present_at_open() {
    for compress in [false, true] {
        let mut engine = MockLogDriver::rotating(1_000, 3).compressing(compress);
        engine.write_numbered(0..30);
        let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
        let first = read_all(&engine, Filter::default()).remove(0).text;
        // Rotate all of them out while the reader polls without consuming lines.
        engine.write_numbered(30..35);
        let mut items = reader.poll(Limits { n_lines: 1, n_bytes: u64::MAX }).unwrap().items;
        assert_eq!(texts(&items), [&*first]);
        for n in 35..100 {
            engine.write_numbered(n..n + 1);
            items.extend(reader.poll(Limits { n_lines: 0, n_bytes: u64::MAX }).unwrap().items);
        }
        items.extend(drain(&mut reader));
        let first: u64 = first.strip_prefix("line ").unwrap().parse().unwrap();
        assert_eq!(texts(&items), numbered(first..100), "compressed: {compress}");
    }
}

#[test]
fn survives_concurrent_rotation() {
    for compress in [false, true] {
        let mut engine = MockLogDriver::rotating(2_000, 900).compressing(compress);
        let path = engine.path.clone();
        let n_lines = 5_000;
        std::thread::scope(|scope| {
            let writer = scope.spawn(move || {
                engine.write_numbered(0..n_lines);
                engine
            });
            let mut reader = Reader::open(&path, Filter::default()).unwrap();
            let mut items = Vec::new();
            while !writer.is_finished() {
                items.extend(drain(&mut reader));
            }
            let engine = writer.join().unwrap();
            items.extend(drain(&mut reader));
            assert_eq!(texts(&items), numbered(0..n_lines), "compressed: {compress}");
            drop(engine);
        });
    }
}

#[test]
fn reports_gap_for_missed_files() {
    for compress in [false, true] {
        let mut engine = MockLogDriver::rotating(1_000, 3).compressing(compress);
        engine.write_numbered(0..30);
        let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
        engine.write_numbered(30..100);
        let texts = texts(&drain(&mut reader));
        let gap = texts.iter().position(|it| it == "[some]").unwrap();
        let (before, behind) = (&texts[..gap], &texts[gap + 1..]);
        // The file that was current at open is read to its end.
        assert!(before.contains(&"line 29".to_owned()), "{before:?}");
        assert!(before.len() >= 30 - 12 && behind.len() >= 12, "{texts:?}");
        assert_eq!(behind, numbered(100 - behind.len() as u64..100));
    }
}

#[test]
fn closes_read_files_while_line_is_incomplete() {
    let mut engine = MockLogDriver::rotating(1_000, 3);
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    let mut lines_and_cursor = |engine: &MockLogDriver| {
        let n_lines = lines(drain(&mut reader)).len();
        // The driver's three files, and the one it has just removed.
        assert!(reader.n_files() <= 4, "{}", reader.n_files());
        assert!(engine.path.exists());
        (n_lines, reader.cursor().unwrap())
    };
    let (x, y) = ("x".repeat(PIECE_LEN), "y".repeat(PIECE_LEN));
    engine.write(Stream::Stdout, &x);
    let (_, at_x) = lines_and_cursor(&engine);
    for n in 1..=100 {
        engine.write(Stream::Stderr, "short\n");
        assert_eq!(lines_and_cursor(&engine), (1, Cursor { delivered: n, ..at_x }));
    }
    let at_y_ns = engine.now_ns;
    engine.rotate();
    engine.write(Stream::Stderr, &y);
    for _ in 0..5 {
        assert_eq!(lines_and_cursor(&engine), (0, Cursor { delivered: 100, ..at_x }));
        engine.write_raw(&[vec![b'-'; 1_000], vec![b'\n']].concat());
    }
    // The file in which the other line started has been closed too.
    for n in 1..=100 {
        engine.write(Stream::Stdout, "end\n");
        let (n_lines, cursor) = lines_and_cursor(&engine);
        assert_eq!((n_lines, cursor.first_entry_ns, cursor.offset, cursor.delivered), (1, at_y_ns, 0, n));
    }
    engine.write(Stream::Stderr, "end\n");
    assert_eq!(lines_and_cursor(&engine).1.delivered, 0);
}

#[test]
fn restarts_after_truncation() {
    let mut engine = MockLogDriver::rotating(usize::MAX, 1);
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    engine.write_numbered(0..10);
    assert_eq!(texts(&drain(&mut reader)), numbered(0..10));
    // The new content is shorter, the same length, and longer.
    for numbers in [10..15, 15..20, 20..40] {
        engine.rotate();
        engine.write_numbered(numbers.clone());
        assert_eq!(texts(&drain(&mut reader)), [vec!["[some]".to_owned()], numbered(numbers)].concat());
    }
    assert_eq!(drain(&mut reader), []);
}

#[test]
fn lagging_reader_skips_ahead_and_reports_gap() {
    let mut engine = MockLogDriver::rotating(40_000, 5);
    engine.write_numbered(0..100);
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    reader.jump_if_behind(20_000);
    engine.write_numbered(100..1000);
    assert_eq!(texts(&drain(&mut reader)), numbered(0..1000), "no skip while reading existing history");
    engine.write_numbered(1000..1200);
    assert_eq!(texts(&drain(&mut reader)), numbered(1000..1200), "no skip below the threshold");
    engine.write_numbered(1200..2000);
    let items = drain(&mut reader);
    let Item::Gap(Gap { lines: Some(n), bytes: Some(n_bytes) }) = items[0] else { panic!("{:?}", items[0]) };
    assert_eq!(texts(&items[1..]), numbered(1200 + n..2000));
    assert!((700..800).contains(&n), "{n}");
    assert!(n_bytes / n > 70 && n_bytes / n < 80, "{n_bytes}");
}

#[test]
fn skip_never_lands_inside_a_line() {
    let mut engine = MockLogDriver::new();
    engine.write_numbered(0..1);
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    reader.jump_if_behind(16 * PIECE_LEN as u64);
    drain(&mut reader);
    let long = "x".repeat(3 * PIECE_LEN) + "end";
    for _ in 0..8 {
        engine.write(Stream::Stdout, &format!("{long}\n"));
    }
    let items = drain(&mut reader);
    assert!(matches!(items[0], Item::Gap(Gap { lines: Some(4..), .. })), "{:?}", items[0]);
    assert!(texts(&items[1..]).iter().all(|it| *it == long) && items.len() > 1);
}

/// Returns a log with interleaved long and short lines of both streams, across several files.
fn interleaved(compress: bool) -> MockLogDriver {
    let mut engine = MockLogDriver::rotating(2 * PIECE_LEN, 20).compressing(compress);
    let (x, y) = ("x".repeat(PIECE_LEN), "y".repeat(PIECE_LEN));
    let entries = [
        (Stream::Stdout, "one\n"),
        (Stream::Stdout, &*x),
        (Stream::Stderr, "two\n"),
        (Stream::Stderr, "three\n"),
        (Stream::Stderr, &*y),
        (Stream::Stdout, &*x),
        (Stream::Stdout, "four\n"),
        (Stream::Stdout, "five\n"),
        (Stream::Stdout, &*x),
        (Stream::Stderr, "six\n"),
        (Stream::Stderr, "seven\n"),
        (Stream::Stdout, "eight\n"),
        (Stream::Stderr, &*y),
        (Stream::Stdout, "nine\n"),
    ];
    for (stream, text) in entries {
        engine.write_entry(stream, text, engine.now_ns);
        engine.tick();
    }
    engine
}

#[test]
fn resumes_from_cursor_after_every_line() {
    for compress in [false, true] {
        let mut engine = interleaved(compress);
        let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
        let all = lines(drain(&mut reader));
        assert_eq!(all.len(), 9);
        if compress {
            // The cursor's file is compressed by the time of the seek.
            engine.rotate();
            engine.write_numbered(0..1);
        }
        for (n, line) in all.iter().enumerate() {
            let mut other = Reader::open(&engine.path, Filter::default()).unwrap();
            other.seek(line.next).unwrap();
            let inode = other.cursor().unwrap().inode;
            assert!(compress || inode == line.next.inode);
            assert_eq!(other.cursor().unwrap(), Cursor { inode, ..line.next });
            let rest = texts(&drain(&mut other));
            assert_eq!(rest.len(), all.len() - n - 1 + usize::from(compress), "{n}");
            assert!(rest.iter().zip(&all[n + 1..]).all(|(one, other)| *one == other.text), "{n}");
        }
    }
}

#[test]
fn cursors_chain_across_readers() {
    let engine = interleaved(false);
    let all = lines(drain(&mut Reader::open(&engine.path, Filter::default()).unwrap()));
    // Read each line with a new reader, from the previous reader's cursor.
    let (mut cursor, mut found) = (Cursor::default(), Vec::new());
    for _ in 0..all.len() {
        let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
        reader.seek(cursor).unwrap();
        // Read a few bytes at a time, and check the cursor in between.
        let step = Limits { n_lines: 1, n_bytes: 1 };
        let item = loop {
            if let Some(item) = reader.poll(step).unwrap().items.pop() {
                break item;
            }
            cursor = reader.cursor().unwrap();
            let mut next = Reader::open(&engine.path, Filter::default()).unwrap();
            next.seek(cursor).unwrap();
            assert_eq!(next.cursor().unwrap(), cursor);
        };
        cursor = reader.cursor().unwrap();
        found.push(item);
    }
    assert!(lines(found) == all);
}

#[test]
fn stale_cursor_restarts_at_oldest_with_gap() {
    let mut engine = MockLogDriver::rotating(1_000, 3);
    engine.write_numbered(0..5);
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    drain(&mut reader);
    let cursor = reader.cursor().unwrap();
    engine.write_numbered(5..200);
    // A reused inode number must not match the old cursor.
    let mut reader = Reader::open(&engine.path, Filter::default()).unwrap();
    for cursor in [cursor, Cursor { inode: read_all(&engine, Filter::default())[0].next.inode, ..cursor }] {
        reader.seek(cursor).unwrap();
        let texts = texts(&drain(&mut reader));
        assert_eq!(texts[0], "[some]");
        assert_eq!(texts[1..], numbered(200 - (texts.len() as u64 - 1)..200));
        reader = Reader::open(&engine.path, Filter::default()).unwrap();
    }
    // Neither must a cursor from another container's log.
    let mut other = MockLogDriver::new();
    other.now_ns += 1;
    other.write_numbered(0..300);
    reader.seek(read_all(&other, Filter::default())[250].next).unwrap();
    assert_eq!(texts(&drain(&mut reader))[0], "[some]");
}

#[test]
fn cursor_works_on_hard_linked_copy() {
    let mut engine = MockLogDriver::rotating(1_000, 5);
    engine.write_numbered(0..40);
    let all = read_all(&engine, Filter::default());
    let kept = tempfile::tempdir().unwrap();
    for entry in std::fs::read_dir(engine.path.parent().unwrap()).unwrap() {
        let entry = entry.unwrap();
        std::fs::hard_link(entry.path(), kept.path().join(entry.file_name())).unwrap();
    }
    let path = kept.path().join(engine.path.file_name().unwrap());
    let (cursor, rest) = (all[20].next, &all[21..]);
    drop(engine);
    let mut reader = Reader::open(&path, Filter::default()).unwrap();
    reader.seek(cursor).unwrap();
    assert_eq!(lines(drain(&mut reader)), rest);
}
