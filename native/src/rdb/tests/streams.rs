//! Saves and loads streams with their nodes, counters and groups.

use super::read;
use super::writing::write;
use crate::command::testing::{TestDb, run};
use crate::keyspace::{EntryView, Keyspace, SEGMENTS};
use crate::random::Rng;
use crate::rdb::load::Built;
use crate::rdb::{Loader, Options, Reader, WriteOptions, payload};
use crate::structure::listpack::Listpack;
use crate::value::stream::StreamId;
use crate::value::{LimitsRef, Value};

/// Creates different streams with groups.
fn sample(seed: u64) -> TestDb {
    let (db, mut rng) = (TestDb::new(), Rng::new(seed));
    for step in 0..3000 {
        let key = format!("s{}", rng.below(4));
        let id = format!("{}", 1 + rng.below(3000));
        let name = format!("c{}", rng.below(3));
        let value = "v".repeat(rng.below(120));
        let line = match rng.below(14) {
            0..6 => format!("XADD {key} * field {value}x other {step}"),
            6 => format!("XADD {key} * {value}f 1"),
            7 => format!("XDEL {key} {} {id}", 1_000_000 + rng.below(3000)),
            8 => format!("XTRIM {key} MAXLEN ~ {}", 100 + rng.below(300)),
            9 => format!("XGROUP CREATE {key} g{} 0 MKSTREAM", rng.below(2)),
            10..12 => format!("XREADGROUP GROUP g0 {name} COUNT 7 STREAMS {key} >"),
            12 => format!("XGROUP DELCONSUMER {key} g0 {name}"),
            _ => format!("XTRIM {key} MINID {}", 1_000_000 + rng.below(2000)),
        };
        run(&db, &line);
        db.advance(1);
    }
    db.run(&["XGROUP", "CREATE", "empty", "g", "5-5", "MKSTREAM"]);
    // A consumer that has never read an entry. Only version 11 can represent this.
    db.run(&["XREADGROUP", "GROUP", "g", "idle", "STREAMS", "empty", ">"]);
    db
}

fn load(bytes: &[u8]) -> Keyspace {
    let mut reader = Reader::new(Options {
        refuse_duplicate_keys: false,
    });
    let mut loader = Loader::new(0);
    for piece in bytes.chunks(1000) {
        reader.push(piece, &mut loader).expect("is valid");
    }
    reader.finish().expect("is whole");
    let target = Keyspace::with_log_clock(1_000_000);
    assert!(loader.commit(&target));
    target.verify();
    target
}

/// The key of a stream, and its nodes.
type Nodes = (Vec<u8>, Vec<(StreamId, Vec<u8>)>);

/// Returns the nodes of all streams.
fn nodes(keyspace: &Keyspace) -> Vec<Nodes> {
    let mut all = Vec::new();
    for segment in 0..SEGMENTS {
        keyspace.walk(0, segment, |key, content, _| {
            if let EntryView::Value(Value::Stream(stream)) = content {
                let nodes = stream.log().nodes();
                let nodes = nodes.map(|(id, pack)| (id, pack.as_bytes().to_vec())).collect();
                all.push((key.to_vec(), nodes));
            }
        });
    }
    all.sort();
    all
}

fn options(version: u32, exact: bool) -> WriteOptions {
    WriteOptions {
        version,
        exact,
        ..Default::default()
    }
}

#[test]
fn an_exact_snapshot_is_the_same_stream() {
    for seed in 0..4 {
        let source = sample(seed).keyspace;
        let target = load(&write(&source, options(11, true), 500));
        assert_eq!(target.digest(), source.digest());
        assert_eq!(nodes(&target), nodes(&source));
    }
}

#[test]
fn every_version_keeps_the_supported_parts() {
    let source = sample(9).keyspace;
    for version in 9..=11 {
        let bytes = write(&source, options(version, false), usize::MAX);
        let target = load(&bytes);
        assert_eq!(nodes(&target), nodes(&source));
        assert_eq!(target.digest() == source.digest(), version == 11);
        // Another conversion does not change anything.
        let again = write(&target, options(version, false), usize::MAX);
        assert_eq!(read(&again), read(&bytes));
    }
}

/// Encodes a stream that consists of one node with two entries.
fn payload_of(first: u8, second: u8) -> Vec<u8> {
    let (first, second) = (first.to_string(), second.to_string());
    let words = [
        "2", "0", "1", "f", "0", "2", &first, "0", "v", "4", "2", &second, "0", "v", "4",
    ];
    let pack = Listpack::from_elements(words.into_iter().map(str::as_bytes));
    let mut value = vec![15, 1, 16];
    value.extend_from_slice(&1000u64.to_be_bytes());
    value.extend_from_slice(&0u64.to_be_bytes());
    value.push(pack.as_bytes().len() as u8);
    value.extend_from_slice(pack.as_bytes());
    // Length, last id, number of groups.
    value.extend_from_slice(&[2, 0x43, 0xf0, 0, 0]);
    payload::seal(value, 9)
}

