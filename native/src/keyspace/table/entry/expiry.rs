//! Expiry of keys and hash fields.

use super::Entry;
use crate::value::{HashValue, Value};

impl Entry {
    /// Returns the time at which the key expires. A hash also expires with its last field if all fields have
    /// an expiry.
    #[inline]
    pub fn due_at(&self) -> Option<i64> {
        let expire_at = self.expire_at();
        match self.value() {
            Some(Value::Hash(hash)) => expire_at.into_iter().chain(hash.last_due()).min(),
            _ => expire_at,
        }
    }

    /// Returns the time at which the next field of a hash expires.
    pub fn next_due_field(&self) -> Option<i64> {
        match self.value() {
            Some(Value::Hash(hash)) => hash.next_due(),
            _ => None,
        }
    }

    /// Whether a hash has a field that expires after `time`. O(fields).
    pub fn has_field_after(&self, time: i64) -> bool {
        match self.value() {
            Some(Value::Hash(hash)) => hash.iter_timed().any(|(_, _, at)| at.is_some_and(|at| at > time)),
            _ => false,
        }
    }

    /// Whether a hash contains expired fields that are hidden, but not removed.
    pub fn has_hidden_fields(&self) -> bool {
        matches!(self.value(), Some(Value::Hash(hash)) if hash.has_hidden())
    }

    /// Returns the hash, or `None` for other types.
    pub fn hash_mut(&mut self) -> Option<&mut HashValue> {
        match self.value_mut() {
            Some(Value::Hash(hash)) => Some(hash),
            _ => None,
        }
    }
}
