//! A key and its value in a single allocation.
//!
//! The allocation contains:
//!
//! 1. a header of 8 bytes;
//! 2. 8 bytes for the lengths, if they do not fit into the header;
//! 3. 8 bytes for the expiry, if there is one or the entry is long;
//! 4. the [`Value`] of a collection, which has more memory on the heap;
//! 5. the bytes of the key;
//! 6. the bytes of a string. They come before the key if the entry is long, so that RENAME does not move
//!    them.
//!
//! Sizes are rounded up to [`size_class`], so that small changes need no new allocation.

mod expiry;
mod string_builder;

pub use string_builder::StringBuilder;

use crate::heap;
use crate::keyspace::EntryView;
use crate::structure::ascii::is_ascii;
use crate::structure::chunk_table::Element;
use crate::structure::prefetch::{self, Hint};
use crate::structure::size_class::size_class;
use crate::value::STRING_BYTES_MAX;
use crate::value::{HashValue, Value};
use std::alloc::{Layout, alloc, dealloc, realloc};
use std::convert::Infallible;
use std::ptr::NonNull;

/// The lowest bits of the header contain the length of the string.
const VALUE_BITS: u32 = 20;
/// The next bits contain the length of the key.
const KEY_BITS: u32 = 14;
/// Differs from the segment's bit if the entry is pending: see [`crate::keyspace::snapshot`].
const EPOCH_BIT: u64 = 1 << 34;
/// The lengths do not fit into the header, and follow it. A long entry always has space for an expiry, so
/// that `EXPIRE` does not copy the string.
const LONG: u64 = 1 << 35;
/// The key has an expiry.
const EXPIRES: u64 = 1 << 36;
/// The value is a collection.
const COLLECTION: u64 = 1 << 37;
/// The string is ASCII, so it can be passed to JavaScript as a one-byte string.
const ASCII: u64 = 1 << 38;
/// The string was changed by APPEND or SETRANGE. `OBJECT ENCODING` returns `raw` for it.
const RAW: u64 = 1 << 39;
/// The highest 24 bits contain the access time or frequency: see [`crate::keyspace::memory::access`].
const ACCESS_SHIFT: u32 = 40;
/// The flags that determine the offsets in the allocation.
const PARTS: u64 = LONG | EXPIRES | COLLECTION;

const WORD_BYTES: usize = 8;

/// The header and the lengths.
#[derive(Clone, Copy)]
struct Shape {
    header: u64,
    key_len: usize,
    value_len: usize,
}

impl Shape {
    fn new(flags: u64, key_len: usize, value_len: usize) -> Shape {
        let long = key_len >> KEY_BITS != 0 || value_len >> VALUE_BITS != 0;
        let lengths = if long {
            LONG
        } else {
            (key_len as u64) << VALUE_BITS | value_len as u64
        };
        Shape {
            header: flags | lengths,
            key_len,
            value_len,
        }
    }

    fn flags(self) -> u64 {
        self.header & (EPOCH_BIT | EXPIRES | COLLECTION | ASCII | RAW)
            | self.header >> ACCESS_SHIFT << ACCESS_SHIFT
    }

    fn key_offset(self) -> usize {
        let preceding = if self.header & LONG != 0 {
            self.value_len
        } else {
            0
        };
        texts_offset(self.header) + preceding
    }

    fn value_offset(self) -> usize {
        let preceding = if self.header & LONG != 0 { 0 } else { self.key_len };
        texts_offset(self.header) + preceding
    }

    fn total(self) -> usize {
        texts_offset(self.header) + self.key_len + self.value_len
    }

    fn class(self) -> usize {
        size_class(self.total())
    }
}

#[inline]
fn expiry_offset(header: u64) -> usize {
    WORD_BYTES + (header & LONG != 0) as usize * WORD_BYTES
}

#[inline]
fn collection_offset(header: u64) -> usize {
    expiry_offset(header) + (header & (EXPIRES | LONG) != 0) as usize * WORD_BYTES
}

#[inline]
fn texts_offset(header: u64) -> usize {
    collection_offset(header) + (header & COLLECTION != 0) as usize * size_of::<Value>()
}

// The offset of a collection is a multiple of 8, and so is the offset after it.
const _: () = assert!(align_of::<Value>() == WORD_BYTES);

/// An owned key with its value.
pub struct Entry(NonNull<u64>);

