//! Carries out the requests of one log, and decides when they count as finished.

use super::error::{Error, Result, Shortage};
use super::reserve::Reserve;
use super::{Device, Event, LogFile, LogId, OpenFile, Opening, Shared, Task};
use crate::log::{DiskQueue, DiskRequest, Index, Ms, Reads, Record};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

/// The size from which no further records are added to a block. A shard that never stops appending would otherwise get no
/// acknowledgement, and keep the other shards waiting.
const BLOCK_BYTES: u64 = 2 * 1024 * 1024;

/// The requests that are carried out, but not acknowledged yet.
#[derive(Default)]
struct Unacknowledged {
    requests: u64,
    bytes: u64,
    /// How many of them are a [`DiskRequest::Report`].
    reports: u32,
    /// Whether one of them needs a sync even with `everysec` (rule P1).
    needs_sync: bool,
}

/// One log on the disk thread.
pub struct ShardWriter {
    id: LogId,
    queue: Arc<DiskQueue>,
    reads: Arc<Reads>,
    shared: Arc<Shared>,
    /// `None` if the log could not be opened, or is closed.
    file: Option<LogFile>,
    reserve: Reserve,
    is_unsynced: bool,
    requests: VecDeque<DiskRequest>,
    /// The records of the next block. They stay the same during a shortage, or the block would need more and more space.
    block: Vec<Record>,
    /// The number of the newest acknowledged request.
    finished: u64,
    unacknowledged: Unacknowledged,
    /// The number of [`Event::Finished`] that wait for the background work of earlier requests.
    reports: u32,
    /// Why the first request waits.
    pub shortage: Option<Shortage>,
    /// Whether the next write may retry that request.
    pub may_retry: bool,
    is_started: bool,
    /// Whether anything was written since the last [`ShardWriter::tick`].
    is_busy: bool,
    has_failed: bool,
    pub is_closed: bool,
}

impl ShardWriter {
    /// Locks and reads the log, and reports its content or the error.
    pub fn open(
        Opening {
            id,
            location,
            options,
            queue,
        }: Opening,
        shared: Arc<Shared>,
    ) -> ShardWriter {
        let mut writer = ShardWriter {
            id,
            queue,
            reads: Arc::new(Reads::new(shared.signal.clone())),
            shared,
            file: None,
            reserve: Reserve::new(&location.dir),
            is_unsynced: options.is_unsynced,
            requests: VecDeque::new(),
            block: Vec::new(),
            finished: 0,
            unacknowledged: Unacknowledged::default(),
            reports: 0,
            shortage: None,
            may_retry: false,
            is_started: false,
            is_busy: false,
            has_failed: false,
            is_closed: false,
        };
        match LogFile::open(location, options) {
            Ok((file, content)) => {
                writer.file = Some(file);
                writer
                    .shared
                    .report(Event::Opened(id, content, writer.reads.clone()));
            }
            Err(error) => writer.fail(error),
        }
        writer
    }

    /// Answers the waiting reads, and returns whether any has finished.
    pub fn read(&mut self) -> bool {
        self.file.as_mut().is_some_and(|file| file.serve(&self.reads))
    }

    /// Carries out one request, or all records that share the next block (group commit). Returns whether there was one.
    ///
    /// The caller syncs and acknowledges before the next call. So with `always`, a block is written only when the previous
    /// one is durable, which lets recovery tell an incomplete write from damage.
    pub fn write(&mut self, device: &mut dyn Device, now: Ms, is_ending: bool) -> bool {
        self.finish_tasks(device);
        self.queue.take(&mut self.requests);
        if is_ending {
            self.requests.push_back(DiskRequest::Close);
        }
        if self.has_failed || is_ending {
            self.block.clear();
            self.requests
                .retain(|request| matches!(request, DiskRequest::Close));
        }
        if self.block.is_empty() {
            self.gather_block();
        }
        if self.block.is_empty() && self.requests.is_empty() {
            self.shortage = None;
            return false;
        }
        if self.awaits_task(now) {
            return false;
        }
        if !std::mem::take(&mut self.may_retry) && self.shortage.is_some() && self.shared.waits() {
            return false;
        }
        self.shortage = self.carry_out_or_wait(device, now);
        while self.block.is_empty()
            && self
                .requests
                .pop_front_if(|next| matches!(next, DiskRequest::Report))
                .is_some()
        {
            self.unacknowledged.requests += 1;
            self.unacknowledged.reports += 1;
        }
        self.shortage.is_none()
    }

