//! Compares loads with several threads and with one.

use super::fixtures::{fixtures, third_party};
use super::mutation::mutate_file;
use super::writing::{sample_of, write};
use crate::keyspace::{Expiry, Keyspace, STRING_BYTES_MAX, Scope};
use crate::random::Rng;
use crate::rdb::event::{Event, Sink, StreamId};
use crate::rdb::format;
use crate::rdb::load::{Builder, Built, Fidelity, database_of};
use crate::rdb::write::EXACT_FIELD;
use crate::rdb::{Loader, Options, RdbError, Reader, UnsupportedKeys, WriteOptions};

/// A time at which no key has expired.
const ALL: i64 = i64::MIN;
const ROUNDS: usize = 2000;

/// A sink that builds values directly.
struct DirectSink {
    keyspace: Keyspace,
    fidelity: Fidelity,
    database: u8,
    key: Vec<u8>,
    expiry: Expiry,
    builder: Option<Builder>,
    unsupported: UnsupportedKeys,
}

impl Sink for DirectSink {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Aux { key, .. } if key == EXACT_FIELD => self.fidelity = Fidelity::Exact,
            Event::Key(head) => {
                let Some(database) = database_of(&head, &mut self.unsupported) else {
                    return Ok(());
                };
                self.database = database;
                if self
                    .keyspace
                    .db_for(head.key)
                    .in_database(self.database, |db| db.exists(head.key))
                {
                    return Err("key occurs twice".into());
                }
                self.key = head.key.to_vec();
                self.expiry = head.expire_at_ms.map_or(Expiry::Never, Expiry::At);
                let limits = self.keyspace.limits();
                self.builder = Some(Builder::new(head.rdb_type, self.fidelity, limits));
            }
            Event::Unsupported { db, key, feature } => {
                if self.builder.take().is_some() {
                    self.unsupported.add(db, key, feature);
                }
            }
            Event::EndKey => {
                let key = &self.key[..];
                let mut db = self.keyspace.db(Scope::Keys(&[key]));
                db.select(self.database);
                match self.builder.take().map(Builder::finish) {
                    Some(Built::Str(text)) => db.put_string(key, &text, self.expiry),
                    Some(Built::Value(value)) => db.put(key, value, self.expiry),
                    _ => {}
                }
            }
            other => {
                if let Some(builder) = &mut self.builder {
                    builder.event(other)?;
                }
            }
        }
        Ok(())
    }

    fn refusal(&self) -> Option<String> {
        self.unsupported.refusal()
    }

    fn pack(&mut self, rdb_type: u8, blob: &[u8]) -> bool {
        let builder = self.builder.as_mut();
        builder.is_some_and(|builder| builder.pack(rdb_type, blob))
    }

    fn stream_node(&mut self, master: StreamId, blob: &[u8]) -> bool {
        let builder = self.builder.as_mut();
        builder.is_some_and(|builder| builder.stream_node(master, blob))
    }
}

fn reader() -> Reader {
    Reader::new(Options {
        refuse_duplicate_keys: false,
    })
}

fn target() -> Keyspace {
    Keyspace::with_log_clock(i64::MIN + 1)
}

fn load_directly(bytes: &[u8]) -> Result<u128, RdbError> {
    let (mut reader, mut sink) = (
        reader(),
        DirectSink {
            keyspace: target(),
            fidelity: Fidelity::Limits,
            database: 0,
            key: Vec::new(),
            expiry: Expiry::Never,
            builder: None,
            unsupported: UnsupportedKeys::default(),
        },
    );
    reader.push(bytes, &mut sink)?;
    reader.finish()?;
    Ok(sink.keyspace.digest())
}

fn load_with_threads(bytes: &[u8], piece: usize) -> Result<u128, RdbError> {
    let (mut reader, mut loader) = (reader(), Loader::new(ALL).with_file_bytes(bytes.len() as u64));
    for piece in bytes.chunks(piece) {
        reader.push(piece, &mut loader)?;
    }
    loader.finish()?;
    reader.finish()?;
    let target = target();
    assert!(loader.commit(&target));
    target.verify();
    Ok(target.digest())
}

fn snapshot(keys: usize, version: u32, seed: u64) -> Vec<u8> {
    let options = WriteOptions {
        version,
        compress: seed.is_multiple_of(2),
        ..Default::default()
    };
    write(&sample_of(keys, &[1, 4, 20, 300], seed), options, usize::MAX)
}

