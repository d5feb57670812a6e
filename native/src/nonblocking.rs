//! Non-blocking scopes, which keep an event loop from sleeping on a lock or doing long work.
//!
//! Inside a scope, code *gives up* where it would wait for a lock of a replicated keyspace, and when it has used up its
//! budget of steps. Giving up unwinds to the start of the scope, so a command has no result to check and cannot forget
//! to. The caller then repeats the work later or on another thread, so a scope may contain only reads.

use std::any::Any;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::{Duration, Instant};

/// The budget of a call: one or two milliseconds of work.
const CALL_STEPS: usize = 100_000;
/// The least budget of a call, once the calls of an overdue event loop have used up the budget that they share. With
/// the full one, a thousand slow reads in one turn would take seconds to give up.
const CALL_STEPS_MIN: usize = 2_000;
/// What giving up takes from the shared budget. The call has wasted at least a spin on a lock.
const GIVE_UP_STEPS: usize = 20_000;
/// How long an inspection may wait for locks in total. That outlasts most writes, and a preempted lock holder.
const INSPECTION_WAIT: Duration = Duration::from_millis(5);
/// After an inspection has waited in vain, those of the same thread do not wait at all for this long.
const INSPECTION_BACKOFF: Duration = Duration::from_millis(50);

/// The payload with which [`give_up`] unwinds.
struct GaveUp;

/// What the current thread may do.
#[derive(Clone, Copy, Debug)]
pub enum Scope {
    /// Anything, because the thread is in no non-blocking scope.
    Blocking,
    /// A command, with the steps that it has left. It never sleeps.
    Call(usize),
    /// Bounded work that has no other thread to move to, such as collecting metrics. It sleeps until this deadline at most.
    Inspection(Instant),
}

/// Restores the previous scope when it is dropped.
pub struct ScopeGuard(Scope);

impl Drop for ScopeGuard {
    #[inline]
    fn drop(&mut self) {
        self.0.enter();
    }
}

struct Thread {
    scope: Cell<Scope>,
    /// While the event loop is overdue, the steps that all its calls together have left.
    shared_steps: Cell<Option<usize>>,
    is_giving_up: Cell<bool>,
    backoff_until: Cell<Option<Instant>>,
}

thread_local! {
    static THREAD: Thread = const {
        Thread {
            scope: Cell::new(Scope::Blocking),
            shared_steps: Cell::new(None),
            is_giving_up: Cell::new(false),
            backoff_until: Cell::new(None),
        }
    };
}

impl Scope {
    /// The scope of a command that starts now.
    #[inline]
    pub fn call() -> Scope {
        Scope::Call(shared_steps().map_or(CALL_STEPS, |steps| steps.max(CALL_STEPS_MIN)))
    }

    /// The scope of an inspection that starts now.
    pub fn inspection() -> Scope {
        let (now, backoff_until) = (Instant::now(), THREAD.with(|thread| thread.backoff_until.get()));
        let may_wait = backoff_until.is_none_or(|until| until <= now);
        Scope::Inspection(if may_wait { now + INSPECTION_WAIT } else { now })
    }

    /// Makes this the scope of the thread, and returns the previous one, which the caller must restore.
    #[inline]
    pub fn enter(self) -> Scope {
        THREAD.with(|thread| thread.scope.replace(self))
    }

    /// Makes this the scope of the thread until the guard is dropped.
    #[inline]
    pub fn guard(self) -> ScopeGuard {
        ScopeGuard(self.enter())
    }

    /// Runs `work` in this scope. Returns `None` if it gave up.
    #[inline]
    pub fn run<T>(self, work: impl FnOnce() -> T) -> Option<T> {
        let _guard = self.guard();
        catch(work)
    }

    #[inline]
    fn current() -> Scope {
        THREAD.with(|thread| thread.scope.get())
    }
}

/// Records whether this thread's event loop has gone too long without a turn. See `src/native/time-slice.ts`.
pub fn set_overdue(is_overdue: bool) {
    THREAD.with(|thread| thread.shared_steps.set(is_overdue.then_some(CALL_STEPS)));
}

#[inline]
fn shared_steps() -> Option<usize> {
    THREAD.with(|thread| thread.shared_steps.get())
}

#[inline]
fn deduct_shared(steps: usize) {
    THREAD.with(|thread| {
        thread
            .shared_steps
            .update(|left| left.map(|left| left.saturating_sub(steps)))
    });
}

/// Whether the thread is in a non-blocking scope.
pub fn is_active() -> bool {
    !matches!(Scope::current(), Scope::Blocking)
}

/// Returns the rest of the budget, or `None` if the work is not limited.
#[inline]
pub fn steps_left() -> Option<usize> {
    match Scope::current() {
        Scope::Call(steps) => Some(steps),
        _ => None,
    }
}

/// Takes `steps` from the budget, if there is one. Gives up if fewer are left.
#[inline]
pub fn spend(steps: usize) {
    if let Some(left) = steps_left() {
        Scope::Call(left.checked_sub(steps).unwrap_or_else(|| give_up())).enter();
        deduct_shared(steps);
    }
}

/// Gives up if this is a command with a budget, so that the command runs on a reader thread.
pub fn defer() {
    spend(usize::MAX);
}

/// Takes a contended lock in the way that the scope allows. Returns `None` if the caller may sleep until it is free.
pub fn contend<G>(
    spin: impl FnOnce() -> Option<G>,
    lock_until: impl FnOnce(Instant) -> Option<G>,
) -> Option<G> {
    let guard = match Scope::current() {
        Scope::Blocking => return spin(),
        // The spins of many calls would add up.
        Scope::Call(_) if shared_steps() == Some(0) => None,
        Scope::Call(_) => spin(),
        Scope::Inspection(deadline) if deadline <= Instant::now() => spin(),
        Scope::Inspection(deadline) => spin().or_else(|| lock_until(deadline)).or_else(|| {
            THREAD.with(|thread| thread.backoff_until.set(Some(deadline + INSPECTION_BACKOFF)));
            None
        }),
    };
    guard.or_else(|| give_up())
}

/// Unwinds to the start of the scope, without the message of a panic.
#[cold]
pub fn give_up() -> ! {
    deduct_shared(GIVE_UP_STEPS);
    THREAD.with(|thread| thread.is_giving_up.set(true));
    resume_unwind(Box::new(GaveUp))
}

/// Whether the thread is unwinding because of [`give_up`], which leaves no data half changed.
pub fn is_giving_up() -> bool {
    THREAD.with(|thread| thread.is_giving_up.get())
}

/// Must be called with the payload of each unwind that is caught. Returns whether it comes from [`give_up`].
pub fn end_unwind(payload: &(dyn Any + Send)) -> bool {
    THREAD.with(|thread| thread.is_giving_up.set(false));
    payload.is::<GaveUp>()
}

/// Runs `work` in the current scope. Returns `None` if it gave up.
#[inline]
pub fn catch<T>(work: impl FnOnce() -> T) -> Option<T> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) => Some(result),
        Err(payload) if end_unwind(&*payload) => None,
        Err(payload) => resume_unwind(payload),
    }
}
