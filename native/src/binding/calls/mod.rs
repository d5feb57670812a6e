//! The functions that run commands on a keyspace, from the fast paths to whole pipelines of RESP.

pub(super) mod blocked_clients;
pub(super) mod deferred;
pub(super) mod fast_collections;
pub(super) mod fast_path;
pub(super) mod generic;
pub(super) mod handle;
pub(super) mod intents;
pub(super) mod partial;
pub(super) mod pipeline;
pub(super) mod resp_reply;
pub(super) mod routing;
pub(super) mod tickets;
