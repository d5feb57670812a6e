//! Checks a request against the permissions of a user, for Redis clients and for the commands of their scripts.
//!
//! `src/resp-server/users/permissions.ts` encodes the permissions. They have a line for each selector, and one selector
//! must allow the whole request. A line consists of these words:
//!
//! - `+name` and `-name`, where the name is `*`, a command, or `command|argument`. The last match decides.
//! - `Rpattern`, `Wpattern` and `~pattern`: keys that may be read, written, or both.
//! - `&pattern`: channels.

use super::args::is_option;
use super::key_use::KeyFlag;
use super::{Args, FAMILIES, KeyList, Keys, Spec, families::sort, resolve, subcommand};
use crate::glob;
use std::sync::LazyLock;

const READ: u8 = 1;
const WRITE: u8 = 2;

/// Why a request is denied. If the selectors have different reasons, the greatest one is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Denial<'a> {
    /// The command or its first argument is not allowed.
    Command,
    /// A key, with its position among the keys.
    Key(usize, &'a [u8]),
    /// A channel, with its position among the channels.
    Channel(usize, &'a [u8]),
    /// This option of `SORT` could read any key.
    Lookup(&'static str),
}

/// Returns `None` if `permissions` allow the request by the rules of a cluster version.
pub fn denial_of<'a>(permissions: &[u8], argv: Args<'a>, version: u16) -> Option<Denial<'a>> {
    let request = Accesses::of(argv, version);
    let mut selectors = permissions.split(|&byte| byte == b'\n').map(Selector);
    selectors.try_fold(Denial::Command, |greatest, selector| {
        Some(greatest.max(selector.denial_of(&request)?))
    })
}

/// Whether a pattern of a user allows a key or a channel. If the pattern is too slow for `name`, access is denied.
pub fn allows_name(pattern: &[u8], name: &[u8]) -> bool {
    glob::try_matches(pattern, name) == Some(true)
}

/// Returns strings with one of which each key begins that a script with `permissions` can change. Returns `None` if
/// a pattern begins with a wildcard, or if a command such as `FLUSHALL` is allowed, which no pattern restricts.
pub fn key_prefixes(permissions: &[u8]) -> Option<KeyList<'_>> {
    static UNRESTRICTED: LazyLock<Vec<&Spec>> = LazyLock::new(|| {
        let rows = FAMILIES.iter().flat_map(|(_, rows)| *rows);
        rows.filter(|spec| spec.write && matches!(spec.keys, Keys::All) && spec.is_for_scripts())
            .collect()
    });
    let mut prefixes = KeyList::new();
    for selector in permissions.split(|&byte| byte == b'\n').map(Selector) {
        if UNRESTRICTED.iter().any(|spec| selector.allows_any_use(spec.name)) {
            return None;
        }
        // Patterns for reads count too, because a write such as `XREADGROUP` may need only that permission.
        for pattern in selector.key_patterns(0) {
            let literal = pattern.split(|byte| b"*?[\\".contains(byte)).next();
            prefixes.push(literal.filter(|literal| !literal.is_empty())?);
        }
    }
    Some(prefixes)
}

/// Everything that a request needs a permission for.
#[derive(Default)]
struct Accesses<'a> {
    argv: Args<'a>,
    keys: KeyList<'a>,
    /// [`READ`] and [`WRITE`], for the first key and for the others.
    modes: [u8; 2],
    channels: Args<'a>,
    lookup: Option<&'static str>,
}

