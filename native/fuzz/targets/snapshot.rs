//! Runs requests and other changes of a keyspace between the steps of snapshots. Each snapshot must have the
//! content of a second keyspace that had the same changes until the snapshot was taken.
//!
//! The input consists of lines, as for `commands`. The first byte of a line selects a command or another
//! event.
#![no_main]

#[path = "../../tests/integration/instant/mod.rs"]
mod instant;
#[path = "../../tests/integration/requests/mod.rs"]
mod requests;

use holdfast::command::{Spec, table};
use holdfast::keyspace::Keyspace;
use holdfast::rdb::write::ThreadKind;
use holdfast::rdb::{Snapshot, WriteOptions};
use holdfast::version::LOCAL;
use instant::{Change, loaded, repeat};
use libfuzzer_sys::fuzz_target;
use requests::Request;
use std::mem::take;
use std::sync::LazyLock;

const BEGIN_MS: i64 = 1_700_000_000_000;
const LINES_MAX: usize = 64;
/// Events other than commands.
const CLOCK: u8 = 255;
const RECLAIM: u8 = 254;
const EVICT: u8 = 253;
const REPLACE: u8 = 252;
/// A collection that is large enough to be frozen by a snapshot.
const LARGE: u8 = 251;
const TAKE: u8 = 250;
const ENCODE: u8 = 249;
const READ: u8 = 248;
const GIVE_UP: u8 = 247;

static ROWS: LazyLock<Vec<&'static Spec>> = LazyLock::new(|| {
    let rows: Vec<_> = table(LOCAL).collect();
    assert!(rows.len() <= usize::from(GIVE_UP), "a byte names every row");
    rows
});

/// A request that adds elements, numbered from `from`, to a large collection.
fn large(kind: u8, from: usize) -> Request {
    const ELEMENTS: usize = 1_500;
    const PADDING: &str = "a text that takes some space in addition to its number";
    let texts = (from..from + ELEMENTS).map(|n| format!("{n}:{PADDING}").into_bytes());
    let (head, fields) = match kind % 5 {
        0 => (vec!["RPUSH", "a"], None),
        1 => (vec!["SADD", "b"], None),
        2 => (vec!["HSET", "c"], Some("1")),
        3 => (vec!["ZADD", "d"], Some("2")),
        _ => (vec!["XADD", "e", "*"], Some("3")),
    };
    let mut request: Request = head.into_iter().map(Into::into).collect();
    for text in texts {
        request.extend(fields.map(Into::into));
        request.push(text);
    }
    // Fields precede their values.
    if kind % 5 == 2 || kind % 5 == 4 {
        let from = request.len() - 2 * ELEMENTS;
        request[from..]
            .as_chunks_mut::<2>()
            .0
            .iter_mut()
            .for_each(|pair| pair.swap(0, 1));
    }
    request
}

/// Converts a line to a change of the keyspace.
fn change(head: u8, rest: &[u8], now_ms: i64, seed: u64) -> Change {
    let large = || Change::Requests(vec![large(rest.first().copied().unwrap_or(0), rest.len())], seed);
    match head {
        CLOCK => Change::Time(now_ms + 1 + rest.len() as i64 * 100),
        RECLAIM => Change::Reclaim(1 + rest.len()),
        EVICT => Change::Evict(rest.to_vec()),
        REPLACE => Change::Replace(vec![large()]),
        LARGE => large(),
        _ => {
            let spec = ROWS[usize::from(head) % ROWS.len()];
            let mut argv = vec![spec.name.as_bytes().to_vec()];
            let split = rest.split(|byte| *byte == b' ').filter(|_| !rest.is_empty());
            argv.extend(split.map(<[u8]>::to_vec));
            Change::Requests(vec![argv], seed)
        }
    }
}

fn options(rest: &[u8]) -> WriteOptions {
    WriteOptions {
        version: 12,
        exact: rest.len().is_multiple_of(2),
        compress: !rest.len().is_multiple_of(3),
        chunk_bytes: 1 << (rest.len() % 16),
        ..Default::default()
    }
}

/// A running snapshot, and the bytes read from it.
struct Taken<'k> {
    snapshot: Snapshot<&'k Keyspace>,
    bytes: Vec<u8>,
}

impl Taken<'_> {
    /// Reads a chunk. Returns true at the end of the snapshot.
    fn read(&mut self) -> bool {
        let Some(chunk) = self.snapshot.read() else {
            return true;
        };
        self.bytes.extend_from_slice(&chunk);
        self.snapshot.reuse(chunk);
        false
    }

    /// Encodes a chunk as the kind of thread that the input selects.
    fn encode(&self, choice: usize) {
        let thread_kind = match choice % 3 {
            0 => ThreadKind::Copier,
            1 => ThreadKind::Helper,
            _ => ThreadKind::Only,
        };
        self.snapshot.encode(thread_kind);
    }

    /// Encodes and reads the rest, and compares the result with the expected content.
    fn check(mut self, reference: &Keyspace) {
        while !self.read() {
            self.snapshot.encode(ThreadKind::Copier);
        }
        reference.reclaim(usize::MAX);
        // Loads at a time before all expiries, so that keys which the file must not contain would be visible.
        let copy = loaded(&self.bytes, 0);
        assert_eq!(copy.digest(), reference.digest());
        assert_eq!(copy.statistics().keys as u64, self.snapshot.keys());
    }
}

fuzz_target!(|input: &[u8]| {
    let [keyspace, reference] = [BEGIN_MS; 2].map(Keyspace::with_log_clock);
    let (mut now_ms, mut reference_ms, mut changes) = (BEGIN_MS, BEGIN_MS, Vec::new());
    let mut taken: Option<Taken<'_>> = None;
    for (seed, line) in input.split(|byte| *byte == b'\n').take(LINES_MAX).enumerate() {
        let Some((&head, rest)) = line.split_first() else {
            continue;
        };
        match (head, &mut taken) {
            (TAKE, _) => {
                if let Some(taken) = taken.take() {
                    taken.check(&reference);
                }
                reference_ms = repeat(&take(&mut changes), &reference, reference_ms);
                let snapshot = Snapshot::take(vec![&keyspace], options(rest)).expect("one at a time");
                let bytes = Vec::new();
                taken = Some(Taken { snapshot, bytes });
            }
            (ENCODE, Some(taken)) => taken.encode(rest.len()),
            (READ, Some(taken)) => _ = taken.read(),
            (GIVE_UP, _) => taken = None,
            (ENCODE | READ, None) => {}
            _ => {
                let change = change(head, rest, now_ms, seed as u64);
                now_ms = repeat(std::slice::from_ref(&change), &keyspace, now_ms);
                changes.push(change);
            }
        }
    }
    if let Some(taken) = taken.take() {
        taken.check(&reference);
    }
    assert!(!keyspace.has_snapshot());
    keyspace.verify();
});
