//! Code that the fuzz targets share.

pub mod blob;
pub mod log_files;
pub mod log_frames;
pub mod memory;
pub mod rdb;
pub mod rdb_tools;
// Only the build for the fuzzer can plan a stop.
#[cfg(fuzzing)]
pub mod stops;

use arbitrary::{Arbitrary, Unstructured};
use holdfast::keyspace::Keyspace;
use holdfast::rdb::{Loader, Options, Reader, Snapshot, WriteOptions};

/// Texts that commands and listpacks handle specially.
const SPECIAL: [&str; 16] = [
    "",
    "0",
    "-1",
    "1",
    "12",
    "127",
    "128",
    "-4096",
    "32768",
    "8388608",
    "2147483648",
    "9223372036854775807",
    "-9223372036854775808",
    "007",
    "-0",
    "+1",
];
/// Lengths around the limits of listpack encodings.
const LENGTHS: [usize; 6] = [12, 13, 63, 64, 65, 300];

/// A text for a value: a special text, a long one, or a few bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Text(pub Vec<u8>);

impl<'a> Arbitrary<'a> for Text {
    fn arbitrary(u: &mut Unstructured<'a>) -> arbitrary::Result<Self> {
        let kind: u8 = u.arbitrary()?;
        Ok(Text(match kind {
            0..64 => SPECIAL[usize::from(kind) % SPECIAL.len()].into(),
            64..72 => vec![b'l'; LENGTHS[usize::from(kind) % LENGTHS.len()]],
            72..128 => i64::from(u.arbitrary::<i16>()?).to_string().into_bytes(),
            _ => {
                let length = usize::from(kind) % 8;
                u.bytes(length.min(u.len()))?.to_vec()
            }
        }))
    }
}

/// Writes an exact snapshot.
pub fn snapshot(keyspace: &Keyspace) -> Vec<u8> {
    let options = WriteOptions {
        exact: true,
        ..Default::default()
    };
    Snapshot::whole(keyspace, options).expect("everything can be written")
}

/// Loads an exact snapshot into a new keyspace.
pub fn restored(snapshot: &[u8], now_ms: i64) -> Keyspace {
    let mut loader = Loader::new(now_ms);
    let mut reader = Reader::new(Options {
        refuse_duplicate_keys: false,
    });
    reader
        .push(snapshot, &mut loader)
        .expect("a snapshot can be read");
    reader.finish().expect("a snapshot has an end");
    let keyspace = Keyspace::with_log_clock(now_ms);
    assert!(loader.commit(&keyspace));
    keyspace
}
