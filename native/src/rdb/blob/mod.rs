//! Parsers for the collections that a file stores as strings. They check every length and count.

mod intset;
mod listpack;
mod ziplist;
mod zipmap;

pub use intset::Intset;
pub use listpack::{Listpack, count_entries};
pub use ziplist::Ziplist;
pub use zipmap::Zipmap;

use crate::value::Element;

const BEYOND_END: &str = "entry reaches beyond the end";

/// An error, and its position in the blob.
#[derive(Debug, PartialEq, Eq)]
pub struct Fault {
    /// Position in the blob.
    pub at: usize,
    /// Without a full stop.
    pub reason: String,
}

impl Fault {
    /// Returns an `Err` with this fault.
    pub fn new<T>(at: usize, reason: impl Into<String>) -> Result<T, Fault> {
        let reason = reason.into();
        Err(Fault { at, reason })
    }
}

/// Iterates over the entries of a blob.
pub trait Entries<'a> {
    /// Returns the next entry. `None` means that the whole blob is valid.
    fn next_entry(&mut self) -> Result<Option<Element<'a>>, Fault>;

    /// Position of the next entry.
    fn at(&self) -> usize;
}

/// Returns the `count` bytes at `at`.
fn part(blob: &[u8], at: usize, count: usize) -> Result<&[u8], Fault> {
    let end = at.checked_add(count).filter(|end| *end <= blob.len());
    match end {
        Some(end) => Ok(&blob[at..end]),
        None => Fault::new(at, BEYOND_END),
    }
}

fn array<const N: usize>(blob: &[u8], at: usize) -> Result<[u8; N], Fault> {
    let mut array = [0; N];
    array.copy_from_slice(part(blob, at, N)?);
    Ok(array)
}

/// Decodes a 24-bit integer in little endian.
fn i24(bytes: [u8; 3]) -> i64 {
    i64::from(i32::from_le_bytes([0, bytes[0], bytes[1], bytes[2]]) >> 8)
}

/// Checks the declared size and the end byte of a listpack or ziplist.
fn check_frame(blob: &[u8], header_bytes: usize) -> Result<(), Fault> {
    if blob.len() < header_bytes + 1 {
        return Fault::new(0, format!("{} bytes are too few", blob.len()));
    }
    let declared = u32::from_le_bytes(array(blob, 0)?);
    if u64::from(declared) != blob.len() as u64 {
        return Fault::new(0, format!("says {declared} bytes, has {}", blob.len()));
    }
    if blob[blob.len() - 1] != 0xff {
        return Fault::new(blob.len() - 1, "no end mark");
    }
    Ok(())
}

/// Checks the declared number of entries. `65535` means that the number is unknown.
fn check_count(declared: u16, seen: u64, at: usize) -> Result<(), Fault> {
    if declared != u16::MAX && u64::from(declared) != seen {
        return Fault::new(at, format!("says {declared} entries, has {seen}"));
    }
    Ok(())
}

/// Returns all entries of a blob.
#[cfg(test)]
fn all<'a>(mut entries: impl Entries<'a>) -> Result<Vec<String>, Fault> {
    let mut found = Vec::new();
    while let Some(entry) = entries.next_entry()? {
        found.push(String::from_utf8_lossy(&entry.to_cow()).into_owned());
    }
    Ok(found)
}
