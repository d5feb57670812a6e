//! A sequence of elements in one allocation, for small collections and for the nodes of a list.
//!
//! The bytes are the same as in RDB files: `total_bytes:u32 count:u16 entry… 0xFF`. An entry consists of its
//! encoding, its data and its length, which allows reading backwards.
//!
//! A listpack needs 7 bytes, and 2 to 10 bytes for each element in addition to its data. An integer from 0 to
//! 127 needs 2 bytes. Access to both ends and steps in both directions are O(1). Access by index is O(n). A
//! change moves the following bytes.
//!
//! Texts that are canonical decimal integers are always encoded as integers, so equal elements have equal
//! encodings.

mod entry;
#[cfg(test)]
mod tests;

use crate::structure::buffer::Buffer;
use crate::structure::element::Element;
use entry::{Body, body_size, skip_size, write_entry};
pub use entry::{back_length_size, canonical_int, entry_size, packed_form, read_back_length, read_entry};

const HEADER: usize = 6;
const END: u8 = 0xFF;
const EMPTY: [u8; 7] = [7, 0, 0, 0, 0, 0, END];
/// Means that the number does not fit, and the entries have to be counted.
const COUNT_UNKNOWN: usize = 0xFFFF;
/// Number of unused bytes that a removal does not return.
const SLACK_BYTES: usize = 64;

