//! The cursors of `HSCAN`, `SSCAN` and `ZSCAN`.

/// Where a scan continues. A cursor carries its order, so a scan that a script has begun can continue outside of
/// it. Encoded cursors are small enough to survive Lua's `tonumber` and `tostring`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cursor {
    /// In the order of hashes, which is the same in all processes of a store. See [`super::Page`].
    Hash(u64),
    /// Backwards by position, which is the same on all peers (rule D2). The positions below this one are left.
    /// An insertion appends its entry, and a removal only moves an entry to a lower position, so no entry can escape
    /// from that range.
    Below(u32),
    /// Among the expiring fields of a hash, which follow the positions. See `Expiring::scan`.
    Expiring(u32),
}

impl Cursor {
    /// Decodes the number that a client has sent.
    pub fn decode(cursor: u64) -> Cursor {
        match cursor >> u32::BITS {
            1 => Cursor::Below(cursor as u32),
            2 => Cursor::Expiring(cursor as u32),
            _ => Cursor::Hash(cursor),
        }
    }

    /// Returns the number for a client, which is 0 if no position is left.
    pub fn encode(self) -> u64 {
        match self {
            Cursor::Hash(cursor) => cursor,
            Cursor::Below(0) => 0,
            Cursor::Below(end) => (1 << u32::BITS) | u64::from(end),
            Cursor::Expiring(from) => (2 << u32::BITS) | u64::from(from),
        }
    }

    /// Returns a cursor whose page and cost depend only on the log. A scan in hash order has to start over, which
    /// repeats entries but misses none.
    pub fn replicated(self) -> Cursor {
        match self {
            Cursor::Hash(_) => Cursor::Below(u32::MAX),
            _ => self,
        }
    }
}