// SAFETY: an entry owns its allocation, and its contents are `Send`.
unsafe impl Send for Entry {}

fn layout(class: usize) -> Layout {
    // The largest class is below 2 GiB, so the layout is always valid.
    Layout::from_size_align(class, WORD_BYTES).unwrap_or_else(|_| unreachable!("entry of {class} bytes"))
}

impl Element for Entry {
    #[inline]
    fn prefetch(&self) {
        prefetch::to_read(self.start());
        prefetch::to_read(self.start().wrapping_add(prefetch::LINE_BYTES));
    }
}

impl Entry {
    /// Creates an entry with a string. Neither `key` nor `value` may be longer than [`STRING_BYTES_MAX`].
    pub fn string(key: &[u8], value: &[u8], expire_at: Option<i64>) -> Entry {
        assert!(value.len() <= STRING_BYTES_MAX, "string too long");
        let ascii = if is_ascii(value) { ASCII } else { 0 };
        let (entry, shape) = Entry::allocate(key, ascii, value.len(), expire_at);
        // SAFETY: `allocate` has reserved space for the string.
        unsafe {
            entry
                .start()
                .add(shape.value_offset())
                .copy_from_nonoverlapping(value.as_ptr(), value.len())
        };
        entry
    }

    /// Creates an entry with a collection.
    pub fn collection(key: &[u8], value: Value, expire_at: Option<i64>) -> Entry {
        let (entry, _) = Entry::allocate(key, COLLECTION, 0, expire_at);
        // SAFETY: `allocate` has reserved space for the collection, which is not initialized yet.
        unsafe { entry.collection_place().write(value) };
        entry
    }

    /// Allocates an entry. Writes the header, the lengths, the expiry and the key, but not the value.
    fn allocate(key: &[u8], flags: u64, value_len: usize, expire_at: Option<i64>) -> (Entry, Shape) {
        assert!(key.len() <= STRING_BYTES_MAX, "key too long");
        let expires = if expire_at.is_some() { EXPIRES } else { 0 };
        let shape = Shape::new(flags | expires, key.len(), value_len);
        let layout = layout(shape.class());
        heap::check();
        // SAFETY: a class is never 0.
        let pointer = unsafe { alloc(layout) };
        let entry = Entry(NonNull::new(pointer.cast()).unwrap_or_else(|| heap::unwind_out_of_memory()));
        // SAFETY: the allocation has `total` bytes, which include the header, the lengths, the expiry and the
        // key.
        unsafe {
            entry.write_shape(shape);
            if let Some(at) = expire_at {
                entry
                    .start()
                    .add(expiry_offset(shape.header))
                    .cast::<i64>()
                    .write(at);
            }
            entry
                .start()
                .add(shape.key_offset())
                .copy_from_nonoverlapping(key.as_ptr(), key.len());
        }
        (entry, shape)
    }

    #[inline]
    fn header(&self) -> u64 {
        // SAFETY: an entry always has a valid pointer and an initialized header.
        unsafe { self.0.read() }
    }

    /// Replaces the header. The offsets in the allocation must not change.
    fn write_header(&self, header: u64) {
        debug_assert_eq!(texts_offset(header), texts_offset(self.header()));
        // SAFETY: as in `header`. An entry is not `Sync`, so no other thread reads it meanwhile. No reference
        // includes the header.
        unsafe { self.0.write(header) };
    }

    /// # Safety
    /// The offsets in the allocation must match `shape`, or the caller must write the parts accordingly.
    unsafe fn write_shape(&self, shape: Shape) {
        // SAFETY: every allocation contains a header, followed by the lengths if `LONG` is set.
        unsafe {
            self.0.write(shape.header);
            if shape.header & LONG != 0 {
                let lengths = self.0.add(1).cast::<[u32; 2]>();
                lengths.write([shape.key_len as u32, shape.value_len as u32]);
            }
        }
    }

    #[inline]
    fn shape(&self) -> Shape {
        let header = self.header();
        if header & LONG != 0 {
            return self.long_shape(header);
        }
        Shape {
            header,
            key_len: (header >> VALUE_BITS) as usize & ((1 << KEY_BITS) - 1),
            value_len: header as usize & ((1 << VALUE_BITS) - 1),
        }
    }

