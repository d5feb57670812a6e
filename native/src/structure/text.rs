//! A reference-counted byte string with a handle of one word.

use crate::heap;
use crate::structure::prefetch;
use std::alloc::{Layout, alloc, dealloc};
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU8, Ordering, fence};

/// Header of a short text: the number of additional references, and the length.
const SHORT_HEAD: usize = 2;
/// Header of a long text. The length follows the marker.
const LONG_HEAD: usize = SHORT_HEAD + size_of::<u32>();
/// The marker of a long text, used instead of its length.
const LONG: u8 = u8::MAX;

/// A byte string that copies can share. The bytes change only while they are not shared.
///
/// The allocation starts with the reference count and the length: two bytes for short texts, six for long
/// ones. This saves eight bytes compared to `Box<[u8]>`. If the count reaches its maximum of 255, further
/// copies get their own allocation.
pub struct Text(NonNull<u8>);

// SAFETY: changes need `&mut` and a single reference, and the count is atomic.
unsafe impl Send for Text {}
// SAFETY: as above.
unsafe impl Sync for Text {}

const fn head(length: usize) -> usize {
    if length < LONG as usize {
        SHORT_HEAD
    } else {
        LONG_HEAD
    }
}

fn layout(length: usize) -> Layout {
    Layout::array::<u8>(head(length) + length).expect("a text fits into memory")
}

impl Text {
    /// Creates a text by joining two parts. The result must be shorter than 4 GiB.
    pub fn joined(first: &[u8], second: &[u8]) -> Text {
        let length = first.len() + second.len();
        let long = u32::try_from(length).expect("a text is shorter than 4 GiB");
        heap::check();
        // SAFETY: the layout is not empty, because there is always a header.
        let allocation = unsafe { alloc(layout(length)) };
        let Some(start) = NonNull::new(allocation) else {
            heap::unwind_out_of_memory()
        };
        // SAFETY: the new allocation has space for the header and both parts, and no other owner.
        unsafe {
            allocation.write(0);
            allocation.add(1).write(u8::try_from(length).unwrap_or(LONG));
            if head(length) == LONG_HEAD {
                allocation.add(SHORT_HEAD).cast::<u32>().write_unaligned(long);
            }
            let text = allocation.add(head(length));
            text.copy_from_nonoverlapping(first.as_ptr(), first.len());
            text.add(first.len())
                .copy_from_nonoverlapping(second.as_ptr(), second.len());
        }
        Text(start)
    }

    fn count(&self) -> &AtomicU8 {
        // SAFETY: the first byte is the reference count until the allocation is freed. It is only accessed
        // atomically.
        unsafe { AtomicU8::from_ptr(self.0.as_ptr()) }
    }

    fn length(&self) -> usize {
        // SAFETY: the header is initialized and does not change.
        unsafe {
            match self.0.add(1).read() {
                LONG => self.0.add(SHORT_HEAD).cast::<u32>().read_unaligned() as usize,
                short => usize::from(short),
            }
        }
    }

    /// Prefetches the second cache line of the text. Reading the text loads the first one.
    #[inline]
    pub fn prefetch(&self) {
        prefetch::to_read(self.0.as_ptr().wrapping_add(prefetch::LINE_BYTES));
    }

    /// Returns the bytes.
    #[inline]
    pub fn bytes(&self) -> &[u8] {
        let length = self.length();
        // SAFETY: `length` bytes follow the header, and nothing changes them during this borrow.
        unsafe { std::slice::from_raw_parts(self.0.as_ptr().add(head(length)), length) }
    }

    /// Returns the bytes for changes, or `None` if the text is shared.
    pub fn bytes_mut(&mut self) -> Option<&mut [u8]> {
        // Acquire: the other owners have finished reading.
        if self.count().load(Ordering::Acquire) > 0 {
            return None;
        }
        let length = self.length();
        // SAFETY: as in `bytes`. There is no other owner, and there cannot be a new one during this borrow.
        Some(unsafe { std::slice::from_raw_parts_mut(self.0.as_ptr().add(head(length)), length) })
    }

