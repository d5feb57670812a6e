//! The end of the mailbox in a thread that sends requests.

use super::super::runtime::guard::{Refused, finalize, guarded};
use super::super::state_machine::{NS_PER_MS, encoded};
use super::{listen, mailbox_of};
use crate::heap;
use crate::keyspace::Intent;
use crate::keyspace::registry::{self, Registered};
use crate::log::{Call, Mailbox, ReadWait, Submission};
use crate::state_machine::add_intents;
use napi::Env;
use napi::bindgen_prelude::{BufferSlice, Either};
use napi_derive::napi;
use std::collections::VecDeque;
use std::sync::Arc;

finalize!(LogCaller);

/// The end of a store's mailbox in a thread that sends requests.
#[napi(custom_finalize)]
pub struct LogCaller {
    mailbox: Arc<Mailbox>,
    /// The id of each shard's state machine.
    machines: Vec<u32>,
    caller: usize,
    /// The first parts of a long request. They wait for the last one, because a request of another thread between them
    /// would cancel the long request (rule X6).
    parts: Vec<Submission>,
    /// Blocks of replies that were taken from the mailbox, but not by JavaScript.
    blocks: VecDeque<Vec<u8>>,
}

/// Connects the calling thread to the store that has these state machines, one for each shard.
#[napi(catch_unwind)]
pub fn log_caller_open(machines: Vec<u32>, caller: u32) -> Result<LogCaller, Refused> {
    Ok(LogCaller {
        mailbox: mailbox_of(machines.first().copied())?,
        machines,
        caller: caller as usize,
        parts: Vec::new(),
        blocks: VecDeque::new(),
    })
}

impl LogCaller {
    fn registered(&self, shard: u32) -> Option<Arc<Registered>> {
        registry::get(*self.machines.get(shard as usize)?)
    }

    fn awaited_intents(&self, shard: u32, now: f64) -> Vec<Intent> {
        let of_page = |shard: Arc<Registered>| {
            let page = shard.machine.page()?;
            Some(page.awaited_intents((now * NS_PER_MS) as u64, shard.machine.applied()))
        };
        self.registered(shard).and_then(of_page).unwrap_or_default()
    }
}

#[napi]
impl LogCaller {
    /// Returns a descriptor that becomes readable when there are replies. Throws `IO`.
    #[napi(catch_unwind)]
    pub fn listen(&self) -> Result<i32, Refused> {
        listen(|wake| self.mailbox.replies[self.caller].set_wake(Some(wake())))
    }

    /// Copies the request chunk in the first `length` of `bytes` into the mailbox. Without memory for it, the earlier
    /// parts of the same request are dropped, too. With `continues`, the chunk is a part of a long request, and waits
    /// for the last part.
    #[napi(catch_unwind)]
    #[allow(clippy::too_many_arguments, reason = "an object would slow down every write")]
    pub fn submit(
        &mut self,
        shard: u32,
        first_id: f64,
        count: u32,
        bytes: &[u8],
        length: u32,
        continues: bool,
        is_patient: bool,
    ) -> Result<(), Refused> {
        let copy = || {
            let chunk = &bytes[..length as usize];
            self.registered(shard).inspect(|shard| add_intents(shard, chunk));
            Ok(heap::copy(chunk))
        };
        let requests = guarded(copy).inspect_err(|_| self.parts.clear())?;
        self.parts.push(Submission {
            shard: shard as u16,
            caller: self.caller,
            first_id: first_id as u64,
            count: count.into(),
            requests,
            is_patient,
        });
        if !continues {
            self.mailbox.requests.add(self.parts.drain(..).map(Call::Write));
        }
        Ok(())
    }

    /// W4: keeps the requests up to `last_id` from being sent from now on, except for patient ones.
    #[napi(catch_unwind)]
    pub fn give_up(&self, shard: u32, last_id: f64) {
        let mut given_up = self.mailbox.given_up.lock();
        given_up.insert((shard as u16, self.caller), last_id as u64);
    }

    /// F8: requests the outcome `reply` when reads from before the time `at` may run, or else `gone`. See [`ReadWait`].
    #[napi(catch_unwind)]
    pub fn wait_as_leaseholder(&self, shard: u32, id: f64, at: f64) {
        self.mailbox.requests.add([Call::Read(ReadWait {
            shard: shard as u16,
            caller: self.caller,
            id: id as u64,
            at,
            intents: self.awaited_intents(shard, at),
        })]);
    }

    /// Whether a read of this process has found an intent whose write it has not applied yet (rule F12).
    #[napi(catch_unwind)]
    pub fn awaits_intent(&self, shard: u32, now: f64) -> bool {
        !self.awaited_intents(shard, now).is_empty()
    }

    /// Wakes the thread that advances the logs, unless it has already taken the requests.
    #[napi(catch_unwind)]
    pub fn wake(&self) {
        self.mailbox.requests.wake();
    }

    /// Copies the next blocks of replies to `into`, and returns their size. Returns a larger block itself.
    #[napi(catch_unwind, ts_return_type = "number | Buffer | null")]
    pub fn take<'env>(
        &mut self,
        env: &'env Env,
        mut into: BufferSlice<'_>,
    ) -> Result<Either<u32, Option<BufferSlice<'env>>>, Refused> {
        self.mailbox.replies[self.caller].take(&mut self.blocks);
        if let Some(block) = self.blocks.pop_front_if(|block| block.len() > into.len()) {
            return encoded(env, block).map(Either::B);
        }
        let mut length = 0;
        while let Some(block) = self
            .blocks
            .pop_front_if(|block| length + block.len() <= into.len())
        {
            into[length..][..block.len()].copy_from_slice(&block);
            length += block.len();
        }
        Ok(Either::A(length as u32))
    }

    /// Closes the socket of [`LogCaller::listen`], and frees the replies.
    #[napi(catch_unwind)]
    pub fn close(&mut self) {
        let replies = &self.mailbox.replies[self.caller];
        replies.set_wake(None);
        replies.take(&mut self.blocks);
        self.blocks = VecDeque::new();
        self.mailbox = Arc::default();
    }
}