#[cfg(test)]
thread_local! {
    /// The entries that this thread has read or skipped, for tests of how the work of a command grows.
    pub static VISITS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

#[inline(always)]
pub(super) fn count_visit() {
    #[cfg(test)]
    VISITS.set(VISITS.get() + 1);
}

/// Position of an element. Changes at or before it make it invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(usize);

/// A listpack. The count is also in the buffer handle, so reading it does not access the heap.
#[derive(Clone, PartialEq, Eq)]
pub struct Listpack {
    /// The note of the buffer is the count.
    bytes: Buffer,
}

impl Default for Listpack {
    fn default() -> Self {
        Listpack::new()
    }
}

impl Listpack {
    /// An empty listpack.
    pub fn new() -> Listpack {
        Listpack {
            bytes: Buffer::new(&EMPTY, 0),
        }
    }

    /// Creates a listpack of texts.
    pub fn from_elements<'a>(elements: impl IntoIterator<Item = &'a [u8]>) -> Listpack {
        let mut pack = Listpack::new();
        for element in elements {
            pack.push_back(element);
        }
        pack
    }

    /// Copies and validates an encoded listpack. Returns `None` if it is invalid, or an element does not have
    /// its shortest encoding. The second case is allowed in files, but requires adding the elements one by
    /// one.
    pub fn from_bytes(bytes: &[u8]) -> Option<Listpack> {
        Listpack::from_bytes_each(bytes, |_| true)
    }

    /// Like [`Listpack::from_bytes`]. Also returns `None` if `accepts` rejects an element.
    pub fn from_bytes_each<'b>(
        bytes: &'b [u8],
        accepts: impl FnMut(Element<'b>) -> bool,
    ) -> Option<Listpack> {
        check(bytes, accepts).is_ok().then(|| Listpack {
            bytes: Buffer::new(bytes, count_field(bytes) as u16),
        })
    }

    /// Returns the encoded listpack, as in an RDB file.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Number of elements. O(1) below 65535.
    pub fn len(&self) -> usize {
        match self.count() {
            COUNT_UNKNOWN => self.positions().count(),
            n => n,
        }
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.bytes.len() == EMPTY.len()
    }

    /// Heap memory.
    pub fn memory(&self) -> usize {
        self.bytes.capacity()
    }

    /// Position of the first element.
    pub fn first(&self) -> Option<Position> {
        self.at(HEADER)
    }

    /// Position of the last element.
    pub fn last(&self) -> Option<Position> {
        self.before(self.end())
    }

    /// The position after the last element, for appending.
    pub fn end(&self) -> Position {
        Position(self.bytes.len() - 1)
    }

    /// Returns the next position.
    pub fn next(&self, at: Position) -> Option<Position> {
        self.at(at.0 + self.size_at(at))
    }

    /// Returns the previous position. `at` may be [`Listpack::end`].
    pub fn before(&self, at: Position) -> Option<Position> {
        if at.0 <= HEADER {
            return None;
        }
        count_visit();
        let (body, back) = read_back_length(&self.bytes, at.0).expect("back-lengths lead to the front");
        Some(Position(at.0 - back - body))
    }

    /// Returns the position of the element with this index.
    pub fn seek(&self, index: usize) -> Option<Position> {
        let len = self.len();
        if index >= len {
            return None;
        }
        if index <= len / 2 {
            return self.positions().nth(index);
        }
        let mut at = self.end();
        for _ in index..len {
            at = self.before(at)?;
        }
        Some(at)
    }

    /// Returns the element at a position.
    pub fn get(&self, at: Position) -> Element<'_> {
        self.entry(at).0
    }

    /// Returns the element with this index.
    pub fn nth(&self, index: usize) -> Option<Element<'_>> {
        self.seek(index).map(|at| self.get(at))
    }

    /// Searches for `text` at `from` and every `step`-th element after it. A step of 2 searches the fields of
    /// a hash.
    pub fn find(&self, text: &[u8], from: Option<Position>, step: usize) -> Option<Position> {
        let wanted = Body::of(packed_form(text));
        let mut at = from?;
        loop {
            if wanted.begins(&self.bytes[at.0..]) {
                return Some(at);
            }
            for _ in 0..step {
                at = self.next(at)?;
            }
        }
    }

    /// Iterates over all elements.
    pub fn iter(&self) -> Iter<'_> {
        self.iter_from(self.first())
    }

    /// Iterates from a position to the last element.
    pub fn iter_from(&self, from: Option<Position>) -> Iter<'_> {
        Iter {
            pack: self,
            front: from.unwrap_or(self.end()),
            back: self.end(),
        }
    }

    /// Iterates from `from` to the element before `to`.
    pub fn iter_between(&self, from: Position, to: Position) -> Iter<'_> {
        Iter {
            pack: self,
            front: from,
            back: to,
        }
    }

    /// Iterates over all positions.
    pub fn positions(&self) -> impl Iterator<Item = Position> {
        std::iter::successors(self.first(), |&at| self.next(at))
    }

    /// Inserts an element at the beginning.
    pub fn push_front(&mut self, text: &[u8]) {
        self.insert(Position(HEADER), text);
    }

    /// Appends an element.
    pub fn push_back(&mut self, text: &[u8]) {
        self.insert(self.end(), text);
    }

    /// Inserts an element at `at`, before the current one.
    pub fn insert(&mut self, at: Position, text: &[u8]) {
        self.insert_packed(at, packed_form(text));
    }

    /// Like [`Listpack::insert`]. The element must be in its packed form.
    pub fn insert_packed(&mut self, at: Position, element: Element<'_>) {
        let count = self.count();
        let size = entry_size(element);
        self.resize_gap(at.0, 0, size);
        write_entry(&mut self.bytes[at.0..at.0 + size], element);
        self.set_count((count + 1).min(COUNT_UNKNOWN));
    }

    /// Replaces the element at `at`.
    pub fn replace(&mut self, at: Position, text: &[u8]) {
        self.replace_packed(at, packed_form(text));
    }

    /// Like [`Listpack::replace`]. The element must be in its packed form.
    pub fn replace_packed(&mut self, at: Position, element: Element<'_>) {
        let size = entry_size(element);
        self.resize_gap(at.0, self.size_at(at), size);
        write_entry(&mut self.bytes[at.0..at.0 + size], element);
    }

    /// Removes the element at `at`.
    pub fn remove(&mut self, at: Position) {
        self.remove_run(at, 1);
    }

    /// Removes at most `count` elements, starting at `at`. Returns their number.
    pub fn remove_run(&mut self, at: Position, count: usize) -> usize {
        let mut to = at.0;
        let mut removed = 0;
        while removed < count && self.bytes[to] != END {
            to += self.size_at(Position(to));
            removed += 1;
        }
        self.resize_gap(at.0, to - at.0, 0);
        self.subtract(removed);
        removed
    }

    /// Removes at most `count` elements, starting at the index `start`. Returns their number.
    pub fn remove_range(&mut self, start: usize, count: usize) -> usize {
        match self.seek(start) {
            Some(at) => self.remove_run(at, count),
            None => 0,
        }
    }

    /// Removes the elements from `at` on, and returns them as a listpack.
    pub fn split_off(&mut self, at: Position) -> Listpack {
        let entries = at.0..self.bytes.len() - 1;
        let mut rest = Listpack::new();
        rest.resize_gap(HEADER, 0, entries.len());
        rest.bytes[HEADER..HEADER + entries.len()].copy_from_slice(&self.bytes[entries.clone()]);
        rest.recount();
        let moved = rest.len();
        self.resize_gap(at.0, entries.len(), 0);
        self.subtract(moved);
        rest
    }

    /// Appends a copy of all elements of `other`.
    pub fn append(&mut self, other: &Listpack) {
        let (mine, theirs) = (self.len(), other.len());
        let entries = &other.bytes[HEADER..other.bytes.len() - 1];
        let at = self.end().0;
        self.resize_gap(at, 0, entries.len());
        self.bytes[at..at + entries.len()].copy_from_slice(entries);
        self.set_count((mine + theirs).min(COUNT_UNKNOWN));
    }

    /// Panics if the listpack is invalid, or an element is not in its packed form.
    pub fn verify(&self) {
        if let Err(what) = check(&self.bytes, |_| true) {
            panic!("listpack: {what}");
        }
        assert_eq!(self.count(), count_field(&self.bytes), "both counts are one");
    }

    fn at(&self, offset: usize) -> Option<Position> {
        (self.bytes[offset] != END).then_some(Position(offset))
    }

    fn entry(&self, at: Position) -> (Element<'_>, usize) {
        count_visit();
        read_entry(&self.bytes[at.0..]).expect("a position is the beginning of an entry")
    }

    fn size_at(&self, at: Position) -> usize {
        count_visit();
        skip_size(&self.bytes[at.0..]).expect("a position is the beginning of an entry")
    }

    fn count(&self) -> usize {
        usize::from(self.bytes.note)
    }

    fn set_count(&mut self, count: usize) {
        self.bytes.note = count as u16;
        self.bytes[4..HEADER].copy_from_slice(&(count as u16).to_le_bytes());
    }

    /// Decrements the count. Counts the entries if the number was unknown.
    fn subtract(&mut self, removed: usize) {
        match self.count() {
            COUNT_UNKNOWN => self.recount(),
            n => self.set_count(n - removed),
        }
    }

    fn recount(&mut self) {
        let count = self.positions().count();
        self.set_count(count.min(COUNT_UNKNOWN));
    }

    /// Replaces `old` bytes at `at` by `new` bytes, which the caller then writes.
    fn resize_gap(&mut self, at: usize, old: usize, new: usize) {
        let len = self.bytes.len();
        if new > old {
            let total = len + (new - old);
            assert!(total <= u32::MAX as usize, "a listpack holds less than 4 GiB");
            if total > self.bytes.capacity() {
                self.bytes.set_capacity(total);
            }
            self.bytes.set_len(total);
            self.bytes.copy_within(at + old..len, at + new);
        } else {
            self.bytes.copy_within(at + old..len, at + new);
            self.bytes.set_len(len - (old - new));
            self.shrink();
        }
        let total = self.bytes.len() as u32;
        self.bytes[..4].copy_from_slice(&total.to_le_bytes());
    }

    fn shrink(&mut self) {
        let len = self.bytes.len();
        if self.bytes.capacity() > len + len / 2 + SLACK_BYTES {
            self.bytes.set_capacity(len + len / 8);
        }
    }
}

