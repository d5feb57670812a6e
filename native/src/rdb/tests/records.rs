//! Every opcode and type byte is read, skipped, or refused with the right message and offset.

use super::{file, read, text};
use crate::command::testing::TestDb;
use crate::keyspace::{Budget, Keyspace, MemoryLimit, Policy, Scope, Usage};
use crate::rdb::{Checksum, LoadStats, Loader, Reader, Requests};

/// Like [`file`], with another header.
fn file_of(header: &[u8], records: &[&[u8]]) -> Vec<u8> {
    let mut bytes = [header, &records.concat(), &[0xff]].concat();
    let checksum = Checksum::of(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

fn key(rdb_type: u8, value: &[u8]) -> Vec<u8> {
    [&[rdb_type, 1, b'k'], value].concat()
}

fn string() -> Vec<u8> {
    key(0, b"\x01v")
}

/// Returns offset and message of the error.
fn refusal(bytes: &[u8]) -> (u64, String) {
    let error = read(bytes).expect_err("was read");
    (error.offset, error.reason)
}

fn load(bytes: &[u8], target: &Keyspace) -> LoadStats {
    let (mut reader, mut loader) = (Reader::default(), Loader::for_keyspace(0, target));
    reader.push(bytes, &mut loader).expect("is valid");
    reader.finish().expect("is whole");
    let stats = loader.stats();
    assert!(loader.commit(target));
    stats
}

#[test]
fn versions_by_magic() {
    for version in 5..=14 {
        assert!(read(&file_of(format!("REDIS{version:04}").as_bytes(), &[&string()])).is_ok());
    }
    for known in ["VALKEY080", "VALKEY081"] {
        assert!(read(&file_of(known.as_bytes(), &[&string()])).is_ok());
    }
    for unknown in [
        "REDIS0000",
        "REDIS0015",
        "REDIS9999",
        "VALKEY011",
        "VALKEY079",
        "VALKEY082",
    ] {
        let (offset, reason) = refusal(&file_of(unknown.as_bytes(), &[]));
        let version: u32 = unknown
            .trim_start_matches(char::is_alphabetic)
            .parse()
            .expect("digits");
        assert!(
            offset == 0 && reason.contains(&format!("version {version} ")),
            "{reason}"
        );
    }
}

#[test]
fn a_file_before_version_5_has_no_checksum() {
    for version in 1..5 {
        let header = format!("REDIS{version:04}");
        let bytes = [header.as_bytes(), &string(), &[0xff]].concat();
        let json = read(&bytes).expect("is valid");
        assert!(json.contains("none(v<5)"), "{json}");
        let (mut reader, mut json) = (
            Reader::default(),
            crate::rdb::Json::new(crate::rdb::json::JsonFormat::Plain),
        );
        let longer = [&bytes[..], b"12345678"].concat();
        assert_eq!(reader.push(&longer, &mut json), Ok(bytes.len()));
    }
}

#[test]
fn types_22_and_23_are_those_of_the_magic() {
    let pre_ga = key(22, b"\x01\x05\x01f\x01v");
    let json = read(&file_of(b"REDIS0012", &[&pre_ga])).expect("is valid");
    assert!(
        json.split_whitespace()
            .collect::<String>()
            .contains("[\"f\",\"v\",5]"),
        "{json}"
    );
    let valkey = key(22, b"\x01\x01f\x01v\x05\0\0\0\0\0\0\0");
    let json = read(&file_of(b"VALKEY080", &[&valkey])).expect("is valid");
    assert!(
        json.split_whitespace()
            .collect::<String>()
            .contains("[\"f\",\"v\",5]"),
        "{json}"
    );
    assert!(read(&file_of(b"REDIS0012", &[&valkey])).is_err());
    let paths = file_of(b"VALKEY081", &[&string(), &key(23, b"")]);
    let (offset, reason) = refusal(&paths);
    assert!(
        offset == 14 && reason.contains("23 (a hash of paths"),
        "{reason} at {offset}"
    );
}

#[test]
fn an_unknown_type_is_damage_unless_a_server_writes_it_in_this_version() {
    let cases: [(&[u8], u8, Option<&str>); 10] = [
        (b"REDIS0008", 6, Some("a module of a Redis 4.0 release candidate")),
        (b"REDIS0009", 32, None),
        (b"REDIS0009", 200, None),
        (b"VALKEY081", 242, Some("an update")),
        (b"REDIS0013", 8, None),
        (b"REDIS0013", 29, None),
        (b"REDIS0013", 200, None),
        (b"REDIS0013", 242, None),
        (b"VALKEY080", 28, None),
        (b"VALKEY080", 107, None),
    ];
    for (header, byte, what) in cases {
        let error = read(&file_of(header, &[&string(), &key(byte, b"\x01v")])).expect_err("was read");
        assert_eq!(
            (error.offset, error.is_unsupported),
            (14, what.is_some()),
            "{error}"
        );
        let unknown = format!("unknown opcode or type {byte}");
        assert!(error.reason.contains(what.unwrap_or(&unknown)), "{error}");
    }
}

#[test]
fn the_types_of_dragonfly_are_unsupported_in_a_file_that_names_it() {
    let writer = b"\xfa\x06df-ver\x07v1.30.0";
    for byte in [32, 200] {
        let error = read(&file_of(b"REDIS0009", &[writer, &key(byte, b"\x01v")])).expect_err("was read");
        assert!(
            error.is_unsupported && error.reason.contains("a record of Dragonfly"),
            "{error}"
        );
    }
}

#[test]
fn opcode_243_is_that_of_the_magic() {
    let metadata = [0xf3, 1, 1, 2, 3, 4, 2, 9, 0];
    let slots = b"\xf3\x03job\x02\x00\x05\x40\x64\x40\xc8";
    assert!(read(&file_of(b"REDIS0013", &[&metadata, &string()])).is_ok());
    assert!(read(&file_of(b"VALKEY080", &[slots, &string()])).is_ok());
    let many = b"\xf3\x03job\x80\x00\x01\x00\x00";
    assert!(
        refusal(&file_of(b"VALKEY080", &[many]))
            .1
            .contains("65536 ranges")
    );
}

#[test]
fn skips_records_that_belong_to_no_key() {
    let fields: [&[u8]; 7] = [
        &[0xf4, 5, 1, 0],
        &[0x6b, 0x80, 0, 1, 0, 0],
        &[0x79, 0x45, 7],
        &[0xfb, 9, 9],
        &[&[0xfa][..], &text(b"slot-info"), &text(b"5,1,0")].concat(),
        b"\xf7\x81ABCDEFGH\x02\x02\x05\x02hi\x00",
        &[0xf3, 0],
    ];
    let expiry = [0xfc, 0x10, 0x27, 0, 0, 0, 0, 0, 0];
    let plain = read(&file(&[&expiry, &string()])).expect("is valid");
    for field in fields {
        let between = read(&file(&[&expiry, field, &string()])).expect("is valid");
        assert_eq!(between, plain, "{field:02x?}");
    }
    let enterprise = read(&file(&[&[0x6b, 0xff]])).expect_err("was read");
    assert_eq!(enterprise.offset, 10);
}

#[test]
fn functions_of_either_form() {
    let early = b"\xf6\x03lib\x03LUA\x01\x04text\x04code";
    let library = [&[0xf5][..], &text(b"#!LUA name=lib\ncode")].concat();
    let now = read(&file(&[&library])).expect("is valid");
    assert_eq!(read(&file(&[early])).expect("is valid"), now);
    assert!(now.contains("name=lib"), "{now}");
    let refused = Reader::default().push(&file(&[&library]), &mut Loader::new(0));
    assert!(refused.is_err_and(|error| error.reason.contains("a function library is refused")));
}

#[test]
fn an_expiry_of_minus_one_means_no_expiry() {
    let seconds = [&[0xfd][..], &[0xff; 4]].concat();
    let milliseconds = [&[0xfc][..], &[0xff; 8]].concat();
    let never = read(&file(&[&string()])).expect("is valid");
    assert_eq!(read(&file(&[&seconds, &string()])).as_ref(), Ok(&never));
    assert_eq!(read(&file(&[&milliseconds, &string()])).as_ref(), Ok(&never));
    let past = [&[0xfc][..], &(-2i64).to_le_bytes()].concat();
    assert!(
        read(&file(&[&past, &string()]))
            .expect("is valid")
            .contains("\"expire_at_ms\": -2")
    );
    assert_eq!(load(&file(&[&past, &string()]), &Keyspace::new()).expired, 1);
}

#[test]
fn empty_collections_are_left_out() {
    let listpack: &[u8] = &[7, 7, 0, 0, 0, 0, 0, 0xff];
    let ziplist: &[u8] = &[11, 11, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0xff];
    let nodes = [&[1, 2], listpack].concat();
    let empty: [(u8, &[u8]); 16] = [
        (1, &[0]),
        (2, &[0]),
        (3, &[0]),
        (4, &[0]),
        (5, &[0]),
        (10, ziplist),
        (12, ziplist),
        (13, ziplist),
        (14, &[0]),
        (16, listpack),
        (17, listpack),
        (18, &[0]),
        (18, &nodes),
        (20, listpack),
        (22, &[0]),
        (23, listpack),
    ];
    for (rdb_type, value) in empty {
        let bytes = file(&[&key(rdb_type, value)]);
        assert!(read(&bytes).is_ok(), "type {rdb_type}");
        let stats = load(&bytes, &Keyspace::new());
        assert_eq!((stats.keys, stats.empty), (0, 1), "type {rdb_type}");
        let mut requests = Requests::new(0);
        Reader::default().push(&bytes, &mut requests).expect("is valid");
        assert_eq!(requests.keys(), 0);
    }
    for (rdb_type, value) in [(11, &[8, 2, 0, 0, 0, 0, 0, 0, 0][..]), (9, &[2, 0, 0xff])] {
        assert!(read(&file(&[&key(rdb_type, value)])).is_err(), "type {rdb_type}");
    }
}

/// Creates a keyspace with this eviction policy.
fn evicting(policy: Policy) -> Keyspace {
    let limit = MemoryLimit {
        bytes: 1 << 30,
        policy,
        samples: 5,
    };
    Keyspace::with_log_clock(1_000_000_000).with_budget(Budget::new(limit))
}

fn usage_of(keyspace: &Keyspace) -> Option<Usage> {
    keyspace.db(Scope::Keys(&[b"k"])).usage(b"k")
}

#[test]
fn idle_times_and_frequencies_are_kept() {
    let idle = file(&[&[0xf8, 0x40, 100], &string()]);
    let used = file(&[&[0xf9, 200], &string()]);
    let recency = evicting(Policy::AllKeysLru);
    load(&idle, &recency);
    assert_eq!(usage_of(&recency), Some(Usage::IdleSeconds(100)));
    load(&file(&[&string()]), &recency);
    assert_eq!(usage_of(&recency), Some(Usage::IdleSeconds(0)), "as if just used");
    let frequency = evicting(Policy::AllKeysLfu);
    load(&used, &frequency);
    assert_eq!(usage_of(&frequency), Some(Usage::Frequency(200)));
    for (bytes, words) in [(idle, ["IDLETIME", "100"]), (used, ["FREQ", "200"])] {
        let mut requests = Requests::new(0);
        Reader::default().push(&bytes, &mut requests).expect("is valid");
        let records = requests.take();
        let request = super::writing::words_of(&records[6..]);
        assert_eq!(request[6..], words.map(str::as_bytes));
        assert_eq!(TestDb::new().run_bytes(&request), crate::reply::Reply::OK);
    }
}
