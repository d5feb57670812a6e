//! Creates entries with long strings without a second copy of the string.

use super::{ASCII, Entry, STRING_BYTES_MAX};

/// An entry with an incomplete string.
pub struct StringBuilder {
    /// Bytes of the string after `filled` are not initialized.
    entry: Entry,
    len: usize,
    filled: usize,
    is_ascii: bool,
}

impl std::fmt::Debug for StringBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StringBuilder")
            .field("len", &self.len)
            .field("filled", &self.filled)
            .finish()
    }
}

impl StringBuilder {
    /// Creates an entry for a string of `len` bytes. Neither the key nor the string may be longer than
    /// [`STRING_BYTES_MAX`].
    pub fn new(key: &[u8], len: usize, expire_at: Option<i64>) -> StringBuilder {
        assert!(len <= STRING_BYTES_MAX, "string too long");
        let (entry, _) = Entry::allocate(key, 0, len, expire_at);
        StringBuilder {
            entry,
            len,
            filled: 0,
            is_ascii: true,
        }
    }

    /// Returns the number of missing bytes.
    pub fn left(&self) -> usize {
        self.len - self.filled
    }

    fn string_start(&mut self) -> *mut u8 {
        // SAFETY: the offset is within the allocation.
        unsafe { self.entry.start().add(self.entry.shape().value_offset()) }
    }

    /// Repeats `count` bytes that start `distance` bytes before the end. They may overlap with the result.
    /// Returns false and does nothing if there are no such bytes, or if the string would become too long.
    pub fn repeat(&mut self, distance: usize, count: usize) -> bool {
        if distance == 0 || distance > self.filled || count > self.left() {
            return false;
        }
        let (filled, start_pointer) = (self.filled, self.string_start());
        let mut done = 0;
        while done < count {
            // At most the bytes that exist already, so source and target do not overlap.
            let step = (count - done).min(distance + done);
            // SAFETY: the allocation has space for `len` bytes of the string, and `filled + done` are
            // initialized. The source ends there at the latest.
            unsafe {
                let from = start_pointer.add(filled - distance);
                start_pointer
                    .add(filled + done)
                    .copy_from_nonoverlapping(from, step);
            }
            done += step;
        }
        self.filled += count;
        true
    }

    /// Appends bytes. Returns false and does nothing if the string would become too long.
    pub fn append(&mut self, bytes: &[u8]) -> bool {
        if bytes.len() > self.left() {
            return false;
        }
        self.is_ascii &= bytes.is_ascii();
        // SAFETY: the allocation has space for `len` bytes of the string, which is enough.
        unsafe {
            self.string_start()
                .add(self.filled)
                .copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
        }
        self.filled += bytes.len();
        true
    }

    /// Returns the entry if the string is complete.
    pub fn finish(self) -> Option<Entry> {
        if self.filled < self.len {
            return None;
        }
        let ascii = if self.is_ascii { ASCII } else { 0 };
        self.entry.write_header(self.entry.header() | ascii);
        Some(self.entry)
    }
}

impl Entry {
    /// Creates an entry with a string that starts with `start` and has zeros up to `len`. Then calls `change`
    /// with it. The string must not be longer than [`STRING_BYTES_MAX`].
    ///
    /// # Errors
    /// The error of `change`.
    pub fn changed_string<E>(
        key: &[u8],
        start: &[u8],
        len: usize,
        change: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<Entry, E> {
        let len = len.max(start.len());
        assert!(len <= STRING_BYTES_MAX, "string too long");
        let (mut entry, shape) = Entry::allocate(key, 0, len, None);
        // SAFETY: `allocate` has reserved `len` bytes for the string, which are not less than `start`.
        unsafe {
            let start_pointer = entry.start().add(shape.value_offset());
            start_pointer.copy_from_nonoverlapping(start.as_ptr(), start.len());
            start_pointer.add(start.len()).write_bytes(0, len - start.len());
        }
        change(entry.bytes_mut())?;
        if entry.bytes_mut().is_ascii() {
            entry.write_header(entry.header() | ASCII);
        }
        Ok(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;

    #[test]
    fn the_result_equals_that_of_a_vector() {
        let mut rng = Rng::new(8);
        for round in 0..40 {
            let len = rng.below(600);
            let (mut builder, mut model) = (StringBuilder::new(b"key", len, None), Vec::new());
            while model.len() < len {
                let (distance, count) = (rng.below(40), rng.below(90));
                let is_ascii = round % 2 == 0 || model.len() < len / 2;
                let letter = if is_ascii { b'a' } else { 0xe0 } + rng.below(20) as u8;
                if rng.below(3) == 0 {
                    let bytes = vec![letter; count];
                    let fits = model.len() + count <= len;
                    assert_eq!(builder.append(&bytes), fits);
                    model.extend(if fits { &bytes[..] } else { &[] });
                } else {
                    let fits = (1..=model.len()).contains(&distance) && model.len() + count <= len;
                    assert_eq!(builder.repeat(distance, count), fits);
                    let from = model.len().saturating_sub(distance);
                    (from..from + if fits { count } else { 0 }).for_each(|at| model.push(model[at]));
                }
                assert_eq!(builder.left(), len - model.len());
            }
            let mut entry = builder.finish().expect("all has come");
            assert_eq!(entry.bytes_mut(), model);
            assert_eq!(entry.header() & ASCII != 0, model.is_ascii());
        }
        assert!(StringBuilder::new(b"key", 1, None).finish().is_none());
    }
}
