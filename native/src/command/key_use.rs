//! How a command uses a key, in the flags of the key specifications of Redis. ACLs derive from them whether a user
//! needs the right to read the key, to write it, or both.

use super::Args;
use KeyFlag::{Access, Delete, Insert, NotKey, Overwrite, ReadOnly, ReadWrite, Remove, Update};

/// A flag of a key specification. A [`KeyUse`] has one of the first four, which only `COMMAND` reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyFlag {
    /// `RO`: the command does not change the value.
    ReadOnly,
    /// `RW`: the command changes the existing value.
    ReadWrite,
    /// `OW`: the command replaces the value.
    Overwrite,
    /// `RM`: the command removes the key.
    Remove,
    /// The command returns or copies stored data, so the user needs the right to read. A length is no such data.
    Access,
    /// The command only adds data. This flag and the next two need the right to write.
    Insert,
    /// The command can replace data.
    Update,
    /// The command removes data.
    Delete,
    /// The argument selects a slot, but is no key.
    NotKey,
}

impl KeyFlag {
    /// The name in `COMMAND INFO`.
    pub const fn name(self) -> &'static str {
        match self {
            ReadOnly => "RO",
            ReadWrite => "RW",
            Overwrite => "OW",
            Remove => "RM",
            Access => "access",
            Insert => "insert",
            Update => "update",
            Delete => "delete",
            NotKey => "not_key",
        }
    }
}

/// Where a client finds a key of a row with [`super::Keys::Found`]. A client cannot call the function of that row.
#[derive(Clone, Copy, Debug)]
pub enum KeyPosition {
    /// At this position in `argv`.
    At(usize),
    /// After the argument `numkeys`, which has this position.
    CountedAt(usize),
    /// As [`KeyPosition::CountedAt`], but a value follows each key.
    CountedPairsAt(usize),
    /// After a keyword such as `STORE`, which cannot appear before this position.
    After(&'static str, usize),
}

/// How a command uses one of its keys. Rows use the constants of this module.
#[derive(Clone, Copy, Debug)]
pub struct KeyUse {
    /// The flags. If there is a `variable` function, they cover all of its results.
    pub flags: &'static [KeyFlag],
    /// `None` if [`super::Spec::keys`] has the position.
    pub position: Option<KeyPosition>,
    /// Returns the use for a request, if its options decide: `SET` only reads its key with `GET` or a comparison.
    pub variable: Option<fn(Args<'_>) -> KeyUse>,
}

impl KeyUse {
    const fn of(flags: &'static [KeyFlag]) -> KeyUse {
        KeyUse {
            flags,
            position: None,
            variable: None,
        }
    }

    /// Sets [`KeyUse::position`].
    pub const fn found(mut self, position: KeyPosition) -> KeyUse {
        self.position = Some(position);
        self
    }

    /// Sets [`KeyUse::variable`].
    pub const fn varies(mut self, variable: fn(Args<'_>) -> KeyUse) -> KeyUse {
        self.variable = Some(variable);
        self
    }

    /// The flags for one request.
    pub fn flags_for(&self, argv: Args<'_>) -> &'static [KeyFlag] {
        self.variable.map_or(self.flags, |variable| variable(argv).flags)
    }
}

/// Reveals only a length, a type or an existence, as `HLEN` does.
pub const RO: KeyUse = KeyUse::of(&[ReadOnly]);
/// Returns or copies data, as `HGET` does. This is the default of a read.
pub const RO_ACCESS: KeyUse = KeyUse::of(&[ReadOnly, Access]);
/// Returns data and changes only its representation, as `PFDEBUG` does.
pub const RW_ACCESS: KeyUse = KeyUse::of(&[ReadWrite, Access]);
/// Adds data, as `LPUSH` does.
pub const RW_INSERT: KeyUse = KeyUse::of(&[ReadWrite, Insert]);
/// Adds or replaces data, as `HSET` does.
pub const RW_UPDATE: KeyUse = KeyUse::of(&[ReadWrite, Update]);
/// Removes a part of the value, as `HDEL` does.
pub const RW_DELETE: KeyUse = KeyUse::of(&[ReadWrite, Delete]);
/// Changes a part of the value and removes another, as `XACKDEL` does.
pub const RW_UPDATE_DELETE: KeyUse = KeyUse::of(&[ReadWrite, Update, Delete]);
/// Reads the value and adds to it, as `PFMERGE` does.
pub const RW_ACCESS_INSERT: KeyUse = KeyUse::of(&[ReadWrite, Access, Insert]);
/// Changes data and returns the old or the new data, as `HINCRBY` does.
pub const RW_ACCESS_UPDATE: KeyUse = KeyUse::of(&[ReadWrite, Access, Update]);
/// Removes data and returns it, as `LPOP` does.
pub const RW_ACCESS_DELETE: KeyUse = KeyUse::of(&[ReadWrite, Access, Delete]);
/// Creates the key if it does not exist, as `SETNX` does.
pub const OW_INSERT: KeyUse = KeyUse::of(&[Overwrite, Insert]);
/// Replaces the whole value, as `SETEX` does.
pub const OW_UPDATE: KeyUse = KeyUse::of(&[Overwrite, Update]);
/// Removes the key, as `DEL` does.
pub const RM_DELETE: KeyUse = KeyUse::of(&[Remove, Delete]);
/// The channel of `SPUBLISH`.
pub const NOT_KEY: KeyUse = KeyUse::of(&[NotKey]);
