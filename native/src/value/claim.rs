//! The placeholder that `getOrCompute` keeps in a key while it computes the value (`src/commands/json/claim.ts`).
//!
//! To the store's reads, a claim looks like a missing string. But `getOrCompute` itself finds claims with `GET`, also as a
//! Redis client, and a script of the log must see the same bytes in every release. So the commands return the claim, and
//! the methods of the client API and `command/claim.rs` remove it from their replies.

const PREFIX: &[u8] = b"holdfast:computing:";
/// The length of a claim. Two UUIDs and a colon follow the prefix.
pub const CLAIM_BYTES: usize = PREFIX.len() + 2 * 36 + 1;

/// Whether a string is a claim.
#[inline]
pub fn is_claim(bytes: &[u8]) -> bool {
    bytes.len() == CLAIM_BYTES && bytes.starts_with(PREFIX)
}
