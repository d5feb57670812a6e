//! Recovers, continues and salvages log files that are intact, damaged, or have any values with correct checksums.
#![no_main]

use arbitrary::Arbitrary;
use holdfast::disk::{
    Error, Location, LogFile, Position, SystemDevice, WriteOptions, has_records, log_files, read_log,
    read_salvage, read_watermark, write_salvage,
};
use holdfast::log::{EntryId, EntryKind, HardState, Index, Record, StoredEntry};
use holdfast_fuzz::log_files::{BOOT, CLUSTER, COUNT_MAX, Files, Log, SHARD, State};
use libfuzzer_sys::fuzz_target;
use std::fs;
use std::path::Path;

/// More than one run adds to an index, a term or a sequence number.
const HEADROOM: u64 = 16;

#[derive(Arbitrary, Debug)]
struct Input {
    run: Run,
    /// The snapshot that the salvage continues.
    snapshot: (u8, u8),
    /// The segment and the offset of the last clean shutdown.
    closed_at: Option<(u8, u16)>,
    log: Log,
}

/// What the writer does with a log that it has accepted.
#[derive(Arbitrary, Debug)]
struct Run {
    is_unsynced: bool,
    has_small_segments: bool,
    has_snapshot: bool,
    writes: [Option<Write>; 3],
}

#[derive(Arbitrary, Clone, Copy, Debug)]
enum Write {
    Entry,
    Vote,
    BaseAtFirstEntry,
    Compact,
    Erase,
}

impl Run {
    fn open(&self, location: &Location) -> Result<(LogFile, State), Error> {
        let options = WriteOptions {
            is_unsynced: self.is_unsynced,
            segment_bytes: if self.has_small_segments { 150 } else { 1 << 20 },
            boot: BOOT,
            page_bytes: 100,
            applied: None,
        };
        let (file, recovered) = LogFile::open(location.clone(), options)?;
        let content = recovered.load().expect("recovered entries can be read back");
        Ok((file, State::of(&content)))
    }

    /// Starts, writes and closes the log, which must then have the previous content and the new writes.
    fn check_writing(&self, location: &Location, mut expected: State) {
        let (mut file, state) = self.open(location).expect("the log opens");
        assert_eq!(state, expected);
        file.start(&mut SystemDevice, self.has_snapshot)
            .expect("the log starts");
        if expected.last().index.max(expected.hard_state.term) < COUNT_MAX - HEADROOM {
            for write in self.writes.into_iter().flatten() {
                write
                    .apply(&mut file, &mut expected)
                    .expect("the log can be written");
            }
        }
        file.close(&mut SystemDevice).expect("the log closes");
        drop(file);
        let content = read_log(location, Some(BOOT)).expect("a closed log can be read");
        assert_eq!((State::of(&content), content.dropped_bytes), (expected, 0));
    }
}

impl Write {
    fn apply(self, file: &mut LogFile, state: &mut State) -> Result<(), Error> {
        let (device, term) = (&mut SystemDevice, state.hard_state.term);
        match self {
            Write::Entry => {
                let index = state.last().index + 1;
                let entry = StoredEntry {
                    entry_id: EntryId { index, term },
                    kind: EntryKind::Normal,
                    data: b"new".as_slice().into(),
                };
                state.entries.push(entry.clone());
                file.append(device, [Record::Entry(entry)])
            }
            Write::Vote => {
                state.hard_state = HardState {
                    term: term + 1,
                    vote: 2,
                };
                file.append(device, [Record::HardState(state.hard_state)])
            }
            Write::BaseAtFirstEntry if state.entries.is_empty() => Ok(()),
            Write::BaseAtFirstEntry => {
                state.base = state.entries.remove(0).entry_id;
                file.set_base(device, state.base)
            }
            Write::Compact => file.compact(device, state.base.index),
            Write::Erase => file.compact(device, Index::MAX),
        }
    }
}

fn write_files(dir: &Path, files: &Files) {
    drop(fs::remove_dir_all(dir));
    fs::create_dir(dir).expect("the directory can be created");
    for (name, bytes) in files {
        fs::write(dir.join(name), bytes).expect("the file can be written");
    }
}

