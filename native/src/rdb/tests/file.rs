//! Snapshots in files.

use super::writing::{load, sample};
use crate::keyspace::{Expiry, Keyspace, Scope};
use crate::rdb::WriteOptions;
use crate::rdb::write::{Snapshot, write_file};
use std::fs::File;
use std::io::{Read, Seek};

/// Creates a keyspace that requires several syncs.
fn large() -> Keyspace {
    let keyspace = Keyspace::default();
    for i in 0..30 {
        let key = format!("key:{i}");
        let mut db = keyspace.db(Scope::Keys(&[key.as_bytes()]));
        db.put_string(key.as_bytes(), &vec![i; 1 << 20], Expiry::Never);
    }
    keyspace
}

fn uncompressed() -> WriteOptions {
    WriteOptions {
        compress: false,
        ..WriteOptions::default()
    }
}

#[test]
fn contains_the_whole_keyspace() {
    for keyspace in [Keyspace::default(), sample(2_000, 3), large()] {
        let mut file = tempfile::tempfile().expect("a file");
        let snapshot = Snapshot::take(vec![&keyspace], uncompressed()).expect("a snapshot");
        let written = write_file(&snapshot, &file, |_| Ok(())).expect("room for the file");
        let mut bytes = Vec::new();
        file.rewind().expect("a file");
        file.read_to_end(&mut bytes).expect("a file");
        assert_eq!(written, Some(bytes.len() as u64));
        let copy = Keyspace::with_log_clock(0);
        load(&bytes, 0, &copy).expect("a valid file");
        assert_eq!(copy.digest(), keyspace.digest());
    }
}

#[test]
fn stops_after_a_failed_sync() {
    let keyspace = large();
    // Accepts writes, but fails to sync.
    let file = File::options().write(true).open("/dev/null").expect("the device");
    let snapshot = Snapshot::take(vec![&keyspace], uncompressed()).expect("a snapshot");
    let refusal = write_file(&snapshot, &file, |_| Ok(())).expect_err("a device that cannot be synced");
    assert_eq!(refusal.raw_os_error(), Some(libc::EINVAL));
    assert!(
        snapshot.bytes() < 20 << 20,
        "{} bytes were read",
        snapshot.bytes()
    );
}

#[test]
fn is_cancelled_with_the_snapshot() {
    let keyspace = sample(2_000, 3);
    let file = tempfile::tempfile().expect("a file");
    let snapshot = Snapshot::take(vec![&keyspace], uncompressed()).expect("a snapshot");
    snapshot.give_up();
    assert_eq!(
        write_file(&snapshot, &file, |_| Ok(())).expect("no refusal"),
        None
    );
}
