//! The events of a shard between its leader and its non-hosts.

use crate::binding::calls::blocked_clients::socket_by_id;
use crate::binding::runtime::guard::{Refused, finalize};
use crate::binding::state_machine::registered;
use crate::command::blocked_read;
use crate::keyspace::Keyspace;
use crate::keyspace::changes::broker::Inbox;
use crate::keyspace::changes::partial::Outlet;
use crate::keyspace::registry::Registered;
use napi::Env;
use napi::bindgen_prelude::Buffer;
use napi_derive::napi;
use std::collections::HashMap;
use std::sync::Arc;

finalize!(Forwarding);

/// Both sides of one shard on its worker.
#[napi(custom_finalize)]
pub struct Forwarding {
    /// `None` after `close`.
    shard: Option<Arc<Registered>>,
    worker: Arc<Inbox>,
    outlets: HashMap<u32, Outlet>,
    has_more: bool,
}

impl Forwarding {
    fn keyspace(&self) -> Option<&Keyspace> {
        self.shard.as_ref().map(|shard| &shard.keyspace)
    }
}

/// A worker that is terminated does not call `close`, and the keyspace outlives it.
impl Drop for Forwarding {
    fn drop(&mut self) {
        self.close();
    }
}

#[napi]
impl Forwarding {
    /// The id that the wake-up socket reports when there are new requests, or events that no entry has caused.
    #[napi(getter, catch_unwind)]
    pub fn id(&self) -> f64 {
        self.worker.id() as f64
    }

    /// Stops the events of this process's own keyspace. Must be called between two entries.
    #[napi(catch_unwind)]
    pub fn become_non_host(&self) {
        self.keyspace().map(Keyspace::become_non_host);
    }

    /// Continues with the events of this process's own keyspace. Returns false if that needs further entries.
    #[napi(catch_unwind)]
    pub fn become_host(&self) -> bool {
        self.keyspace().is_none_or(Keyspace::become_host)
    }

    /// Lets the next requests contain everything, for a new outlet. If it `has_proxies`, that includes the blocked
    /// readers (rule Q6). See [`Keyspace::connect_outlet`].
    #[napi(catch_unwind)]
    pub fn connect(&self, has_proxies: bool) {
        if let Some(keyspace) = self.keyspace() {
            keyspace.connect_outlet(has_proxies);
        }
    }

    /// The outlet sends no more events. Empties the client-side caches that may miss one.
    #[napi(catch_unwind)]
    pub fn disconnect(&self) {
        self.keyspace().map(Keyspace::disconnect_outlet);
    }

    /// Returns the next changes of the subscriptions and awaited keys, or `null` if there are none.
    #[napi(catch_unwind)]
    pub fn take_request(&self) -> Option<Buffer> {
        self.keyspace()?.take_non_host_request().map(Buffer::from)
    }

    /// Delivers the result of `take_events`. Returns false if it is malformed.
    #[napi(catch_unwind)]
    pub fn receive(&self, events: &[u8]) -> bool {
        self.keyspace()
            .is_none_or(|keyspace| keyspace.receive_events(events).is_ok())
    }

    /// The leader has applied the entry at `index`, so later subscriptions and feeds begin after it.
    #[napi(catch_unwind)]
    pub fn note_applied(&self, index: f64) {
        if let Some(keyspace) = self.keyspace() {
            keyspace.note_applied_by_leader(index as u64);
        }
    }

    /// Passes the result of `take_request` to an outlet, which the first call creates. Returns false if it is malformed.
    #[napi(catch_unwind)]
    pub fn request(&mut self, outlet: u32, request: &[u8]) -> bool {
        let Some(shard) = &self.shard else { return true };
        let outlet = self.outlets.entry(outlet).or_default();
        outlet.request(&shard.keyspace, request).is_ok()
    }

    /// Returns the next events of an outlet. With `reports_progress`, a higher log index alone counts as one.
    #[napi(catch_unwind)]
    pub fn take_events(&mut self, outlet: u32, reports_progress: bool) -> Option<Buffer> {
        let keyspace = &self.shard.as_ref()?.keyspace;
        let (events, has_more) = self.outlets.get_mut(&outlet)?.take(keyspace, reports_progress);
        self.has_more |= has_more;
        events.map(Buffer::from)
    }

    /// Returns whether `take_events` has had more events than it returned since the last call.
    #[napi(catch_unwind)]
    pub fn take_has_more(&mut self) -> bool {
        std::mem::take(&mut self.has_more)
    }

    /// Removes an outlet if it exists.
    #[napi(catch_unwind)]
    pub fn remove_outlet(&mut self, outlet: u32) {
        if let Some((outlet, shard)) = self.outlets.remove(&outlet).zip(self.shard.as_ref()) {
            outlet.close(&shard.keyspace);
        }
    }

    /// Frees the old records of the journal that all outlets have read. Must be called regularly.
    #[napi(catch_unwind)]
    pub fn trim(&self) {
        let offset = self.outlets.values().filter_map(Outlet::offset).min();
        if let Some(keyspace) = self.keyspace() {
            keyspace.listeners().journal().trim(offset);
        }
    }

    /// Releases the keyspace.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        if let Some(shard) = self.shard.take() {
            for outlet in std::mem::take(&mut self.outlets).into_values() {
                outlet.close(&shard.keyspace);
            }
        }
    }
}

/// Starts to record the events of the state machine `id`, with this process as a non-host. Throws `CLOSED` or `IO`.
#[napi(catch_unwind)]
pub fn forwarding_open(
    env: Env,
    id: u32,
    shard: u32,
    shards: u32,
    socket: i64,
) -> Result<Forwarding, Refused> {
    let closed = |_| Refused::new("IO", "the wake-up socket of this thread is closed".to_string());
    let worker = Inbox::new(socket_by_id(env.raw(), socket).map_err(closed)?);
    let registered = registered(id)?;
    registered
        .keyspace
        .partial(shard as usize, shards as usize, &worker, blocked_read);
    Ok(Forwarding {
        shard: Some(registered),
        worker,
        outlets: HashMap::new(),
        has_more: false,
    })
}
