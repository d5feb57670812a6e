//! LZ4 blocks, for the log objects of the archive. The codecs of Node.js need several times the CPU time.

use super::super::log::copied;
use super::super::runtime::guard::{Refused, guarded};
use crate::heap;
use lz4_flex::block;
use napi::Env;
use napi::bindgen_prelude::BufferSlice;
use napi_derive::napi;

/// One byte of a block stands for at most this many bytes of content.
const EXPANSION_MAX: usize = 255;

fn zeros(bytes: usize) -> Vec<u8> {
    let mut zeros = Vec::new();
    heap::reserve(&mut zeros, bytes);
    zeros.resize(bytes, 0);
    zeros
}

/// Returns an LZ4 block without a header or a checksum. Throws `OOM`.
#[napi(catch_unwind)]
pub fn lz4_compress<'env>(env: &'env Env, content: &[u8]) -> Result<BufferSlice<'env>, Refused> {
    guarded(|| {
        let mut out = zeros(block::get_maximum_output_size(content.len()));
        let length = block::compress_into(content, &mut out).expect("the output has the maximum size");
        copied(env, &out[..length])
    })
}

/// Returns null unless `bytes` is a valid LZ4 block whose content has exactly `size` bytes. Throws `OOM`.
#[napi(catch_unwind)]
pub fn lz4_decompress<'env>(
    env: &'env Env,
    bytes: &[u8],
    size: u32,
) -> Result<Option<BufferSlice<'env>>, Refused> {
    if size as usize > EXPANSION_MAX.saturating_mul(bytes.len()) {
        return Ok(None);
    }
    guarded(|| {
        let mut out = zeros(size as usize);
        let is_exact = block::decompress_into(bytes, &mut out).is_ok_and(|length| length == out.len());
        is_exact.then(|| copied(env, &out)).transpose()
    })
}
