//! Loads any bytes with a correct checksum into a keyspace. The file is refused or loaded in order. The
//! keyspace must be the same after it was written and read in any version.
#![no_main]

use holdfast::keyspace::Keyspace;
use holdfast::rdb::{Loader, Options, Reader, Snapshot, WriteOptions};
use holdfast_fuzz::rdb::{file_content, mutate_sealed};
use holdfast_fuzz::{restored, snapshot};
use libfuzzer_sys::{fuzz_mutator, fuzz_target};

fn load(file: &[u8]) -> Option<Keyspace> {
    let mut loader = Loader::new(0);
    let mut reader = Reader::new(Options {
        refuse_duplicate_keys: false,
    });
    reader.push(file, &mut loader).ok()?;
    reader.finish().ok()?;
    let keyspace = Keyspace::with_log_clock(0);
    loader.commit(&keyspace).then_some(keyspace)
}

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, _seed: u32| {
    mutate_sealed(data, size, max_size)
});

fuzz_target!(|file: &[u8]| {
    // Creating a keyspace takes much longer than reading a small file.
    if file_content(file, &[usize::MAX]).end.is_err() {
        return;
    }
    let Some(keyspace) = load(file) else { return };
    keyspace.verify();
    let digest = keyspace.digest();
    let again = restored(&snapshot(&keyspace), 0);
    again.verify();
    assert_eq!(digest, again.digest());
    let options = WriteOptions {
        version: 9 + u32::from(file[file.len() - 1]) % 4,
        compress: file[file.len() - 2].is_multiple_of(2),
        ..Default::default()
    };
    let Ok(bytes) = Snapshot::whole(&keyspace, options) else {
        return;
    };
    load(&bytes).expect("what is written can be loaded").verify();
});
