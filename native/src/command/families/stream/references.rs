//! Deletes entries with regard to the consumer groups: `XDELEX`, `XACKDEL`, and the trimming of `XADD` and `XTRIM`.
//!
//! A group references an entry if the entry is pending in it, or if the group has not read that far yet.

use super::args::{self, Trimming};
use super::propagate;
use crate::command::args::{at_least, is_option};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db, ELEMENT_STEPS};
use crate::lazy_free::drop_lazily;
use crate::reply::Reply;
use crate::status::Status;
use crate::value::StreamValue;
use crate::value::stream::{Group, StreamId, Verdict};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// There is no such entry, or for `XACKDEL` it is not pending.
const NO_ENTRY: i64 = -1;
/// The entry was deleted.
const DELETED: i64 = 1;
/// `ACKED` has kept the entry.
const STILL_REFERENCED: i64 = 2;

/// What happens to an entry that a group references.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    /// `KEEPREF`: the entry is deleted, and its id stays pending, as with `XDEL`.
    #[default]
    KeepRef,
    /// `DELREF`: the entry is deleted, and no longer pending in any group.
    DelRef,
    /// `ACKED`: the entry stays.
    Acked,
}

impl Policy {
    /// The policy that an option selects.
    pub fn of_option(arg: &[u8]) -> Option<Policy> {
        match arg {
            _ if is_option(arg, "KEEPREF") => Some(Policy::KeepRef),
            _ if is_option(arg, "DELREF") => Some(Policy::DelRef),
            _ if is_option(arg, "ACKED") => Some(Policy::Acked),
            _ => None,
        }
    }
}

/// What a command has removed from a stream. Redis 7.0 has no policies, so its replicas need these details.
#[derive(Debug, Default)]
pub struct Removal {
    /// The number of deleted entries.
    pub entries: usize,
    /// The deleted entries that a replica must delete by their ids. The others were the oldest of the stream.
    pub by_id: Vec<StreamId>,
    /// The ids that are no longer pending, each with the position of its group in [`StreamValue::groups`].
    pub released: Vec<(usize, StreamId)>,
    /// The work of trimming that does not follow from the deleted entries.
    pub steps: usize,
}

impl Removal {
    /// Removes a pending entry from the group at a position. Returns false if it was not pending there.
    fn release(&mut self, stream: &mut StreamValue, group: usize, id: StreamId) -> bool {
        let was_pending = stream.edit_group_at(group, |_, group| group.release(id));
        if was_pending {
            self.released.push((group, id));
        }
        was_pending
    }

    /// Deletes an entry if the policy allows it, and returns the result for the reply.
    fn delete(&mut self, stream: &mut StreamValue, id: StreamId, policy: Policy) -> i64 {
        let references = |group: &Group| id > group.last_id || group.pending(id).is_some();
        match policy {
            Policy::Acked if stream.groups().iter().any(references) => return STILL_REFERENCED,
            Policy::DelRef => {
                for group in 0..stream.groups().len() {
                    self.release(stream, group, id);
                }
            }
            _ => {}
        }
        if !stream.log_mut().delete(id) {
            return NO_ENTRY;
        }
        self.entries += 1;
        self.by_id.push(id);
        DELETED
    }
}

/// Finds the groups in which entries are pending, for ascending ids. Asking each group for each entry would take
/// the product of their numbers. This merges the pending entries of all groups instead, in at most one pass.
struct PendingCursor<'a> {
    groups: &'a [Group],
    /// The next pending id of each group that has one, with the position of the group.
    next: BinaryHeap<Reverse<(StreamId, usize)>>,
    seeks: usize,
}

