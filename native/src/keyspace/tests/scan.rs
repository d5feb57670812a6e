//! Locks and results of operations on all keys.

use super::run;
use crate::command::{self, Args, CommandResult, Spec, execute_resolved, execute_transaction_now};
use crate::keyspace::{Db, Keyspace, SEGMENTS};
use crate::reply::Reply;
use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// Returns the maximum number of segments that were locked while a key was visited.
fn locked_segments(db: &mut Db<'_>, _: Args<'_>) -> CommandResult {
    let (segments, mut most) = (&db.keyspace.segments, 0);
    db.scan(0, usize::MAX, |_, _| {
        most = most.max(segments.iter().filter(|segment| segment.0.is_locked()).count());
    });
    Ok(Reply::count(most))
}

#[test]
fn a_read_of_all_keys_locks_one_segment_at_a_time() {
    let keyspace = Keyspace::new();
    (0..2_000).for_each(|n| drop(run(&keyspace, &format!("SET {n} value"))));
    let locked = |line: &str| {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        let spec = Spec {
            handler: locked_segments,
            ..*command::known(line.split(' ').next().expect("a name"))
        };
        execute_resolved(&spec, &keyspace, 0, &words)
    };
    for line in ["keys *", "scan 0 COUNT 1000000", "dbsize", "randomkey"] {
        assert_eq!(locked(line), Ok(Reply::Int(1)), "{line}");
    }
    for line in ["flushall", "sort 1 BY *"] {
        assert_eq!(locked(line), Ok(Reply::count(SEGMENTS)), "{line}");
    }
}

#[test]
fn a_transaction_sees_all_keys_at_one_instant() {
    let (keyspace, stop) = (Keyspace::new(), AtomicBool::new(false));
    (0..1_000).for_each(|n| drop(run(&keyspace, &format!("SET {n} value"))));
    let moves = || {
        while !stop.load(Ordering::Relaxed) {
            (0..50).for_each(|n| drop(run(&keyspace, &format!("RENAME moved:{n} moved:{}", n + 1))));
            run(&keyspace, "RENAME moved:50 moved:0");
        }
    };
    run(&keyspace, "SET moved:0 value");
    thread::scope(|scope| {
        scope.spawn(moves);
        for _ in 0..2_000 {
            let requests: [&[&[u8]]; 2] = [&[b"DBSIZE"], &[b"KEYS", b"moved:*"]];
            let reply = execute_transaction_now(&keyspace, &requests);
            let Ok(Reply::Array(replies)) = reply else {
                panic!("{reply:?}")
            };
            assert_eq!(replies[0], Reply::Int(1_001));
            assert_matches!(&replies[1], Reply::Array(found) if found.len() == 1);
        }
        stop.store(true, Ordering::Relaxed);
    });
}
