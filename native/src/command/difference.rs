//! The choice of an algorithm for `SDIFF`, `ZDIFF` and their `STORE` variants.

use crate::keyspace::Db;
use crate::status::Status;
use crate::value::{Element, SetValue};
use std::fmt::NumBuffer;

/// Whether one pass over all inputs is cheaper than a lookup of each member of the first input in each other input.
/// The arguments are their lengths. This is Redis's heuristic, because it affects the encoding of a stored set.
pub fn prefers_one_pass(first: usize, others: impl Iterator<Item = usize>) -> bool {
    let (inputs, members) = others.fold((1, first), |(inputs, members), len| (inputs + 1, members + len));
    first.saturating_mul(inputs) / 2 > members
}

/// Returns the `members` of the other inputs that are `in_first`. This set can replace all those inputs, and is no larger
/// than the first one.
///
/// # Errors
/// As [`Db::charge`].
pub fn excluded<'d>(
    db: &Db<'_>,
    members: impl Iterator<Item = Element<'d>>,
    in_first: impl Fn(&[u8]) -> bool,
) -> Result<SetValue, Status> {
    let mut excluded = SetValue::table();
    let mut buffer = NumBuffer::new();
    for member in members {
        let member = member.as_bytes(&mut buffer);
        db.charge_lookup(member.len())?;
        if in_first(member) {
            db.charge_insertion(member.len(), excluded.len(), false)?;
            excluded.add(member);
        }
    }
    Ok(excluded)
}
