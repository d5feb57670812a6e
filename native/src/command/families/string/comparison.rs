//! The comparisons of `SET` and `DELEX`, and the digest that can replace a long value in them.

use crate::command::args::is_option;
use crate::command::row::{KeyUse, RM_DELETE, RW_ACCESS_DELETE};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Db, READ_BYTES_PER_STEP};
use crate::reply::Reply;
use crate::status::Status;
use twox_hash::XxHash3_64;

/// The length of a digest in hexadecimal digits.
const DIGEST_DIGITS: usize = 16;

/// One of the options `IFEQ`, `IFNE`, `IFDEQ` and `IFDNE`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Comparison {
    /// Whether the operand is the digest of a value instead of the value.
    is_digest: bool,
    wants_equal: bool,
}

impl Comparison {
    pub(super) fn of_option(arg: &[u8]) -> Option<Comparison> {
        let (is_digest, wants_equal) = match arg {
            _ if is_option(arg, "IFEQ") => (false, true),
            _ if is_option(arg, "IFNE") => (false, false),
            _ if is_option(arg, "IFDEQ") => (true, true),
            _ if is_option(arg, "IFDNE") => (true, false),
            _ => return None,
        };
        Some(Comparison {
            is_digest,
            wants_equal,
        })
    }

    /// A missing `value` differs from every operand. As in Redis, the length of a digest is not checked in that case.
    pub(super) fn holds(self, db: &Db<'_>, value: Option<&[u8]>, operand: &[u8]) -> Result<bool, Status> {
        let is_equal = match value {
            None => false,
            Some(value) if !self.is_digest => value == operand,
            Some(_) if operand.len() != DIGEST_DIGITS => {
                return Err(Status::Text("ERR must be exactly 16 hexadecimal characters"));
            }
            Some(value) => digest_of(db, value)?.eq_ignore_ascii_case(operand),
        };
        Ok(is_equal == self.wants_equal)
    }
}

fn digest_of(db: &Db<'_>, value: &[u8]) -> Result<Vec<u8>, Status> {
    db.charge(value.len() / READ_BYTES_PER_STEP)?;
    Ok(format!("{:0DIGEST_DIGITS$x}", XxHash3_64::oneshot(value)).into_bytes())
}

pub(super) fn digest(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    match db.string(argv[1])? {
        Some(value) => digest_of(db, value).map(Reply::Bulk),
        None => Ok(Reply::Null),
    }
}

pub(super) fn delex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    const NO_STRING: Status = Status::Text("ERR Key should be of string type if conditions are specified");
    const NO_CONDITION: Status = Status::Text("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    let key = argv[1];
    let is_wanted = match argv[2..] {
        [] => true,
        [option, operand] => match db.string(key).map_err(|_| NO_STRING)? {
            None => false,
            value => (Comparison::of_option(option).ok_or(NO_CONDITION)?).holds(db, value, operand)?,
        },
        _ => return Err(Status::Arity("delex".into())),
    };
    Ok(Reply::flag(is_wanted && db.delete(key)))
}

/// With a condition, the reply reveals whether a guess of the value is right. So the user needs the right to read.
pub(super) fn use_of_delex(argv: Args<'_>) -> KeyUse {
    match argv.len() {
        2 => RM_DELETE,
        _ => RW_ACCESS_DELETE,
    }
}
