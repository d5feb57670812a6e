//! The bytes after the end of the RDB data. An append-only file of Redis 4 to 6 has all its recent writes there.
//! A reader that ignored them would lose data without an error.

/// The length of the mark that ends a diskless transfer. `redis-cli --rdb -` prints it after the file.
const END_MARK_BYTES: usize = 40;

/// How a user converts an append-only file.
pub(super) const APPEND_ONLY_ADVICE: &str = "let Redis load the file, and use the result of its SAVE";

/// Redis 7 keeps the recent writes in other files, and marks the RDB file with the auxiliary field `aof-base`.
pub(super) const REFUSAL_OF_BASE_FILE: &str = "it is the base of an append-only file, and is missing the writes in \
    the other files of its appendonlydir (let Redis load this directory, and use the result of its SAVE)";

/// The first bytes after the RDB data, which are enough to name their kind.
#[derive(Debug, Default)]
pub(super) struct Rest(Vec<u8>);

impl Rest {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        let missing = END_MARK_BYTES + 1 - self.0.len();
        self.0.extend_from_slice(&bytes[..bytes.len().min(missing)]);
    }

    /// Returns why the file is refused, or `None` if the rest contains no data.
    pub(super) fn refusal(&self) -> Option<String> {
        let head = self.0.as_slice();
        if head.is_empty() || (head.len() == END_MARK_BYTES && head.iter().all(u8::is_ascii_hexdigit)) {
            return None;
        }
        let (kind, advice) = if begins_with_command(head) {
            ("the commands of an append-only file", APPEND_ONLY_ADVICE)
        } else if head.starts_with(b"REDIS") || head.starts_with(b"VALKEY") {
            ("another RDB file", "split the file at this offset")
        } else {
            (
                "unknown bytes",
                "if they are not needed, cut the file at this offset",
            )
        };
        Some(format!(
            "the RDB data is followed by {kind}, which would be lost ({advice})"
        ))
    }
}

/// Whether `bytes` begin as an append-only file does: with a request, or with the time stamp of Redis 7.
pub(super) fn begins_with_command(bytes: &[u8]) -> bool {
    matches!(bytes, [b'*', b'1'..=b'9', ..] | [b'#', b'T', b'S', b':', ..])
}
