//! List commands.

#[cfg(test)]
mod tests;

use crate::command::numkeys::Pop;
use crate::command::row::*;
use crate::command::{Args, CommandResult, args, index_range};
use crate::keyspace::{Class, Db};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::listpack::packed_form;
use crate::value::list::End;
use crate::value::{Element, ListValue};

/// The family's rows.
#[rustfmt::skip]
pub const COMMANDS: &[Spec] = &[
    grow("lpush", -3, ONE, Plain, &[Fast, Inline], |db, argv| push(db, argv, End::Head))
        .uses(&[RW_INSERT]).propagates(Verbatim).pushes(Push::Arguments { step: 1 }),
    grow("rpush", -3, ONE, Plain, &[Fast, Inline], |db, argv| push(db, argv, End::Tail))
        .uses(&[RW_INSERT]).propagates(Verbatim).pushes(Push::Arguments { step: 1 }),
    grow("lpushx", -3, ONE, Plain, &[Fast, Inline], |db, argv| push_if_there(db, argv, End::Head))
        .uses(&[RW_INSERT]).propagates(Verbatim),
    grow("rpushx", -3, ONE, Plain, &[Fast, Inline], |db, argv| push_if_there(db, argv, End::Tail))
        .uses(&[RW_INSERT]).propagates(Verbatim),
    write("lpop", -2, ONE, Plain, &[Fast, InlineAtEnds], |db, argv| pop(db, argv, "lpop", End::Head))
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim).not_inline(has_count),
    write("rpop", -2, ONE, Plain, &[Fast, InlineAtEnds], |db, argv| pop(db, argv, "rpop", End::Tail))
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim).not_inline(has_count),
    write("lmpop", -4, Keys::Counted { at: 1 }, Plain, &[], lmpop)
        .uses(&[RW_ACCESS_DELETE]).propagates(Verbatim),
    read("llen", 2, ONE, Plain, &[Fast], llen).uses(&[RO]),
    read("lrange", 4, ONE, Reports, &[ReturnsRange], lrange),
    read("lindex", 3, ONE, Reports, &[], lindex),
    grow("lset", 4, ONE, Reports, &[], lset)
        .uses(&[RW_UPDATE]).propagates(Verbatim),
    write("lrem", 4, ONE, Reports, &[], lrem)
        .uses(&[RW_DELETE]).propagates(Verbatim),
    write("ltrim", 4, ONE, Plain, &[], ltrim)
        .uses(&[RW_DELETE]).propagates(Verbatim),
    grow("linsert", 5, ONE, Reports, &[], linsert)
        .uses(&[RW_INSERT]).propagates(Verbatim),
    grow("lmove", 5, TWO, Plain, &[InlineAtEnds], lmove)
        .uses(&[RW_ACCESS_DELETE, RW_INSERT]).propagates(Verbatim).pushes(Push::One { key: 2 }),
    grow("rpoplpush", 3, TWO, Plain, &[InlineAtEnds], rpoplpush)
        .uses(&[RW_ACCESS_DELETE, RW_INSERT]).propagates(Verbatim).pushes(Push::One { key: 2 }),
    read("lpos", -3, ONE, Reports, &[], lpos),
];

fn push_event(end: End) -> &'static str {
    match end {
        End::Head => "lpush",
        End::Tail => "rpush",
    }
}

fn notify_pop(db: &mut Db<'_>, key: &[u8], end: End, count: usize) {
    let event = match end {
        End::Head => "lpop",
        End::Tail => "rpop",
    };
    db.notify_removal(Class::List, event, key, count);
}

fn push_all(list: &mut ListValue, texts: &[&[u8]], end: End) -> usize {
    texts.iter().for_each(|text| list.push(end, text));
    list.len()
}

fn push(db: &mut Db<'_>, argv: Args<'_>, end: End) -> CommandResult {
    let len = db.upsert(argv[1], |list| push_all(list, &argv[2..], end))?;
    db.notify(Class::List, push_event(end), argv[1]);
    Ok(Reply::count(len))
}