impl<'a> Accesses<'a> {
    fn of(argv: Args<'a>, version: u16) -> Accesses<'a> {
        let mut accesses = Accesses {
            argv,
            ..Default::default()
        };
        let is = |names: &[&str]| argv.len() > 1 && names.iter().any(|name| is_option(argv[0], name));
        if is(&["PUBLISH", "SPUBLISH"]) {
            accesses.channels = &argv[1..2];
        } else if is(&["SUBSCRIBE", "SSUBSCRIBE", "PSUBSCRIBE"]) {
            accesses.channels = &argv[1..];
        } else if is(&["WATCH"]) {
            accesses.keys = argv[1..].into();
        } else if let Ok(spec) = resolve(argv, version) {
            accesses.modes = modes_of(spec, argv);
            (accesses.keys, accesses.lookup) = match spec.name {
                "sort" | "sort_ro" => sort::accesses(argv, spec.write),
                _ => (spec.keys_of(argv), None),
            };
        }
        accesses
    }
}

/// Returns [`Accesses::modes`]. A command that only reveals metadata, such as a length, needs neither mode.
fn modes_of(spec: &Spec, argv: Args<'_>) -> [u8; 2] {
    let row = match spec.subcommands {
        [] => spec,
        rows => subcommand::find(argv, rows)
            .filter(|row| !row.uses.is_empty())
            .unwrap_or(spec),
    };
    let mut modes = row.uses.iter().map(|key_use| mode_of(key_use.flags_for(argv)));
    let first = modes.next().unwrap_or(READ);
    [first, modes.next().unwrap_or(first)]
}

fn mode_of(flags: &[KeyFlag]) -> u8 {
    flags.iter().fold(0, |mode, flag| match flag {
        KeyFlag::Access => mode | READ,
        KeyFlag::Insert | KeyFlag::Update | KeyFlag::Delete => mode | WRITE,
        _ => mode,
    })
}

/// A line of the permissions.
struct Selector<'p>(&'p [u8]);

impl<'p> Selector<'p> {
    /// The first byte and the rest of each word, starting with the last word.
    fn words(&self) -> impl Iterator<Item = (&'p u8, &'p [u8])> {
        self.0
            .rsplit(|&byte| byte == b' ')
            .filter_map(<[u8]>::split_first)
    }

    fn denial_of<'a>(&self, request: &Accesses<'a>) -> Option<Denial<'a>> {
        if !self.allows_command(request.argv) {
            return Some(Denial::Command);
        }
        for (at, key) in request.keys.iter().enumerate() {
            if !self
                .key_patterns(request.modes[at.min(1)])
                .any(|pattern| allows_name(pattern, key))
            {
                return Some(Denial::Key(at, key));
            }
        }
        for (at, channel) in request.channels.iter().enumerate() {
            if !self.allows_channel(channel, is_option(request.argv[0], "PSUBSCRIBE")) {
                return Some(Denial::Channel(at, channel));
            }
        }
        let lookup = request.lookup.map(Denial::Lookup);
        lookup.filter(|_| self.key_patterns(READ).all(|pattern| pattern != b"*"))
    }

    fn allows_command(&self, argv: Args<'_>) -> bool {
        let matches = |name: &[u8]| {
            let mut parts = name.split(|&byte| byte == b'|').enumerate();
            name == b"*"
                || parts.all(|(at, part)| argv.get(at).is_some_and(|arg| arg.eq_ignore_ascii_case(part)))
        };
        let rule = self
            .words()
            .find(|(sign, name)| b"+-".contains(sign) && matches(name));
        rule.is_some_and(|(&sign, _)| sign == b'+')
    }

    /// Whether the command may be allowed, at least with a certain first argument.
    fn allows_any_use(&self, command: &str) -> bool {
        let is_named = |rule: &[u8]| {
            let name = rule.split(|&byte| byte == b'|').next();
            name.is_some_and(|name| name.eq_ignore_ascii_case(command.as_bytes()))
        };
        self.allows_command(&[command.as_bytes()])
            || self.words().any(|(&sign, rule)| sign == b'+' && is_named(rule))
    }

    fn key_patterns(&self, mode: u8) -> impl Iterator<Item = &'p [u8]> {
        self.words().filter_map(move |(kind, pattern)| {
            matches!((kind, mode), (b'~', _) | (b'R', 0 | READ) | (b'W', 0 | WRITE)).then_some(pattern)
        })
    }

    /// A pattern must equal an allowed one, because it could match further channels.
    fn allows_channel(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.words().any(|(&kind, allowed)| match kind {
            b'&' if is_pattern => allowed == b"*" || allowed == channel,
            b'&' => allows_name(allowed, channel),
            _ => false,
        })
    }
}

#[cfg(test)]
#[path = "tests/permissions.rs"]
mod tests;