#[test]
fn several_threads_load_the_same_as_one() {
    let seeds: Vec<_> = (0..12).map(|n| snapshot(40, 9 + n % 4, n.into())).collect();
    for seed in &seeds {
        let digest = load_directly(seed);
        assert!(digest.is_ok());
        for piece in [1, 7, 100, 5_000, usize::MAX] {
            assert_eq!(load_with_threads(seed, piece), digest);
        }
    }
    let (mut rng, mut refused) = (Rng::new(11), 0);
    for round in 0..ROUNDS {
        let bad = mutate_file(&seeds[round % seeds.len()], &mut rng);
        let expected = load_directly(&bad);
        refused += usize::from(expected.is_err());
        assert_eq!(
            load_with_threads(&bad, 1 + rng.below(bad.len())),
            expected,
            "round {round}"
        );
    }
    assert!(refused > ROUNDS / 10 && refused < ROUNDS);
}

#[test]
fn truncated_files_fail_with_the_same_error() {
    let whole = snapshot(30, 10, 3);
    for cut in (0..whole.len()).step_by(13) {
        assert_eq!(load_with_threads(&whole[..cut], 64), load_directly(&whole[..cut]));
    }
}

/// Creates a file of long strings with `letters` different letters.
fn long_strings(letters: usize, compress: bool, rng: &mut Rng) -> Vec<u8> {
    let source = target();
    for n in 0..12u32 {
        let key = format!("long:{n}").into_bytes();
        let length = 8_000 + rng.below(30_000);
        let first = n as usize % 2 * 128;
        let text: Vec<u8> = (0..length).map(|_| (first + rng.below(letters)) as u8).collect();
        let expiry = if n % 3 == 0 {
            Expiry::At(i64::MAX / 2)
        } else {
            Expiry::Never
        };
        source.db_for(&key).put_string(&key, &text, expiry);
    }
    let options = WriteOptions {
        compress,
        ..Default::default()
    };
    let file = write(&source, options, usize::MAX);
    assert_eq!(load_directly(&file), Ok(source.digest()));
    file
}

#[test]
fn long_strings_come_in_pieces() {
    let mut rng = Rng::new(5);
    for (letters, compress) in [(128, false), (4, true), (2, true)] {
        let file = long_strings(letters, compress, &mut rng);
        let digest = load_directly(&file);
        for piece in [1, 100, 700, 5_000, usize::MAX] {
            assert_eq!(load_with_threads(&file, piece), digest);
        }
        for cut in (0..file.len()).step_by(997) {
            assert_eq!(load_with_threads(&file[..cut], 300), load_directly(&file[..cut]));
        }
        for round in 0..200 {
            let bad = mutate_file(&file, &mut rng);
            assert_eq!(
                load_with_threads(&bad, 1 + rng.below(3_000)),
                load_directly(&bad),
                "round {round}"
            );
        }
    }
}

#[test]
fn allocates_no_memory_for_implausible_strings() {
    let mut file = b"REDIS0010".to_vec();
    file.extend([format::STRING, 1, b'k', 0x81]);
    file.extend((STRING_BYTES_MAX as u64 + 1).to_be_bytes());
    file.extend([b'x'; 10_000]);
    let (mut reader, mut loader) = (reader(), Loader::new(ALL).with_file_bytes(1 << 32));
    for piece in file.chunks(1_000) {
        assert_eq!(reader.push(piece, &mut loader), Ok(piece.len()));
    }
    assert_eq!(loader.finish(), Ok(()));
    assert_eq!(reader.finish(), load_directly(&file).map(|_| ()));
}

#[test]
fn files_of_real_servers_and_broken_ones() {
    assert_threads_agree(fixtures(&[""], "rdb"));
}

#[test]
#[ignore = "needs HOLDFAST_RDB_FIXTURES"]
fn third_party_files() {
    assert_threads_agree(third_party(&[""], "rdb"));
}

fn assert_threads_agree(paths: Vec<std::path::PathBuf>) {
    for path in paths {
        let bytes = std::fs::read(&path).expect("file is readable");
        assert_eq!(
            load_with_threads(&bytes, 1 << 14),
            load_directly(&bytes),
            "{}",
            path.display()
        );
    }
}

#[test]
fn a_loader_that_is_dropped_leaves_no_thread() {
    let bytes = snapshot(200, 11, 5);
    for cut in [100, bytes.len() / 2, bytes.len() - 9] {
        let (mut reader, mut loader) = (reader(), Loader::new(ALL));
        reader.push(&bytes[..cut], &mut loader).expect("is valid so far");
        drop(loader);
    }
}
