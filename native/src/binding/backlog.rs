//! The stream for Redis replicas. Offsets count its bytes. `id` is the keyspace of the first shard. All functions throw
//! `CLOSED`.

use super::calls::blocked_clients::socket_by_id;
use super::files::rdb::{closed, keyspace_of};
use super::files::snapshot::{RdbSnapshot, take};
use super::runtime::guard::{Refused, finalize, guarded, panicked};
use crate::keyspace::Keyspace;
use crate::keyspace::changes::backlog::Backlog;
use crate::keyspace::changes::broker::Inbox;
use crate::rdb::write::DEFAULT_VERSION;
use crate::rdb::{Snapshot, WriteOptions};
use napi::Env;
use napi::bindgen_prelude::Buffer;
use napi_derive::napi;
use std::sync::{Arc, Weak};

finalize!(BacklogReader);

fn backlog_of(id: u32) -> Result<Arc<Backlog>, Refused> {
    Ok(keyspace_of(id)?.keyspace.listeners().backlog.clone())
}

/// An attached replica. It detaches with `close`, or with the thread.
#[napi(custom_finalize)]
pub struct BacklogReader {
    backlog: Weak<Backlog>,
    inbox: Arc<Inbox>,
    replication_id: String,
}

impl Drop for BacklogReader {
    fn drop(&mut self) {
        self.close();
    }
}

#[napi]
impl BacklogReader {
    /// The id that the wake-up socket reports.
    #[napi(getter, catch_unwind)]
    pub fn id(&self) -> f64 {
        self.inbox.id() as f64
    }

    /// The id of the stream.
    #[napi(getter, catch_unwind)]
    pub fn replication_id(&self) -> String {
        self.replication_id.clone()
    }

    /// Returns up to 64 KiB from `offset` on. After an empty result, the next write wakes the thread. Returns `null` if
    /// the replica cannot continue at this offset. See [`Backlog::read`].
    #[napi(catch_unwind)]
    pub fn read(&self, offset: i64) -> Option<Buffer> {
        let bytes = self.backlog.upgrade()?.read(&self.inbox, offset.try_into().ok()?);
        bytes.map(Buffer::from)
    }

    /// See [`Backlog::acknowledge`].
    #[napi(catch_unwind)]
    pub fn acknowledge(&self, offset: f64) {
        if let Some(backlog) = self.backlog.upgrade() {
            backlog.acknowledge(&self.inbox, offset as u64);
        }
    }

    /// See [`Backlog::detach`].
    #[napi(catch_unwind)]
    pub fn close(&self) {
        if let Some(backlog) = self.backlog.upgrade() {
            backlog.detach(&self.inbox);
        }
    }
}

/// Adds a replica. A new stream gets `new_id`. `field_expiries`: whether the replica supports expiring hash fields.
#[napi(catch_unwind)]
pub fn backlog_attach(
    env: Env,
    id: u32,
    socket: i64,
    address: String,
    new_id: String,
    field_expiries: bool,
) -> Result<BacklogReader, Refused> {
    let backlog = backlog_of(id)?;
    let inbox = Inbox::new(socket_by_id(env.raw(), socket).map_err(|_| closed("the store is closed"))?);
    Ok(BacklogReader {
        replication_id: backlog.attach(&inbox, address, new_id, field_expiries),
        backlog: Arc::downgrade(&backlog),
        inbox,
    })
}

/// Takes a snapshot for one attached replica. It has the expiries of hash fields only if the stream keeps them current.
/// Returns null while another snapshot exists.
#[napi(catch_unwind)]
pub fn backlog_snapshot(
    ids: Vec<u32>,
    field_expiry_version: Option<u32>,
) -> Result<Option<RdbSnapshot>, Refused> {
    let has_field_expiries = backlog_of(ids[0])?.has_field_expiries();
    let options = WriteOptions {
        version: field_expiry_version
            .filter(|_| has_field_expiries)
            .unwrap_or(DEFAULT_VERSION),
        may_drop_field_expiries: true,
        ..WriteOptions::default()
    };
    take(ids, options)
}

/// Returns an offset at which a replica can begin without a snapshot. See [`Backlog::mark`].
#[napi(catch_unwind)]
pub fn backlog_mark(id: u32) -> Result<f64, Refused> {
    Ok(backlog_of(id)?.mark() as f64)
}

/// Appends a command without keys, and returns the offset before it. See [`Backlog::send`].
#[napi(catch_unwind)]
pub fn backlog_send(id: u32, argv: Vec<String>) -> Result<f64, Refused> {
    let argv: Vec<_> = argv.iter().map(String::as_bytes).collect();
    Ok(backlog_of(id)?.send(&argv) as f64)
}

/// See [`Backlog::set_capacity`].
#[napi(catch_unwind)]
pub fn backlog_resize(id: u32, bytes: f64) -> Result<(), Refused> {
    backlog_of(id).map(|backlog| backlog.set_capacity(bytes as usize))
}

/// A replica in [`BacklogState`].
#[napi(object)]
pub struct BacklogReplica {
    /// The announced address.
    pub address: String,
    /// The acknowledged offset.
    pub offset: Option<f64>,
    /// The age of the acknowledgement.
    pub lag_seconds: Option<f64>,
}

/// The state of a backlog.
#[napi(object)]
pub struct BacklogState {
    /// The replication id. Empty while writes are not recorded.
    pub id: String,
    /// The offset of the oldest byte.
    pub start: f64,
    /// The offset after the newest byte.
    pub end: f64,
    /// See [`Backlog::capacity`].
    pub capacity: f64,
    /// The attached replicas.
    pub replicas: Vec<BacklogReplica>,
}

/// See [`Backlog::extent`].
#[napi(catch_unwind)]
pub fn backlog_state(id: u32) -> Result<BacklogState, Refused> {
    let backlog = backlog_of(id)?;
    let extent = backlog.extent();
    let replicas = extent.replicas.into_values().map(|replica| BacklogReplica {
        address: replica.address,
        offset: replica.acknowledged.map(|(offset, _)| offset as f64),
        lag_seconds: replica.acknowledged.map(|(_, at)| at.elapsed().as_secs() as f64),
    });
    Ok(BacklogState {
        id: extent.id,
        start: extent.start as f64,
        end: extent.end as f64,
        capacity: backlog.capacity() as f64,
        replicas: replicas.collect(),
    })
}

/// Returns a hash of this shard with field expiries that the replicas lack.
#[napi(catch_unwind)]
pub fn backlog_incomplete_hash(id: u32) -> Result<Option<Buffer>, Refused> {
    if backlog_of(id)?.has_field_expiries() {
        return Ok(None);
    }
    guarded(|| {
        Ok(keyspace_of(id)?
            .keyspace
            .key_with_expiring_field()
            .map(Buffer::from))
    })
}

/// Returns an RDB file that is empty, or has only the function libraries.
#[napi(catch_unwind)]
pub fn rdb_without_keys(id: u32, with_functions: bool) -> Result<Buffer, Refused> {
    let empty = Keyspace::new();
    if with_functions {
        let libraries = keyspace_of(id)?.keyspace.scripts().catalog().libraries.clone();
        empty.scripts().edit(|catalog| catalog.libraries = libraries);
    }
    let file = Snapshot::whole(&empty, WriteOptions::default());
    file.map(Buffer::from).map_err(|_| panicked())
}
