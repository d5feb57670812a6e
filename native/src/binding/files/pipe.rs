//! A queue of bytes between JavaScript and a job. Through it, a snapshot is sent while it is encoded, and
//! loaded while it arrives. The calls of JavaScript never wait.

use crate::binding::runtime::guard::finalize;
use crate::sync::{Condvar, Mutex};
use napi::bindgen_prelude::Uint8Array;
use napi_derive::napi;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

finalize!(RdbPipe);

/// Maximum time that a job waits, before it checks whether it was cancelled.
const WAIT: Duration = Duration::from_millis(2);

#[derive(Default)]
struct Content {
    pieces: VecDeque<Vec<u8>>,
    /// Number of bytes that were read from the first piece.
    offset: usize,
    /// Number of unread bytes.
    bytes: usize,
    has_ended: bool,
}

/// The queue. It has no capacity of its own: each writer decides when it waits.
#[derive(Default)]
pub(super) struct Pipe {
    content: Mutex<Content>,
    changed: Condvar,
}

impl Pipe {
    /// Appends a copy of `bytes`.
    pub fn write(&self, bytes: &[u8]) {
        let piece = bytes.to_vec();
        let mut content = self.content.lock();
        content.pieces.push_back(piece);
        content.bytes += bytes.len();
        self.changed.notify_all();
    }

    /// Moves as many bytes as possible to `target`, and returns their number.
    fn read(&self, target: &mut [u8]) -> usize {
        let (content, mut count) = (&mut *self.content.lock(), 0);
        while count < target.len()
            && let Some(piece) = content.pieces.front()
        {
            let rest = &piece[content.offset..];
            let length = rest.len().min(target.len() - count);
            target[count..count + length].copy_from_slice(&rest[..length]);
            count += length;
            content.offset += length;
            if content.offset == piece.len() {
                content.pieces.pop_front();
                content.offset = 0;
            }
        }
        content.bytes -= count;
        self.changed.notify_all();
        count
    }

    /// Reads like a file: 0 is the end. Returns `None` after a short wait if the pipe was empty.
    pub fn read_or_wait(&self, target: &mut [u8]) -> Option<usize> {
        let mut content = self.content.lock();
        if content.bytes == 0 && !content.has_ended {
            self.changed.wait_for(&mut content, WAIT);
            return None;
        }
        drop(content);
        Some(self.read(target))
    }

    /// Returns whether fewer than `bytes_max` bytes are unread. If not, it waits for a moment first.
    pub fn wait_for_room(&self, bytes_max: usize) -> bool {
        let mut content = self.content.lock();
        if content.bytes >= bytes_max {
            self.changed.wait_for(&mut content, WAIT);
        }
        content.bytes < bytes_max
    }
}

/// JavaScript's end of a [`Pipe`], which queues bytes to or from a job. No call blocks.
#[napi(custom_finalize)]
#[derive(Default)]
pub struct RdbPipe {
    pipe: Arc<Pipe>,
}

impl RdbPipe {
    /// Returns the end for a job.
    pub(super) fn share(&self) -> Arc<Pipe> {
        self.pipe.clone()
    }
}

#[napi]
impl RdbPipe {
    /// Creates an empty pipe.
    #[napi(constructor, catch_unwind)]
    pub fn new() -> RdbPipe {
        RdbPipe::default()
    }

    /// Number of unread bytes.
    #[napi(getter, catch_unwind)]
    pub fn bytes(&self) -> f64 {
        self.pipe.content.lock().bytes as f64
    }

    /// Appends a copy of `bytes`.
    #[napi(catch_unwind)]
    pub fn write(&self, bytes: Uint8Array) {
        self.pipe.write(&bytes);
    }

    /// Moves the next bytes to `target`, and returns their number.
    #[napi(catch_unwind)]
    pub fn read(&self, mut target: Uint8Array) -> u32 {
        // SAFETY: the bytes belong to the caller, which reads them after this call.
        self.pipe.read(unsafe { target.as_mut() }) as u32
    }

    /// Reports to the job that no more bytes follow.
    #[napi(catch_unwind)]
    pub fn end(&self) {
        self.pipe.content.lock().has_ended = true;
        self.pipe.changed.notify_all();
    }

    /// Frees the unread bytes now, because the garbage collector does not know their size.
    #[napi(catch_unwind)]
    pub fn clear(&self) {
        let mut content = self.pipe.content.lock();
        let (pieces, bytes) = (std::mem::take(&mut content.pieces), content.bytes);
        (content.offset, content.bytes) = (0, 0);
        drop(content);
        crate::lazy_free::drop_lazily(pieces, bytes);
    }
}
