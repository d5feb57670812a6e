//! The replication backlog: the newest bytes of the command stream for Redis replicas.

use crate::keyspace::Database;
use crate::keyspace::changes::broker::Inbox;
use crate::lazy_free::drop_lazily;
use crate::resp::encode_request;
use crate::sync::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::NumBuffer;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The unit in which memory is allocated, dropped and read.
const BLOCK_BYTES: usize = 64 * 1024;
/// The default of `repl-backlog-size`.
const DEFAULT_BYTES: usize = 64 << 20;
/// The backlog stays active for this time without a replica, so that a replica can reconnect.
const UNUSED_MAX: Duration = Duration::from_secs(300);

/// Appends `SELECT`.
pub(in crate::keyspace) fn encode_select(database: Database, out: &mut Vec<u8>) {
    encode_request(
        &[b"SELECT", database.format_into(&mut NumBuffer::new()).as_bytes()],
        out,
    );
}

/// An attached replica.
#[derive(Clone, Debug)]
pub struct Attached {
    /// The address that the replica has announced.
    pub address: String,
    /// The last acknowledged offset, and the time of the acknowledgement.
    pub acknowledged: Option<(u64, Instant)>,
    inbox: Arc<Inbox>,
    /// Whether it has read all bytes, so that the next write has to wake it.
    is_waiting: bool,
}

/// The extent of the stream, and its replicas.
#[derive(Clone, Debug, Default)]
pub struct Extent {
    /// The replication id. Empty while the backlog is inactive.
    pub id: String,
    /// The offset of the oldest byte.
    pub start: u64,
    /// The offset after the newest byte. It never falls, not even with a new id.
    pub end: u64,
    /// The replicas by the ids of their inboxes.
    pub replicas: BTreeMap<u64, Attached>,
}

#[derive(Debug, Default)]
struct Stream {
    extent: Extent,
    /// All blocks but the last one are full.
    blocks: VecDeque<Vec<u8>>,
    /// The database that all replicas have selected at the end of the stream.
    selected: Option<Database>,
    detached_at: Option<Instant>,
}

impl Stream {
    fn write(&mut self, mut bytes: &[u8]) {
        self.extent.end += bytes.len() as u64;
        while !bytes.is_empty() {
            match self.blocks.back_mut().filter(|last| last.len() < BLOCK_BYTES) {
                Some(last) => {
                    let (fitting, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - last.len()));
                    last.extend_from_slice(fitting);
                    bytes = rest;
                }
                None => self.blocks.push_back(Vec::with_capacity(BLOCK_BYTES)),
            }
        }
    }
}

/// A bounded buffer with the end of the command stream, from which each Redis replica reads at its own
/// offset.
///
/// All shards of a store append to the same backlog. It is inactive until a replica attaches. Writers never
/// wait for a replica: if its next byte was dropped, it has to start again with a snapshot.
#[derive(Debug)]
pub struct Backlog {
    is_active: AtomicBool,
    has_field_expiries: AtomicBool,
    capacity: AtomicUsize,
    stream: Mutex<Stream>,
}

impl Default for Backlog {
    fn default() -> Self {
        Backlog {
            is_active: AtomicBool::new(false),
            has_field_expiries: AtomicBool::new(false),
            capacity: AtomicUsize::new(DEFAULT_BYTES),
            stream: Mutex::default(),
        }
    }
}

impl Backlog {
    /// Whether writes have to record their effects. The caller must hold the lock of the changed data. A
    /// snapshot takes this lock after the activation, so each write is in the snapshot or in the stream.
    #[inline]
    pub fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    /// Whether the stream contains the expiries of hash fields, because all replicas support them.
    pub fn has_field_expiries(&self) -> bool {
        self.has_field_expiries.load(Ordering::Relaxed)
    }

    /// The number of bytes that the backlog keeps.
    pub fn capacity(&self) -> usize {
        self.capacity.load(Ordering::Relaxed)
    }

    /// Sets the capacity. The next write drops surplus bytes.
    pub fn set_capacity(&self, bytes: usize) {
        self.capacity.store(bytes, Ordering::Relaxed);
    }

    /// The present extent.
    pub fn extent(&self) -> Extent {
        self.stream.lock().extent.clone()
    }

