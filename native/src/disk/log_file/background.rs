//! The work on a log that writes do not wait for. A log has at most one *sync* and one *cleanup* in flight.
//!
//! - With `everysec`, a sync makes the log durable up to where it ended when the sync began.
//! - A cleanup syncs the watermark, and then removes the obsolete segments.
//!
//! The kernel reports a failed writeback to only one of two concurrent syncs of a file, and the other would wrongly succeed.
//! So the caller must not use a blocking method of [`LogFile`] that syncs the same file as a task in flight.

use super::{LogFile, remove_files};
use crate::disk::error::{Context, Error, Result, SYNC};
use crate::disk::{Device, OpenFile, Position, Task};
use crate::log::{Index, Ms};
use crate::platform::Folder;
use std::sync::Arc;

/// The most that a power failure may lose with `everysec` (rule P1).
const UNSYNCED_MS_MAX: Ms = 1_000.0;

/// A switch to a new segment that is not durable yet. The next sync includes the previous segment and the directory.
pub struct Rollover {
    pub previous: Arc<OpenFile>,
    pub folder: Arc<Folder>,
}

struct Syncing {
    /// They run at the same time, so that a rollover does not make the sync late.
    tasks: Vec<Arc<Task>>,
    /// The end of the log when the sync began.
    end: Position,
    /// The time of the oldest write that it covers.
    written_at: Option<Ms>,
}

struct Cleanup {
    task: Arc<Task>,
    compact_to: Option<Index>,
    /// How many of the oldest segments it removes.
    segments: usize,
}

#[derive(Default)]
pub struct Background {
    pub rollover: Option<Rollover>,
    /// The time of the oldest write for which no sync has begun.
    pub written_at: Option<Ms>,
    /// The index of a compaction that has not begun, or has to be retried.
    pub compact_to: Option<Index>,
    /// A new base or a compaction waits until the log is durable up to here.
    awaited: Position,
    is_sync_due: bool,
    is_cleanup_due: bool,
    syncing: Option<Syncing>,
    cleanup: Option<Cleanup>,
}

impl Background {
    /// How many of the oldest segments the cleanup in flight removes.
    pub fn removed_segments(&self) -> usize {
        self.cleanup.as_ref().map_or(0, |cleanup| cleanup.segments)
    }
}

impl LogFile {
    /// Records the time of a write, for [`LogFile::is_sync_late`].
    pub fn note_write(&mut self, now: Ms) {
        self.background.written_at.get_or_insert(now);
    }

    /// Whether a write has been unsynced for so long that no further one may be acknowledged without a sync (rule P1).
    pub fn is_sync_late(&self, now: Ms) -> bool {
        let in_flight = self.background.syncing.as_ref().and_then(|sync| sync.written_at);
        let oldest = in_flight.or(self.background.written_at);
        oldest.is_some_and(|at| now - at >= UNSYNCED_MS_MAX)
    }

    /// Whether a sync is in flight.
    pub fn is_syncing(&self) -> bool {
        self.background.syncing.is_some()
    }

    /// Whether a sync or a cleanup is in flight.
    pub fn has_tasks(&self) -> bool {
        self.is_syncing() || self.background.cleanup.is_some()
    }

    /// Schedules a sync of all previous writes, without waiting for the next tick.
    pub fn sync_soon(&mut self) {
        self.background.awaited = self.tail.end;
    }

    /// Schedules the work of [`LogFile::compact`]. The newest segment always stays.
    pub fn compact_soon(&mut self, index: Index) {
        let up_to = index.min(self.tail.state.base.index);
        if !self.obsolete(up_to, self.tail.end).is_empty() {
            self.sync_soon();
            self.background.compact_to = self.background.compact_to.max(Some(up_to));
            self.background.is_cleanup_due = true;
        }
    }

    /// Whether the work of [`LogFile::sync_soon`] and [`LogFile::compact_soon`] is done. A compaction that has met a
    /// shortage counts as done, because the shortage may never end.
    pub fn is_settled(&self) -> bool {
        let background = &self.background;
        let is_compacting = (background.is_cleanup_due && background.compact_to.is_some())
            || background.removed_segments() > 0;
        self.synced >= background.awaited && !is_compacting
    }

    /// Schedules the periodic work. Syncing the watermark of a busy log would cost a further sync, so it waits until the
    /// log `is_idle`.
    pub fn tick(&mut self, is_idle: bool) {
        self.background.is_sync_due = true;
        self.background.is_cleanup_due |= is_idle || self.background.compact_to.is_some();
    }

    /// Schedules a write and a sync of the watermark, even if the log is busy.
    pub(super) fn sync_watermark_soon(&mut self) {
        self.background.is_cleanup_due = true;
    }

    /// Adds the work that is due to `tasks`. The caller must run them, even after an error.
    pub fn start_tasks(&mut self, device: &mut dyn Device, tasks: &mut Vec<Arc<Task>>) -> Result<()> {
        self.attempt(|log| {
            tasks.extend(log.next_verification());
            log.leave_damaged_segment(device)?;
            tasks.extend(log.start_sync());
            tasks.extend(log.start_cleanup(device)?);
            Ok(())
        })
    }

