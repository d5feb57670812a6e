//! The hash function for keys.

use crate::structure::index_map;
use crate::sync::Mutex;
use rapidhash::v3::{RapidSecrets, rapidhash_v3_seeded};
use std::collections::HashSet;
use std::hash::BuildHasher;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicPtr, Ordering};

/// Derive the two parts of the secrets from a shared secret.
const MIXERS: [RapidSecrets; 2] = [RapidSecrets::seed(0x7365_6564), RapidSecrets::seed(0x7365_6372)];

/// The secrets of keyspaces outside of clusters.
static OWN: LazyLock<RapidSecrets> = LazyLock::new(|| {
    if cfg!(any(test, fuzzing)) {
        // Failures must be reproducible.
        return secrets([1, 2]);
    }
    let random = std::hash::RandomState::new();
    secrets([random.hash_one(0), random.hash_one(1)])
});

/// The secrets of each cluster that this process was a peer of. They are never freed, but need only 64 bytes
/// each.
static SHARED: LazyLock<Mutex<HashSet<&'static RapidSecrets>>> = LazyLock::new(Mutex::default);

fn secrets([seed, others]: [u64; 2]) -> RapidSecrets {
    RapidSecrets {
        seed,
        ..RapidSecrets::seed(others)
    }
}

/// The hash function of a keyspace, with its secrets.
///
/// Clients often choose keys, for example URLs or user names. With a known hash function, an attacker could
/// create many keys with the same hash. Each access to one of them would compare all of them under a segment
/// lock. So the function uses secrets. A secret seed is not enough, because some keys collide for all seeds.
///
/// The peers of a cluster derive the secrets from a shared one in the bootstrap record. So the cursors of SCAN,
/// HSCAN, SSCAN and ZSCAN are valid in every process and after a restart, and peers can compare digests of segments.
/// The other keyspaces of a process share secrets that are chosen at its start.
///
/// Clients that can use SCAN can learn something about the hashes. They could do harm in simpler ways.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyHasher(&'static RapidSecrets);

impl Default for KeyHasher {
    /// Returns the hash function for keyspaces outside of clusters.
    fn default() -> Self {
        KeyHasher(&OWN)
    }
}

impl KeyHasher {
    /// Returns the hash function for a shared secret.
    pub fn shared(secret: &[u8]) -> KeyHasher {
        let made = secrets(MIXERS.map(|mixer| rapidhash_v3_seeded(secret, &mixer)));
        let mut known = SHARED.lock();
        if let Some(known) = known.get(&made) {
            return KeyHasher(known);
        }
        let kept: &'static RapidSecrets = Box::leak(Box::new(made));
        known.insert(kept);
        KeyHasher(kept)
    }

    /// Returns the hash of a key.
    #[inline]
    pub fn hash(self, key: &[u8]) -> u64 {
        rapidhash_v3_seeded(key, self.0)
    }

    /// Makes the collections that this thread builds from now on hash their elements with this function.
    #[inline]
    pub fn use_for_collections(self) {
        index_map::use_secrets(self.0);
    }
}

/// The hash function of a keyspace. A state machine changes it when it knows the bootstrap record.
#[derive(Debug)]
pub(in crate::keyspace) struct CurrentHasher(AtomicPtr<RapidSecrets>);

impl Default for CurrentHasher {
    fn default() -> Self {
        let current = CurrentHasher(AtomicPtr::default());
        current.set(KeyHasher::default());
        current
    }
}

impl CurrentHasher {
    #[inline]
    pub fn get(&self) -> KeyHasher {
        // SAFETY: only `set` writes the pointer, and always from a static reference.
        KeyHasher(unsafe { &*self.0.load(Ordering::Acquire) })
    }

    pub fn set(&self, hasher: KeyHasher) {
        self.0
            .store(std::ptr::from_ref(hasher.0).cast_mut(), Ordering::Release);
    }
}

#[cfg(test)]
#[path = "tests/hasher.rs"]
mod tests;