    /// Whether the next request would sync a file that a task is still syncing.
    fn awaits_task(&self, now: Ms) -> bool {
        let Some(file) = &self.file else { return false };
        if !self.block.is_empty() {
            return file.is_syncing() && needs_sync(file, &self.block, now);
        }
        file.has_tasks()
            && matches!(
                self.requests.front(),
                Some(DiskRequest::Close | DiskRequest::Compact(Index::MAX))
            )
    }

    fn gather_block(&mut self) {
        let mut bytes = 0;
        while bytes < BLOCK_BYTES
            && let Some(DiskRequest::Append(record)) = self
                .requests
                .pop_front_if(|next| matches!(next, DiskRequest::Append(_)))
        {
            bytes += record.bytes();
            self.block.push(record);
        }
    }

    /// Returns the shortage for which the request has to wait. A failed open or write has lost nothing, so it is retried
    /// until it succeeds, as on a slow disk.
    fn carry_out_or_wait(&mut self, device: &mut dyn Device, now: Ms) -> Option<Shortage> {
        let error = self.carry_out(device, now).err()?;
        if let Some((shortage, file)) = error.shortage().zip(self.file.as_mut()) {
            file.resume();
            if shortage == Shortage::Space && (self.reserve.release() || self.release_for_election()) {
                return self.carry_out_or_wait(device, now);
            }
            // Only a log that is in use waits. A start reports the shortage instead of hanging.
            if self.is_started && !self.has_failed && self.shared.waits() {
                return Some(shortage);
            }
        }
        self.fail(error);
        if self.block.is_empty() && matches!(self.requests.front(), Some(DiskRequest::Close)) {
            self.release();
        }
        None
    }

    /// Draws on the reserve if a vote, the start of a term or a membership change is among the waiting records.
    fn release_for_election(&mut self) -> bool {
        let queued = self.requests.iter().filter_map(|request| match request {
            DiskRequest::Append(record) => Some(record),
            _ => None,
        });
        let waiting = self.block.iter().chain(queued);
        waiting.clone().any(Record::needs_sync)
            && self
                .reserve
                .release_for_election(waiting.map(Record::bytes).sum())
    }

    /// Removes the request only if it has succeeded.
    fn carry_out(&mut self, device: &mut dyn Device, now: Ms) -> Result<()> {
        let Some(file) = &mut self.file else {
            self.release();
            return Ok(());
        };
        let done = &mut self.unacknowledged;
        if !self.block.is_empty() {
            file.append(device, self.block.iter().cloned())?;
            done.needs_sync |= needs_sync(file, &self.block, now);
            file.note_write(now);
            self.is_busy = true;
            for record in self.block.drain(..) {
                done.requests += 1;
                done.bytes += record.bytes();
                self.reserve.awaits_election &= !record.needs_sync();
            }
            return Ok(());
        }
        match self.requests.front() {
            Some(&DiskRequest::Start { has_snapshot }) => {
                file.start(device, has_snapshot)?;
                self.is_started = true;
                self.reserve.fill();
            }
            Some(&DiskRequest::SetBase(entry_id)) => {
                file.set_base(device, entry_id)?;
                // The driver removes the previous snapshot after its next report. After a power failure, a log with the
                // previous base would refer to a file that no longer exists (rule S2). So that report waits for a sync.
                file.sync_soon();
                self.is_busy = true;
            }
            Some(DiskRequest::Compact(Index::MAX)) => file.compact(device, Index::MAX)?,
            Some(&DiskRequest::Compact(index)) => file.compact_soon(index),
            Some(DiskRequest::Close) => {
                file.close(device)?;
                self.send_reports();
                self.release();
                return Ok(());
            }
            None | Some(DiskRequest::Append(_) | DiskRequest::Report) => return Ok(()),
        }
        self.requests.pop_front();
        done.requests += 1;
        Ok(())
    }