    fn start_sync(&mut self) -> Vec<Arc<Task>> {
        if self.is_syncing() {
            return Vec::new();
        }
        let is_due = std::mem::take(&mut self.background.is_sync_due)
            || self.background.rollover.is_some()
            || self.synced < self.background.awaited;
        if !is_due || self.unsynced().is_none() {
            return Vec::new();
        }
        let mut tasks = self.rollover_tasks();
        tasks.push(sync_task(self.file.clone()));
        self.background.syncing = Some(Syncing {
            tasks: tasks.clone(),
            end: self.tail.end,
            written_at: self.background.written_at.take(),
        });
        tasks
    }

    /// Returns what a sync has to do besides syncing the last segment.
    pub(super) fn rollover_tasks(&self) -> Vec<Arc<Task>> {
        let Some(Rollover { previous, folder }) = &self.background.rollover else {
            return Vec::new();
        };
        let (folder, file, dir) = (folder.clone(), self.file.clone(), self.location.dir.clone());
        let sync_name = Task::new(move |_| folder.sync_rename(&file.file).trying_to(SYNC, &dir));
        vec![sync_task(previous.clone()), sync_name]
    }

    /// Keeps the order of [`LogFile::remove_segments`]: the base, then the watermark, and only then the removal.
    fn start_cleanup(&mut self, device: &mut dyn Device) -> Result<Option<Arc<Task>>> {
        let may_start = self.background.cleanup.is_none() && self.synced >= self.background.awaited;
        if !may_start || !std::mem::take(&mut self.background.is_cleanup_due) {
            return Ok(None);
        }
        self.write_watermark(device, self.unsynced_boot())?;
        let compact_to = self.background.compact_to.take();
        let obsolete = compact_to.map_or_else(Vec::new, |up_to| self.obsolete(up_to, self.synced));
        if self.watermark.is_synced() && obsolete.is_empty() {
            return Ok(None);
        }
        let (dir, segments) = (self.location.dir.clone(), obsolete.len());
        let (watermark, segment) = (self.watermark.begin_sync(), self.file.clone());
        let task = Task::new(move |device| {
            watermark.sync(device)?;
            remove_files(&dir, &watermark, &segment, &obsolete)
        });
        self.background.cleanup = Some(Cleanup {
            task: task.clone(),
            compact_to,
            segments,
        });
        Ok(Some(task))
    }

    /// Applies the results of the finished tasks. Returns how long the sync took, if one has finished.
    pub fn finish_tasks(&mut self, device: &mut dyn Device) -> Result<Option<Ms>> {
        let Background { syncing, cleanup, .. } = &mut self.background;
        let sync = syncing.take_if(|sync| sync.tasks.iter().all(|task| task.is_finished()));
        let cleanup = cleanup.take_if(|cleanup| cleanup.task.is_finished());
        let synced = sync.map(|sync| self.finish_syncing(device, &sync)).transpose();
        let cleaned = cleanup.map_or(Ok(()), |cleanup| self.finish_cleanup(&cleanup));
        cleaned.and(synced)
    }

    fn finish_syncing(&mut self, device: &mut dyn Device, sync: &Syncing) -> Result<Ms> {
        let mut durations = sync.tasks.iter().map(|task| task.result());
        let longest = durations.try_fold(0.0, |longest: Ms, ms| ms.map(|ms| ms.max(longest)));
        let ms = longest.map_err(|error| self.fail_task(error))?;
        self.attempt(|log| log.mark_synced(device, sync.end))?;
        Ok(ms)
    }

    fn finish_cleanup(&mut self, cleanup: &Cleanup) -> Result<()> {
        if let Err(error) = cleanup.task.result() {
            self.background.compact_to = self.background.compact_to.max(cleanup.compact_to);
            return Err(self.fail_task(error));
        }
        self.tail.forget_segments(cleanup.segments);
        Ok(())
    }

    /// Returns the first error of the log. A write may have failed while the task ran, and [`LogFile::close`] clears that
    /// error, but must still not repeat a failed sync.
    fn fail_task(&mut self, error: Error) -> Error {
        self.is_abandoned |= matches!(error, Error::Io(SYNC, ..));
        self.failure.get_or_insert(error).clone()
    }

    /// Records that the log is durable up to `end`.
    pub(super) fn mark_synced(&mut self, device: &mut dyn Device, end: Position) -> Result<()> {
        self.synced = end;
        if end.sequence == self.tail.end.sequence && self.background.rollover.take().is_some() {
            // Until the watermark is durable, recovery would take damage in the previous segment for a lost write.
            self.sync_watermark_soon();
        }
        self.advance_watermark(device)
    }
}

fn sync_task(file: Arc<OpenFile>) -> Arc<Task> {
    Task::new(move |device| file.sync(device))
}
