//! The keys that `store.local` may read in a cluster with spread data: those in the slots of the option `hold`.
//!
//! Other keys are refused even if their shard is in this process. Otherwise a program would work until a member is
//! added and the shard moves away.

use crate::command::route::slot_keys;
use crate::command::{Args, Spec};
use crate::keyspace::slot::slot_of;
use crate::status::Status;

/// The number of bytes of a key that an error quotes.
const QUOTED_BYTES_MAX: usize = 100;

const ANY_KEY: Status = Status::Text(
    "NOT_HELD this request can read any key, but with `copies`, store.local only reads the keys with a hash tag of \
     the option `hold`; call the method of the store, which returns a promise",
);

/// The slots of the hash tags in `hold`, in ascending order.
#[derive(Debug)]
pub struct HeldSlots(Box<[u16]>);

impl HeldSlots {
    /// The slots can have any order.
    pub fn new(mut slots: Vec<u16>) -> HeldSlots {
        slots.sort_unstable();
        HeldSlots(slots.into())
    }

    /// # Errors
    /// `NOT_HELD` if the key is in another slot.
    pub fn check_key(&self, key: &[u8]) -> Result<(), Status> {
        if self.0.binary_search(&slot_of(key)).is_ok() {
            return Ok(());
        }
        let quoted = String::from_utf8_lossy(&key[..key.len().min(QUOTED_BYTES_MAX)]);
        Err(Status::Owned(format!(
            "NOT_HELD the key '{quoted}' has no hash tag of the option `hold`, and with `copies`, store.local only reads \
             such keys; add its tag to `hold`, or call the method of the store, which returns a promise"
        )))
    }

    /// A script with declared keys passes, because it runs on their shard, which this process always holds.
    ///
    /// # Errors
    /// `NOT_HELD` if a key of the request is in another slot, or if the request names none of the keys that it reads.
    pub fn check_request(&self, spec: &Spec, argv: Args<'_>) -> Result<(), Status> {
        let keys = slot_keys(spec, argv).ok_or(ANY_KEY)?;
        if keys.is_empty() && spec.all_keys(argv).is_none() {
            return Err(ANY_KEY);
        }
        keys.iter().try_for_each(|key| self.check_key(key))
    }
}