#[test]
fn ids_that_do_not_ascend_are_refused() {
    let length = |first, second| match payload::restore(
        &payload_of(first, second),
        LimitsRef::default(),
        Default::default(),
    ) {
        Ok(Built::Value(Value::Stream(stream))) => {
            stream.verify();
            Some(stream.length())
        }
        _ => None,
    };
    assert_eq!(length(0, 5), Some(2));
    // The id of the node can differ from that of its first entry.
    assert_eq!(length(3, 5), Some(2));
    assert_eq!((length(5, 5), length(5, 3)), (None, None));
}

#[test]
fn streams_of_real_files_come_back_as_they_were() {
    let files = [
        ("redis-7.0.rdb", 10),
        ("valkey-9.rdb", 11),
        ("generated-redis-7.0.15/g05-streams.rdb", 10),
        ("synthetic/valid/v11-set-listpack-stream3.rdb", 11),
    ];
    assert_streams_come_back(&files, super::fixtures::fixtures);
}

#[test]
#[ignore = "needs HOLDFAST_RDB_FIXTURES"]
fn streams_of_third_party_files_come_back_as_they_were() {
    let files = [
        ("redis-replicator/dump-stream1.rdb", 9),
        ("redis-rdb-tools/redis_50_with_streams.rdb", 9),
        ("librdb/stream_v11.rdb", 11),
    ];
    assert_streams_come_back(&files, super::fixtures::third_party);
}

fn assert_streams_come_back(files: &[(&str, u32)], find: fn(&[&str], &str) -> Vec<std::path::PathBuf>) {
    for &(name, version) in files {
        let path = &find(&[name], "rdb")[0];
        let bytes = std::fs::read(path).expect("is readable");
        let written = write(&load(&bytes), options(version, false), usize::MAX);
        let streams = |bytes: &[u8]| {
            let json = read(bytes).expect("is valid");
            let keys = json
                .split("\n  {\n")
                .map(|key| key.trim_end_matches([',', '\n', ' ', ']', '}']).to_owned());
            let mut keys: Vec<_> = keys.filter(|key| key.contains("\"type\": \"stream\"")).collect();
            keys.sort();
            assert!(!keys.is_empty());
            keys
        };
        let mut expected = streams(&bytes);
        if name == "redis-replicator/dump-stream1.rdb" {
            // A stream in this file declares 120 entries, but contains 118. The loaded stream has the correct
            // number.
            for stream in &mut expected {
                *stream = stream.replace("\"length\": 120,", "\"length\": 118,");
            }
        }
        assert_eq!(streams(&written), expected, "{name}");
    }
}

/// Encodes an empty stream with these groups. Each group has all `consumers`.
fn groups(names: &[String], consumers: &[String]) -> Vec<u8> {
    let number = |n: usize| [&[0x80][..], &(n as u32).to_be_bytes()].concat();
    let named = |name: &String| [&[name.len() as u8], name.as_bytes()].concat();
    let mut value = [&[15, 0, 0, 0, 0][..], &number(names.len())].concat();
    for name in names {
        value.extend([named(name), vec![0, 0, 0], number(consumers.len())].concat());
        for consumer in consumers {
            value.extend([named(consumer), vec![0; 9]].concat());
        }
    }
    payload::seal(value, 9)
}

#[test]
fn many_groups_and_consumers_load_in_linear_time() {
    // In descending order, the worst case for insertions into a sorted list.
    let names: Vec<String> = (0..60_000).rev().map(|n| format!("{n:06}")).collect();
    for payload in [groups(&names, &[]), groups(&names[..1], &names)] {
        let start = std::time::Instant::now();
        let Ok(Built::Value(Value::Stream(stream))) =
            payload::restore(&payload, LimitsRef::default(), Default::default())
        else {
            panic!("is a stream")
        };
        stream.verify();
        assert!(start.elapsed().as_secs() < 20, "{:?}", start.elapsed());
    }
}

#[test]
fn error_messages_are_deterministic() {
    let pending = |n: u64| [&0u64.to_be_bytes()[..], &n.to_be_bytes(), &[0; 9]].concat();
    let head = [15, 0, 0, 0, 0, 1, 1, b'g', 0, 0, 8];
    let value = [
        &head[..],
        &(1..9).rev().flat_map(pending).collect::<Vec<_>>(),
        &[0],
    ]
    .concat();
    for _ in 0..20 {
        match payload::restore(
            &payload::seal(value.clone(), 9),
            LimitsRef::default(),
            Default::default(),
        ) {
            Err(payload::PayloadError::Value(error)) => {
                assert_eq!(error.reason, "pending entry 0-1 belongs to no consumer");
            }
            other => panic!("{other:?} is no refusal"),
        }
    }
}
