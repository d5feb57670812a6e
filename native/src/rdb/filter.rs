//! Selects keys of a file.

use super::event::KeyHead;
use super::format::type_name;
use crate::glob;

/// The conditions for a key. The default accepts every key.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// A glob pattern for the key, as in `SCAN ... MATCH`.
    pub pattern: Option<Vec<u8>>,
    /// The accepted types, with the names that `TYPE` returns. Empty accepts all.
    pub types: Vec<String>,
    /// The number of the database.
    pub db: Option<u64>,
}

impl Filter {
    /// Whether the filter accepts the database.
    pub fn wants_db(&self, db: u64) -> bool {
        self.db.is_none_or(|wanted| wanted == db)
    }

    /// Whether the filter accepts the key, in any database.
    fn wants_key(&self, key: &[u8], rdb_type: u8) -> Result<bool, String> {
        let is_type = |name: &'static str| self.types.iter().any(|wanted| wanted == name);
        Ok(
            (self.types.is_empty() || type_name(rdb_type).is_some_and(is_type))
                && fits(self.pattern.as_deref(), key)?,
        )
    }

    /// Whether the filter accepts the key.
    ///
    /// # Errors
    /// If the pattern is too slow for the key.
    pub fn wants(&self, head: &KeyHead<'_>) -> Result<bool, String> {
        Ok(self.wants_db(head.db) && self.wants_key(head.key, head.rdb_type)?)
    }
}

/// Whether `key` matches `pattern`, if there is one. Fails if the pattern is too slow for the key.
pub(super) fn fits(pattern: Option<&[u8]>, key: &[u8]) -> Result<bool, String> {
    let is_match = pattern.map_or(Some(true), |pattern| glob::try_matches(pattern, key));
    is_match.ok_or_else(|| glob::TOO_SLOW.trim_start_matches("ERR ").into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rdb::format;

    #[test]
    fn every_condition_has_to_hold() {
        let filter = Filter {
            pattern: Some(b"user:1?".to_vec()),
            types: vec!["hash".into(), "list".into()],
            db: Some(3),
        };
        assert!(filter.wants_key(b"user:10", format::HASH_LISTPACK).unwrap());
        assert!(filter.wants_key(b"user:1\n", format::LIST_QUICKLIST_2).unwrap());
        assert!(!filter.wants_key(b"user:10", format::STRING).unwrap());
        assert!(!filter.wants_key(b"user:100", format::HASH).unwrap());
        assert!(!filter.wants_key(b"a:user:10", format::HASH).unwrap());
        assert!(filter.wants_db(3) && !filter.wants_db(0));
    }

    #[test]
    fn without_conditions_every_key_is_wanted() {
        let filter = Filter::default();
        assert!(filter.wants_key(b"", format::MODULE_2).unwrap() && filter.wants_db(7));
    }
}
