//! Listpacks: `bytes:u32 count:u16 entries 0xff`. Each entry ends with its own length, to allow reading
//! backwards.

use super::{BEYOND_END, Entries, Fault, array, check_count, check_frame, part};
use crate::structure::listpack::{back_length_size, read_back_length, read_entry};
use crate::value::Element;

const HEADER_BYTES: usize = 6;

/// Iterates over a listpack. A clone continues at the same position.
#[derive(Clone)]
pub struct Listpack<'a> {
    blob: &'a [u8],
    at: usize,
    seen: u64,
}

impl<'a> Listpack<'a> {
    pub fn new(blob: &'a [u8]) -> Result<Self, Fault> {
        check_frame(blob, HEADER_BYTES)?;
        Ok(Listpack {
            blob,
            at: HEADER_BYTES,
            seen: 0,
        })
    }

    /// Returns why [`read_entry`] has refused the next entry, with the position of the part that is incomplete.
    #[cold]
    fn refusal<T>(&self) -> Result<T, Fault> {
        let rest = &self.blob[self.at..];
        match rest[0] {
            first @ 0xf5.. => Fault::new(self.at, format!("reserved entry encoding 0x{first:02x}")),
            0xe0..=0xef => Fault::new(self.at + 2, BEYOND_END),
            0xf0 if rest.len() >= 5 => Fault::new(self.at + 5, BEYOND_END),
            _ => Fault::new(self.at + 1, BEYOND_END),
        }
    }

    /// Skips an entry, and checks that its back-length equals `length`.
    #[inline]
    fn skip(&mut self, length: usize) -> Result<(), Fault> {
        let end = self.at + length;
        // The end mark must follow the back-length.
        if length < 128 && self.blob.get(end) == Some(&(length as u8)) && end + 1 < self.blob.len() {
            self.at = end + 1;
        } else {
            let size = back_length_size(length);
            part(self.blob, end, size + 1)?;
            if read_back_length(self.blob, end + size) != Some((length, size)) {
                return Fault::new(end, "back-length that is not the entry's length");
            }
            self.at = end + size;
        }
        self.seen += 1;
        Ok(())
    }
}

impl<'a> Entries<'a> for Listpack<'a> {
    fn next_entry(&mut self) -> Result<Option<Element<'a>>, Fault> {
        if self.blob[self.at] == 0xff {
            if self.at + 1 != self.blob.len() {
                return Fault::new(self.at, "end mark before the end");
            }
            let declared = u16::from_le_bytes(array(self.blob, 4)?);
            check_count(declared, self.seen, self.at)?;
            return Ok(None);
        }
        let Some((element, length)) = read_entry(&self.blob[self.at..]) else {
            return self.refusal();
        };
        self.skip(length)?;
        Ok(Some(element))
    }

    fn at(&self) -> usize {
        self.at
    }
}

/// Returns the number of entries, or `None` if the listpack is invalid.
pub fn count_entries(blob: &[u8]) -> Option<u64> {
    let mut list = Listpack::new(blob).ok()?;
    while let Some((_, length)) = read_entry(&blob[list.at..]) {
        list.skip(length).ok()?;
    }
    list.next_entry().ok()?.is_none().then_some(list.seen)
}

#[cfg(test)]
mod tests {
    use super::super::all;
    use super::*;

    fn pack(count: u16, entries: &[u8]) -> Vec<u8> {
        let mut blob = (entries.len() as u32 + 7).to_le_bytes().to_vec();
        blob.extend_from_slice(&count.to_le_bytes());
        blob.extend_from_slice(entries);
        blob.push(0xff);
        blob
    }

    fn read(blob: &[u8]) -> Result<Vec<String>, Fault> {
        all(Listpack::new(blob)?)
    }

    #[test]
    fn every_encoding() {
        let entries = [
            &[0x07, 1][..],
            &[0x82, b'h', b'i', 3],
            &[0xdf, 0xff, 2],
            &[0xe0, 1, b'x', 3],
            &[0xf0, 1, 0, 0, 0, b'y', 6],
            &[0xf1, 0, 0x80, 3],
            &[0xf2, 0, 0, 0x80, 4],
            &[0xf3, 1, 0, 0, 0x80, 5],
            &[0xf4, 0, 0, 0, 0, 0, 0, 0, 0x80, 9],
        ];
        let blob = pack(entries.len() as u16, &entries.concat());
        let expected = [
            "7",
            "hi",
            "-1",
            "x",
            "y",
            "-32768",
            "-8388608",
            "-2147483647",
            "-9223372036854775808",
        ];
        assert_eq!(read(&blob), Ok(expected.map(String::from).to_vec()));
        for cut in 0..blob.len() {
            assert!(read(&blob[..cut]).is_err());
        }
    }

    #[test]
    fn counting_agrees_with_reading() {
        let long = [&[0xe0, 200][..], &[b'x'; 200], &[0x01, 0xca]].concat();
        let entries = [&[0x07, 1][..], &[0x82, b'h', b'i', 3], &long, &[0xf1, 0, 0x80, 3]].concat();
        let blob = pack(4, &entries);
        assert_eq!(read(&blob).map(|found| found.len()), Ok(4));
        assert_eq!(count_entries(&blob), Some(4));
        for at in 0..blob.len() {
            for byte in [0, 1, 0x7f, 0x80, 0xe0, 0xf0, 0xf1, 0xf5, 0xff] {
                let mut bad = blob.clone();
                bad[at] = byte;
                let found = read(&bad).ok().map(|found| found.len() as u64);
                assert_eq!(count_entries(&bad), found, "byte {at} is {byte}");
            }
            assert_eq!(count_entries(&blob[..at]), None);
        }
    }

    #[test]
    fn an_unknown_count_is_counted() {
        assert_eq!(read(&pack(u16::MAX, &[0x01, 1])), Ok(vec!["1".into()]));
        assert!(read(&pack(2, &[0x01, 1])).is_err());
    }

    #[test]
    fn refuses_inconsistent_listpacks() {
        let wrong_back_length = "back-length that is not the entry's length";
        for (entry, at, reason) in [
            (&[0x01, 2][..], 7, wrong_back_length),
            (&[0x01, 0x81], 7, wrong_back_length),
            (&[0x01], 7, BEYOND_END),
            (&[0x85, b'x'], 7, BEYOND_END),
            (&[0xe0, 9, b'x'], 8, BEYOND_END),
            (&[0xf0, 1], 7, BEYOND_END),
            (&[0xf0, 0xff, 0xff, 0xff, 0xff, 5], 11, BEYOND_END),
            (&[0xf4, 1, 2], 7, BEYOND_END),
            (&[0xf5, 1], 6, "reserved entry encoding 0xf5"),
            (&[0xff], 6, "end mark before the end"),
        ] {
            assert_eq!(read(&pack(1, entry)), Fault::new(at, reason), "{entry:x?}");
        }
    }
}
