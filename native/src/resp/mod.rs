//! RESP, the wire format of requests and replies: RESP2, RESP3, and a lossless variant for replies between
//! threads.
//!
//! A request is an array of bulk strings. It has the same bytes on a client's connection, in the log, and in
//! an append-only file.
//!
//! Parsers accept incomplete data and then ask for more. They allocate no more memory than the received data
//! justifies, and never panic.

mod line;
mod reply;
mod request;

pub use line::{Cursor, Step, Stop};
pub use reply::{Item, Protocol, decode_reply, encode_reply, read_count, read_item};
pub use request::{Argv, Limits, RequestParser, encode_request, parse_request};

/// Maximum number of arguments in a request.
pub const REQUEST_ARGS_MAX: usize = 1024 * 1024;
/// Maximum nesting of a decoded reply. A script's reply has at most 100 levels.
pub const REPLY_DEPTH_MAX: usize = 128;

/// The result of a parser.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress<T> {
    /// A complete value, and the number of bytes it used.
    Done(T, usize),
    /// The data is incomplete.
    NeedMore,
}

/// Why data is not valid RESP, as a text of Redis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed(pub String);

impl std::fmt::Display for Malformed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Malformed {}

#[cfg(test)]
mod tests;
