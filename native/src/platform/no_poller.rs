//! Replaces `poller.rs`, which documents these items, on the systems where processes have no lanes.

#![allow(missing_docs, clippy::missing_safety_doc, reason = "see `poller.rs`")]

use std::io::{ErrorKind::Unsupported, Result};
use std::time::Duration;

pub enum Poller {}

impl Poller {
    pub fn new() -> Result<Poller> {
        Err(Unsupported.into())
    }

    pub fn add(&self, _stream: &Stream) -> Result<()> {
        match *self {}
    }

    pub fn await_room(&self, _stream: &Stream, _awaits: bool) -> Result<()> {
        match *self {}
    }

    pub fn wait(&self, _timeout: Duration) -> bool {
        match *self {}
    }

    pub fn interrupt(&self) {}
}

#[derive(Debug)]
pub enum Stream {}

impl Stream {
    pub unsafe fn duplicate(_socket: i32) -> Result<Stream> {
        Err(Unsupported.into())
    }

    pub fn read(&mut self, _bytes: &mut [u8]) -> Result<usize> {
        match *self {}
    }

    pub fn write(&mut self, _bytes: &[u8]) -> Result<usize> {
        match *self {}
    }
}