fn count_field(bytes: &[u8]) -> usize {
    usize::from(u16::from_le_bytes([bytes[4], bytes[5]]))
}

/// The fast path for the most frequent entries: small integers, and short texts that are no integers. Returns
/// element and size, or `None` for all other entries.
#[inline]
fn small_entry(bytes: &[u8]) -> Option<(Element<'_>, usize)> {
    let (first, rest) = bytes.split_first()?;
    let (element, body) = match first {
        0..=0x7F => (Element::Int(i64::from(*first)), 1),
        0x80..=0xBF => {
            let text = rest.get(..usize::from(first & 0x3F))?;
            if matches!(text.first(), Some(b'-' | b'0'..=b'9')) {
                return None;
            }
            (Element::Bytes(text), 1 + text.len())
        }
        _ => return None,
    };
    let back = *bytes.get(body)?;
    (usize::from(back) == body).then_some((element, body + 1))
}

/// Reads any entry between `at` and `end`. Returns element and size.
#[inline(never)]
fn other_entry(bytes: &[u8], at: usize, end: usize) -> Result<(Element<'_>, usize), &'static str> {
    let (element, body) = read_entry(&bytes[at..end]).ok_or("invalid entry")?;
    if let Element::Bytes(text) = element
        && canonical_int(text).is_some()
    {
        return Err("integer held as text");
    }
    if body_size(element) != body {
        return Err("entry longer than needed");
    }
    let size = body + back_length_size(body);
    if at + size > end || read_back_length(bytes, at + size) != Some((body, back_length_size(body))) {
        return Err("back-length is not the length");
    }
    Ok((element, size))
}

/// Returns why an encoded listpack is invalid.
fn check<'b>(bytes: &'b [u8], mut accepts: impl FnMut(Element<'b>) -> bool) -> Result<(), &'static str> {
    if bytes.len() < EMPTY.len() || bytes.len() > u32::MAX as usize {
        return Err("length out of range");
    }
    if bytes[..4] != (bytes.len() as u32).to_le_bytes() {
        return Err("total_bytes is not the length");
    }
    let end = bytes.len() - 1;
    let (mut at, mut count) = (HEADER, 0);
    while at < end {
        let (element, size) = match small_entry(&bytes[at..end]) {
            Some(entry) => entry,
            None => other_entry(bytes, at, end)?,
        };
        if !accepts(element) {
            return Err("an element does not please");
        }
        at += size;
        count += 1;
    }
    if bytes[end] != END {
        return Err("no end");
    }
    let field = count_field(bytes);
    if field != count && (field != COUNT_UNKNOWN || count < COUNT_UNKNOWN) {
        return Err("count is not the number of entries");
    }
    Ok(())
}

impl std::fmt::Debug for Listpack {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// Iterates over elements from both ends.
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    pack: &'a Listpack,
    front: Position,
    back: Position,
}

impl<'a> Iterator for Iter<'a> {
    type Item = Element<'a>;

    fn next(&mut self) -> Option<Element<'a>> {
        if self.front >= self.back {
            return None;
        }
        let (element, body) = self.pack.entry(self.front);
        self.front = Position(self.front.0 + body + back_length_size(body));
        Some(element)
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        self.back = self.pack.before(self.back)?;
        Some(self.pack.get(self.back))
    }
}
