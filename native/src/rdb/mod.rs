//! The RDB format: files, snapshots and `DUMP` payloads. Readers and writers work on streams.
//!
//! Reading order: `format` (constants), `cursor` (lengths and strings), `blob` (listpacks, ziplists, intsets,
//! zipmaps), [`event`] (the content of a file as events) and [`reader`] (the push parser that emits them).
//!
//! The sinks receive the events: [`load`] (into a keyspace), [`requests`] (`RESTORE` requests), [`join`]
//! (several files into one), [`json`], [`inspect`] and [`tools`]. [`filter`] selects keys, and
//! [`unsupported`] lists those that cannot be stored. [`write`] encodes a keyspace, [`payload`] a single value.
//!
//! The reader trusts no declared size: it never allocates memory for one, and it checks embedded structures
//! before it uses their elements. Every error contains the offset. The checksum comes last, so a sink must
//! not apply any change before [`event::Event::End`].

mod blob;
mod checksum;
mod cursor;
pub mod event;
pub mod filter;
mod format;
pub mod inspect;
pub mod join;
pub mod json;
pub mod load;
mod lzf;
pub mod parts;
pub mod payload;
pub mod reader;
pub mod requests;
pub mod scripts;
#[cfg(test)]
mod tests;
pub mod tools;
pub mod unsupported;
pub mod write;

pub use checksum::Checksum;
pub use filter::Filter;
pub use format::{Magic, OLDEST_CHECKSUM_VERSION, type_name};
pub use inspect::{Inspect, InspectOptions};
pub use join::{JoinOptions, Joiner};
pub use json::Json;
pub use load::{LoadStats, Loader};
pub use reader::{Options, Reader};
pub use requests::{RequestOptions, RequestStats, Requests};
pub use unsupported::{Feature, UnsupportedKeys};
pub use write::{Snapshot, Unwritable, WriteOptions};

/// Why a file cannot be read, and where.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RdbError {
    /// From the first byte of the file (or payload).
    pub offset: u64,
    /// Without a full stop.
    pub reason: String,
    /// Whether the file has something that holdfast does not support. Otherwise the file is damaged.
    pub is_unsupported: bool,
}

impl RdbError {
    /// Creates the error for a damaged file.
    pub fn damaged(offset: u64, reason: String) -> Self {
        RdbError {
            offset,
            reason,
            is_unsupported: false,
        }
    }

    /// Creates the error for a file that is not supported. `reason` must say what the user can do.
    pub fn unsupported(offset: u64, reason: String) -> Self {
        RdbError {
            offset,
            reason,
            is_unsupported: true,
        }
    }
}

impl std::fmt::Display for RdbError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.is_unsupported {
            return f.write_str(&self.reason);
        }
        write!(f, "{} (offset {})", self.reason, self.offset)
    }
}

impl std::error::Error for RdbError {}