    #[cold]
    fn long_shape(&self, header: u64) -> Shape {
        // SAFETY: `LONG` is set, so the lengths follow the header.
        let [key_len, value_len] = unsafe { self.0.add(1).cast::<[u32; 2]>().read() };
        Shape {
            header,
            key_len: key_len as usize,
            value_len: value_len as usize,
        }
    }

    #[inline]
    fn start(&self) -> *mut u8 {
        self.0.as_ptr().cast()
    }

    #[inline]
    fn collection_place(&self) -> *mut Value {
        // SAFETY: the offset is within the allocation.
        unsafe { self.start().add(collection_offset(self.header())).cast() }
    }

    fn is_collection(&self) -> bool {
        self.header() & COLLECTION != 0
    }

    /// Returns the key.
    #[inline]
    pub fn key(&self) -> &[u8] {
        let shape = self.shape();
        // SAFETY: `allocate` has written the key.
        unsafe { std::slice::from_raw_parts(self.start().add(shape.key_offset()), shape.key_len) }
    }

    /// Whether the entry has this key. Also prefetches the next cache line, because the entry probably
    /// matches.
    #[inline]
    pub fn has_key(&self, key: &[u8]) -> bool {
        prefetch::to_read(self.start().wrapping_add(prefetch::LINE_BYTES));
        self.key() == key
    }

    /// Returns the expiry in Unix milliseconds.
    #[inline]
    pub fn expire_at(&self) -> Option<i64> {
        let header = self.header();
        if header & EXPIRES == 0 {
            return None;
        }
        // SAFETY: `EXPIRES` is set, so the expiry exists. Its offset is a multiple of 8.
        Some(unsafe { self.start().add(expiry_offset(header)).cast::<i64>().read() })
    }

    /// Returns the access bits: see [`crate::keyspace::memory::access`].
    #[inline]
    pub fn access(&self) -> u32 {
        (self.header() >> ACCESS_SHIFT) as u32
    }

    /// Sets the access bits to the lower 24 bits of `access`.
    #[inline]
    pub fn set_access(&self, access: u32) {
        let rest = self.header() & ((1 << ACCESS_SHIFT) - 1);
        self.write_header(rest | u64::from(access) << ACCESS_SHIFT);
    }

    /// Returns the epoch bit: see [`crate::keyspace::snapshot`].
    #[inline]
    pub fn epoch_bit(&self) -> bool {
        self.header() & EPOCH_BIT != 0
    }

    /// Sets the epoch bit. Only writes if it changes.
    #[inline]
    pub fn set_epoch_bit(&self, epoch_bit: bool) {
        let differs = self.epoch_bit() != epoch_bit;
        differs.then(|| self.write_header(self.header() ^ EPOCH_BIT));
    }

    /// Returns the string, or `None` for a collection.
    #[inline]
    pub fn bytes(&self) -> Option<&[u8]> {
        let shape = self.shape();
        if shape.header & COLLECTION != 0 {
            return None;
        }
        // SAFETY: the string was initialized when the entry was created or resized.
        Some(unsafe { std::slice::from_raw_parts(self.start().add(shape.value_offset()), shape.value_len) })
    }

    fn bytes_mut(&mut self) -> &mut [u8] {
        let shape = self.shape();
        debug_assert!(shape.header & COLLECTION == 0);
        // SAFETY: as in `bytes`; for a collection the length is 0.
        unsafe { std::slice::from_raw_parts_mut(self.start().add(shape.value_offset()), shape.value_len) }
    }

    /// Returns the collection, or `None` for a string.
    #[inline]
    pub fn value(&self) -> Option<&Value> {
        // SAFETY: `COLLECTION` is set, so the entry contains a collection.
        self.is_collection().then(|| unsafe { &*self.collection_place() })
    }

    /// Like [`Entry::value`], but mutable.
    #[inline]
    pub fn value_mut(&mut self) -> Option<&mut Value> {
        // SAFETY: as in `value`, and the entry is borrowed mutably.
        self.is_collection()
            .then(|| unsafe { &mut *self.collection_place() })
    }

