//! Converts between the values of [`crate::disk`] and plain objects.

use super::super::log::{entry_id, kind_of};
use super::super::runtime::guard::Refused;
use crate::disk::{self, Error, Id, Location, OpenFile, Position, SystemDevice, WriteOptions};
use crate::log::{HardState, Record, StoredEntry};
use crate::{heap, platform};
use napi::Env;
use napi::bindgen_prelude::{Buffer, FnArgs, Function, Uint8Array};
use napi_derive::napi;
use std::io;
use std::path::Path;

/// Where the log of a shard is, and what its files must match.
#[napi(object, js_name = "NativeLogLocation")]
pub struct LogLocation {
    pub dir: String,
    pub shard: u32,
    /// 32 hexadecimal digits.
    pub cluster_id: String,
}

impl LogLocation {
    pub fn parse(self) -> Result<Location, Refused> {
        let (dir, shard, cluster) = (self.dir.into(), self.shard as u16, parse_id(&self.cluster_id)?);
        Ok(Location { dir, shard, cluster })
    }
}

pub fn parse_id(digits: &str) -> Result<Id, Refused> {
    let id = u128::from_str_radix(digits, 16).map(u128::to_be_bytes);
    id.map_err(|_| {
        Refused::new(
            "FAULTED",
            format!("{digits} is not an id of 32 hexadecimal digits"),
        )
    })
}

/// How a log is written.
#[napi(object, js_name = "NativeWriteOptions")]
pub struct LogWriteOptions {
    /// Whether commands are acknowledged before they are synced, as with `everysec`.
    pub is_unsynced: bool,
    /// The size at which a segment is closed.
    pub segment_bytes: f64,
    /// The current start of the operating system, as 32 hexadecimal digits.
    pub boot_id: String,
    /// The size of the runs of blocks in which entries are read back.
    pub page_bytes: f64,
    /// W3: in a promotion, the last entry that the standby has applied. The log need not be verified up to there.
    pub applied: Option<f64>,
}

impl LogWriteOptions {
    pub fn parse(self) -> Result<WriteOptions, Refused> {
        Ok(WriteOptions {
            is_unsynced: self.is_unsynced,
            segment_bytes: self.segment_bytes as u64,
            boot: parse_id(&self.boot_id)?,
            page_bytes: self.page_bytes as u64,
            applied: self.applied.map(|index| index as u64),
        })
    }
}

/// A position in a log: the end of a block or of a segment header.
#[napi(object)]
pub struct LogPosition {
    /// The sequence number of the segment.
    pub sequence: f64,
    /// The offset in the segment.
    pub bytes: f64,
    /// The CRC of the block or header that ends at the position.
    pub crc: u32,
}

impl From<Position> for LogPosition {
    fn from(Position { sequence, bytes, crc }: Position) -> LogPosition {
        let (sequence, bytes) = (sequence as f64, bytes as f64);
        LogPosition { sequence, bytes, crc }
    }
}

impl From<LogPosition> for Position {
    fn from(LogPosition { sequence, bytes, crc }: LogPosition) -> Position {
        let (sequence, bytes) = (sequence as u64, bytes as u64);
        Position { sequence, bytes, crc }
    }
}

#[napi(object)]
pub struct LogEntryId {
    pub index: f64,
    pub term: f64,
}

#[napi(object)]
pub struct LogHardState {
    pub term: f64,
    pub vote: f64,
}

impl From<HardState> for LogHardState {
    fn from(HardState { term, vote }: HardState) -> LogHardState {
        let (term, vote) = (term as f64, vote as f64);
        LogHardState { term, vote }
    }
}

impl From<LogHardState> for HardState {
    fn from(LogHardState { term, vote }: LogHardState) -> HardState {
        let (term, vote) = (term as u64, vote as u64);
        HardState { term, vote }
    }
}

#[napi(object, js_name = "NativeNewEntry", object_to_js = false)]
pub struct NewEntry {
    pub index: f64,
    pub term: f64,
    pub kind: u32,
    pub data: Uint8Array,
}

impl NewEntry {
    pub fn parse(self) -> Result<StoredEntry, Refused> {
        heap::check();
        let (entry_id, kind, data) = (
            entry_id(self.index, self.term),
            kind_of(self.kind)?,
            self.data[..].into(),
        );
        Ok(StoredEntry { entry_id, kind, data })
    }
}

