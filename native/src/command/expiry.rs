//! Converts expiry times in arguments to the clock of the keyspace.

use super::args::is_option;
use crate::keyspace::Db;
use crate::status::Status;

/// The unit of an expiry time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Seconds from now.
    Seconds,
    /// Milliseconds from now.
    Milliseconds,
    /// Seconds since the Unix epoch.
    UnixSeconds,
    /// Milliseconds since the Unix epoch.
    UnixMilliseconds,
}

impl Unit {
    /// The unit that an option of `SET` or `GETEX` selects.
    pub fn of_option(arg: &[u8]) -> Option<Unit> {
        match arg {
            _ if is_option(arg, "EX") => Some(Unit::Seconds),
            _ if is_option(arg, "PX") => Some(Unit::Milliseconds),
            _ if is_option(arg, "EXAT") => Some(Unit::UnixSeconds),
            _ if is_option(arg, "PXAT") => Some(Unit::UnixMilliseconds),
            _ => None,
        }
    }
}

/// Converts a time to milliseconds of the keyspace's clock.
///
/// # Errors
/// [`Status::InvalidExpire`] with the name of the command if the result does not fit in 64 bits.
pub fn absolute(number: i64, unit: Unit, db: &Db<'_>, command: &'static str) -> Result<i64, Status> {
    let ms = match unit {
        Unit::Seconds | Unit::UnixSeconds => number.checked_mul(1000),
        Unit::Milliseconds | Unit::UnixMilliseconds => Some(number),
    };
    let at = match unit {
        Unit::Seconds | Unit::Milliseconds => ms.and_then(|ms| ms.checked_add(db.clock_ms())),
        Unit::UnixSeconds | Unit::UnixMilliseconds => ms.map(|ms| db.wall_offset().to_keyspace(ms)),
    };
    at.ok_or(Status::InvalidExpire(command))
}

/// As [`absolute`], for commands that require a positive number.
///
/// # Errors
/// [`Status::InvalidExpire`] with the name of the command.
pub fn future(number: i64, unit: Unit, db: &Db<'_>, command: &'static str) -> Result<i64, Status> {
    if number <= 0 {
        return Err(Status::InvalidExpire(command));
    }
    absolute(number, unit, db, command)
}

#[cfg(test)]
#[path = "tests/expiry.rs"]
mod tests;