fn push_if_there(db: &mut Db<'_>, argv: Args<'_>, end: End) -> CommandResult {
    let len = db.edit(argv[1], |list| push_all(list, &argv[2..], end))?;
    if len.is_some() {
        db.notify(Class::List, push_event(end), argv[1]);
    }
    Ok(Reply::count(len.unwrap_or(0)))
}

fn has_count(argv: Args<'_>) -> bool {
    argv.len() > 2
}

fn pop(db: &mut Db<'_>, argv: Args<'_>, name: &str, end: End) -> CommandResult {
    let count = match argv[2..] {
        [] => {
            let taken = db.edit(argv[1], |list: &mut ListValue| list.pop(end))?;
            notify_pop(db, argv[1], end, usize::from(taken.is_some()));
            return Ok(taken.flatten().map_or(Reply::Null, Reply::Bulk));
        }
        [count] => index_range::count(count)?,
        _ => return Err(Status::Arity(name.into())),
    };
    let taken = db.edit(argv[1], |list: &mut ListValue| op_pop(list, count, end))?;
    notify_pop(db, argv[1], end, taken.as_ref().map_or(0, Vec::len));
    Ok(taken.map_or(Reply::NullArray, Reply::Array))
}

fn op_pop(list: &mut ListValue, count: usize, end: End) -> Vec<Reply> {
    let count = count.min(list.len());
    let (start, taken) = match end {
        End::Head => (0, list.iter().take(count).map(Reply::from).collect()),
        End::Tail => (
            list.len() - count,
            list.iter_rev().take(count).map(Reply::from).collect(),
        ),
    };
    list.remove_range(start, count);
    taken
}

/// The names of the two ends in `LMPOP`.
pub(in crate::command) const ENDS: [&str; 2] = ["LEFT", "RIGHT"];

fn lmpop(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    op_pop_any(db, &Pop::parse(&argv[1..], ENDS)?)
}

/// Pops from the first list that exists. As in Redis, the types of the keys after it are not checked.
pub(in crate::command) fn op_pop_any(db: &mut Db<'_>, pop: &Pop<'_, '_>) -> CommandResult {
    let end = if pop.from_second { End::Tail } else { End::Head };
    for key in pop.keys {
        let taken = db.edit(key, |list: &mut ListValue| op_pop(list, pop.count, end))?;
        if let Some(taken) = taken {
            notify_pop(db, key, end, taken.len());
            return Ok(Reply::Array(vec![Reply::bulk(key), Reply::Array(taken)]));
        }
    }
    Ok(Reply::NullArray)
}

fn llen(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let list = db.get::<ListValue>(argv[1])?;
    Ok(Reply::count(list.map_or(0, ListValue::len)))
}

/// The steps to find the element at `index`: a walk over nodes from the nearer end, and one within a node. The
/// nodes of a list are equal on all peers, because snapshots contain them as they are.
pub(super) fn seek_steps(list: &ListValue, index: usize) -> usize {
    const WALKED_PER_STEP: usize = 8;
    let distance = index.min(list.len().saturating_sub(index));
    let nodes = list.packs().len().max(1);
    (distance.min(nodes) + distance.min(list.len() / nodes)) / WALKED_PER_STEP
}

/// Compares the elements of a list with a text, and counts the work until the search ends.
struct Comparer<'t> {
    wanted: Element<'t>,
    elements: usize,
    bytes: usize,
}

