//! The logs of a worker, and the numbers that its JavaScript reads.
//!
//! The driver reads indexes and times far more often than it commands anything. So each call ends by copying them to
//! typed arrays, and a read needs no call. Only this thread uses the arrays, and they are current unless the logs are lent.

use super::super::runtime::guard::{Refused, guarded};
use super::super::state_machine::CLOSED;
use super::loan::{Lendable, Loan};
use super::machine::MachineRef;
use crate::log::{Leader, Logs, Progress, ShardLog};
use napi::bindgen_prelude::Float64Array;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// The log of a shard with its state machine.
pub type Shard = ShardLog<MachineRef>;

/// The arrays of one shard.
pub struct View {
    pub fields: Float64Array,
    /// The fields of each follower, one after the other. A leader replaces the array with its followers.
    pub followers: Option<Float64Array>,
}

/// What a call from JavaScript works on.
pub struct State<'a> {
    pub logs: &'a mut Logs<MachineRef>,
    pub views: &'a mut BTreeMap<u16, View>,
}

struct Owner {
    loan: Arc<Loan>,
    views: RefCell<BTreeMap<u16, View>>,
    /// Whether the simulator is inspecting the logs, so that calls leave them lent.
    is_peeking: Cell<bool>,
}

/// A terminated worker cannot call `close`, and native threads must not go on advancing its logs.
impl Drop for Owner {
    fn drop(&mut self) {
        self.loan.reclaim(Option::take);
    }
}

/// What the objects of one worker share.
#[derive(Clone)]
pub struct Shared(Rc<Owner>);

pub fn closed() -> Refused {
    Refused::new(CLOSED, "the log was closed".to_string())
}

impl Shared {
    pub fn new(logs: Logs<MachineRef>) -> Shared {
        Shared(Rc::new(Owner {
            loan: Arc::new(Loan::new(Some(Lendable::new(logs)))),
            views: RefCell::default(),
            is_peeking: Cell::new(false),
        }))
    }

    pub fn loan(&self) -> &Arc<Loan> {
        &self.0.loan
    }

    /// Ends any loan, runs `work`, and updates the arrays of the shards that have changed.
    pub fn with<T>(&self, work: impl FnOnce(&mut State<'_>) -> Result<T, Refused>) -> Result<T, Refused> {
        self.with_lendable(|Lendable { logs, .. }| {
            let views = &mut *self.0.views.borrow_mut();
            work(&mut State { logs, views })
        })
    }

    /// Like [`Shared::with`], for the calls that begin and end a loan.
    pub fn with_lendable<T>(
        &self,
        work: impl FnOnce(&mut Lendable) -> Result<T, Refused>,
    ) -> Result<T, Refused> {
        let run = |lendable: &mut Option<Lendable>| {
            let lendable = lendable.as_mut().ok_or_else(closed)?;
            let result = work(lendable);
            let (logs, views) = (&mut lendable.logs, &mut *self.0.views.borrow_mut());
            State { logs, views }.publish();
            result
        };
        guarded(|| match self.0.is_peeking.get() {
            true => self.0.loan.peek(run),
            false => self.0.loan.reclaim(run),
        })
    }

    /// Also updates the arrays when peeking begins.
    pub fn set_peeking(&self, is_peeking: bool) -> Result<(), Refused> {
        self.0.is_peeking.set(is_peeking);
        if is_peeking { self.with(|_| Ok(())) } else { Ok(()) }
    }

    pub fn close(&self) {
        self.0.loan.reclaim(Option::take);
        self.0.views.take();
    }
}

impl State<'_> {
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
