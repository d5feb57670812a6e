//! Counts the work and the memory of a script, and stops it at a limit.
//!
//! The memory of a reused Lua state depends on earlier scripts, so peers would reach a limit at different
//! points. Therefore the shared state has low limits, which scripts cannot observe. A script that exceeds them
//! starts again in a new state, where all peers count the same.

use crate::status::Status;
use std::cell::Cell;

/// Allocating, copying or searching this number of bytes counts as one step, like an instruction.
pub const BYTES_PER_STEP: usize = 16;

/// A new state collects no garbage before it has this size. A collection can change the order of `pairs`, so
/// none may occur in a script that another peer finishes in its shared state.
pub const FIRST_COLLECTION_BYTES: usize = 96 << 20;

/// The error if the system refuses memory to a script. Other peers may have enough.
pub const NO_SYSTEM_MEMORY: Status = Status::Text("OOM the system has no memory for the script");

/// `lua-time-limit` counts this number of steps as a millisecond, because the clocks of peers differ.
const STEPS_PER_MS: usize = 100_000;
/// A lower `lua-time-limit` counts as this one. The shared state saves steps, for example those of the compilation.
/// Only with this margin is a script that finishes there certain to finish in the new state of another peer.
const TIME_LIMIT_MS_MIN: usize = 100;

/// Returns the steps of a script for a value of `lua-time-limit`. 0 and large values mean the default.
pub fn steps_within(time_limit_ms: usize) -> usize {
    match time_limit_ms {
        0 => Limits::SCRIPT.steps,
        ms => (ms.max(TIME_LIMIT_MS_MIN) * STEPS_PER_MS).min(Limits::SCRIPT.steps),
    }
}

/// The limits of a Lua state.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    steps: usize,
    bytes: usize,
    block_bytes: usize,
}

impl Limits {
    /// The limits of a script.
    pub const SCRIPT: Limits = Limits {
        steps: if cfg!(fuzzing) { 2_000_000 } else { 500_000_000 },
        bytes: 512 << 20,
        block_bytes: usize::MAX,
    };

    /// The limits of the shared state. The depth of a stack overflow depends on earlier scripts, too. Such a
    /// stack is larger than `block_bytes`.
    pub const SHARED: Limits = Limits {
        steps: Limits::SCRIPT.steps / 100,
        bytes: FIRST_COLLECTION_BYTES / 4,
        block_bytes: 1 << 20,
    };
}

/// Why a script was stopped. `pcall` cannot catch this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    Steps,
    Memory,
    SystemMemory,
    Killed,
}

impl Stop {
    /// The error for the caller of the script.
    pub fn status(self) -> Status {
        self.status_within(Limits::SCRIPT.steps)
    }

    /// Like [`Stop::status`], for a script with a limit of `steps`.
    pub fn status_within(self, steps: usize) -> Status {
        let Limits { bytes, .. } = Limits::SCRIPT;
        let limit = match self {
            Stop::Steps => format!("{steps} steps (lua-time-limit)"),
            Stop::Memory => format!("{} MiB of memory", bytes >> 20),
            Stop::SystemMemory => return NO_SYSTEM_MEMORY,
            Stop::Killed => return Status::Text("ERR Script killed by user with SCRIPT KILL..."),
        };
        Status::Owned(format!(
            "SCRIPT_LIMIT the script needs more than {limit}; its earlier writes remain; split the work into several calls"
        ))
    }
}

/// See the module.
#[derive(Debug)]
pub struct Meter {
    limits: Limits,
    steps: Cell<usize>,
    /// The limit of the running script. It is at most that of `limits`.
    steps_max: Cell<usize>,
    bytes: Cell<usize>,
    stop: Cell<Option<Stop>>,
}

impl Meter {
    pub fn new(limits: Limits) -> Meter {
        Meter {
            limits,
            steps: Cell::new(0),
            steps_max: Cell::new(limits.steps),
            bytes: Cell::new(0),
            stop: Cell::new(None),
        }
    }

    /// Lowers the limit of steps until the next [`Meter::reset`].
    pub fn limit_steps(&self, steps: usize) {
        self.steps_max.set(steps.min(self.limits.steps));
    }

    /// Prepares the next script. Returns why the last one was stopped, if it was.
    pub fn reset(&self) -> Option<Stop> {
        self.steps.set(0);
        self.steps_max.set(self.limits.steps);
        self.stop.take()
    }

    /// The size of the state, including garbage.
    pub fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// Stops the script. The first reason is kept.
    pub fn stop(&self, reason: Stop) {
        self.stop.set(self.stop.get().or(Some(reason)));
    }

    /// Counts steps. Returns whether the script may continue.
    #[inline]
    pub fn charge(&self, steps: usize) -> bool {
        self.steps.set(self.steps.get().saturating_add(steps));
        if self.steps.get() > self.steps_max.get() {
            self.stop(Stop::Steps);
        }
        self.stop.get().is_none()
    }

    /// Counts the steps for a block that grows from `old` to `new` bytes. Returns whether it is within the limits.
    #[inline]
    pub fn may_grow(&self, old: usize, new: usize) -> bool {
        if new > self.limits.block_bytes || self.bytes().saturating_add(new - old) > self.limits.bytes {
            self.stop(Stop::Memory);
        }
        self.charge(new / BYTES_PER_STEP)
    }

    /// Records that the size of a block has changed.
    #[inline]
    pub fn resized(&self, old: usize, new: usize) {
        self.bytes.set(self.bytes() - old + new);
    }
}
