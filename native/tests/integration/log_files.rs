//! Log files with correct checksums and wrong content, which the fuzz target `log_files` also generates.

use holdfast::disk::read_log;
use holdfast::disk::{Error, Location, LogFile, SystemDevice};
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
fn a_watermark_with_further_bytes_is_refused() {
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
