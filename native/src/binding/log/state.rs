//! The logs of a worker, and the numbers that its JavaScript reads.
//!
//! The driver reads indexes and times far more often than it commands anything. So each call ends by copying them to
//! typed arrays, and a read needs no call. Only this thread uses the arrays, and they are current unless the logs are lent.

use super::super::runtime::guard::{Refused, guarded};
use super::super::state_machine::CLOSED;
use super::fields::{publish_followers, publish_log};
use super::loan::{Lendable, Loan};
use super::machine::MachineRef;
use crate::log::{Logs, ShardLog};
use napi::bindgen_prelude::Float64Array;
use std::cell::RefCell;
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
    #[cfg(feature = "simulator")]
    is_peeking: std::cell::Cell<bool>,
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
            #[cfg(feature = "simulator")]
            is_peeking: false.into(),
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
        #[cfg(feature = "simulator")]
        if self.0.is_peeking.get() {
            return guarded(|| self.0.loan.peek(run));
        }
        guarded(|| self.0.loan.reclaim(run))
    }

    /// Also updates the arrays when peeking begins.
    #[cfg(feature = "simulator")]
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
            publish_log(&mut view.fields, log);
            if let Some((leader, array)) = log.leader.as_ref().zip(view.followers.as_mut()) {
                publish_followers(array, leader);
            }
        }
    }
}