    /// Returns the value.
    pub fn view(&self) -> EntryView<'_> {
        match self.value() {
            Some(value) => EntryView::Value(value),
            None => EntryView::Str(self.bytes().unwrap_or_default()),
        }
    }

    /// Prefetches the value. This reads the entry.
    #[inline]
    pub fn prefetch_content(&self) {
        prefetch::bytes_to_read(self.first_bytes());
    }

    fn first_bytes(&self) -> &[u8] {
        match self.view() {
            EntryView::Str(text) => text,
            EntryView::Value(value) => value.first_bytes(),
        }
    }

    /// Returns the address of the entry for a prefetch.
    pub fn hint(&self) -> Hint {
        Hint::new(self.start(), 2 * prefetch::LINE_BYTES)
    }

    /// Returns the address of the value for a prefetch. This reads the entry.
    pub fn content_hint(&self) -> Hint {
        Hint::from(self.first_bytes())
    }

    /// Whether the string is known to be ASCII.
    #[inline]
    pub fn is_ascii(&self) -> bool {
        self.header() & ASCII != 0
    }

    /// Whether APPEND or SETRANGE has changed the string.
    pub fn is_raw(&self) -> bool {
        self.header() & RAW != 0
    }

    /// Returns the index of the type in statistics: string, hash, list, set, sorted set, stream.
    pub fn kind(&self) -> usize {
        match self.value() {
            None => 0,
            Some(Value::Hash(_)) => 1,
            Some(Value::List(_)) => 2,
            Some(Value::Set(_)) => 3,
            Some(Value::ZSet(_)) => 4,
            Some(Value::Stream(_)) => 5,
        }
    }

    /// Returns the size on the heap, including the collection.
    pub fn memory(&self) -> usize {
        let class = self.shape().class();
        match self.value() {
            None => class,
            Some(value) => class + value.memory(),
        }
    }

    /// Replaces the value by a string. This happens in place if the size class stays the same. Otherwise
    /// returns the old entry.
    pub fn overwrite(&mut self, value: &[u8], expire_at: Option<i64>) -> Option<Entry> {
        let old = self.shape();
        let access = self.access();
        let flags = if expire_at.is_some() { EXPIRES } else { 0 } | if is_ascii(value) { ASCII } else { 0 };
        let new = Shape::new(
            flags | old.header & EPOCH_BIT | u64::from(access) << ACCESS_SHIFT,
            old.key_len,
            value.len(),
        );
        let same_place = (old.header ^ new.header) & PARTS == 0 && old.class() == new.class();
        if !same_place || value.len() > STRING_BYTES_MAX {
            let new = Entry::string(self.key(), value, expire_at);
            new.set_access(access);
            return Some(std::mem::replace(self, new));
        }
        // SAFETY: key, flags and size class are unchanged. So the offsets are the same, and the string fits.
        unsafe {
            self.write_shape(new);
            self.move_key(old, new);
            if let Some(at) = expire_at {
                self.start()
                    .add(expiry_offset(new.header))
                    .cast::<i64>()
                    .write(at);
            }
            self.start()
                .add(new.value_offset())
                .copy_from_nonoverlapping(value.as_ptr(), value.len());
        }
        None
    }

    /// Writes `patch` at `offset` of a string, and fills a gap with zeros. Marks the string as `raw`. The end
    /// must not exceed [`STRING_BYTES_MAX`]. Returns the new length.
    pub fn patch(&mut self, offset: usize, patch: &[u8]) -> usize {
        let end = offset + patch.len();
        assert!(end <= STRING_BYTES_MAX, "string too long");
        let len = self.shape().value_len.max(end);
        if len > self.shape().value_len {
            self.resize(len);
        }
        self.bytes_mut()[offset..end].copy_from_slice(patch);
        let kept = if patch.is_ascii() { !0 } else { !ASCII };
        self.write_header(self.header() & kept | RAW);
        len
    }

    /// Extends a string with zeros to at least `len` bytes, and calls `change` with it. Marks the string as
    /// `raw`. `len` must not exceed [`STRING_BYTES_MAX`].
    pub fn edit<R>(&mut self, len: usize, change: impl FnOnce(&mut [u8]) -> R) -> R {
        assert!(len <= STRING_BYTES_MAX, "string too long");
        if len > self.shape().value_len {
            self.resize(len);
        }
        let result = change(self.bytes_mut());
        self.write_header(self.header() & !ASCII | RAW);
        result
    }

    /// Extends a string with zeros.
    fn resize(&mut self, len: usize) {
        let old = self.shape();
        let new = Shape::new(old.flags(), old.key_len, len);
        if (old.header ^ new.header) & LONG != 0 {
            let start = self.bytes().unwrap_or_default();
            let Ok(mut longer) = Entry::changed_string(self.key(), start, len, |_| Ok::<_, Infallible>(()));
            longer.set_expiry(self.expire_at());
            longer.set_access(self.access());
            *self = longer;
            return;
        }
        // SAFETY: the new size class is larger, so the allocation has `new.total()` bytes. All offsets but
        // that of the key stay the same.
        unsafe {
            self.reallocate(old, new);
            self.write_shape(new);
            self.move_key(old, new);
            self.start()
                .add(new.value_offset() + old.value_len)
                .write_bytes(0, len - old.value_len);
        }
    }

    /// # Safety
    /// The entry has the class of `old`. If the class of `new` is smaller, the bytes after it must be unused.
    unsafe fn reallocate(&mut self, old: Shape, new: Shape) {
        if old.class() == new.class() {
            return;
        }
        // SAFETY: the entry was allocated with the layout of its class, which is not empty.
        let pointer = unsafe { realloc(self.start(), layout(old.class()), new.class()) };
        self.0 = NonNull::new(pointer.cast()).unwrap_or_else(|| heap::unwind_out_of_memory());
    }

    /// Moves the key to its offset for another length of the string.
    ///
    /// # Safety
    /// The shapes only differ in the length of the string, and both fit the allocation.
    unsafe fn move_key(&self, old: Shape, new: Shape) {
        // SAFETY: both ranges are within the allocation. They may overlap.
        unsafe {
            let (from, to) = (
                self.start().add(old.key_offset()),
                self.start().add(new.key_offset()),
            );
            from.copy_to(to, old.key_len);
        }
    }

    /// Sets or removes the expiry. Does not reallocate if there already is space for it.
    pub fn set_expiry(&mut self, expire_at: Option<i64>) {
        let header = self.header();
        match expire_at {
            // SAFETY: one of the flags is set, so there is space for an expiry.
            Some(at) if header & (EXPIRES | LONG) != 0 => unsafe {
                self.start().add(expiry_offset(header)).cast::<i64>().write(at);
                self.0.write(header | EXPIRES);
            },
            None if header & EXPIRES == 0 => {}
            None if header & LONG != 0 => self.write_header(header & !EXPIRES),
            _ => {
                let value = self.take_collection();
                *self = self.moved(value, self.key(), expire_at);
            }
        }
    }

    /// Changes the key.
    pub fn rename(mut self, key: &[u8]) -> Entry {
        assert!(key.len() <= STRING_BYTES_MAX, "key too long");
        let old = self.shape();
        let new = Shape::new(old.flags(), key.len(), old.value_len);
        if old.header & new.header & LONG != 0 && !self.is_collection() {
            // SAFETY: the string comes before the key and does not move. The new class has space for both.
            unsafe {
                self.reallocate(old, new);
                self.write_shape(new);
                self.start()
                    .add(new.key_offset())
                    .copy_from_nonoverlapping(key.as_ptr(), key.len());
            }
            return self;
        }
        let value = self.take_collection();
        self.moved(value, key, self.expire_at())
    }

    /// Creates a new entry with the string, or with `value`, which was taken out of this entry.
    fn moved(&self, value: Option<Value>, key: &[u8], expire_at: Option<i64>) -> Entry {
        let moved = match value {
            Some(value) => Entry::collection(key, value, expire_at),
            None => Entry::string(key, self.bytes().unwrap_or_default(), expire_at),
        };
        moved.write_header(moved.header() | self.header() & RAW);
        moved.set_access(self.access());
        moved
    }

    /// Marks a string as changed by APPEND or SETRANGE.
    pub fn set_raw(&mut self) {
        self.write_header(self.header() | RAW);
    }

    /// Takes the collection out of the entry, and leaves an empty one.
    fn take_collection(&mut self) -> Option<Value> {
        let empty = Value::Hash(HashValue::packed());
        self.value_mut().map(|value| std::mem::replace(value, empty))
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let shape = self.shape();
        if self.is_collection() {
            // SAFETY: the entry owns the collection, which is not used afterwards.
            unsafe { self.collection_place().drop_in_place() };
        }
        // SAFETY: the entry was allocated with the layout of its class.
        unsafe { dealloc(self.start(), layout(shape.class())) };
    }
}

#[cfg(test)]
#[path = "tests/entry.rs"]
mod tests;
