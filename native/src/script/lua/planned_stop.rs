//! Lets the fuzzer stop a script at a moment of its choice. Random scripts rarely reach a limit by themselves,
//! and almost never at the one step where Lua handles a stop badly.

use super::state::Context;
use std::cell::Cell;

/// When a script is stopped. Each field counts from the moment at which the one before it is reached.
#[derive(Clone, Copy, Debug)]
pub struct PlannedStop {
    /// The number of nested coroutines and protected calls.
    pub depth: usize,
    /// The number of allocations. If it is not 0 and `steps` is, the last one of them is refused.
    pub allocations: usize,
    /// The number of steps.
    pub steps: usize,
}

thread_local! {
    /// What remains of the plan.
    static PLAN: Cell<Option<PlannedStop>> = const { Cell::new(None) };
    static DEEPEST: Cell<usize> = const { Cell::new(0) };
}

/// Runs `work`, and stops the first script that reaches `plan`. Returns the result and the greatest depth of any
/// script. A stop happens only in the shared state, so the script starts again, and its reply must not change.
pub fn with_planned_stop<T>(plan: Option<PlannedStop>, work: impl FnOnce() -> T) -> (T, usize) {
    PLAN.set(plan);
    DEEPEST.set(0);
    let result = work();
    PLAN.set(None);
    (result, DEEPEST.get())
}

/// Called before Lua counts steps, and with `is_allocation` before a block grows.
pub(super) fn check(context: &Context, is_allocation: bool) {
    if !context.is_running_script() {
        return;
    }
    let depth = context.link.depth.get() as usize;
    DEEPEST.set(DEEPEST.get().max(depth));
    let Some(mut plan) = PLAN.get().filter(|plan| depth >= plan.depth) else {
        return;
    };
    plan.depth = 0;
    plan.allocations = plan.allocations.saturating_sub(is_allocation.into());
    PLAN.set((plan.allocations > 0).then_some(plan));
    if plan.allocations == 0 {
        context.meter.leave(plan.steps);
    }
}
