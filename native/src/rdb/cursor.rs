//! Reads lengths, integers and strings from the bytes that have arrived.

use super::RdbError;
use super::format::{COMPRESSED, STRING_BYTES_MAX};
use super::lzf;
use crate::value::Element;
use std::borrow::Cow;
use std::fmt::NumBuffer;

/// Why a record cannot be read.
#[derive(Debug)]
pub enum Stop {
    /// More bytes are necessary: at least this number, counted from the first byte of the cursor.
    Need(usize),
    /// The bytes are invalid.
    Bad(RdbError),
}

pub type Parsed<T> = Result<T, Stop>;

/// A string as stored in the file.
#[derive(Debug)]
pub enum Text<'a> {
    Bytes(Cow<'a, [u8]>),
    /// A string stored as an integer. Its content is the decimal text.
    Int(i64),
}

impl Text<'_> {
    #[inline]
    pub fn element(&self) -> Element<'_> {
        match self {
            Text::Bytes(bytes) => Element::Bytes(bytes),
            Text::Int(n) => Element::Int(*n),
        }
    }

    pub fn to_bytes(&self) -> Cow<'_, [u8]> {
        self.element().to_cow()
    }

    pub fn size(&self) -> usize {
        match self {
            Text::Bytes(bytes) => bytes.len(),
            Text::Int(n) => n.format_into(&mut NumBuffer::new()).len(),
        }
    }
}

/// A position in the received bytes. After a failed read, the position is undefined: the caller starts again
/// with a new cursor when more bytes have arrived.
pub struct Cursor<'a> {
    bytes: &'a [u8],
    at: usize,
    /// File offset of the first byte.
    base: u64,
    /// Strings are only decompressed while their total size stays below this. 0 after one was refused.
    pub inflatable: usize,
}

impl<'a> Cursor<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8], base: u64) -> Self {
        Cursor {
            bytes,
            at: 0,
            base,
            inflatable: usize::MAX,
        }
    }

    /// Number of bytes that have been read.
    #[inline]
    pub fn read(&self) -> usize {
        self.at
    }

    /// Number of bytes that are left.
    #[inline]
    pub fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Returns to the position after the first `read` bytes.
    pub fn rewind(&mut self, read: usize) {
        self.at = read;
    }

    /// The bytes from the first to the last one that has arrived.
    pub fn arrived(&self) -> &'a [u8] {
        self.bytes
    }

    /// The bytes that have been read.
    #[inline]
    pub fn consumed(&self) -> &'a [u8] {
        &self.bytes[..self.at]
    }

    /// File offset of the next byte.
    #[inline]
    pub fn offset(&self) -> u64 {
        self.base + self.at as u64
    }

    pub fn bad<T>(&self, reason: impl Into<String>) -> Parsed<T> {
        bad_at(self.offset(), reason)
    }

    #[inline]
    pub fn take(&mut self, count: usize) -> Parsed<&'a [u8]> {
        let end = self.at + count;
        let taken = self.bytes.get(self.at..end).ok_or(Stop::Need(end))?;
        self.at = end;
        Ok(taken)
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Parsed<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N)?);
        Ok(array)
    }

    #[inline]
    pub fn u8(&mut self) -> Parsed<u8> {
        Ok(self.array::<1>()?[0])
    }

    pub fn u32(&mut self) -> Parsed<u32> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub fn i32(&mut self) -> Parsed<i32> {
        Ok(i32::from_le_bytes(self.array()?))
    }

    pub fn u64(&mut self) -> Parsed<u64> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    pub fn i64(&mut self) -> Parsed<i64> {
        Ok(i64::from_le_bytes(self.array()?))
    }

    pub fn f64(&mut self) -> Parsed<f64> {
        Ok(f64::from_le_bytes(self.array()?))
    }

    pub fn f32(&mut self) -> Parsed<f32> {
        Ok(f32::from_le_bytes(self.array()?))
    }

    /// Reads a number in the length encoding.
    #[inline(always)]
    pub fn length(&mut self) -> Parsed<u64> {
        let (size, length) = match self.bytes[self.at..] {
            [first @ 0..64, ..] => (1, u64::from(first)),
            [first @ 64..128, second, ..] => (2, u64::from(first & 63) << 8 | u64::from(second)),
            _ => return self.long_length(),
        };
        self.at += size;
        Ok(length)
    }

    /// Reads a length of more than 14 bits, or fails because bytes are missing.
    #[inline(never)]
    fn long_length(&mut self) -> Parsed<u64> {
        let from = self.offset();
        match self.u8()? {
            0x80 => Ok(u64::from(u32::from_be_bytes(self.array()?))),
            0x81 => Ok(u64::from_be_bytes(self.array()?)),
            // The second byte is missing.
            0..128 => Err(Stop::Need(self.at + 1)),
            first => bad_at(from, format!("byte 0x{first:02x} where a length is expected")),
        }
    }

    /// Reads a string.
    #[inline]
    pub fn text(&mut self) -> Parsed<Text<'a>> {
        let Some(first) = self.bytes.get(self.at) else {
            return Err(Stop::Need(self.at + 1));
        };
        if first >> 6 != 3 {
            let from = self.offset();
            let length = self.length()?;
            return Ok(Text::Bytes(Cow::Borrowed(
                self.take(within_limit(length, from)?)?,
            )));
        }
        match self.u8()? {
            0xc0 => Ok(Text::Int(i64::from(i8::from_le_bytes(self.array()?)))),
            0xc1 => Ok(Text::Int(i64::from(i16::from_le_bytes(self.array()?)))),
            0xc2 => Ok(Text::Int(i64::from(self.i32()?))),
            COMPRESSED => self.compressed(),
            other => self.unknown_string(other),
        }
    }

    fn unknown_string<T>(&self, first: u8) -> Parsed<T> {
        bad_at(
            self.offset() - 1,
            format!("unknown string encoding 0x{first:02x}"),
        )
    }

    /// Reads the header of a string. Returns the size of its content in the file.
    #[inline]
    pub fn text_head(&mut self) -> Parsed<u64> {
        let Some(first) = self.bytes.get(self.at) else {
            return Err(Stop::Need(self.at + 1));
        };
        if first >> 6 != 3 {
            let from = self.offset();
            let length = self.length()?;
            return Ok(within_limit(length, from)? as u64);
        }
        match self.u8()? {
            0xc0 => Ok(1),
            0xc1 => Ok(2),
            0xc2 => Ok(4),
            COMPRESSED => Ok(self.compressed_head()?.0 as u64),
            other => self.unknown_string(other),
        }
    }

    /// Skips at most `count` bytes. Returns the number of skipped bytes.
    #[inline]
    pub fn skip_up_to(&mut self, count: u64) -> u64 {
        let available = (self.bytes.len() - self.at) as u64;
        let skipped = count.min(available);
        self.at += skipped as usize;
        skipped
    }

    /// Reads a string without decompressing it. The content of an integer is its bytes in the file.
    #[inline]
    pub fn stored_text(&mut self) -> Parsed<Text<'a>> {
        let length = self.text_head()? as usize;
        Ok(Text::Bytes(Cow::Borrowed(self.take(length)?)))
    }

    /// Reads the compressed and the decompressed size of a string.
    pub fn compressed_head(&mut self) -> Parsed<(usize, usize)> {
        let from = self.offset() - 1;
        let (packed, length) = (self.length()?, self.length()?);
        if length > packed.saturating_mul(lzf::EXPANSION_MAX) {
            return bad_at(
                from,
                format!("{packed} compressed bytes cannot hold the declared {length}"),
            );
        }
        Ok((within_limit(packed, from)?, within_limit(length, from)?))
    }

    fn compressed(&mut self) -> Parsed<Text<'a>> {
        let from = self.offset() - 1;
        let (packed, length) = self.compressed_head()?;
        self.inflatable = self.inflatable.saturating_sub(length);
        if self.inflatable == 0 {
            return bad_at(from, "the decompressed strings are too long".to_string());
        }
        match lzf::decompress(self.take(packed)?, length) {
            Ok(bytes) => Ok(Text::Bytes(Cow::Owned(bytes))),
            Err(reason) => bad_at(from, reason),
        }
    }

    /// Reads a string as bytes.
    #[inline]
    pub fn bytes(&mut self) -> Parsed<Cow<'a, [u8]>> {
        Ok(match self.text()? {
            Text::Bytes(bytes) => bytes,
            Text::Int(n) => Cow::Owned(n.format_into(&mut NumBuffer::new()).as_bytes().to_vec()),
        })
    }
}

