//! Limits for the encodings of collections, and for scripts.
//!
//! They influence the order of set members and the nodes of lists, which are replicated. Therefore all peers
//! of a cluster must have the same limits. Each collection refers to limits by a number of two bytes.
//!
//! Limits can change. A collection receives those of its keyspace before each write, and keeps its encoding
//! until then. So its earlier limits have no effect, and snapshots do not need them.

use crate::sync::Mutex;
use std::ops::Deref;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU16, Ordering};

/// The limits of a keyspace. The defaults are those of Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum fields of a packed hash (`hash-max-listpack-entries`).
    pub hash_entries: usize,
    /// Maximum length of a field or value in a packed hash (`hash-max-listpack-value`).
    pub hash_bytes: usize,
    /// Maximum members of a packed set (`set-max-listpack-entries`).
    pub set_entries: usize,
    /// Maximum length of a member in a packed set (`set-max-listpack-value`). Does not apply to integers.
    pub set_bytes: usize,
    /// Maximum members of an intset (`set-max-intset-entries`).
    pub intset_entries: usize,
    /// Maximum members of a packed sorted set (`zset-max-listpack-entries`).
    pub zset_entries: usize,
    /// Maximum length of a member in a packed sorted set (`zset-max-listpack-value`).
    pub zset_bytes: usize,
    /// Maximum size of a list node. Negative numbers select one of five sizes in bytes, positive ones are
    /// numbers of elements (`list-max-listpack-size`).
    pub list_size: i32,
    /// Maximum size of a sparse HyperLogLog (`hll-sparse-max-bytes`).
    pub hll_sparse_bytes: usize,
    /// Maximum size of a stream node; 0 means [`STREAM_NODE_BYTES_MAX`] (`stream-node-max-bytes`).
    pub stream_node_bytes: usize,
    /// Maximum entries of a stream node; 0 means no limit (`stream-node-max-entries`).
    pub stream_node_entries: usize,
    /// The work after which a script is stopped, in nominal milliseconds (`lua-time-limit`).
    pub script_ms: usize,
    /// The memory at which a script is stopped (`lua-memory-limit`).
    pub script_bytes: usize,
}

impl Limits {
    /// The defaults of Redis.
    pub const DEFAULT: Limits = Limits {
        hash_entries: 512,
        hash_bytes: 64,
        set_entries: 128,
        set_bytes: 64,
        intset_entries: 512,
        zset_entries: 128,
        zset_bytes: 64,
        list_size: -2,
        hll_sparse_bytes: 3000,
        stream_node_bytes: 4096,
        stream_node_entries: 100,
        script_ms: 5000,
        script_bytes: 512 << 20,
    };

    /// The greatest values.
    pub const MAX: Limits = Limits {
        hash_entries: 32_767,
        hash_bytes: 16_384,
        set_entries: 32_767,
        set_bytes: 16_384,
        intset_entries: (1 << 30) - 1,
        zset_entries: 32_767,
        zset_bytes: 16_384,
        list_size: 32_767,
        hll_sparse_bytes: 16_000,
        stream_node_bytes: STREAM_NODE_BYTES_MAX,
        stream_node_entries: 32_767,
        script_ms: i32::MAX as usize,
        script_bytes: 1 << 40,
    };

    /// Whether a stream node can take another entry. `bytes` is the size with the new entry, `entries` the
    /// current number.
    #[inline]
    pub fn stream_node_has_space(&self, bytes: usize, entries: usize) -> bool {
        let bytes_max = match self.stream_node_bytes {
            0 => STREAM_NODE_BYTES_MAX,
            bytes => bytes,
        };
        bytes < bytes_max && (self.stream_node_entries == 0 || entries < self.stream_node_entries)
    }

    /// Maximum size of a list node, which also applies if elements are counted.
    #[inline]
    pub fn list_node_bytes(&self) -> usize {
        match self.list_size {
            ..0 => 2048 << self.list_size.unsigned_abs().min(5),
            0.. => 8192,
        }
    }

