//! The permissions of Redis clients.

use crate::command::args::{QUOTED_BYTES_MAX, quoted_start};
use crate::command::permissions::{self, Denial};
use crate::version::LOCAL;
use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

/// Returns the reason and the object of a denial, or null if the request is allowed. `permissions` are encoded. For
/// `lookup`, the object is the option of `SORT` that could read any key.
#[napi(
    catch_unwind,
    ts_return_type = "[reason: 'command' | 'key' | 'channel' | 'lookup', object: string] | null"
)]
pub fn denial_of(permissions: BufferSlice<'_>, argv: Vec<BufferSlice<'_>>) -> Option<(String, String)> {
    let argv: Vec<&[u8]> = argv.iter().map(|argument| &**argument).collect();
    let (reason, object) = match permissions::denial_of(&permissions, &argv, LOCAL)? {
        Denial::Command => ("command", &[][..]),
        Denial::Key(_, key) => ("key", key),
        Denial::Channel(_, channel) => ("channel", channel),
        Denial::Lookup(option) => ("lookup", option.as_bytes()),
    };
    Some((reason.into(), quoted_start(object, QUOTED_BYTES_MAX).into()))
}