pub fn bad_at<T>(offset: u64, reason: impl Into<String>) -> Parsed<T> {
    Err(Stop::Bad(RdbError::damaged(offset, reason.into())))
}

fn within_limit(length: u64, offset: u64) -> Parsed<usize> {
    if length > STRING_BYTES_MAX {
        return bad_at(
            offset,
            format!("string of {length} bytes, more than the limit of {STRING_BYTES_MAX}"),
        );
    }
    Ok(length as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn len_of(bytes: &[u8]) -> Parsed<u64> {
        Cursor::new(bytes, 0).length()
    }

    #[test]
    fn all_encodings_of_lengths() {
        assert_eq!(len_of(&[63]).ok(), Some(63));
        assert_eq!(len_of(&[0x40 | 5, 7]).ok(), Some(5 * 256 + 7));
        assert_eq!(len_of(&[0x80, 0, 1, 0, 0]).ok(), Some(65536));
        assert_eq!(
            len_of(&[0x81, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff]).ok(),
            Some(u64::MAX)
        );
        assert_matches!(len_of(&[0x81, 1]), Err(Stop::Need(9)));
        assert_matches!(
            len_of(&[0x82, 0, 0, 0, 0]),
            Err(Stop::Bad(RdbError { offset: 0, .. }))
        );
        assert_matches!(len_of(&[0xc3]), Err(Stop::Bad(_)));
    }

    #[test]
    fn all_encodings_of_strings() {
        let read = |bytes: &[u8]| Cursor::new(bytes, 0).bytes().map(Cow::into_owned);
        assert_eq!(read(&[2, b'h', b'i']).ok().as_deref(), Some(&b"hi"[..]));
        assert_eq!(read(&[0xc0, 0xf4]).ok().as_deref(), Some(&b"-12"[..]));
        assert_eq!(read(&[0xc1, 0x2c, 1]).ok().as_deref(), Some(&b"300"[..]));
        assert_eq!(read(&[0xc2, 0, 0, 1, 0]).ok().as_deref(), Some(&b"65536"[..]));
        assert_eq!(
            read(&[0xc3, 4, 4, 0, b'a', 0x20, 0]).ok().as_deref(),
            Some(&b"aaaa"[..])
        );
        assert_matches!(read(&[0xc4, 0]), Err(Stop::Bad(_)));
        assert_matches!(read(&[5, b'a']), Err(Stop::Need(6)));
    }

    #[test]
    fn refuses_implausible_sizes() {
        let huge = [0x81, 0x80, 0, 0, 0, 0, 0, 0, 0];
        assert_matches!(
            Cursor::new(&huge, 9).text(),
            Err(Stop::Bad(RdbError { offset: 9, .. }))
        );
        let bomb = [0xc3, 3, 0x80, 0, 1, 0, 0, 0, b'a', b'b'];
        assert_matches!(Cursor::new(&bomb, 0).text(), Err(Stop::Bad(_)));
    }
}
