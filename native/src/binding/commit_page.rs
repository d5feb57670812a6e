//! Opens, offers and attaches commit pages (rule F9). `id` is that of a state machine. All functions also work while it
//! executes an entry on another thread.

use super::log::{LaneSocket, lane_socket_of};
use super::runtime::guard::{Refused, finalize};
use super::state_machine::{IO, NS_PER_MS, registered};
use crate::clock::boottime_ns;
use crate::keyspace::{PageMemory, PageView};
use crate::platform::{MemoryReceiver, SharedMemory, boottime_offset_ns, send_memories};
use napi_derive::napi;
use std::io;
use std::sync::Arc;

fn refused(error: io::Error) -> Refused {
    Refused::new(IO, error.to_string())
}

/// The lease clock that all time namespaces of the machine agree on.
fn machine_ns() -> io::Result<u64> {
    Ok(boottime_ns().saturating_add_signed(-boottime_offset_ns()?))
}

/// Opens a commit page in which all keys are dirty up to `commit`. Throws `IO`. See [`PageView::open`].
#[napi(catch_unwind)]
pub fn machine_open_page(id: u32, name: String, commit: f64) -> Result<(), Refused> {
    let memory = SharedMemory::create(PageMemory::BYTES).map_err(refused)?;
    open_page(id, PageMemory::shared(memory), &name, commit)
}

pub(super) fn open_page(id: u32, memory: PageMemory, name: &str, commit: f64) -> Result<(), Refused> {
    let view = PageView::open(memory, name, commit as u64).map_err(refused)?;
    registered(id)?.machine.set_page(Some(view));
    Ok(())
}

/// On the voter, sets until when the page serves reads, in milliseconds of the lease clock. 0 stops them.
#[napi(catch_unwind)]
pub fn machine_renew_page(id: u32, until_ms: f64) -> Result<(), Refused> {
    if let Some(page) = registered(id)?.machine.page() {
        page.renew((until_ms * NS_PER_MS) as u64);
    }
    Ok(())
}

/// Closes the page on the voter, and detaches from it on a standby.
#[napi(catch_unwind)]
pub fn machine_drop_page(id: u32) -> Result<(), Refused> {
    registered(id)?.machine.set_page(None);
    Ok(())
}

/// Whether the state machine has a page that its voter has not closed. See [`PageView::is_open`].
#[napi(catch_unwind)]
pub fn machine_has_open_page(id: u32) -> Result<bool, Refused> {
    Ok(registered(id)?.machine.page().is_some_and(|page| page.is_open()))
}

/// Returns the newest index that the voter has marked in the page, or null without an open page.
#[napi(catch_unwind)]
pub fn machine_newest_in_page(id: u32) -> Result<Option<f64>, Refused> {
    let newest = registered(id)?.machine.page().and_then(|page| page.newest());
    Ok(newest.map(|index| index as f64))
}

finalize!(CommitPages, PageRequest);

/// The commit pages that a voter offers, at most one for each shard.
#[napi(custom_finalize)]
pub struct CommitPages(Vec<Arc<PageMemory>>);

/// Returns the pages that these state machines have opened.
#[napi(catch_unwind)]
pub fn commit_pages_of(ids: Vec<u32>) -> Result<CommitPages, Refused> {
    let mut pages = Vec::new();
    for id in ids {
        let page = registered(id)?.machine.page();
        pages.extend(page.and_then(|page| page.offered().cloned()));
    }
    Ok(CommitPages(pages))
}

#[napi]
impl CommitPages {
    /// Sends the pages over a connected socket, after the time on the first line and `refusal` on the second. Does not
    /// block. A `refusal` becomes the receiver's error. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn send(&self, socket: i32, refusal: String) -> Result<(), Refused> {
        let memories = Vec::from_iter(self.0.iter().filter_map(|page| page.as_shared()));
        // Without the clock, no page could be opened, and `refusal` says why.
        let text = format!("{}\n{refusal}", machine_ns().unwrap_or(0));
        send_memories(socket, &text, &memories).map_err(refused)
    }

    /// Attaches the state machine `id` to the open page with `name`. Returns false if there is none.
    #[napi(catch_unwind)]
    pub fn attach(&self, id: u32, name: String) -> Result<bool, Refused> {
        for memory in &self.0 {
            if let Some(view) = PageView::attach(memory.clone(), &name).map_err(refused)? {
                registered(id)?.machine.set_page(Some(view));
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Releases the pages that no state machine uses, without waiting for the garbage collector.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.0.clear();
    }
}

/// A standby's connection to the socket on which its voter offers pages.
#[napi(custom_finalize)]
pub struct PageRequest {
    receiver: Option<MemoryReceiver>,
    sent_ns: u64,
}

/// Connects to the socket at `path`, without blocking. Throws `IO`.
#[napi(catch_unwind)]
pub fn commit_pages_request(path: String) -> Result<PageRequest, Refused> {
    let explained = |error: io::Error| match error.kind() {
        // A killed process leaves its socket behind, and an earlier release does not remove it.
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            io::Error::other("the active process does not offer it, and may run another release")
        }
        _ => error,
    };
    Ok(PageRequest {
        sent_ns: machine_ns().map_err(refused)?,
        receiver: Some(
            MemoryReceiver::connect(&path)
                .map_err(explained)
                .map_err(refused)?,
        ),
    })
}

impl PageRequest {
    fn try_receive(&self) -> io::Result<Option<CommitPages>> {
        let receiver = self.receiver.as_ref().ok_or(io::ErrorKind::NotConnected)?;
        let Some((text, memories)) = receiver.receive(PageMemory::BYTES)? else {
            return Ok(None);
        };
        let (time, refusal) = text.split_once('\n').unwrap_or_default();
        if !refusal.is_empty() {
            return Err(io::Error::other(refusal));
        }
        // A standby whose clock is behind would read from the page of a dead voter for too long. Time namespaces are
        // accounted for, but a library such as libfaketime can shift the clock of a single process.
        let round_trip = self.sent_ns..=machine_ns()?;
        if !time.parse().is_ok_and(|voter_ns| round_trip.contains(&voter_ns)) {
            return Err(io::Error::other("the two processes have different clocks"));
        }
        let pages = memories.into_iter().map(PageMemory::shared).map(Arc::new);
        Ok(Some(CommitPages(pages.collect())))
    }
}

#[napi]
impl PageRequest {
    /// Returns the pages, or null if the voter has not replied yet. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn receive(&self) -> Result<Option<CommitPages>, Refused> {
        self.try_receive().map_err(refused)
    }

    /// Returns the connection for a lane, once the pages have arrived. It outlives `close`. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn lane_socket(&self) -> Result<LaneSocket, Refused> {
        lane_socket_of(self.receiver.as_ref().map_or(-1, MemoryReceiver::descriptor))
    }

    /// Closes the connection, unless it has become a lane.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        self.receiver = None;
    }
}