impl<'t> Comparer<'t> {
    fn new(text: &'t [u8]) -> Comparer<'t> {
        Comparer {
            wanted: packed_form(text),
            elements: 0,
            bytes: 0,
        }
    }

    fn matches(&mut self, element: Element<'_>) -> bool {
        self.elements += 1;
        if let (Element::Bytes(found), Element::Bytes(wanted)) = (element, self.wanted)
            && found.len() == wanted.len()
        {
            self.bytes += found.len();
        }
        element == self.wanted
    }

    fn steps(&self) -> usize {
        search_steps(self.elements, self.bytes)
    }
}

/// The steps to compare `elements` with a total of `bytes`.
fn search_steps(elements: usize, bytes: usize) -> usize {
    elements / 2 + bytes / 128
}

fn lrange(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let ends = index_range::ends(argv[2], argv[3])?;
    let Some(list) = db.get::<ListValue>(argv[1])? else {
        return Ok(Reply::Array(Vec::new()));
    };
    let wanted = index_range::indexes(ends, list.len());
    db.charge(seek_steps(list, wanted.start))?;
    let mut found = Vec::with_capacity(wanted.len());
    let elements = list.iter_from(wanted.start).take(wanted.len());
    found.extend(elements.map(|element| Reply::Bulk(element.to_vec())));
    Ok(Reply::Array(found))
}

fn lindex(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    // As in Redis, a wrong index is an error only if the list exists.
    let Some(list) = db.get::<ListValue>(argv[1])? else {
        return Ok(Reply::Null);
    };
    let index = index_range::index(args::int(argv[2])?, list.len());
    db.charge(seek_steps(list, index.unwrap_or(0)))?;
    let found = index.and_then(|index| list.get(index));
    Ok(found.map_or(Reply::Null, |element| Reply::Bulk(element.to_vec())))
}

fn lset(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let Some(list) = db.get::<ListValue>(argv[1])? else {
        return Err(Status::NoSuchKey);
    };
    let index = index_range::index(args::int(argv[2])?, list.len()).ok_or(Status::IndexOutOfRange)?;
    db.charge(seek_steps(list, index))?;
    db.edit(argv[1], |list: &mut ListValue| list.set(index, argv[3]))?;
    db.notify(Class::List, "lset", argv[1]);
    Ok(Reply::OK)
}

fn lrem(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let count = args::int(argv[2])?;
    // A followed server can be an older one, which has accepted this count.
    if count == i64::MIN && !db.upstream().is_followed() {
        return Err(Status::Text(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        ));
    }
    let end = if count < 0 { End::Tail } else { End::Head };
    let limit = match usize::try_from(count.unsigned_abs()) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(limit) => limit,
    };
    let mut steps = 0;
    let removed = db.edit(argv[1], |list: &mut ListValue| {
        list.remove_equal(argv[3], limit, end, |node| {
            let compared_bytes = node.as_bytes().len().min(node.len() * argv[3].len());
            steps += 1 + search_steps(node.len(), compared_bytes);
        })
    })?;
    db.record_steps(steps);
    db.notify_removal(Class::List, "lrem", argv[1], removed.unwrap_or(0));
    Ok(Reply::count(removed.unwrap_or(0)))
}

fn ltrim(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let ends = index_range::ends(argv[2], argv[3])?;
    let trimmed = db.edit(argv[1], |list: &mut ListValue| {
        let kept = index_range::indexes(ends, list.len());
        list.remove_range(kept.end, usize::MAX);
        list.remove_range(0, kept.start);
    })?;
    db.notify_removal(Class::List, "ltrim", argv[1], usize::from(trimmed.is_some()));
    Ok(Reply::OK)
}

fn linsert(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let offset = match argv[2] {
        arg if args::is_option(arg, "BEFORE") => 0,
        arg if args::is_option(arg, "AFTER") => 1,
        _ => return Err(Status::Syntax),
    };
    let mut pivot = Comparer::new(argv[3]);
    let len = db.edit(argv[1], |list: &mut ListValue| {
        let found = list.iter().position(|element| pivot.matches(element))?;
        list.insert(found + offset, argv[4]);
        Some(list.len())
    })?;
    db.record_steps(pivot.steps());
    if len.flatten().is_some() {
        db.notify(Class::List, "linsert", argv[1]);
    }
    Ok(match len {
        None => Reply::Int(0),
        Some(None) => Reply::Int(-1),
        Some(Some(len)) => Reply::count(len),
    })
}

fn end_of(arg: &[u8]) -> Result<End, Status> {
    match arg {
        arg if args::is_option(arg, "LEFT") => Ok(End::Head),
        arg if args::is_option(arg, "RIGHT") => Ok(End::Tail),
        _ => Err(Status::Syntax),
    }
}

/// The source and the destination end of `LMOVE`.
pub(in crate::command) fn ends(argv: Args<'_>) -> Result<(End, End), Status> {
    Ok((end_of(argv[3])?, end_of(argv[4])?))
}

