//! The driver's requests for one log on the disk thread.

use super::super::log::entry_id;
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::values::{LogEntryId, NewRecord, parse_records};
use crate::log::{DiskQueue, DiskRequest};
use napi_derive::napi;
use std::sync::Arc;

finalize!(LogQueue);

/// The requests for one log on the disk thread. [`DiskRequest`] describes them. No method blocks.
#[napi(custom_finalize)]
pub struct LogQueue {
    pub(in crate::binding) queue: Arc<DiskQueue>,
}

impl LogQueue {
    fn request(&self, request: DiskRequest) {
        self.queue.add(request, 0);
        self.queue.wake();
    }
}

#[napi]
impl LogQueue {
    #[napi(catch_unwind)]
    pub fn start(&self, has_snapshot: bool) {
        self.request(DiskRequest::Start { has_snapshot });
    }

    #[napi(catch_unwind)]
    pub fn append(&self, records: Vec<NewRecord>) -> Result<(), Refused> {
        for record in guarded(|| parse_records(records))? {
            self.queue.add_record(record);
        }
        self.queue.wake();
        Ok(())
    }

    #[napi(catch_unwind)]
    pub fn set_base(&self, at: LogEntryId) {
        self.request(DiskRequest::SetBase(entry_id(at.index, at.term)));
    }

    /// The conversion turns Infinity into `Index::MAX`.
    #[napi(catch_unwind)]
    pub fn compact(&self, index: f64) {
        self.request(DiskRequest::Compact(index as u64));
    }

    /// Requests the event `finished`.
    #[napi(catch_unwind)]
    pub fn report(&self) {
        self.request(DiskRequest::Report);
    }

    #[napi(catch_unwind)]
    pub fn close(&self) {
        self.request(DiskRequest::Close);
    }

    /// Returns the number of the newest request. Each record counts as one.
    #[napi(catch_unwind)]
    pub fn added(&self) -> f64 {
        self.queue.added() as f64
    }

    /// Returns the number of the newest finished request.
    #[napi(catch_unwind)]
    pub fn finished(&self) -> f64 {
        self.queue.finished() as f64
    }

    /// Returns the size of the records that are not finished.
    #[napi(catch_unwind)]
    pub fn queued_bytes(&self) -> f64 {
        self.queue.queued_bytes() as f64
    }

    #[napi(catch_unwind)]
    pub fn is_full(&self) -> bool {
        self.queue.is_full()
    }
}
