//! The state of an encoder thread, and drafts of pages.

use super::encode::{EncodeOptions, Encoder, YieldCallback};
use crate::keyspace::snapshot::{FrozenEntry, Preimage, Record, SnapshotItem};
use crate::keyspace::{Database, WallOffset};
use crate::rdb::format;

/// Maximum size of a draft, not including its last key. It limits the time that a segment is locked.
pub(super) const DRAFT_BYTES: usize = 64 * 1024;
/// Initial capacity of a draft.
const DRAFT_ROOM_BYTES: usize = DRAFT_BYTES + 16 * 1024;
/// Larger buffers are not reused.
pub(super) const KEPT_BYTES_MAX: usize = 1 << 20;

/// A page that was copied under a segment lock. Its strings are not compressed yet.
pub(super) struct Draft {
    record: Record,
    /// The last key of the draft, if it is large.
    frozen: Option<Box<FrozenEntry>>,
    wall_offset: WallOffset,
    database: Database,
}

/// The state of an encoder thread.
pub(super) struct Worker {
    pub(super) encoder: Encoder,
    drafts: Encoder,
    pub(super) preimages: Vec<Preimage>,
    /// The last key of the current draft, if it is large.
    frozen: Option<Box<FrozenEntry>>,
    pub(super) keys: u64,
    /// The database of the next keys.
    database: Database,
    /// The database that is selected at the end of the chunk, or `None` if that depends on other chunks.
    pub(super) selected: Option<Database>,
}

/// Allocates a draft and writes to its memory, so that page faults do not happen under a segment lock.
fn new_draft() -> Record {
    let mut record = Record::default();
    record.bytes.resize(DRAFT_ROOM_BYTES, 1);
    record.clear();
    record
}

impl Worker {
    pub(super) fn new(options: EncodeOptions) -> Worker {
        let mut drafts = Encoder::for_drafts(options);
        drafts.reuse_buffers(new_draft());
        Worker {
            encoder: Encoder::new(options),
            drafts,
            preimages: Vec::new(),
            frozen: None,
            keys: 0,
            database: 0,
            selected: None,
        }
    }

    /// Sets the database of the next keys, and the difference between their clock and the wall clock.
    pub(super) fn set_source(&mut self, database: Database, offset: WallOffset) {
        self.database = database;
        self.encoder.wall_offset = offset;
        self.drafts.wall_offset = offset;
    }

    fn select(&mut self, database: Database) {
        if self.selected.replace(database) != Some(database) {
            self.encoder.out.extend_from_slice(&[format::SELECT_DB, database]);
        }
    }

    /// Encodes a pre-image. No segment is locked.
    pub(super) fn encode(&mut self, item: SnapshotItem<'_>, on_yield: YieldCallback<'_>) {
        self.select(self.database);
        let mut keys = 1;
        match item {
            SnapshotItem::Entry(key, content, expire_at) => self.encoder.entry(key, content, expire_at),
            SnapshotItem::Record(record) => {
                self.encoder.complete(record);
                keys = record.keys;
            }
            SnapshotItem::Frozen(entry) => self.encoder.frozen_entry(&entry, on_yield),
        }
        self.keys += keys;
    }

    /// Adds a key to the draft under a segment lock. Returns whether there is space for more.
    pub(super) fn draft(&mut self, item: SnapshotItem<'_>) -> bool {
        self.keys += 1;
        match item {
            SnapshotItem::Entry(key, content, expire_at) => self.drafts.entry(key, content, expire_at),
            SnapshotItem::Frozen(entry) => self.frozen = Some(entry),
            SnapshotItem::Record(_) => unreachable!("records are in outboxes only"),
        }
        self.frozen.is_none() && self.drafts.out.len() < DRAFT_BYTES
    }

    /// Returns the draft and continues with `blank`, or with a new draft.
    pub(super) fn take_draft(&mut self, blank: Option<Record>) -> Draft {
        let record = self.drafts.take_draft(0);
        self.drafts.reuse_buffers(blank.unwrap_or_else(new_draft));
        Draft {
            record,
            frozen: self.frozen.take(),
            wall_offset: self.drafts.wall_offset,
            database: self.database,
        }
    }

    /// Compresses a draft. No segment is locked. Returns its buffers unless they are too large to be reused.
    pub(super) fn complete(&mut self, draft: Draft, on_yield: YieldCallback<'_>) -> Option<Record> {
        let Draft {
            mut record,
            frozen,
            wall_offset,
            database,
        } = draft;
        if !record.bytes.is_empty() || frozen.is_some() {
            self.select(database);
        }
        self.encoder.complete(&record);
        record.clear();
        if let Some(entry) = frozen {
            self.encoder.wall_offset = wall_offset;
            self.encoder.frozen_entry(&entry, on_yield);
        }
        (record.bytes.capacity() <= KEPT_BYTES_MAX).then_some(record)
    }

    /// Compresses the draft of this thread.
    pub(super) fn complete_current(&mut self, on_yield: YieldCallback<'_>) {
        let draft = self.take_draft(Some(Record::default()));
        let spare_draft = self.complete(draft, on_yield);
        self.drafts.reuse_buffers(spare_draft.unwrap_or_else(new_draft));
    }
}
