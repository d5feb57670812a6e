use super::SharedString;
use crate::command::execute;
use crate::keyspace::{Entry, EntryView, Keyspace, SEGMENTS};
use crate::random::Rng;
use crate::rdb::load::Loader;
use crate::rdb::write::{Step, ThreadKind};
use crate::rdb::{Options, Reader, Snapshot, WriteOptions};
use crate::reply::Reply;
use std::thread;

const NOW_MS: i64 = 1_700_000_000_000;

/// Writes between the slices do not change the copy.
#[test]
fn slices_and_pages_form_the_old_string() {
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let first: Vec<u8> = (0..48 + rng.below(300)).map(|_| rng.next_u64() as u8).collect();
        let mut live = first.clone();
        let shared = SharedString::of(&Entry::string(b"k", &first, None));
        let (mut copied, mut is_owned) = (Vec::new(), false);
        while copied.len() < first.len() {
            for _ in 0..rng.below(4) {
                let start = rng.below(live.len() + 20);
                let range = start..start + rng.below(60);
                if is_owned {
                    break;
                }
                shared.keep_pages(&live, std::slice::from_ref(&range));
                live.resize(live.len().max(range.end), 0);
                live[range].fill(rng.next_u64() as u8);
            }
            if !is_owned && rng.below(20) == 0 {
                shared.keep_entry(Entry::string(b"k", &live, None));
                is_owned = true;
            }
            shared.copy_slice((!is_owned).then_some(&live), &mut copied);
        }
        assert_eq!(copied, first, "seed {seed}");
    }
}

fn run(keyspace: &Keyspace, words: &[&[u8]]) -> Reply {
    execute(keyspace, words, NOW_MS, 1).expect("the command is right")
}

fn content(keyspace: &Keyspace) -> Vec<(Vec<u8>, Vec<u8>, Option<i64>)> {
    let mut content = Vec::new();
    for (database, segment) in (0..SEGMENTS).flat_map(|segment| [(0, segment), (1, segment)]) {
        keyspace.walk(database, segment, |key, view, expire_at| {
            let EntryView::Str(bytes) = view else { return };
            content.push(([&[database], key].concat(), bytes.to_vec(), expire_at));
        });
    }
    content.sort();
    content
}

fn loaded(file: &[u8]) -> Keyspace {
    let keyspace = Keyspace::with_log_clock(NOW_MS);
    let (mut reader, mut loader) = (
        Reader::new(Options::default()),
        Loader::for_keyspace(NOW_MS, &keyspace),
    );
    reader.push(file, &mut loader).expect("the file is sound");
    assert!(loader.commit(&keyspace));
    keyspace
}

/// Changes or removes a string in a random way.
fn change(keyspace: &Keyspace, rng: &mut Rng) {
    let key = [b'a' + rng.below(4) as u8];
    let other = [b'a' + rng.below(4) as u8];
    let offset = rng.below(500).to_string();
    let text = vec![rng.next_u64() as u8; 1 + rng.below(90)];
    let long = vec![rng.next_u64() as u8; 100 + rng.below(400)];
    let words: &[&[u8]] = match rng.below(31) {
        0..6 => &[b"SETRANGE", &key, offset.as_bytes(), &text],
        6..10 => &[b"SETBIT", &key, offset.as_bytes(), b"1"],
        10..12 => &[
            b"BITFIELD",
            &key,
            b"SET",
            b"u16",
            offset.as_bytes(),
            b"77",
            b"INCRBY",
            b"i8",
            b"3",
            b"1",
        ],
        12..15 => &[b"APPEND", &key, &text],
        15..18 => &[b"SET", &key, &long],
        18 => &[b"DEL", &key],
        19 if rng.below(2) == 0 => &[b"FLUSHALL"],
        20 | 24 | 25 => &[b"RENAME", &key, &other],
        26 | 27 => &[b"MOVE", &key, b"1"],
        28 | 29 => &[b"SWAPDB", b"0", b"1"],
        30 => &[b"FLUSHDB"],
        21 => &[b"BITOP", b"NOT", &key, &other],
        22 => &[b"PEXPIREAT", &key, b"1700000900000"],
        _ => &[b"PERSIST", &key],
    };
    let reply = execute(keyspace, words, NOW_MS, 1);
    assert!(reply.is_ok() || words[0] == b"RENAME", "{reply:?}");
}