fn assert_unchanged(dir: &Path, files: &Files) {
    assert_eq!(
        fs::read_dir(dir).expect("the directory exists").count(),
        files.len()
    );
    for (name, bytes) in files {
        assert_eq!(
            &fs::read(dir.join(name)).expect("the file exists"),
            bytes,
            "{name}"
        );
    }
}

fn assert_consecutive(state: &State) {
    for (entry, index) in state.entries.iter().zip(state.base.index + 1..) {
        assert_eq!(entry.entry_id.index, index, "{state:?}");
    }
}

/// The content of a file never causes any other error.
fn assert_refusal(error: &Error) {
    let is_refusal = matches!(
        error,
        Error::Corrupt { .. } | Error::NewerFormat(..) | Error::Foreign(..)
    );
    assert!(is_refusal, "{error:?}");
}

/// Whether further segments can be numbered. No real log gets near the limit, so the writer does not check it.
fn has_free_sequences(dir: &Path) -> bool {
    let limit = COUNT_MAX - HEADROOM;
    let (segments, _) = log_files(dir).expect("the directory can be listed");
    segments.last() < Some(&dir.join(format!("{limit:016}.wal")))
        && !read_watermark(dir).is_ok_and(|watermark| watermark.position.sequence >= limit)
}

/// Returns the content if recovery accepts the log.
fn check_recovery(location: &Location, Input { run, log, .. }: &Input) -> Option<State> {
    has_records(&location.dir).expect("the segments can be inspected");
    let opened = run.open(location).map(|(_, state)| state);
    let after_reboot = read_log(location, None).map(|content| State::of(&content));
    for result in [&opened, &after_reboot] {
        match result {
            Ok(state) => assert_consecutive(state),
            Err(error) => assert_refusal(error),
        }
        if log.is_forged {
            continue;
        }
        // Damage may cost the writes after the watermark, but never an earlier one.
        if let Ok(state) = result {
            assert!(log.durable_states.contains(state), "{state:?}");
        }
        if !log.is_damaged {
            assert_eq!(result.as_ref().ok(), log.durable_states.last(), "{result:?}");
        }
    }
    let state = opened.ok()?;
    assert_eq!(after_reboot.ok().as_ref(), Some(&state));
    Some(state)
}

fn check_salvage(location: &Location, input: &Input, entry_id: EntryId) {
    let closed_at = input.closed_at.map(|(sequence, bytes)| Position {
        sequence: sequence.into(),
        bytes: bytes.into(),
        crc: 0,
    });
    let salvaged = read_salvage(location, entry_id, closed_at).inspect_err(assert_refusal);
    assert_unchanged(&location.dir, &input.log.files);
    let Ok(Some(salvaged)) = salvaged else {
        return;
    };
    let state = State::of(&salvaged.content);
    assert_eq!(state.base, entry_id);
    assert!(state.hard_state.term >= state.last().term);
    assert_consecutive(&state);
    if has_free_sequences(&location.dir) {
        write_salvage(&mut SystemDevice, location, salvaged.content).expect("the salvage can be written");
        input.run.check_writing(location, state);
    }
}

fuzz_target!(|input: Input| {
    // A sync costs nothing on a file system in memory.
    let memory = Some(Path::new("/dev/shm")).filter(|dir| dir.is_dir());
    let parent = memory.map_or_else(std::env::temp_dir, Path::to_path_buf);
    let location = &Location {
        dir: parent.join(format!("holdfast-fuzz-{}", std::process::id())),
        shard: SHARD,
        cluster: CLUSTER,
    };
    write_files(&location.dir, &input.log.files);
    let recovered = check_recovery(location, &input);
    assert_unchanged(&location.dir, &input.log.files);
    if let Some(state) = recovered.filter(|_| has_free_sequences(&location.dir)) {
        input.run.check_writing(location, state);
        write_files(&location.dir, &input.log.files);
    }
    let (index, term) = (u64::from(input.snapshot.0 % 16), u64::from(input.snapshot.1 % 4));
    check_salvage(location, &input, EntryId { index, term });
    fs::remove_dir_all(&location.dir).expect("the directory can be removed");
});