    /// Closes the files, and only then reports that, because the driver may open the log again immediately.
    fn release(&mut self) {
        (self.file, self.is_closed) = (None, true);
        self.shared.report(Event::Closed(self.id));
    }

    /// Whether the written records must be synced before their acknowledgement. With `everysec`, most need not.
    pub fn awaits_sync(&self) -> bool {
        !self.is_unsynced || self.unacknowledged.needs_sync
    }

    /// Returns the file that has writes which are not durable yet.
    pub fn unsynced(&self) -> Option<&OpenFile> {
        self.file.as_ref().filter(|_| !self.has_failed)?.unsynced()
    }

    /// The caller has synced [`ShardWriter::unsynced`], with this result.
    pub fn finish_sync(&mut self, device: &mut dyn Device, result: io::Result<()>) {
        self.maintain(|file| file.finish_sync(device, result));
    }

    /// Publishes the requests that are carried out. The caller has synced them if they need it. Returns whether there were any.
    pub fn acknowledge(&mut self) -> bool {
        let Unacknowledged {
            requests,
            bytes,
            reports,
            ..
        } = std::mem::take(&mut self.unacknowledged);
        if self.has_failed || requests == 0 {
            return false;
        }
        self.finished += requests;
        self.queue.finish(self.finished, bytes);
        self.reports += reports;
        self.send_reports();
        true
    }

    fn send_reports(&mut self) {
        if self.reports > 0 && !self.has_failed && self.file.as_ref().is_some_and(LogFile::is_settled) {
            (0..std::mem::take(&mut self.reports)).for_each(|_| self.shared.report(Event::Finished(self.id)));
        }
    }

    /// Inspects the files, and schedules the periodic syncs.
    pub fn tick(&mut self) {
        let is_idle = !std::mem::take(&mut self.is_busy);
        self.maintain(|file| {
            file.tick(is_idle);
            file.inspect(false)?;
            file.inspect_watermark()
        });
        if self.file.as_mut().is_some_and(LogFile::inspect_snapshot) {
            self.reads.report_snapshot_change();
        }
    }

    /// Adds the background work that is due to `tasks`.
    pub fn start_tasks(&mut self, device: &mut dyn Device, tasks: &mut Vec<Arc<Task>>) {
        if self.reads.begin_inspection() {
            self.maintain(|file| file.inspect(true));
        }
        self.maintain(|file| file.start_tasks(device, tasks));
        if let Some(file) = self.file.as_ref().filter(|_| !self.has_failed) {
            self.reads.report_files(file.damage(), file.is_verifying());
        }
        self.send_reports();
    }

    /// Also runs after a failure, because the log cannot close before its tasks have finished.
    fn finish_tasks(&mut self, device: &mut dyn Device) {
        let Some(file) = self.file.as_mut().filter(|file| file.has_tasks()) else {
            return;
        };
        match file.finish_tasks(device) {
            Ok(Some(sync_ms)) => self.shared.record_sync(sync_ms),
            Ok(None) => {}
            Err(error) => self.maintain(|_| Err(error)),
        }
        self.send_reports();
    }

    /// Runs work that no request waits for. After a shortage, the next tick tries again.
    fn maintain(&mut self, work: impl FnOnce(&mut LogFile) -> Result<()>) {
        let Some(file) = self.file.as_mut().filter(|_| self.is_started && !self.has_failed) else {
            return;
        };
        match work(file) {
            Err(error) if error.shortage().is_some() => file.resume(),
            Err(error) => self.fail(error),
            Ok(()) => {}
        }
    }

    /// Reports only the first error. Nothing is acknowledged after it.
    fn fail(&mut self, error: Error) {
        if !std::mem::replace(&mut self.has_failed, true) {
            self.shared.report(Event::Failed(self.id, error));
        }
    }
}

/// Whether `block` must be synced before its acknowledgement, even with `everysec` (rule P1).
fn needs_sync(file: &LogFile, block: &[Record], now: Ms) -> bool {
    file.is_sync_late(now) || block.iter().any(Record::needs_sync)
}
