//! An element of a listpack or intset.

use crate::heap;
use std::borrow::Cow;
use std::fmt::NumBuffer;

/// A borrowed element of a collection. Integers and their decimal text are equal.
#[derive(Clone, Copy, Debug)]
pub enum Element<'a> {
    /// Bytes.
    Bytes(&'a [u8]),
    /// An integer, which represents its canonical decimal text.
    Int(i64),
}

impl<'a> Element<'a> {
    /// Returns the bytes of the element. `buffer` is used for an integer.
    pub fn as_bytes<'b>(&self, buffer: &'b mut NumBuffer<i64>) -> &'b [u8]
    where
        'a: 'b,
    {
        match *self {
            Element::Bytes(bytes) => bytes,
            Element::Int(n) => n.format_into(buffer).as_bytes(),
        }
    }

    /// Returns the bytes of the element.
    pub fn to_cow(&self) -> Cow<'a, [u8]> {
        match *self {
            Element::Bytes(bytes) => Cow::Borrowed(bytes),
            Element::Int(n) => Cow::Owned(n.format_into(&mut NumBuffer::new()).as_bytes().to_vec()),
        }
    }

    /// Returns the number of bytes, which does not depend on whether the element is stored as an integer.
    pub fn byte_len(&self) -> usize {
        self.as_bytes(&mut NumBuffer::new()).len()
    }

    /// Returns a copy of the bytes.
    pub fn to_vec(&self) -> Vec<u8> {
        heap::copy(self.as_bytes(&mut NumBuffer::new()))
    }
}

impl PartialEq for Element<'_> {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Element::Bytes(a), Element::Bytes(b)) => a == b,
            (Element::Int(a), Element::Int(b)) => a == b,
            _ => self.to_cow() == other.to_cow(),
        }
    }
}