pub(in crate::command) fn lmove(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let (from, to) = ends(argv)?;
    op_move(db, argv[1], argv[2], from, to)
}

pub(in crate::command) fn rpoplpush(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    op_move(db, argv[1], argv[2], End::Tail, End::Head)
}

/// Inserts the element before it removes the old one. So an error changes nothing, and a list of one element
/// never becomes empty when it is rotated, and keeps its expiry.
fn op_move(db: &mut Db<'_>, source: &[u8], target: &[u8], from: End, to: End) -> CommandResult {
    let Some(list) = db.get::<ListValue>(source)? else {
        return Ok(Reply::Null);
    };
    let index = match from {
        End::Head => 0,
        End::Tail => list.len() - 1,
    };
    let Some(text) = list.get(index).map(|element| element.to_vec()) else {
        return Ok(Reply::Null);
    };
    if source == target {
        db.edit(source, |list: &mut ListValue| {
            list.pop(from);
            list.push(to, &text);
        })?;
    } else {
        db.upsert(target, |list: &mut ListValue| list.push(to, &text))?;
        db.edit(source, |list: &mut ListValue| list.pop(from))?;
    }
    db.notify(Class::List, push_event(to), target);
    notify_pop(db, source, from, 1);
    Ok(Reply::Bulk(text))
}

const RANK_ZERO: Status = Status::Text(
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
     or use negative to start from the end of the list",
);
const RANK_WITHOUT_OPPOSITE: Status = Status::Text(
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
);

/// The options of `LPOS`.
struct Search {
    backwards: bool,
    /// Number of matches to skip.
    skip: usize,
    /// Maximum number of matches to return. With this option, the reply is an array.
    count: Option<usize>,
    /// Maximum number of elements to compare.
    compared_max: usize,
}

fn parse_search(options: &[&[u8]]) -> Result<Search, Status> {
    let mut search = Search {
        backwards: false,
        skip: 0,
        count: None,
        compared_max: usize::MAX,
    };
    for option in options.chunks(2) {
        match option {
            [name, rank] if args::is_option(name, "RANK") => {
                let rank = args::int(rank)?;
                if rank == i64::MIN {
                    return Err(RANK_WITHOUT_OPPOSITE);
                }
                search.backwards = rank < 0;
                let skip = rank.unsigned_abs().checked_sub(1).ok_or(RANK_ZERO)?;
                search.skip = usize::try_from(skip).unwrap_or(usize::MAX);
            }
            [name, count] if args::is_option(name, "COUNT") => {
                search.count = Some(args::limit(count, "ERR COUNT can't be negative")?);
            }
            [name, max] if args::is_option(name, "MAXLEN") => {
                search.compared_max = args::limit(max, "ERR MAXLEN can't be negative")?;
            }
            _ => return Err(Status::Syntax),
        }
    }
    Ok(search)
}

fn op_search(list: &ListValue, wanted: &mut Comparer<'_>, search: &Search) -> Vec<usize> {
    let limit = search.count.unwrap_or(1);
    let matches = |(index, element)| wanted.matches(element).then_some(index);
    if search.backwards {
        let last = list.len() - 1;
        let elements = list.iter_rev().enumerate().take(search.compared_max);
        let found = elements.filter_map(matches).skip(search.skip).take(limit);
        found.map(|back| last - back).collect()
    } else {
        let elements = list.iter().enumerate().take(search.compared_max);
        elements
            .filter_map(matches)
            .skip(search.skip)
            .take(limit)
            .collect()
    }
}

fn lpos(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let search = parse_search(&argv[3..])?;
    let list = db.get::<ListValue>(argv[1])?;
    db.expect_pass(argv[1]);
    let mut wanted = Comparer::new(argv[2]);
    let found = list.map_or(Vec::new(), |list| op_search(list, &mut wanted, &search));
    db.record_steps(wanted.steps());
    let mut found = found.into_iter().map(Reply::count);
    Ok(match search.count {
        Some(_) => Reply::Array(found.collect()),
        None => found.next().unwrap_or(Reply::Null),
    })
}