/// A term and a vote, or an entry.
#[napi(object, js_name = "NativeRecord", object_to_js = false)]
pub struct NewRecord {
    pub hard_state: Option<LogHardState>,
    pub entry: Option<NewEntry>,
}

pub fn parse_records(records: Vec<NewRecord>) -> Result<Vec<Record>, Refused> {
    let mut parsed = Vec::new();
    for NewRecord { hard_state, entry } in records {
        parsed.extend(hard_state.map(|state| Record::HardState(state.into())));
        parsed.extend(entry.map(NewEntry::parse).transpose()?.map(Record::Entry));
    }
    Ok(parsed)
}

/// What a function throws if it fails because of a file. `native/src/disk/error.rs` describes each kind.
#[napi(object, js_name = "NativeDiskFailure")]
pub struct DiskFailure {
    #[napi(ts_type = "'corrupt' | 'newerFormat' | 'foreign' | 'io' | 'moved' | 'inUse' | 'invalid'")]
    pub failure: String,
    pub path: String,
    /// The reason, or for `io` the verb of the operation.
    pub text: String,
    /// The offset of the damage, the format, or the negative `errno`.
    pub number: f64,
}

impl From<Error> for DiskFailure {
    fn from(error: Error) -> DiskFailure {
        let (failure, path, text, number) = match error {
            Error::Corrupt { path, offset, reason } => ("corrupt", path, reason, offset as f64),
            Error::NewerFormat(path, format) => ("newerFormat", path, String::new(), format.into()),
            Error::Foreign(path, owners) => ("foreign", path, owners, 0.0),
            Error::Io(verb, path, error) => ("io", path, verb.into(), platform::errno_of(&error).into()),
            Error::Moved(path) => ("moved", path, String::new(), 0.0),
            Error::InUse(path) => ("inUse", path, String::new(), 0.0),
            Error::Invalid(path, reason) => ("invalid", path, reason, 0.0),
        };
        let (failure, path) = (failure.into(), string_of(&path));
        DiskFailure {
            failure,
            path,
            text,
            number,
        }
    }
}

pub fn string_of(path: &Path) -> String {
    path.to_string_lossy().into()
}

/// Throws an error as a [`DiskFailure`]. Node-API keeps the first exception of a call, so the result only ends the call.
pub fn or_throw<T>(env: &Env, result: Result<T, Error>) -> Result<T, Refused> {
    result.map_err(|error| {
        let message = format!("{error:?}");
        drop(env.throw(DiskFailure::from(error)));
        Refused::new("IO", message)
    })
}

/// Replaces the writes and syncs of a log in a test. Each function returns a negative `errno` if it fails. Not on
/// Windows.
#[napi(object, object_to_js = false)]
pub struct TestDevice<'env> {
    /// Returns the number of bytes written, which can be less than all.
    #[napi(ts_type = "(this: void, fd: number, bytes: Buffer, offset: number, path: string) => number")]
    pub write: Function<'env, FnArgs<(i32, Buffer, f64, String)>, i32>,
    #[napi(ts_type = "(this: void, fd: number, path: string) => number")]
    pub sync: Function<'env, FnArgs<(i32, String)>, i32>,
}

impl disk::Device for TestDevice<'_> {
    fn write(&mut self, OpenFile { file, path }: &OpenFile, bytes: &[u8], offset: u64) -> io::Result<usize> {
        let args = (
            platform::descriptor_of(file)?,
            bytes.into(),
            offset as f64,
            string_of(path),
        );
        count_or_error(self.write.call(args.into()))
    }

    fn sync(&mut self, OpenFile { file, path }: &OpenFile) -> io::Result<()> {
        let args = (platform::descriptor_of(file)?, string_of(path));
        count_or_error(self.sync.call(args.into())).map(drop)
    }

    /// A simulation must not depend on the file system that it runs on.
    fn may_prepare(&mut self, _: &OpenFile, _: u64) -> bool {
        true
    }
}

fn count_or_error(result: napi::Result<i32>) -> io::Result<usize> {
    let number = result.map_err(|error| io::Error::other(error.reason.clone()))?;
    usize::try_from(number).map_err(|_| io::Error::from_raw_os_error(-number))
}

/// Runs `work` with the device of a test, or else with the real one.
pub fn on_device<T>(device: Option<TestDevice<'_>>, work: impl FnOnce(&mut dyn disk::Device) -> T) -> T {
    match device {
        Some(mut device) => work(&mut device),
        None => work(&mut SystemDevice),
    }
}