    /// Adds a replica, and returns the replication id. A new stream gets `new_id`.
    pub fn attach(
        &self,
        inbox: &Arc<Inbox>,
        address: String,
        new_id: String,
        field_expiries: bool,
    ) -> String {
        let mut stream = self.stream.lock();
        let can_join = field_expiries == self.has_field_expiries()
            || (field_expiries && !stream.extent.replicas.is_empty());
        if !self.is_active() || !can_join {
            self.end_stream(&mut stream);
            stream.extent.id = new_id;
            self.has_field_expiries.store(field_expiries, Ordering::Relaxed);
            self.is_active.store(true, Ordering::Relaxed);
        }
        let replica = Attached {
            address,
            acknowledged: None,
            inbox: inbox.clone(),
            is_waiting: false,
        };
        stream.extent.replicas.insert(inbox.id(), replica);
        stream.extent.id.clone()
    }

    /// Removes a replica, if it is attached.
    pub fn detach(&self, inbox: &Inbox) {
        let mut stream = self.stream.lock();
        if stream.extent.replicas.remove(&inbox.id()).is_some() {
            stream.detached_at = Some(Instant::now());
        }
    }

    /// Records that a replica has executed the stream up to `offset`.
    pub fn acknowledge(&self, inbox: &Inbox, offset: u64) {
        if let Some(replica) = self.stream.lock().extent.replicas.get_mut(&inbox.id()) {
            replica.acknowledged = Some((offset, Instant::now()));
        }
    }

    /// Returns some bytes from `offset` on. If there are none yet, the next write wakes the inbox. Returns
    /// `None` if the replica cannot continue at this offset.
    pub fn read(&self, inbox: &Inbox, offset: u64) -> Option<Vec<u8>> {
        let Stream { extent, blocks, .. } = &mut *self.stream.lock();
        extent.replicas.get_mut(&inbox.id())?.is_waiting |= offset == extent.end;
        let at = offset
            .checked_sub(extent.start)
            .filter(|_| offset <= extent.end)? as usize;
        let block = blocks.get(at / BLOCK_BYTES);
        Some(block.map_or_else(Vec::new, |block| block[at % BLOCK_BYTES..].to_vec()))
    }

    /// Returns the offset at which a new replica begins. The next write selects its database again.
    pub fn mark(&self) -> u64 {
        let mut stream = self.stream.lock();
        stream.selected = None;
        stream.extent.end
    }

    /// Appends a command that uses no database. Returns the offset before it.
    pub fn send(&self, argv: &[&[u8]]) -> u64 {
        let mut bytes = Vec::new();
        encode_request(argv, &mut bytes);
        self.append(None, &[&bytes])
    }

    /// Appends encoded commands, and returns the offset before them. `databases` are those of the first and
    /// the last command.
    pub(in crate::keyspace) fn append(
        &self,
        databases: Option<(Database, Database)>,
        parts: &[&[u8]],
    ) -> u64 {
        let mut stream = self.stream.lock();
        let before = stream.extent.end;
        if !self.is_active() {
            return before;
        }
        if let Some((first, last)) = databases
            && stream.selected.replace(last) != Some(first)
        {
            let mut select = Vec::new();
            encode_select(first, &mut select);
            stream.write(&select);
        }
        parts.iter().for_each(|part| stream.write(part));
        while stream.blocks.len() > self.capacity().div_ceil(BLOCK_BYTES) + 1 {
            stream.blocks.pop_front();
            stream.extent.start += BLOCK_BYTES as u64;
        }
        for replica in stream.extent.replicas.values_mut() {
            if std::mem::take(&mut replica.is_waiting) {
                replica.inbox.wake();
            }
        }
        before
    }

    /// Ends the stream after a change that it cannot express. All replicas need a new snapshot.
    pub fn invalidate(&self) {
        self.end_stream(&mut self.stream.lock());
    }

    /// Ends the stream if it has had no replica for [`UNUSED_MAX`].
    pub(in crate::keyspace) fn end_if_unused(&self) {
        let mut stream = self.stream.lock();
        if stream.extent.replicas.is_empty() && stream.detached_at.is_some_and(|at| at.elapsed() > UNUSED_MAX)
        {
            self.end_stream(&mut stream);
        }
    }

    fn end_stream(&self, stream: &mut Stream) {
        self.is_active.store(false, Ordering::Relaxed);
        let Stream { extent, blocks, .. } = std::mem::take(stream);
        (stream.extent.start, stream.extent.end) = (extent.end, extent.end);
        extent.replicas.values().for_each(|replica| replica.inbox.wake());
        drop_lazily(blocks, (extent.end - extent.start) as usize);
    }
}