    /// Maximum number of elements in a list node.
    #[inline]
    pub fn list_node_entries(&self) -> usize {
        match self.list_size {
            ..0 => usize::MAX,
            entries => entries.unsigned_abs().max(1) as usize,
        }
    }
}

/// Maximum size of a stream node, unless it has a single entry.
const STREAM_NODE_BYTES_MAX: usize = 1 << 20;

/// Limits by their number. They are never removed, because a collection could refer to them.
type Block = [OnceLock<Limits>; 256];
static KNOWN: [OnceLock<Box<Block>>; 256] = [const { OnceLock::new() }; 256];
static ADDING: Mutex<()> = Mutex::new(());

/// Returns the cell for the limits with this number.
#[inline]
fn known(number: u16) -> &'static OnceLock<Limits> {
    let [block, index] = number.to_be_bytes().map(usize::from);
    &KNOWN[block].get_or_init(|| Box::new([const { OnceLock::new() }; 256]))[index]
}

/// Refers to limits by a number, which is valid only in this process. 0 means [`Limits::DEFAULT`].
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct LimitsRef(u16);

/// Limits that change only while all segments of their keyspace are locked.
#[derive(Debug, Default)]
pub struct CurrentLimits(AtomicU16);

impl CurrentLimits {
    /// Returns the limits.
    #[inline]
    pub fn get(&self) -> LimitsRef {
        LimitsRef(self.0.load(Ordering::Acquire))
    }

    /// Replaces the limits.
    pub fn set(&self, limits: LimitsRef) {
        self.0.store(limits.0, Ordering::Release);
    }
}

impl LimitsRef {
    /// With these limits, a copy of a hash, set or sorted set keeps the encoding of the original.
    pub const MAX: LimitsRef = LimitsRef(u16::MAX);

    /// Returns the number of these limits. Returns `None` if the process already uses 65,534 others.
    pub fn of(limits: Limits) -> Option<LimitsRef> {
        if limits == Limits::DEFAULT {
            return Some(LimitsRef::default());
        }
        let _adding = ADDING.lock();
        let number = (1..u16::MAX).find(|&number| *known(number).get_or_init(|| limits) == limits);
        number.map(LimitsRef)
    }
}

impl Deref for LimitsRef {
    type Target = Limits;

    #[inline]
    fn deref(&self) -> &Limits {
        match self.0 {
            0 => &Limits::DEFAULT,
            u16::MAX => &Limits::MAX,
            number => known(number).get().unwrap_or(&Limits::DEFAULT),
        }
    }
}

impl std::fmt::Debug for LimitsRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (**self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_limits_have_one_number() {
        let other = Limits {
            hash_entries: 7,
            ..Limits::DEFAULT
        };
        let (first, second) = (LimitsRef::of(other), LimitsRef::of(other));
        assert!(first.is_some() && first == second);
        assert_eq!(*first.unwrap(), other);
        assert_ne!(first, LimitsRef::of(Limits::DEFAULT));
        assert_eq!(*LimitsRef::default(), Limits::DEFAULT);
    }

    #[test]
    fn a_process_may_have_many() {
        for hash_entries in 1000..2000 {
            let limits = Limits {
                hash_entries,
                ..Limits::DEFAULT
            };
            assert_eq!(LimitsRef::of(limits).as_deref(), Some(&limits));
        }
    }

    #[test]
    fn sizes_of_nodes() {
        let of = |list_size| Limits {
            list_size,
            ..Limits::DEFAULT
        };
        let bytes = [-1, -2, -3, -4, -5].map(|size| of(size).list_node_bytes());
        assert_eq!(bytes, [4096, 8192, 16_384, 32_768, 65_536]);
        assert_eq!(of(-1).list_node_entries(), usize::MAX);
        assert_eq!((of(3).list_node_bytes(), of(3).list_node_entries()), (8192, 3));
    }
}
