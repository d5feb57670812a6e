//! Writes a snapshot to a file. One thread writes and also encodes, another one syncs.

use super::new_file::{NewFile, folder_of};
use super::snapshot::{Snapshot, Source, Step, ThreadKind};
use crate::platform;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread;
use std::time::Duration;

/// Maximum size of a write.
const WRITE_BYTES: usize = 1 << 20;
/// Minimum number of new bytes for a sync.
const SYNC_BYTES: u64 = 1 << 20;
/// With this many new bytes, the writing thread waits for the sync in flight. A sync of the log queues behind the snapshot's
/// bytes on the same disk, so the larger each sync of the snapshot, the longer the writes of the store take.
const UNSYNCED_BYTES_MAX: u64 = 4 << 20;
/// It waits at most this often for each [`SYNC_BYTES`]. Otherwise a snapshot would take minutes where even small syncs are slow.
const SYNC_WAITS_MAX: u64 = 10;
/// How long the writing thread waits for other threads.
const WAIT: Duration = Duration::from_millis(2);

/// Saves a snapshot atomically. Returns the file size, or `None` if the snapshot was cancelled.
///
/// # Errors
/// Those of the system. The disk counts as full if a write would leave less than `headroom_bytes` free.
pub fn save<S: Source>(snapshot: &Snapshot<S>, path: &Path, headroom_bytes: u64) -> io::Result<Option<u64>> {
    let new = NewFile::create(path)?;
    let written = write_file(snapshot, new.file(), leaving(headroom_bytes, new.temporary()))?;
    if written.is_some() {
        new.commit()?;
    }
    Ok(written)
}

/// Overwrites an existing file. Returns its size, or `None` if the snapshot was
/// cancelled.
///
/// # Errors
/// As for [`save`]. The file is then incomplete.
pub fn save_in_place<S: Source>(
    snapshot: &Snapshot<S>,
    path: &Path,
    headroom_bytes: u64,
) -> io::Result<Option<u64>> {
    let file = File::options().write(true).truncate(true).open(path)?;
    write_file(snapshot, &file, leaving(headroom_bytes, path))
}

/// Returns the check that writing a number of bytes to `path` leaves `headroom_bytes` free (rule S14).
fn leaving(headroom_bytes: u64, path: &Path) -> impl Fn(u64) -> io::Result<()> {
    move |bytes| match headroom_bytes {
        0 => Ok(()),
        _ => platform::check_free_bytes(folder_of(path), headroom_bytes + bytes),
    }
}

/// Writes the whole snapshot to an empty file and syncs it. `check_space` receives the size of each write first.
pub(in crate::rdb) fn write_file<S: Source>(
    snapshot: &Snapshot<S>,
    file: &File,
    check_space: impl Fn(u64) -> io::Result<()>,
) -> io::Result<Option<u64>> {
    let written = thread::scope(|scope| {
        // Without capacity, so that a position is only sent while the other thread waits for one.
        let (sender, receiver) = sync_channel(0);
        let sync_thread = thread::Builder::new()
            .name("holdfast-sync".into())
            .spawn_scoped(scope, move || sync_early(file, &receiver))?;
        let written = write_all(snapshot, file, check_space, sender);
        // The system reports each failure only once, so the last sync could succeed.
        sync_thread.join().expect("the sync thread does not panic")?;
        written
    })?;
    if written.is_some() {
        platform::sync_all(file)?;
    }
    Ok(written)
}

/// Syncs the file while it is written, so that the last sync is short. `sync_file_range` would not be enough:
/// it does not flush the write cache of the disk.
///
/// Also removes synced data from the page cache, so that the next writes can reuse its memory.
fn sync_early(file: &File, positions: &Receiver<u64>) -> io::Result<()> {
    let mut synced = 0;
    for written in positions {
        platform::sync_data(file)?;
        platform::drop_from_cache(file, synced, written - synced);
        synced = written;
    }
    Ok(())
}

fn write_all<S: Source>(
    snapshot: &Snapshot<S>,
    mut file: &File,
    check_space: impl Fn(u64) -> io::Result<()>,
    sender: SyncSender<u64>,
) -> io::Result<Option<u64>> {
    let (mut written, mut sent) = (0, 0);
    write_pieces(snapshot, |piece| {
        check_space(piece.len() as u64)?;
        file.write_all(piece)?;
        written += piece.len() as u64;
        if written - sent >= SYNC_BYTES {
            let waits = sync_waits(written - sent, piece.len());
            match offer(&sender, written, waits, || thread::sleep(WAIT)) {
                Ok(()) => sent = written,
                Err(TrySendError::Full(_)) => {}
                // A sync failed.
                Err(TrySendError::Disconnected(_)) => return Ok(false),
            }
        }
        Ok(true)
    })
}

/// Returns how often to wait for the sync thread after writing a piece.
fn sync_waits(unsynced_bytes: u64, piece_bytes: usize) -> u64 {
    if unsynced_bytes < UNSYNCED_BYTES_MAX {
        return 0;
    }
    (SYNC_WAITS_MAX * piece_bytes as u64).div_ceil(SYNC_BYTES)
}

/// Passes a position to the sync thread. While that is busy, calls `wait` up to `waits` times.
fn offer(
    sender: &SyncSender<u64>,
    position: u64,
    waits: u64,
    mut wait: impl FnMut(),
) -> Result<(), TrySendError<u64>> {
    for _ in 0..waits {
        match sender.try_send(position) {
            Err(TrySendError::Full(_)) => wait(),
            result => return result,
        }
    }
    sender.try_send(position)
}

/// Encodes a snapshot, and passes its bytes to `write` in order. Returns their number, or `None` if the snapshot
/// was cancelled or `write` has returned false.
///
/// # Errors
/// Those of `write`.
pub fn write_pieces<S: Source>(
    snapshot: &Snapshot<S>,
    mut write: impl FnMut(&[u8]) -> io::Result<bool>,
) -> io::Result<Option<u64>> {
    while !snapshot.is_given_up() {
        let Some(chunk) = snapshot.read() else {
            return Ok(Some(snapshot.bytes()));
        };
        if chunk.is_empty() {
            if snapshot.encode(ThreadKind::Copier) == Step::Wait {
                snapshot.wait(WAIT);
            }
            continue;
        }
        // A chunk with a large value exceeds the limit.
        for piece in chunk.chunks(WRITE_BYTES) {
            if !write(piece)? {
                return Ok(None);
            }
        }
        snapshot.reuse(chunk);
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_save_that_is_far_ahead_of_its_syncs_slows_down_but_never_stops() {
        let (sender, _busy) = sync_channel(0);
        let waits_at = |unsynced_bytes| {
            let (mut count, waits) = (0, sync_waits(unsynced_bytes, WRITE_BYTES));
            assert_eq!(
                offer(&sender, 1, waits, || count += 1),
                Err(TrySendError::Full(1))
            );
            count
        };
        assert_eq!([2 << 20, 4 << 20, 1 << 30].map(waits_at), [0, 10, 10]);
    }
}