impl<'a> PendingCursor<'a> {
    fn new(groups: &'a [Group]) -> PendingCursor<'a> {
        let mut cursor = PendingCursor {
            groups,
            next: BinaryHeap::new(),
            seeks: 0,
        };
        (0..groups.len()).for_each(|group| cursor.seek(group, Some(StreamId::MIN)));
        cursor
    }

    /// Moves a group to its first pending id from `from` on. `None` stands for the end of all ids.
    fn seek(&mut self, group: usize, from: Option<StreamId>) {
        self.seeks += 1;
        let found = from.and_then(|from| self.groups[group].pending_between(from, StreamId::MAX).next());
        if let Some((id, _)) = found {
            self.next.push(Reverse((id, group)));
        }
    }

    /// Calls `visit` with the position of each group in which `id` is pending. Later calls need greater ids.
    fn groups_with(&mut self, id: StreamId, mut visit: impl FnMut(usize)) {
        while let Some(&Reverse((pending, group))) = self.next.peek()
            && pending <= id
        {
            self.next.pop();
            if pending == id {
                visit(group);
            }
            self.seek(group, if pending == id { id.next() } else { Some(id) });
        }
    }
}

/// Deletes the oldest entries.
pub fn trim(stream: &mut StreamValue, trimming: &Trimming) -> Removal {
    let limit = trimming.limit_for(stream);
    let mut removal = Removal::default();
    // Without groups, exact trimming has the same result for each policy, and removing whole nodes is much faster.
    if trimming.policy == Policy::KeepRef || (stream.groups().is_empty() && !trimming.approximate) {
        let freed = stream.log_mut().trim(trimming.to, trimming.approximate, limit);
        drop_lazily(freed.nodes, freed.bytes);
        removal.entries = freed.entries;
        return removal;
    }
    let read_by_all = stream.groups().iter().map(|group| group.last_id).min();
    let mut cursor = PendingCursor::new(stream.groups());
    let mut ids = stream.log().select_oldest(trimming.to, limit, |id| {
        if trimming.policy == Policy::DelRef {
            cursor.groups_with(id, |group| removal.released.push((group, id)));
            return Verdict::Delete;
        }
        if read_by_all.is_some_and(|last| id > last) {
            return Verdict::Stop;
        }
        let mut verdict = Verdict::Delete;
        cursor.groups_with(id, |_| verdict = Verdict::Keep);
        verdict
    });
    // Each entry that `ACKED` has skipped has caused a seek.
    removal.steps = cursor.seeks * ELEMENT_STEPS;
    for &(group, id) in &removal.released {
        stream.edit_group_at(group, |_, group| group.release(id));
    }
    stream.log_mut().trim_selected(&ids);
    removal.entries = ids.len();
    if stream.length() > 0 {
        removal.by_id = ids.split_off(ids.partition_point(|&id| id < stream.log().first_id()));
    }
    removal
}

/// Parses `[KEEPREF | DELREF | ACKED] IDS numids id [id ...]`, in any order. The ids remain text.
fn parse(mut rest: Args<'_>) -> Result<(Policy, Args<'_>), Status> {
    const MISCOUNT: Status = Status::Text("ERR The `numids` parameter must match the number of arguments");
    let (mut policy, mut ids) = (None, None);
    while let [arg, tail @ ..] = rest {
        rest = tail;
        if let (None, Some(chosen)) = (policy, Policy::of_option(arg)) {
            policy = Some(chosen);
        } else if let (true, [count, tail @ ..]) = (is_option(arg, "IDS"), tail) {
            let count = at_least(count, 1, "ERR Number of IDs must be a positive integer")?;
            let (named, tail) = tail.split_at_checked(count).ok_or(MISCOUNT)?;
            (ids, rest) = (Some(named), tail);
        } else {
            return Err(Status::Syntax);
        }
    }
    let ids = ids.ok_or(Status::Text("ERR IDS option is required"))?;
    Ok((policy.unwrap_or_default(), ids))
}

pub fn xdelex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    delete_each(db, argv[1], None, &argv[2..])
}

pub fn xackdel(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    delete_each(db, argv[1], Some(argv[2]), &argv[3..])
}

/// Deletes the entries that `options` name. With a `group`, it only deletes those that it can acknowledge there.
fn delete_each(db: &mut Db<'_>, key: &[u8], group: Option<&[u8]>, options: Args<'_>) -> CommandResult {
    let stream = db.get::<StreamValue>(key)?;
    let (policy, ids) = parse(options)?;
    let position = group.map(|name| stream?.position_of_group(name));
    let Some(stream) = stream.filter(|_| position != Some(None)) else {
        return Ok(Reply::Array(vec![Reply::Int(NO_ENTRY); ids.len()]));
    };
    let ids = args::ids(ids)?;
    if policy != Policy::KeepRef {
        db.charge(ids.len() * stream.groups().len())?;
    }
    let mut removal = Removal::default();
    let results = db.edit(key, |stream: &mut StreamValue| {
        let results = ids.into_iter().map(|id| match position.flatten() {
            None => removal.delete(stream, id, policy),
            Some(group) if !removal.release(stream, group, id) => NO_ENTRY,
            // As in Redis, an id that was still pending counts as deleted, even if its entry was deleted before.
            Some(_) => removal.delete(stream, id, policy).max(DELETED),
        });
        results.map(Reply::Int).collect::<Vec<_>>()
    })?;
    db.notify_removal(Class::Stream, "xdel", key, removal.entries);
    propagate::removal(db, key, &removal);
    Ok(Reply::Array(results.unwrap_or_default()))
}
