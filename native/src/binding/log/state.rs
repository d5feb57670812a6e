//! The logs of a worker, and the numbers that its JavaScript reads.
//!
//! The driver reads indexes and times far more often than it commands anything. So each call ends by copying them to
//! typed arrays, and a read needs no call. Only this thread uses the arrays, and they are current whenever it runs.

use super::super::runtime::guard::{Refused, guarded};
use super::super::state_machine::CLOSED;
use super::machine::MachineRef;
use crate::log::{Leader, Logs, Progress, ShardLog};
use napi::bindgen_prelude::Float64Array;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The log of a shard with its state machine.
pub type Shard = ShardLog<MachineRef>;

/// The arrays of one shard.
pub struct View {
    pub fields: Float64Array,
    /// The fields of each follower, one after the other. A leader replaces the array with its followers.
    pub followers: Option<Float64Array>,
}

/// What the objects of one worker share.
pub struct State {
    pub logs: Logs<MachineRef>,
    pub views: BTreeMap<u16, View>,
}

/// A reference to the [`State`], which is `None` after `close`.
#[derive(Clone)]
pub struct Shared(pub Rc<RefCell<Option<State>>>);

pub fn closed() -> Refused {
    Refused::new(CLOSED, "the log was closed".to_string())
}

impl Shared {
    /// Runs `work`, and updates the arrays of the shards that it has changed.
    pub fn with<T>(&self, work: impl FnOnce(&mut State) -> Result<T, Refused>) -> Result<T, Refused> {
        guarded(|| {
            let mut state = self.0.borrow_mut();
            let state = state.as_mut().ok_or_else(closed)?;
            let result = work(state);
            state.publish();
            result
        })
    }
}

impl State {
    fn publish(&mut self) {
        while self.logs.changed != 0 {
            let shard = self.logs.changed.trailing_zeros() as u16;
            self.logs.changed &= !(1 << shard);
            let Some((log, view)) = self.logs.shard(shard).zip(self.views.get_mut(&shard)) else {
                continue;
            };
            fill(&mut view.fields, fields_of(log));
            if let Some((leader, array)) = log.leader.as_ref().zip(view.followers.as_mut()) {
                fill(array, leader.followers().iter().flat_map(fields_of_follower));
            }
        }
    }
}

fn fill(array: &mut Float64Array, values: impl IntoIterator<Item = f64>) {
    // SAFETY: the array belongs to this thread, whose JavaScript waits for the end of this call, and is never transferred.
    let slots = unsafe { array.as_mut() };
    slots
        .iter_mut()
        .zip(values)
        .for_each(|(slot, value)| *slot = value);
}

/// `Field` in `src/raft/native-log.ts` has the same order.
fn fields_of(log: &Shard) -> [f64; 26] {
    let (entries, session, leader) = (&log.entries, &log.own.session, log.leader.as_ref());
    let term = |index| entries.term(index).unwrap_or(0) as f64;
    let of_leader = |value: fn(&Leader) -> f64| leader.map_or(0.0, value);
    [
        entries.base().index as f64,
        entries.base().term as f64,
        entries.last_index() as f64,
        term(entries.last_index()),
        entries.durable() as f64,
        entries.commit() as f64,
        term(entries.commit()),
        entries.applied() as f64,
        term(entries.applied()),
        entries.uncommitted_bytes() as f64,
        log.storing.finished as f64,
        entries.configuration_changes.len() as f64,
        log.follower.matched as f64,
        log.heard.count as f64,
        log.heard.at,
        log.heard.sent_at,
        log.heard.commit as f64,
        of_leader(|leader| leader.committed_at),
        of_leader(|leader| leader.snapshots.len() as f64),
        log.proposing.durations.len() as f64,
        log.applying.executing().map_or(-1.0, |session| session as f64),
        log.applying.is_paused().into(),
        session.pending() as f64,
        session.deadline(),
        session.abandoned.len() as f64,
        log.has_new_requests.into(),
    ]
}

/// `FollowerField` in `src/raft/native-log.ts` has the same order.
fn fields_of_follower(progress: &Progress) -> [f64; 5] {
    [
        progress.matched as f64,
        (progress.state as u8).into(),
        progress.has_lost_state.into(),
        progress.acked_at,
        progress.replies as f64,
    ]
}
