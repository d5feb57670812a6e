//! The disk thread of a store, as its shard worker sees it.

use super::super::log::{advance_lent, listen, loan_of, mailbox_of, time_until};
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::super::state_machine::IO;
use super::LogQueue;
use super::entries::LogContent;
use super::values::{DiskFailure, LogLocation, LogWriteOptions};
use crate::disk::{DiskThread, Event, Shared, Shortage};
use crate::log::Borrower;
use napi_derive::napi;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

finalize!(Disk);

/// The writer of the logs of one store. See [`crate::disk::Writer`].
#[napi(custom_finalize)]
pub struct Disk {
    pub(super) shared: Arc<Shared>,
    /// Dropping it joins the thread, which also happens when a worker is terminated.
    pub(super) thread: Option<DiskThread>,
    #[cfg(feature = "simulator")]
    pub(super) stepped: Option<super::simulator::SteppedWriter>,
}

/// `Event` in `native/src/disk/writer.rs` describes each kind.
#[napi(object, js_name = "NativeDiskEvent", object_from_js = false)]
#[derive(Default)]
pub struct DiskEvent {
    #[napi(ts_type = "'opened' | 'finished' | 'failed' | 'closed' | 'shortage' | 'crashed'")]
    pub event: String,
    pub log: Option<u32>,
    pub content: Option<LogContent>,
    pub failure: Option<DiskFailure>,
    #[napi(ts_type = "Shortage")]
    pub shortage: Option<String>,
}

impl From<Event> for DiskEvent {
    fn from(event: Event) -> DiskEvent {
        let named = |event: &str, log| DiskEvent {
            event: event.into(),
            log,
            ..DiskEvent::default()
        };
        let name_of = |shortage| match shortage {
            Shortage::Space => "space".into(),
            Shortage::Descriptors => "descriptors".into(),
            Shortage::Memory => "memory".into(),
        };
        match event {
            Event::Opened(log, content, reads) => DiskEvent {
                content: Some(LogContent::recovered(content, Some(reads))),
                ..named("opened", Some(log))
            },
            Event::Finished(log) => named("finished", Some(log)),
            Event::Failed(log, error) => DiskEvent {
                failure: Some(error.into()),
                ..named("failed", Some(log))
            },
            Event::Closed(log) => named("closed", Some(log)),
            Event::Shortage(shortage) => DiskEvent {
                shortage: shortage.map(name_of),
                ..named("shortage", None)
            },
            Event::Crashed => named("crashed", None),
        }
    }
}

/// Starts a disk thread for the store that has `machine` as its first shard. Every `tick_ms`, it syncs all logs and checks
/// their directories. Throws `IO`.
#[napi(catch_unwind)]
pub fn disk_open(machine: Option<u32>, tick_ms: f64) -> Result<Disk, Refused> {
    let loan = loan_of(machine)?;
    let shared = Arc::new(Shared::new(mailbox_of(machine)?, loan.disk_signal.clone()));
    let advance = move |has_lane_event| time_until(advance_lent(&loan, Borrower::Disk { has_lane_event }));
    let thread = DiskThread::start(shared.clone(), Duration::from_secs_f64(tick_ms / 1e3), advance)
        .map_err(|error| Refused::new(IO, format!("cannot start the disk thread: {error}")))?;
    Ok(Disk {
        shared,
        thread: Some(thread),
        #[cfg(feature = "simulator")]
        stepped: None,
    })
}

#[napi]
impl Disk {
    /// Returns a descriptor that becomes readable when there are events. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn listen(&self) -> Result<i32, Refused> {
        listen(|wake| self.shared.events.set_wake(Some(wake())))
    }

    /// Begins to lock and read a log. Its events have the number `log`.
    #[napi(catch_unwind)]
    pub fn open(
        &self,
        log: u32,
        location: LogLocation,
        options: LogWriteOptions,
        queue_bytes_max: f64,
    ) -> Result<LogQueue, Refused> {
        let queue = self
            .shared
            .open(log, location.parse()?, options.parse()?, queue_bytes_max as u64);
        Ok(LogQueue { queue })
    }

    #[napi(catch_unwind)]
    pub fn take_events(&self) -> Result<Vec<DiskEvent>, Refused> {
        let mut events = VecDeque::new();
        self.shared.events.take(&mut events);
        guarded(|| Ok(events.into_iter().map(DiskEvent::from).collect()))
    }

    /// Returns the milliseconds of each round of syncs since the last call.
    #[napi(catch_unwind)]
    pub fn take_sync_durations(&self) -> Vec<f64> {
        std::mem::take(&mut self.shared.sync_durations.lock())
    }

    /// Makes writes fail during a shortage, instead of waiting.
    #[napi(catch_unwind)]
    pub fn stop_waiting(&self) {
        self.shared.stop_waiting();
    }

    /// Closes the remaining logs without their queued requests, and blocks until the thread has exited.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        drop(self.thread.take());
        #[cfg(feature = "simulator")]
        drop(self.stepped.take());
        self.shared.events.set_wake(None);
    }
}
