//! The limits of collection encodings. JavaScript has checked them.

use super::runtime::guard::Refused;
use crate::keyspace::Keyspace;
use crate::value::{Limits, LimitsRef};
use napi_derive::napi;

/// The option `limits`. `CollectionLimits` in `src/native/collection-limits.ts` describes the fields to users.
#[napi(object, js_name = "NativeCollectionLimits")]
pub struct CollectionLimits {
    pub hash_max_listpack_entries: u32,
    pub hash_max_listpack_value: u32,
    pub set_max_intset_entries: u32,
    pub set_max_listpack_entries: u32,
    pub set_max_listpack_value: u32,
    pub zset_max_listpack_entries: u32,
    pub zset_max_listpack_value: u32,
    pub list_max_listpack_size: i32,
    pub hll_sparse_max_bytes: u32,
    pub stream_node_max_bytes: u32,
    pub stream_node_max_entries: u32,
    pub lua_time_limit: u32,
}

impl From<CollectionLimits> for Limits {
    fn from(given: CollectionLimits) -> Limits {
        Limits {
            hash_entries: given.hash_max_listpack_entries as usize,
            hash_bytes: given.hash_max_listpack_value as usize,
            set_entries: given.set_max_listpack_entries as usize,
            set_bytes: given.set_max_listpack_value as usize,
            intset_entries: given.set_max_intset_entries as usize,
            zset_entries: given.zset_max_listpack_entries as usize,
            zset_bytes: given.zset_max_listpack_value as usize,
            list_size: given.list_max_listpack_size,
            hll_sparse_bytes: given.hll_sparse_max_bytes as usize,
            stream_node_bytes: given.stream_node_max_bytes as usize,
            stream_node_entries: given.stream_node_max_entries as usize,
            script_ms: given.lua_time_limit as usize,
            script_bytes: Limits::DEFAULT.script_bytes,
        }
    }
}

/// Applies the limits to an empty keyspace, if there are any.
pub fn with_limits(keyspace: Keyspace, limits: Option<CollectionLimits>) -> Result<Keyspace, Refused> {
    let Some(limits) = limits else {
        return Ok(keyspace);
    };
    let Some(limits) = LimitsRef::of(limits.into()) else {
        let text = "this process has used too many different values of limits; restart it".to_string();
        return Err(Refused::new("ERR", text));
    };
    Ok(keyspace.limited(limits))
}