fn options(rng: &mut Rng) -> WriteOptions {
    WriteOptions {
        version: 10,
        exact: false,
        compress: rng.below(2) == 0,
        chunk_bytes: 1 << (6 + rng.below(6)),
        ..Default::default()
    }
}

fn read_all(snapshot: &Snapshot<&Keyspace>, mut between: impl FnMut()) -> Vec<u8> {
    let mut file = Vec::new();
    loop {
        between();
        if snapshot.encode(ThreadKind::Copier) == Step::Wait {
            thread::yield_now();
        }
        match snapshot.read() {
            Some(chunk) => file.extend_from_slice(&chunk),
            None => return file,
        }
    }
}

#[test]
fn a_snapshot_contains_the_old_content_of_long_strings() {
    let keyspace = Keyspace::with_log_clock(NOW_MS);
    let mut rng = Rng::new(7);
    for round in 0..400 {
        (0..6).for_each(|_| change(&keyspace, &mut rng));
        let before = content(&keyspace);
        let options = options(&mut rng);
        let snapshot = Snapshot::take(vec![&keyspace], options).expect("one at a time");
        if rng.below(8) == 0 {
            snapshot.encode(ThreadKind::Copier);
            (0..3).for_each(|_| change(&keyspace, &mut rng));
            continue;
        }
        let file = read_all(&snapshot, || {
            (0..rng.below(3)).for_each(|_| change(&keyspace, &mut rng));
        });
        keyspace.verify();
        assert_eq!(content(&loaded(&file)), before, "round {round}");
    }
}

#[test]
fn rename_copies_no_long_string() {
    let keyspace = Keyspace::with_log_clock(NOW_MS);
    run(&keyspace, &[b"SET", b"a", &[b'x'; 500]]);
    run(&keyspace, &[b"SET", b"b", &[b'y'; 500]]);
    let options = options(&mut Rng::new(1));
    let snapshot = Snapshot::take(vec![&keyspace], options).expect("one at a time");
    run(&keyspace, &[b"SETRANGE", b"b", b"0", b"z"]);
    for (from, to) in [(b"a", b"c"), (b"c", b"d"), (b"b", b"e")] {
        run(&keyspace, &[b"RENAME", from, to]);
    }
    assert_eq!(keyspace.preimage_bytes(), 0);
    let shared: Vec<_> = (0..SEGMENTS)
        .flat_map(|segment| {
            keyspace
                .lock(segment)
                .get_mut(0)
                .snapshot_state()
                .take_shared_strings()
        })
        .collect();
    assert_eq!(shared.len(), 2);
    assert!(shared.iter().all(|shared| shared.take_entry().is_none()));
    drop(snapshot);
}

/// Other threads write between the slices.
#[test]
fn threads_can_write_to_long_strings_during_a_copy() {
    let keyspace = Keyspace::with_log_clock(NOW_MS);
    for round in 0..40u64 {
        for key in [b"a", b"b", b"c", b"d"] {
            let long: Vec<u8> = (0..20_000).map(|i| (i * 7 + round) as u8).collect();
            run(&keyspace, &[b"SET", key, &long]);
        }
        let before = content(&keyspace);
        let options = options(&mut Rng::new(round));
        let snapshot = Snapshot::take(vec![&keyspace], options).expect("one at a time");
        let file = thread::scope(|scope| {
            for seed in [1, 2] {
                let (keyspace, mut rng) = (&keyspace, Rng::new(round * 2 + seed));
                scope.spawn(move || (0..300).for_each(|_| change_far(keyspace, &mut rng)));
            }
            read_all(&snapshot, || {})
        });
        assert_eq!(content(&loaded(&file)), before, "round {round}");
        drop(snapshot);
    }
}

fn change_far(keyspace: &Keyspace, rng: &mut Rng) {
    let key = [b'a' + rng.below(4) as u8];
    let offset = rng.below(20_000).to_string();
    if rng.below(60) == 0 {
        change(keyspace, rng);
    } else {
        run(
            keyspace,
            &[b"SETRANGE", &key, offset.as_bytes(), b"something else"],
        );
    }
}
