//! Why a call of the addon fails. `env::throw` turns each kind into an exception.

use crate::resp::Stop;
use crate::status::Status;
use napi_sys::napi_value;

/// Why a call fails.
#[derive(Debug)]
pub enum Failure {
    /// An error of a command: a `HoldfastError`. Its code is the first word of the text.
    Refused(Status),
    /// A condition that can occur in a correct program: a `HoldfastError` with this code and text.
    Condition(&'static str, &'static str),
    /// Wrong use: a `TypeError`.
    Type(String),
    /// Wrong use: a `RangeError`.
    Range(String),
    /// An exception is pending, or Node-API has returned an error.
    Pending,
}

impl From<Status> for Failure {
    fn from(status: Status) -> Failure {
        Failure::Refused(status)
    }
}

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Failure {
        match stop {
            Stop::NeedMore(_) => Failure::Range("incomplete reply".into()),
            Stop::Malformed(reason) => Failure::Range(reason),
        }
    }
}

/// The result of a native function.
pub type Outcome = Result<napi_value, Failure>;

/// A released handle was used, or the id of a closed keyspace.
pub const CLOSED: Failure = Failure::Condition("CLOSED", "the keyspace is closed");
/// A keyspace was used after a command had panicked in it.
pub const FAULTED: Failure = Failure::Condition(
    "FAULTED",
    "an internal error of holdfast has stopped the keyspace",
);
