//! Replaces `shared_memory.rs`, which documents these items, on the systems where processes share no memory.

#![allow(missing_docs, reason = "see `shared_memory.rs`")]

use std::io::{ErrorKind::Unsupported, Result};
use std::ptr::NonNull;

#[derive(Debug)]
pub enum SharedMemory {}

impl SharedMemory {
    pub fn create(_size: usize) -> Result<SharedMemory> {
        Err(Unsupported.into())
    }

    pub fn start(&self) -> NonNull<u8> {
        match *self {}
    }

    pub fn size(&self) -> usize {
        match *self {}
    }
}

pub fn send_memories(_socket: i32, _text: &str, _memories: &[&SharedMemory]) -> Result<()> {
    Err(Unsupported.into())
}

#[derive(Debug)]
pub enum MemoryReceiver {}

impl MemoryReceiver {
    pub fn connect(_path: &str) -> Result<MemoryReceiver> {
        Err(Unsupported.into())
    }

    pub fn descriptor(&self) -> i32 {
        match *self {}
    }

    pub fn receive(&self, _size: usize) -> Result<Option<(String, Vec<SharedMemory>)>> {
        match *self {}
    }
}

pub fn boottime_offset_ns() -> Result<i64> {
    Ok(0)
}