    /// Heap memory, even if it is shared.
    pub fn heap_bytes(&self) -> usize {
        let length = self.length();
        head(length) + length
    }

    /// Heap memory, or 0 if the text is shared.
    pub fn unshared_bytes(&self) -> usize {
        match self.count().load(Ordering::Relaxed) {
            0 => self.heap_bytes(),
            _ => 0,
        }
    }
}

impl From<&[u8]> for Text {
    fn from(bytes: &[u8]) -> Self {
        Text::joined(bytes, &[])
    }
}

impl Clone for Text {
    fn clone(&self) -> Self {
        let more = |count: u8| count.checked_add(1);
        match self
            .count()
            .try_update(Ordering::Relaxed, Ordering::Relaxed, more)
        {
            Ok(_) => Text(self.0),
            Err(_too_many) => Text::from(self.bytes()),
        }
    }
}

impl Drop for Text {
    fn drop(&mut self) {
        let count = self.count();
        // The only owner does not need to decrement the count.
        if count.load(Ordering::Acquire) > 0 && count.fetch_sub(1, Ordering::Release) > 0 {
            return;
        }
        // Acquire: the other owners have finished reading.
        fence(Ordering::Acquire);
        // SAFETY: this was the last owner, and the allocation has this layout.
        unsafe { dealloc(self.0.as_ptr(), layout(self.length())) }
    }
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
    }
}

impl std::fmt::Debug for Text {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.bytes().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::heap::counting::live_bytes;
    use std::thread;

    #[test]
    fn contains_both_parts() {
        for length in [0, 1, 14, 253, 254, 255, 256, 70_000] {
            let bytes: Vec<u8> = (0..length).map(|n| n as u8).collect();
            let before = live_bytes();
            let (first, second) = bytes.split_at(length / 3);
            let text = Text::joined(first, second);
            assert_eq!(live_bytes() - before, text.heap_bytes() as isize);
            let copy = text.clone();
            assert_eq!(live_bytes() - before, text.heap_bytes() as isize);
            assert_eq!((text.bytes(), copy.bytes()), (&bytes[..], &bytes[..]));
            drop(text);
            assert_eq!(copy.bytes(), bytes);
            drop(copy);
            assert_eq!(live_bytes(), before);
        }
    }

    #[test]
    fn only_unshared_texts_can_change() {
        let mut text = Text::from(&b"abc"[..]);
        text.bytes_mut().expect("it is not shared")[0] = b'x';
        let copy = text.clone();
        assert!(text.bytes_mut().is_none());
        drop(copy);
        text.bytes_mut().expect("it is no longer shared")[1] = b'y';
        assert_eq!(text.bytes(), b"xyc");
    }

    #[test]
    fn copies_the_text_when_the_count_is_at_its_maximum() {
        let before = live_bytes();
        let text = Text::from(&b"abc"[..]);
        let bytes = text.heap_bytes() as isize;
        let mut copies: Vec<Text> = Vec::with_capacity(600);
        let list_bytes = live_bytes() - before - bytes;
        // The first allocation counts up to 256 owners. Each further copy has its own allocation.
        copies.extend((0..255).map(|_| text.clone()));
        assert_eq!(live_bytes() - before - list_bytes, bytes);
        copies.extend((0..300).map(|_| text.clone()));
        assert_eq!(live_bytes() - before - list_bytes, 301 * bytes);
        drop(text);
        assert!(copies.iter().all(|copy| copy.bytes() == b"abc"));
        drop(copies);
        assert_eq!(live_bytes(), before);
    }

    #[test]
    fn threads_can_drop_copies_concurrently() {
        for _ in 0..200 {
            let texts: Vec<Text> = (0..50u8).map(|n| Text::from(&[n; 20][..])).collect();
            thread::scope(|scope| {
                for _ in 0..2 {
                    let mine = texts.clone();
                    scope.spawn(move || {
                        for (n, text) in mine.into_iter().enumerate() {
                            assert_eq!(text.bytes(), [n as u8; 20]);
                        }
                    });
                }
            });
            assert!(texts.into_iter().all(|mut text| text.bytes_mut().is_some()));
        }
    }
}
