//! The vocabulary of the rows of the command table. A family imports all of it with `use crate::command::row::*`.
//!
//! ```text
//! //   name       arity  keys  cost   flags    function
//! read("hget",    3,     ONE,  Plain, &[Fast], hget),
//! grow("hincrby", 4,     ONE,  Plain, &[Fast], hincrby)
//!     .uses(&[RW_ACCESS_UPDATE]).propagates(Effect(propagate::field)),
//! ```
//!
//! A write becomes a [`Spec`] only through [`WriteRow::propagates`], so a table with an incomplete write does not
//! compile. The tables have `#[rustfmt::skip]`, because rustfmt would put each argument on its own line.

pub use super::cost::Cost::{self, Builds, PerArgument, Plain, Reports};
pub use super::flags::{Category, Flag, Flag::*, Tip::*};
pub use super::key_use::{KeyPosition::*, *};
pub(super) use super::propagate;
pub use super::propagate::Propagation::{self, *};
pub use super::{Keys, ONE, REST, SECOND, Spec, TWO};

use super::flags::Tip;
use super::{Args, Grows, Handler, Locks};

/// The elements that a write can add to a list or a sorted set, for which clients such as `BLPOP` may wait. Each
/// number `key` is a position in `argv`. `test/requests/blocking/pushes.test.ts` finds a missing declaration, but only for
/// the commands of Redis 7.0.
#[derive(Clone, Copy, Debug)]
pub enum Push {
    /// One element.
    One {
        /// The position of the destination.
        key: usize,
    },
    /// The key is the first argument, and each `step` further arguments add at most one element.
    Arguments {
        /// The number of arguments of an element.
        step: usize,
    },
    /// Any number of elements.
    Many {
        /// The position of the destination.
        key: usize,
    },
    /// Any number of elements, to the key that an option such as `STORE` names.
    Stored,
}

/// A row for a command that only reads.
pub const fn read(
    name: &'static str,
    arity: i32,
    keys: Keys,
    cost: Cost,
    flags: &'static [Flag],
    handler: Handler,
) -> Spec {
    Spec {
        name,
        arity,
        write: false,
        grows: Grows::Never,
        keys,
        locks: Locks::Keys,
        cost,
        handler,
        flags,
        not_inline: None,
        uses: &[],
        propagation: Never,
        push: None,
        categories: &[],
        tips: &[],
        subcommands: &[],
        since: 1,
        until: u16::MAX,
    }
}

/// A row for a command that may write, but needs no memory.
pub const fn write(
    name: &'static str,
    arity: i32,
    keys: Keys,
    cost: Cost,
    flags: &'static [Flag],
    handler: Handler,
) -> WriteRow {
    let mut row = read(name, arity, keys, cost, flags, handler);
    row.write = true;
    WriteRow(row)
}

/// A row for a command that may write and need memory.
pub const fn grow(
    name: &'static str,
    arity: i32,
    keys: Keys,
    cost: Cost,
    flags: &'static [Flag],
    handler: Handler,
) -> WriteRow {
    let mut row = write(name, arity, keys, cost, flags, handler);
    row.0.grows = Grows::Always;
    row
}

/// The row of a write that still lacks `.uses(..)` and `.propagates(..)`.
pub struct WriteRow(Spec);

impl WriteRow {
    /// Sets [`Spec::uses`]. A write with keys has no default, because a wrong one could let a user read data
    /// without the right to do so.
    pub const fn uses(self, uses: &'static [KeyUse]) -> WriteRow {
        WriteRow(self.0.uses(uses))
    }

    /// Sets [`Spec::propagation`], and completes the row.
    ///
    /// # Panics
    /// If the command has keys without their use. In a table, this is an error of the compiler.
    pub const fn propagates(mut self, propagation: Propagation) -> Spec {
        assert!(
            matches!(self.0.keys, Keys::None | Keys::All) || !self.0.uses.is_empty(),
            "a write with keys needs `.uses(..)` before `.propagates(..)`"
        );
        self.0.propagation = propagation;
        self.0
    }
}

impl Spec {
    /// Sets [`Spec::uses`].
    pub const fn uses(self, uses: &'static [KeyUse]) -> Spec {
        Spec { uses, ..self }
    }

    /// Sets [`Spec::not_inline`].
    pub const fn not_inline(mut self, applies: fn(Args<'_>) -> bool) -> Spec {
        self.not_inline = Some(applies);
        self
    }

    /// Sets [`Spec::push`].
    pub const fn pushes(mut self, push: Push) -> Spec {
        self.push = Some(push);
        self
    }

    /// Sets [`Spec::categories`].
    pub const fn categories(self, categories: &'static [Category]) -> Spec {
        Spec { categories, ..self }
    }

    /// Sets [`Spec::tips`].
    pub const fn tips(self, tips: &'static [Tip]) -> Spec {
        Spec { tips, ..self }
    }

    /// Sets the rows of the subcommands.
    pub const fn subcommands(self, subcommands: &'static [Spec]) -> Spec {
        Spec { subcommands, ..self }
    }

    /// Sets the first cluster version with this row.
    pub const fn since(self, since: u16) -> Spec {
        Spec { since, ..self }
    }

    /// Sets the last cluster version with this row.
    pub const fn until(self, until: u16) -> Spec {
        Spec { until, ..self }
    }
}
