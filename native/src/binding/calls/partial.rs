//! Reads from the memory of this process in a cluster with partial replication, where a shard can move away.
//!
//! `store.local` may only read the keys in the slots of the option `localKeys`. Other keys are refused even if their shard is
//! in this process. Otherwise a program would work until a member is added and the shard moves away.

use crate::binding::runtime::argument::{self, each_element};
use crate::binding::runtime::env::check;
use crate::binding::runtime::failure::Failure;
use crate::command::route::slot_keys;
use crate::command::{Args, Spec};
use crate::keyspace::registry::Registered;
use crate::keyspace::slot::slot_of;
use crate::reply::Reply;
use crate::status::Status;
use napi_sys::{napi_env, napi_is_array, napi_value};
use std::sync::Arc;

/// The number of bytes of a key that an error quotes.
const QUOTED_BYTES_MAX: usize = 100;

const ANY_KEY: Status = Status::Text(
    "NOT_LOCAL this request can read any key, but with `copies`, store.local only reads keys whose hash tag is in \
     `localKeys`; use the store's async method instead",
);

/// The keys that a handle may read. Only the handle of `store.local` with the option `copies` refuses any.
#[derive(Debug, Default)]
pub struct KeyFilter(Option<HeldSlots>);

impl KeyFilter {
    /// Reads the optional last argument of `attach`: the held slots in any order.
    pub fn read(env: napi_env, value: napi_value) -> Result<KeyFilter, Failure> {
        let mut is_array = false;
        // SAFETY: an argument of the running call.
        check(unsafe { napi_is_array(env, value, &mut is_array) })?;
        if !is_array {
            return Ok(KeyFilter(None));
        }
        let mut slots = Vec::new();
        each_element(env, value, "slots", |slot| {
            slots.push(argument::integer(env, slot, "slot")? as u16);
            Ok(())
        })?;
        slots.sort_unstable();
        Ok(KeyFilter(Some(HeldSlots(slots.into()))))
    }

    /// See [`HeldSlots::check_key`].
    #[inline]
    pub fn check_key(&self, key: &[u8]) -> Result<(), Status> {
        self.0.as_ref().map_or(Ok(()), |held| held.check_key(key))
    }

    /// See [`HeldSlots::check_request`].
    #[inline]
    pub fn check_request(&self, spec: &Spec, argv: Args<'_>) -> Result<(), Status> {
        self.0
            .as_ref()
            .map_or(Ok(()), |held| held.check_request(spec, argv))
    }
}

/// The slots of the hash tags in `localKeys`, in ascending order.
#[derive(Debug)]
struct HeldSlots(Box<[u16]>);

impl HeldSlots {
    /// # Errors
    /// `NOT_LOCAL` if the key is in another slot.
    fn check_key(&self, key: &[u8]) -> Result<(), Status> {
        if self.0.binary_search(&slot_of(key)).is_ok() {
            return Ok(());
        }
        let quoted = String::from_utf8_lossy(&key[..key.len().min(QUOTED_BYTES_MAX)]);
        Err(Status::Owned(format!(
            "NOT_LOCAL the key '{quoted}' has no hash tag listed in `localKeys`, which store.local requires with \
             `copies`; add its tag to `localKeys`, or use the store's async method instead"
        )))
    }

    /// A script with declared keys passes, because it runs on their shard, which this process always holds.
    ///
    /// # Errors
    /// `NOT_LOCAL` if a key of the request is in another slot, or if the request names none of the keys that it reads.
    fn check_request(&self, spec: &Spec, argv: Args<'_>) -> Result<(), Status> {
        let keys = slot_keys(spec, argv).ok_or(ANY_KEY)?;
        if keys.is_empty() && spec.all_keys(argv).is_none() {
            return Err(ANY_KEY);
        }
        keys.iter().try_for_each(|key| self.check_key(key))
    }
}

/// Runs `read`, which checks `shards` and reads them. Returns `None` if one of them was dropped meanwhile (rule H7).
#[inline]
pub fn confirmed_read(
    shards: &[Arc<Registered>],
    read: impl FnOnce() -> Result<Option<Reply>, Failure>,
) -> Result<Option<Reply>, Failure> {
    let drops = || {
        shards
            .iter()
            .map(|shard| shard.machine.partial.drops())
            .sum::<u64>()
    };
    let before = drops();
    let reply = read();
    if drops() == before { reply } else { Ok(None) }
}
