//! Valid values that a keyspace cannot store. `redis-8.8-unsupported.rdb` has one of each kind, and two strings.

use super::fixtures::fixtures;
use super::{file, mutation, read, text};
use crate::rdb::event::Sink;
use crate::rdb::{Loader, RdbError, Reader, RequestOptions, Requests};

fn fixture() -> Vec<u8> {
    std::fs::read(&fixtures(&["redis-8.8-unsupported.rdb"], "rdb")[0]).expect("is readable")
}

fn push<S: Sink>(bytes: &[u8], piece: usize, mut sink: S) -> Result<S, RdbError> {
    let mut reader = Reader::default();
    for piece in bytes.chunks(piece) {
        reader.push(piece, &mut sink)?;
    }
    reader.finish().map(|()| sink)
}

fn load(bytes: &[u8], piece: usize) -> Result<Loader, RdbError> {
    push(bytes, piece, Loader::new(0))
}

fn skip(bytes: &[u8], piece: usize) -> Requests {
    let options = RequestOptions {
        skip_unsupported: true,
        ..RequestOptions::default()
    };
    push(bytes, piece, Requests::with(options)).expect("is valid")
}

#[test]
fn keys_are_skipped_in_pieces_of_any_size() {
    let bytes = fixture();
    for piece in [1, 2, 7, 100, usize::MAX] {
        let requests = skip(&bytes, piece);
        assert_eq!((requests.stats().keys, requests.unsupported().count()), (2, 5));
        assert!(load(&bytes, piece).is_err_and(|error| error.is_unsupported));
    }
}

#[test]
fn a_changed_or_missing_byte_is_damage() {
    let good = fixture();
    // The header is excluded, because a higher version cannot be told from damage.
    for at in (9..good.len()).step_by(5) {
        let mut changed = good.clone();
        changed[at] ^= 4;
        for bad in [&changed[..], &good[..at]] {
            let error = load(bad, usize::MAX).expect_err("was loaded");
            assert!(!error.is_unsupported, "byte {at}: {error}");
        }
    }
}

#[test]
fn mutated_values_are_safe_to_read() {
    // The second seed can be loaded, which `run` expects of some rounds.
    mutation::run(&[fixture(), file(&[b"\0\x01k\x05value"])]);
}

#[test]
fn the_list_of_keys_is_bounded() {
    let array = |n: usize| {
        [
            &[28, 0x41, 0][..],
            format!("{n:0256}").as_bytes(),
            &[1, 0, 0, 3],
            &text(b"v"),
        ]
        .concat()
    };
    let arrays: Vec<u8> = (0..150).flat_map(array).collect();
    let requests = skip(&file(&[&arrays]), usize::MAX);
    assert_eq!(
        (
            requests.unsupported().count(),
            requests.unsupported().listed().len()
        ),
        (150, 100)
    );
}

#[test]
fn invalid_arrays_and_streams_are_damage() {
    const HUGE: &[u8] = &[0x81, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff];
    // An empty stream, before the number of its groups. Then a group, before the number of its pending entries.
    let (stream, group) = ([&[27, 1, b'k'][..], &[0; 9]].concat(), [1, 1, b'g', 0, 0, 0]);
    let (id, delivery) = ([7; 16], [0; 9]);
    let cases: [(&[&[u8]], &str); 8] = [
        (&[&[28, 1, b'k', 1, 2]], "unknown flag 2"),
        (&[&[28, 1, b'k', 1, 0, 0, 4]], "unknown tag 4"),
        (&[&[28, 1, b'k'], HUGE, &[0]], "where a length is expected"),
        (&[&stream, &[0, 9, 9], HUGE], "unknown string encoding"),
        (
            &[&stream, &[0, 9, 9, 1, 1, b'p'], HUGE],
            "unknown string encoding",
        ),
        (&[&stream, &group, &[0, 0], HUGE, &id], "is not pending"),
        (
            &[&stream, &group, &[1], &id, &delivery, &[0, 2], &id, &id],
            "occurs twice",
        ),
        (
            &[&stream, &group, &[1], &id, &delivery, &[0, 0]],
            "belongs to no consumer",
        ),
    ];
    for (records, reason) in cases {
        let error = read(&file(records)).expect_err("was read");
        assert!(
            !error.is_unsupported && error.reason.contains(reason),
            "{reason}: {error}"
        );
    }
}
