//! What is known about the request of a script before it runs. A peer that has not yet run the script knows less than
//! the others, so no result may depend on it.

use super::caller::WRAPPER_LENGTH;
use crate::command::args::is_option;
use crate::command::permissions::key_prefixes;
use crate::command::{Args, KeyList, Keys, Locks, Spec, find};
use crate::keyspace::{DirtyKeys, Keyspace};
use crate::script::{CallSite, OUTLINED_BYTES_MAX, Script, sha_of};
use std::sync::Arc;

/// The keys that a write can change.
#[derive(Debug)]
pub enum Reach<'a> {
    /// Only these.
    Keys(KeyList<'a>),
    /// Only those that begin with one of these strings.
    Prefixes(KeyList<'a>),
    /// Any key.
    All,
}

impl<'a> Reach<'a> {
    /// Returns the keys that a script can write if only the `permissions` of its user limit it.
    pub fn of_user(permissions: Option<&'a [u8]>) -> Reach<'a> {
        permissions
            .and_then(key_prefixes)
            .map_or(Reach::All, Reach::Prefixes)
    }

    /// Records that the entry at `index` can change these keys.
    pub fn mark(&self, keyspace: &Keyspace, dirty_keys: &DirtyKeys, index: u64) {
        match self {
            Reach::Keys(keys) => keys
                .iter()
                .for_each(|key| dirty_keys.mark_key(keyspace, index, key)),
            Reach::Prefixes(prefixes) => prefixes
                .iter()
                .for_each(|prefix| dirty_keys.mark_prefix(keyspace, index, prefix)),
            Reach::All => dirty_keys.mark_all(index),
        }
    }
}

impl Spec {
    /// Returns the keys that a write names. For a script, these are its `KEYS`, and it may write others.
    pub fn named_reach<'a>(&self, argv: Args<'a>) -> Reach<'a> {
        match self.needs_all(argv) {
            true => Reach::All,
            false => Reach::Keys(self.keys_of(argv)),
        }
    }

    /// Returns the keys that a request of the log can change, whichever entries precede it (rule F3).
    pub fn reach<'a>(&self, keyspace: &Keyspace, argv: Args<'a>, version: u16) -> Reach<'a> {
        if self.locks != Locks::OnDemand {
            return self.named_reach(argv);
        }
        if known_script(keyspace, self, argv).is_some_and(|script| writes_only_keys(&script, version)) {
            return Reach::Keys(self.keys_of(argv));
        }
        Reach::of_user(is_wrapper(self).then(|| argv[1]))
    }
}

fn is_wrapper(spec: &Spec) -> bool {
    spec.name.starts_with("holdfast.as")
}

/// Returns the script of an `EVAL` or `EVALSHA` if it is in the catalog. The code of `FCALL` is never known, because an
/// earlier entry may still replace its library.
pub fn known_script(keyspace: &Keyspace, spec: &Spec, argv: Args<'_>) -> Option<Arc<Script>> {
    let find = |sha: &[u8]| keyspace.scripts().script_unless_locked(sha);
    match argv[if is_wrapper(spec) { WRAPPER_LENGTH } else { 0 }..] {
        [name, sha, ..] if is_option(name, "EVALSHA") => find(sha),
        [name, source, ..] if is_option(name, "EVAL") && source.len() <= OUTLINED_BYTES_MAX => {
            find(&sha_of(source))
        }
        _ => None,
    }
}

/// Whether each key that the script can change is certain to be in `KEYS`.
pub fn writes_only_keys(script: &Script, version: u16) -> bool {
    // Names without a row fail, except for `INFO` and `SELECT`, which change no key.
    let is_confined = |call: &CallSite| {
        find(&call.name, version).is_none_or(|spec| !spec.write || uses_only_keys(spec, call))
    };
    script
        .outline()
        .is_some_and(|outline| outline.calls.iter().all(is_confined))
}

/// Whether each argument of a call that `spec` can take as a key is an item of `KEYS`.
pub fn uses_only_keys(spec: &Spec, call: &CallSite) -> bool {
    let Keys::Range { first, last, step } = spec.keys else {
        return matches!(spec.keys, Keys::None);
    };
    // A range that ends relative to the last argument is taken to include all of them.
    let last = usize::try_from(last).unwrap_or(usize::MAX);
    (1..).zip(&call.is_key).all(|(at, &is_key)| {
        let is_repeated = call.is_open && at == call.is_key.len();
        is_key || at > last || (!is_repeated && (at < first || (at - first) % step != 0))
    })
}
