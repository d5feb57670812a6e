//! The guarantee of `SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`: they return each element that exists from the first
//! call to the last. Other threads add and remove elements meanwhile, so that tables grow, split and shrink.

use holdfast::command::execute_now;
use holdfast::keyspace::Keyspace;
use holdfast::random::Rng;
use holdfast::reply::Reply;
use std::assert_matches;
use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// Number of elements that remain.
const STABLE: usize = 3000;
/// Maximum number of other elements, which are added and removed repeatedly.
const WAVE: usize = 20_000;
const SCANS: usize = 12;
const WRITERS: u64 = 2;

/// A scan command, and the commands that add and remove elements.
struct Scan {
    name: &'static str,
    key: Option<&'static str>,
    /// Whether the reply contains a value for each element.
    pairs: bool,
    add: fn(&str) -> Vec<String>,
    remove: fn(&str) -> Vec<String>,
}

fn args(args: &[&str]) -> Vec<String> {
    args.iter().map(|arg| arg.to_string()).collect()
}

const SCANNED: [Scan; 4] = [
    Scan {
        name: "SCAN",
        key: None,
        pairs: false,
        add: |name| args(&["SET", name, "v"]),
        remove: |name| args(&["DEL", name]),
    },
    Scan {
        name: "HSCAN",
        key: Some("hash"),
        pairs: true,
        add: |name| args(&["HSET", "hash", name, "v"]),
        remove: |name| args(&["HDEL", "hash", name]),
    },
    Scan {
        name: "SSCAN",
        key: Some("set"),
        pairs: false,
        add: |name| args(&["SADD", "set", name]),
        remove: |name| args(&["SREM", "set", name]),
    },
    Scan {
        name: "ZSCAN",
        key: Some("zset"),
        pairs: true,
        add: |name| args(&["ZADD", "zset", "1", name]),
        remove: |name| args(&["ZREM", "zset", name]),
    },
];

fn run(keyspace: &Keyspace, request: &[String]) -> Reply {
    let argv: Vec<&[u8]> = request.iter().map(String::as_bytes).collect();
    execute_now(keyspace, &argv).expect("the request is sound")
}

fn text(reply: &Reply) -> String {
    match reply {
        Reply::Bulk(bytes) => String::from_utf8(bytes.clone()).expect("the text is ASCII"),
        other => panic!("{other:?} is no text"),
    }
}

/// Runs a complete scan. Returns all elements, including repeated ones.
fn scan(keyspace: &Keyspace, scan: &Scan, options: &[&str]) -> Vec<String> {
    let (mut cursor, mut found) = ("0".to_string(), Vec::new());
    loop {
        let mut request = vec![scan.name.to_string()];
        request.extend(scan.key.map(String::from));
        request.push(cursor);
        request.extend(options.iter().map(|arg| arg.to_string()));
        let Reply::Array(reply) = run(keyspace, &request) else {
            panic!("a scan returns a cursor and a page")
        };
        cursor = text(&reply[0]);
        // Some clients convert cursors to doubles.
        let position: f64 = cursor.parse().expect("a cursor is a number");
        assert_eq!(cursor, position.to_string(), "a cursor is an exact double");
        match &reply[1] {
            Reply::Array(page) | Reply::Set(page) => {
                let step = if scan.pairs { 2 } else { 1 };
                found.extend(page.iter().step_by(step).map(text));
            }
            Reply::Map(page) | Reply::Pairs(page) => found.extend(page.iter().map(|(name, _)| text(name))),
            other => panic!("{other:?} is no page"),
        }
        if position == 0.0 {
            return found;
        }
    }
}

/// Adds elements and removes them again, until `stop` is set.
fn wave(keyspace: &Keyspace, scan: &Scan, seed: u64, stop: &AtomicBool) {
    let mut rng = Rng::new(seed);
    while !stop.load(Ordering::Relaxed) {
        let height = 1 + rng.below(WAVE);
        for change in [scan.add, scan.remove] {
            for n in 0..height {
                run(keyspace, &change(&format!("passing:{seed}:{n}")));
                if stop.load(Ordering::Relaxed) {
                    return;
                }
            }
        }
    }
}

#[test]
fn remaining_elements_are_returned_during_changes() {
    let keyspace = Keyspace::new();
    for scanned in &SCANNED {
        run(&keyspace, &args(&["FLUSHALL"]));
        let stable: HashSet<String> = (0..STABLE).map(|n| format!("stable:{n}")).collect();
        stable
            .iter()
            .for_each(|name| drop(run(&keyspace, &(scanned.add)(name))));
        let stop = AtomicBool::new(false);
        thread::scope(|scope| {
            for seed in 0..WRITERS {
                let (keyspace, stop) = (&keyspace, &stop);
                scope.spawn(move || wave(keyspace, scanned, seed, stop));
            }
            for round in 0..SCANS {
                let count = ["1", "7", "10", "100", "1000"][round % 5];
                let found: HashSet<String> =
                    scan(&keyspace, scanned, &["COUNT", count]).into_iter().collect();
                let missed: Vec<_> = stable.difference(&found).take(3).collect();
                assert!(
                    missed.is_empty(),
                    "{} COUNT {count} missed {missed:?}",
                    scanned.name
                );
            }
            stop.store(true, Ordering::Relaxed);
        });
        keyspace.verify();
    }
}

#[test]
fn nothing_is_returned_twice_while_nothing_changes() {
    let keyspace = Keyspace::new();
    for scanned in &SCANNED {
        run(&keyspace, &args(&["FLUSHALL"]));
        for n in 0..STABLE {
            run(&keyspace, &(scanned.add)(&format!("stable:{n}")));
        }
        for count in ["1", "13", "100000"] {
            let found = scan(&keyspace, scanned, &["COUNT", count]);
            assert_eq!(found.len(), STABLE, "{} COUNT {count}", scanned.name);
            assert_eq!(found.iter().collect::<HashSet<_>>().len(), STABLE);
        }
        let ending = scan(&keyspace, scanned, &["COUNT", "50", "MATCH", "*99"]);
        assert_eq!(ending.len(), STABLE / 100, "{} with a pattern", scanned.name);
    }
}

#[test]
fn scan_filters_by_type_and_accepts_any_cursor() {
    let keyspace = Keyspace::new();
    for n in 0..500 {
        for scanned in &SCANNED {
            run(&keyspace, &(scanned.add)(&format!("stable:{n}")));
        }
        run(&keyspace, &args(&["RPUSH", &format!("list:{n}"), "x"]));
    }
    let keys = &SCANNED[0];
    let of = |kind: &str| scan(&keyspace, keys, &["COUNT", "20", "TYPE", kind]).len();
    assert_eq!(
        ["string", "hash", "set", "zset", "list", "LIST", "stream"].map(of),
        [500, 1, 1, 1, 500, 500, 0]
    );
    for cursor in ["18446744073709551615", "9223372036854775808", "12345"] {
        for scanned in &SCANNED {
            let mut request = vec![scanned.name.to_string()];
            request.extend(scanned.key.map(String::from));
            request.push(cursor.to_string());
            assert_matches!(run(&keyspace, &request), Reply::Array(parts) if parts.len() == 2);
        }
    }
}
