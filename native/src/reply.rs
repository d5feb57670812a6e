//! Replies of commands, with the types of RESP3.

use crate::heap;
use crate::status::Status;
use crate::structure::element::Element;

/// A reply. It is converted to RESP2, RESP3 or JavaScript values later.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// A simple string such as `OK`.
    Simple(&'static str),
    /// A simple string with any text, such as the status reply of a script.
    Line(String),
    /// A boolean (an integer in RESP2).
    Bool(bool),
    /// A bulk string.
    Bulk(Vec<u8>),
    /// The null value (a null bulk string in RESP2).
    Null,
    /// The null array of RESP2.
    NullArray,
    /// An integer.
    Int(i64),
    /// A double (a bulk string in RESP2).
    Double(f64),
    /// A double with exactly these digits (a bulk string in RESP2).
    Decimal(String),
    /// An array.
    Array(Vec<Reply>),
    /// A map (a flat array in RESP2).
    Map(Vec<(Reply, Reply)>),
    /// An array of pairs (a flat array in RESP2). Unlike in a map, the order matters, or keys can repeat.
    Pairs(Vec<(Reply, Reply)>),
    /// Replies by key: a map in RESP3, an array of arrays in RESP2.
    ByKey(Vec<(Reply, Reply)>),
    /// A set (an array in RESP2).
    Set(Vec<Reply>),
    /// An error in the reply of a transaction.
    Error(Status),
}

impl Reply {
    /// The reply `OK`.
    pub const OK: Reply = Reply::Simple("OK");

    /// Returns a bulk string with a copy of `bytes`.
    pub fn bulk(bytes: &[u8]) -> Reply {
        Reply::Bulk(heap::copy(bytes))
    }

    /// Returns the approximate memory that the JavaScript engine needs for all bulk strings.
    pub fn engine_bytes(&self) -> usize {
        let of_pairs = |pairs: &[(Reply, Reply)]| {
            let bytes = pairs
                .iter()
                .map(|(first, second)| first.engine_bytes() + second.engine_bytes());
            bytes.sum()
        };
        match self {
            Reply::Bulk(bytes) => bytes.len() + size_of::<Reply>(),
            Reply::Array(items) | Reply::Set(items) => items.iter().map(Reply::engine_bytes).sum(),
            Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::ByKey(pairs) => of_pairs(pairs),
            _ => 0,
        }
    }

    /// The approximate memory of a reply without its content. It decides limits, so unlike `size_of` it must not
    /// change with the compiler: peers of two releases have to refuse the same commands.
    pub const BYTES: usize = 32;

    /// Returns the approximate memory of the reply.
    pub fn bytes(&self) -> usize {
        let content = match self {
            Reply::Bulk(bytes) => bytes.len(),
            Reply::Line(text) => text.len(),
            Reply::Array(items) | Reply::Set(items) => items.iter().map(Reply::bytes).sum(),
            Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::ByKey(pairs) => pairs
                .iter()
                .map(|(first, second)| first.bytes() + second.bytes())
                .sum(),
            _ => 0,
        };
        Reply::BYTES + content
    }

    /// Returns 1 for true and 0 for false.
    pub fn flag(yes: bool) -> Reply {
        Reply::Int(i64::from(yes))
    }

    /// Returns an integer. A count is always far below 2^63.
    pub fn count(n: usize) -> Reply {
        Reply::Int(n as i64)
    }
}

impl From<Element<'_>> for Reply {
    fn from(element: Element<'_>) -> Reply {
        Reply::Bulk(element.to_vec())
    }
}
