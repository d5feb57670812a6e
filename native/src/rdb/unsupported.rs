//! The content of a valid file that a keyspace cannot store.
//!
//! The reader parses such values completely, so a sink can leave them out and continue. A sink that must not lose
//! them refuses the file, but only after its checksum was verified. Otherwise a changed byte could make a damaged
//! file look like one with an unsupported value.

use super::reader::quoted;

/// The error code for such content.
pub const NOT_SUPPORTED: &str = "NOT_SUPPORTED";

/// Number of keys that [`UnsupportedKeys`] lists. The others are only counted.
const LISTED_KEYS_MAX: usize = 100;
/// Maximum length of a listed key.
const LISTED_BYTES_MAX: usize = 256;

/// The reason why a value cannot be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// A value of a module, such as a vector set.
    Module,
    /// An array of Redis 8.8.
    Array,
    /// A stream that remembers the requests of idempotent producers (Redis 8.6).
    Producers,
    /// A stream with pending entries that belong to no consumer (Redis 8.8).
    Released,
    /// Metadata that a module has attached to a key (Redis 8.6). Only a conversion refuses it. A load keeps the
    /// value, and counts the metadata as skipped.
    Metadata,
}

impl Feature {
    /// Describes a value with this feature, for messages and lists.
    pub fn description(self) -> &'static str {
        match self {
            Feature::Module => "a value of a module",
            Feature::Array => "an array",
            Feature::Producers => "a stream with idempotent producers (XADD with IDMP)",
            Feature::Released => "a stream with entries that XNACK has released",
            Feature::Metadata => "a value with metadata of a module",
        }
    }

    /// Returns the reason for refusing a single value with this feature.
    pub fn refusal(self) -> String {
        format!("holdfast cannot store {}", self.description())
    }
}

/// A key with a value that cannot be stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsupportedKey {
    /// Database number in the file.
    pub db: u64,
    /// The first 256 bytes of the key.
    pub key: Vec<u8>,
    /// Why the value cannot be stored.
    pub feature: Feature,
}

/// The keys that a sink has left out because they are not supported. Its memory does not depend on the file.
#[derive(Clone, Debug, Default)]
pub struct UnsupportedKeys {
    /// Whether the caller accepts the loss of these keys.
    is_skipping: bool,
    count: u64,
    listed: Vec<UnsupportedKey>,
    /// The first reason to refuse the file that skipping keys does not remove.
    file_refusal: Option<String>,
}

impl UnsupportedKeys {
    /// Creates an empty list. Without `is_skipping`, any key in the list refuses the file.
    pub fn new(is_skipping: bool) -> Self {
        UnsupportedKeys {
            is_skipping,
            ..UnsupportedKeys::default()
        }
    }

    /// Whether the caller accepts the loss of the keys.
    pub fn is_skipping(&self) -> bool {
        self.is_skipping
    }

    /// Number of all keys, including those that are not listed.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The first 100 keys, in the order of the file.
    pub fn listed(&self) -> &[UnsupportedKey] {
        &self.listed
    }

    /// Records a key that was left out.
    pub fn add(&mut self, db: u64, key: &[u8], feature: Feature) {
        self.count += 1;
        if self.listed.len() < LISTED_KEYS_MAX {
            let key = key[..key.len().min(LISTED_BYTES_MAX)].to_vec();
            self.listed.push(UnsupportedKey { db, key, feature });
        }
    }

    /// Refuses the file even if keys may be skipped, for example because of its function library.
    pub fn refuse_file(&mut self, reason: String) {
        self.file_refusal.get_or_insert(reason);
    }

    /// Whether [`UnsupportedKeys::refuse_file`] was called.
    pub fn is_file_refused(&self) -> bool {
        self.file_refusal.is_some()
    }

    /// Returns why the file must be refused, and what the user can do. See [`super::event::Sink::refusal`].
    pub fn refusal(&self) -> Option<String> {
        if self.file_refusal.is_some() || self.is_skipping {
            return self.file_refusal.clone();
        }
        let UnsupportedKey { db, key, feature } = self.listed.first()?;
        let others = match self.count {
            1 => String::new(),
            count => format!(" (the first of {count} unsupported keys)"),
        };
        let problem = match feature {
            Feature::Metadata => "and a conversion would lose that metadata",
            _ => "which holdfast cannot store",
        };
        Some(format!(
            "key {} in database {db} is {}, {problem}{others}; \
             to leave out such keys, set skipUnsupported or --skip-unsupported",
            quoted(key),
            feature.description()
        ))
    }
}
