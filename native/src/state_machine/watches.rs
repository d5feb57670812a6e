//! The watches in a snapshot (rule D5).

use super::entry_payload::{Cursor, MalformedPayload};
use crate::keyspace::Watch;

/// What the decoder expects if a number is missing.
const FIELD: &str = "a watch's field";

/// Encodes watches.
pub fn save(watches: &[Watch]) -> Vec<u8> {
    let mut out = Vec::from((watches.len() as u32).to_le_bytes());
    for watch in watches {
        out.extend(watch.hash.to_le_bytes());
        out.push(watch.database);
        out.extend(watch.watcher.to_le_bytes());
        out.extend(watch.until_ms.to_le_bytes());
        out.push(u8::from(watch.exists));
    }
    out
}

/// Decodes the watches at the start of `bytes`. Also returns the remaining bytes.
pub fn load(bytes: &[u8]) -> Result<(Vec<Watch>, &[u8]), MalformedPayload> {
    let mut cursor = Cursor { bytes, at: 0 };
    let mut watches = Vec::new();
    for _ in 0..cursor.u32(FIELD)? {
        watches.push(Watch {
            hash: cursor.u64(FIELD)?,
            database: cursor.take(1, FIELD)?[0],
            watcher: cursor.i64(FIELD)?,
            until_ms: cursor.i64(FIELD)?,
            exists: cursor.take(1, FIELD)? != [0],
        });
    }
    Ok((watches, &bytes[cursor.at..]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keyspace::Keyspace;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_bytes_are_refused_or_restored(
            count in prop_oneof![0..8u32, any::<u32>()],
            body in prop::collection::vec(any::<u8>(), 0..200),
        ) {
            let bytes = [&count.to_le_bytes()[..], &body[..]].concat();
            if let Ok((watches, rest)) = load(&bytes) {
                let saved = save(&watches);
                prop_assert_eq!(saved.len() + rest.len(), bytes.len());
                Keyspace::with_log_clock(0).restore_watches(&watches);
                prop_assert_eq!(load(&saved).ok().map(|loaded| loaded.0), Some(watches));
            }
        }
    }
}
