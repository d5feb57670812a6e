//! Finds the keys on which a request stores write intents (rule F12 in `docs/consensus.md`).

use super::request::Request;
use super::{Cursor, EntryPayload};
use crate::command::{Args, Spec, resolve, split_database};
use crate::keyspace::registry::Registered;
use crate::keyspace::{Keyspace, PageView};
use crate::resp::Argv;
use crate::version::LOCAL;
use std::cell::Cell;

/// Whether reads wait for a command. Session stores renew a TTL on every request, so each request's read would wait for
/// the previous one's sync. A watch changes nothing that a read returns.
fn stores_intents(spec: &Spec) -> bool {
    spec.write
        && !matches!(
            spec.name,
            "expire" | "pexpire" | "holdfast.watch" | "holdfast.unwatch"
        )
}

/// Calls `visit` with the hash of each key on which `request` stores an intent.
fn each_hash(keyspace: &Keyspace, request: &Request<'_>, visit: impl Fn(u64)) {
    let of_command = |request: Args<'_>| {
        let (_, argv) = split_database(request);
        if let Some(spec) = resolve(argv, LOCAL).ok().filter(|spec| stores_intents(spec)) {
            spec.keys_of(argv)
                .iter()
                .for_each(|key| visit(keyspace.hash_of(key)));
        }
    };
    match request {
        Request::Command(argv) => of_command(argv),
        Request::Transaction(commands) => commands.iter().for_each(|argv| of_command(argv)),
        Request::Part(_) => {}
    }
}

/// Stores the intents of a request chunk, if the shard has a commit page. Must be called before the chunk can reach the
/// voter, or the intents would stay pending until they lapse.
pub fn add_intents(registered: &Registered, chunk: &[u8]) {
    let Registered {
        machine, keyspace, ..
    } = registered;
    let Some(page) = machine.page() else { return };
    let (now_ns, applied) = (machine.now_ns(), machine.applied());
    let mut cursor = Cursor { bytes: chunk, at: 0 };
    while let Some(request) = cursor.sized("a request").ok().and_then(Request::parse) {
        each_hash(keyspace, &request, |hash| page.add_intent(hash, now_ns, applied));
    }
}

/// Stores the intents of a command that its connection cannot send yet. Returns whether it has any.
pub fn announce_intents(registered: &Registered, argv: Argv<'_>) -> bool {
    let (machine, has_any) = (&registered.machine, Cell::new(false));
    if let Some(page) = machine.page() {
        each_hash(&registered.keyspace, &Request::Command(argv), |hash| {
            page.add_intent(hash, machine.now_ns(), machine.applied());
            has_any.set(true);
        });
    }
    has_any.get()
}

/// Gives the intents of the entry at `index` their index. The voter calls this when it appends the entry.
pub fn resolve_intents(keyspace: &Keyspace, page: &PageView, index: u64, payload: &[u8]) {
    let batches = EntryPayload::parse(payload).map_or(Vec::new(), |payload| payload.batches);
    for request in batches.iter().flat_map(|batch| &batch.requests) {
        each_hash(keyspace, request, |hash| page.appended(hash, index));
    }
}
