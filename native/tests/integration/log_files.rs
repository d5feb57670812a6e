//! Log files with correct checksums and wrong content, which the fuzz target `log_files` also generates.

use holdfast::disk::{Content, Error, Location, LogFile, SystemDevice};
use holdfast::disk::{read_log, read_salvage, write_salvage};
use holdfast::log::{EntryId, EntryKind, StoredEntry};
use std::fs;
use tempfile::TempDir;

fn location_in(dir: &TempDir) -> Location {
    Location {
        dir: dir.path().into(),
        shard: 0,
        cluster: [7; 16],
    }
}

#[test]
fn watermark_with_trailing_bytes_is_rejected() {
    /// The CRC-32 of any bytes that end with their own CRC-32.
    const RESIDUE: u32 = 0x2144_df1c;
    let dir = TempDir::new().unwrap();
    let (location, path) = (location_in(&dir), dir.path().join("watermark"));
    LogFile::create(&mut SystemDevice, &location).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes.extend(RESIDUE.to_le_bytes());
    fs::write(&path, bytes).unwrap();
    let result = read_log(&location, None);
    let is_malformed = matches!(&result, Err(Error::Corrupt { reason, .. }) if reason.contains("malformed"));
    assert!(is_malformed, "{result:?}");
}

#[test]
fn salvage_stops_at_a_gap_between_valid_blocks() {
    let dir = TempDir::new().unwrap();
    let location = location_in(&dir);
    let entries = [1, 2, 5].map(|index| StoredEntry {
        entry_id: EntryId { index, term: 1 },
        kind: EntryKind::Noop,
        data: [].into(),
    });
    let with_gap = Content {
        entries: entries.to_vec(),
        ..Content::default()
    };
    write_salvage(&mut SystemDevice, &location, with_gap).unwrap();
    assert!(read_log(&location, None).is_err());
    let salvaged = read_salvage(&location, EntryId::default(), None)
        .unwrap()
        .unwrap();
    assert!(salvaged.missing_bytes > 0);
    write_salvage(&mut SystemDevice, &location, salvaged.content).unwrap();
    assert_eq!(read_log(&location, None).unwrap().entries, entries[..2]);
}
