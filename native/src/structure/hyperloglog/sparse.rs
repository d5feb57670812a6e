//! The sparse encoding: runs of registers with equal values.
//!
//! | Bits of a run | Meaning |
//! |---|---|
//! | `00nnnnnn` | `n + 1` registers are zero |
//! | `01nnnnnn nnnnnnnn` | the same, for more of them |
//! | `1vvvvvnn` | `n + 1` registers have the value `v + 1` |

use super::{Fault, HEADER_BYTES, REGISTERS, Registers};
use smallvec::SmallVec;

const SHORT_ZEROS_MAX: usize = 64;
const VALUES_MAX: usize = 4;
const VALUE_MAX: u8 = 32;
/// Number of runs that are merged after a change, if their values are equal.
const MERGED_RUNS_MAX: usize = 5;

/// Position of the first run, and its first register.
pub(super) const START: (usize, usize) = (HEADER_BYTES, 0);

/// Consecutive registers with the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run {
    /// 0 for zeros.
    pub value: u8,
    /// Number of registers.
    pub len: usize,
    /// Size of the encoded run: 1 or 2 bytes.
    bytes: usize,
}

impl Run {
    pub fn describe(self) -> String {
        match (self.value, self.bytes) {
            (0, 1) => format!("z:{}", self.len),
            (0, _) => format!("Z:{}", self.len),
            (value, _) => format!("v:{value},{}", self.len),
        }
    }
}

/// The result of raising a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Raised {
    Yes,
    No,
    /// The sparse encoding cannot represent the value. Nothing changed.
    TooLarge,
}

/// Decodes the run at `at`. Returns `None` if it is incomplete.
fn run_at(bytes: &[u8], at: usize) -> Option<Run> {
    let first = *bytes.get(at)?;
    Some(match first >> 6 {
        0 => Run {
            value: 0,
            len: usize::from(first & 63) + 1,
            bytes: 1,
        },
        1 => Run {
            value: 0,
            len: (usize::from(first & 63) << 8 | usize::from(*bytes.get(at + 1)?)) + 1,
            bytes: 2,
        },
        _ => Run {
            value: (first >> 2 & 31) + 1,
            len: usize::from(first & 3) + 1,
            bytes: 1,
        },
    })
}

/// Returns the runs of a sketch without its header.
///
/// # Errors
/// [`Fault::Corrupt`] if they do not cover all registers.
pub(super) fn runs(body: &[u8]) -> Result<impl Iterator<Item = Run>, Fault> {
    let iterate = || {
        let mut at = 0;
        std::iter::from_fn(move || {
            let run = run_at(body, at)?;
            at += run.bytes;
            Some(run)
        })
    };
    let (mut registers, mut bytes) = (0, 0);
    for run in iterate() {
        registers += run.len;
        bytes += run.bytes;
        if registers > REGISTERS {
            break;
        }
    }
    if registers == REGISTERS && bytes == body.len() {
        Ok(iterate())
    } else {
        Err(Fault::Corrupt)
    }
}

/// Like [`super::join`], for a sparse sketch without its header.
pub(super) fn join(registers: &mut Registers, body: &[u8]) -> Result<(), Fault> {
    let mut register = 0;
    for run in runs(body)? {
        if run.value > 0 {
            for old in &mut registers[register..register + run.len] {
                *old = run.value.max(*old);
            }
        }
        register += run.len;
    }
    Ok(())
}

/// Appends a run of `len` zeros, from 1 to [`REGISTERS`].
pub(super) fn push_zeros(bytes: &mut impl Extend<u8>, len: usize) {
    let n = len - 1;
    if len <= SHORT_ZEROS_MAX {
        bytes.extend([n as u8]);
    } else {
        bytes.extend([0x40 | (n >> 8) as u8, n as u8]);
    }
}

fn values(value: u8, len: usize) -> u8 {
    0x80 | (value - 1) << 2 | (len - 1) as u8
}

/// Appends a run. Does nothing if its length is 0.
fn push_run(bytes: &mut SmallVec<u8, 8>, value: u8, len: usize) {
    match (value, len) {
        (_, 0) => {}
        (0, len) => push_zeros(bytes, len),
        (value, len) => bytes.push(values(value, len)),
    }
}

/// The run that contains a register.
struct Found {
    /// Position and first register of the previous run. `None` if the search started at this run.
    before: Option<(usize, usize)>,
    at: usize,
    first: usize,
    run: Run,
}

fn find(bytes: &[u8], from: (usize, usize), register: usize) -> Option<Found> {
    let (mut at, mut first) = from;
    let mut before = None;
    loop {
        let run = run_at(bytes, at)?;
        if register < first + run.len {
            return Some(Found {
                before,
                at,
                first,
                run,
            });
        }
        before = Some((at, first));
        at += run.bytes;
        first += run.len;
    }
}

/// Raises a register of a valid sketch to at least `value`. Changes the runs exactly like Redis. `hint` is a
/// run and its first register, and is updated.
pub(super) fn raise(
    bytes: &mut Vec<u8>,
    hint: &mut (usize, usize),
    (register, value): (usize, u8),
    bytes_max: usize,
) -> Raised {
    if value > VALUE_MAX {
        return Raised::TooLarge;
    }
    let near = if hint.1 <= register {
        // The previous run must be known as well.
        find(bytes, *hint, register).filter(|found| found.before.is_some())
    } else {
        None
    };
    let Some(found) = near.or_else(|| find(bytes, START, register)) else {
        return Raised::No;
    };
    let Found { at, first, run, .. } = found;
    if run.value >= value {
        return Raised::No;
    }
    let mut split = SmallVec::<u8, 8>::new();
    push_run(&mut split, run.value, register - first);
    split.push(values(value, 1));
    push_run(&mut split, run.value, first + run.len - 1 - register);
    if split.len() > run.bytes && bytes.len() + split.len() - run.bytes > bytes_max {
        return Raised::TooLarge;
    }
    bytes.splice(at..at + run.bytes, split);
    *hint = found.before.unwrap_or(START);
    merge(bytes, hint.0);
    super::invalidate_cardinality(bytes);
    Raised::Yes
}

/// Merges neighbours with the same value, starting at `at`.
fn merge(bytes: &mut Vec<u8>, mut at: usize) {
    for _ in 0..MERGED_RUNS_MAX {
        let Some(run) = run_at(bytes, at) else { return };
        let next = run_at(bytes, at + run.bytes);
        match next {
            Some(next) if run.value > 0 && next.value == run.value && run.len + next.len <= VALUES_MAX => {
                bytes[at] = values(run.value, run.len + next.len);
                bytes.remove(at + 1);
            }
            _ => at += run.bytes,
        }
    }
}
