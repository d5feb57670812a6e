//! Hides the claims of `getOrCompute` from the reads that do not return a whole string.

use crate::keyspace::Db;
use crate::reply::Reply;
use crate::value::claim::CLAIM_BYTES;

/// Replaces the reply of a command that returns a part or a property of a claim by its reply for a missing key.
#[inline]
pub fn hide_derived(db: &Db<'_>, name: &str, argv: &[&[u8]], reply: Reply) -> Reply {
    let missing = match name {
        "strlen" if reply == Reply::count(CLAIM_BYTES) => Reply::Int(0),
        "getrange" | "substr" => Reply::bulk(b""),
        "digest" => Reply::Null,
        _ => return reply,
    };
    if db.holds_claim(argv[1]) { missing } else { reply }
}
