//! A node of a stream: consecutive entries in a listpack, in the format of RDB files.

use super::StreamId;
use crate::structure::cow_part::{CowPart, is_last_owner};
use crate::structure::listpack::{Listpack, Position, packed_form};
use crate::structure::prefetch;
use crate::value::Element;

const DELETED: i64 = 1;
const SAME_NAMES: i64 = 2;

/// Consecutive entries of a stream in one listpack. Frozen streams share their nodes.
///
/// A node begins with `live deleted names name… 0`. An entry consists of `flags ms seq`, its fields, and the
/// number of its elements for reading backwards. Times and sequence numbers are relative to the id of the
/// first entry, the master id. An entry with the same field names as the first contains only values. Others
/// contain `count field value…`. Deleted entries are marked by a flag, and remain until the whole node is
/// removed.
#[derive(Debug)]
pub struct Node(CowPart<Listpack>);

const _: () = assert!(size_of::<Node>() == size_of::<Listpack>());

impl Clone for Node {
    fn clone(&self) -> Self {
        Node(Listpack::clone(&self.0).into())
    }
}

/// An entry of a node.
#[derive(Clone, Debug)]
pub struct Item<'a> {
    /// Its id.
    pub id: StreamId,
    /// Whether it is deleted.
    pub deleted: bool,
    /// Fields with values, in order.
    pub fields: Fields<'a>,
    at: Position,
}

/// Iterates over fields and values of an entry.
#[derive(Clone, Debug)]
pub struct Fields<'a> {
    names: Option<Reader<'a>>,
    rest: Reader<'a>,
    left: usize,
}

impl<'a> Iterator for Fields<'a> {
    type Item = (Element<'a>, Element<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let name = match &mut self.names {
            Some(names) => names.element()?,
            None => self.rest.element()?,
        };
        Some((name, self.rest.element()?))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Fields<'_> {}

/// Reads the elements of a listpack.
#[derive(Clone, Copy, Debug)]
struct Reader<'a> {
    pack: &'a Listpack,
    at: Option<Position>,
}

impl<'a> Reader<'a> {
    fn element(&mut self) -> Option<Element<'a>> {
        let at = self.at?;
        self.at = self.pack.next(at);
        Some(self.pack.get(at))
    }

    fn int(&mut self) -> Option<i64> {
        match self.element()? {
            Element::Int(n) => Some(n),
            Element::Bytes(_) => None,
        }
    }

    fn count(&mut self) -> Option<usize> {
        usize::try_from(self.int()?).ok()
    }

    fn skip(&mut self, elements: usize) -> Option<()> {
        for _ in 0..elements {
            self.at = self.pack.next(self.at?);
        }
        Some(())
    }

    /// Reads the current entry.
    fn item(&mut self, master: StreamId, names: Reader<'a>, name_count: usize) -> Option<Item<'a>> {
        let at = self.at?;
        let (flags, ms, seq) = (self.int()?, self.int()?, self.int()?);
        let same_names = flags & SAME_NAMES != 0;
        let left = if same_names { name_count } else { self.count()? };
        let item = Item {
            id: StreamId {
                ms: master.ms.wrapping_add(ms as u64),
                seq: master.seq.wrapping_add(seq as u64),
            },
            deleted: flags & DELETED != 0,
            fields: Fields {
                names: same_names.then_some(names),
                rest: *self,
                left,
            },
            at,
        };
        self.skip(if same_names { left } else { left.checked_mul(2)? })?;
        let elements = if same_names { 3 + left } else { 4 + 2 * left };
        let is_valid = self.count()? == elements && flags & !(DELETED | SAME_NAMES) == 0;
        is_valid.then_some(item)
    }
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Number of entries that are not deleted.
    pub live: usize,
    /// Id of the first entry, including deleted ones.
    pub first: StreamId,
    /// Id of the last entry, including deleted ones.
    pub last: StreamId,
}

impl Node {
    /// Creates a node with the field names of its first entry, which is not added yet.
    pub fn new(fields: &[(&[u8], &[u8])]) -> Node {
        let mut pack = Listpack::new();
        for n in [0, 0, fields.len() as i64] {
            pack.insert_packed(pack.end(), Element::Int(n));
        }
        for (name, _) in fields {
            pack.push_back(name);
        }
        pack.insert_packed(pack.end(), Element::Int(0));
        Node(pack.into())
    }

    /// Creates a node from the listpack of a file. Returns `None` if it is invalid or empty, or ids do not
    /// increase.
    pub fn adopt(master: StreamId, pack: Listpack) -> Option<(Node, Summary)> {
        let node = Node(pack.into());
        let summary = node.check(master)?;
        Some((node, summary))
    }

    /// Returns the listpack.
    pub fn pack(&self) -> &Listpack {
        &self.0
    }

    /// Size of the listpack.
    pub fn bytes(&self) -> usize {
        self.0.as_bytes().len()
    }

    /// Heap memory.
    pub fn memory(&self) -> usize {
        self.0.memory() + self.0.box_bytes()
    }

    /// Returns a node that shares the listpack until one of them changes it.
    pub(super) fn share(&mut self) -> Node {
        Node(CowPart::Shared(self.0.share()))
    }

    /// Like [`Node::memory`], but 0 if the listpack is shared.
    pub(super) fn unshared_memory(&self) -> usize {
        match &self.0 {
            CowPart::Shared(shared) if !is_last_owner(shared) => 0,
            _ => self.memory(),
        }
    }

    /// Number of entries that are not deleted.
    pub fn live(&self) -> usize {
        self.reader().count().unwrap_or(0)
    }

    /// Prefetches the memory that [`Node::live`] reads.
    pub fn prefetch(&self) {
        prefetch::to_read(self.0.as_bytes().as_ptr());
    }

    /// Whether all entries, including deleted ones, are before this id.
    pub fn is_before(&self, master: StreamId, id: StreamId) -> bool {
        self.items(master).next_back().is_some_and(|last| last.id < id)
    }

    /// Number of deleted entries.
    pub fn deleted(&self) -> usize {
        let mut reader = self.reader();
        reader.skip(1).and_then(|()| reader.count()).unwrap_or(0)
    }

    /// Appends an entry.
    pub fn push(&mut self, master: StreamId, id: StreamId, fields: &[(&[u8], &[u8])]) {
        let same_names = self.has_names(fields);
        let int = |pack: &mut Listpack, n: i64| pack.insert_packed(pack.end(), Element::Int(n));
        let pack = self.0.edit();
        int(pack, if same_names { SAME_NAMES } else { 0 });
        int(pack, id.ms.wrapping_sub(master.ms) as i64);
        int(pack, id.seq.wrapping_sub(master.seq) as i64);
        if !same_names {
            int(pack, fields.len() as i64);
        }
        for (name, value) in fields {
            if !same_names {
                pack.push_back(name);
            }
            pack.push_back(value);
        }
        let elements = if same_names {
            3 + fields.len()
        } else {
            4 + 2 * fields.len()
        };
        int(pack, elements as i64);
        self.count(1, 0);
    }

    fn has_names(&self, fields: &[(&[u8], &[u8])]) -> bool {
        let (mut names, count) = self.names();
        let same = |name: &[u8]| names.element() == Some(packed_form(name));
        count == fields.len() && fields.iter().map(|(name, _)| *name).all(same)
    }

    /// Marks entries as deleted. They must not be deleted already.
    pub fn delete(&mut self, items: &[Position]) {
        let pack = self.0.edit();
        for &item in items {
            let Element::Int(flags) = pack.get(item) else {
                unreachable!("an entry begins with its flags")
            };
            // All flags have an encoding of two bytes, so other positions do not change.
            pack.replace_packed(item, Element::Int(flags | DELETED));
        }
        let count = items.len() as i64;
        self.count(-count, count);
    }

    /// Removes the entries after `id`, which must be marked as deleted.
    pub fn remove_deleted_after(&mut self, master: StreamId, id: StreamId) {
        let deleted = self.items(master).skip_while(|item| item.id <= id);
        let positions: Vec<_> = deleted.map(|item| item.at).collect();
        if let Some(&first) = positions.first() {
            self.0.edit().split_off(first);
            self.count(0, -(positions.len() as i64));
        }
    }

    /// Adds to the counts in the header.
    fn count(&mut self, live: i64, deleted: i64) {
        let counts = [self.live() as i64 + live, self.deleted() as i64 + deleted];
        let pack = self.0.edit();
        let mut at = pack.first();
        for n in counts {
            let Some(position) = at else { return };
            pack.replace_packed(position, Element::Int(n));
            at = pack.next(position);
        }
    }

    /// Iterates over all entries, including deleted ones.
    pub fn items(&self, master: StreamId) -> Items<'_> {
        let (names, name_count) = self.names();
        let mut first = names;
        // A zero follows the names.
        let _ = first.skip(name_count + 1);
        Items {
            master,
            names,
            name_count,
            front: first,
            back: self.0.end(),
        }
    }

    /// Returns the entry with this id, unless it is deleted.
    pub fn find(&self, master: StreamId, id: StreamId) -> Option<Item<'_>> {
        self.items(master)
            .find(|item| item.id >= id)
            .filter(|item| item.id == id && !item.deleted)
    }

    fn reader(&self) -> Reader<'_> {
        Reader {
            pack: &self.0,
            at: self.0.first(),
        }
    }

    /// Returns a reader of the common field names, and their number.
    fn names(&self) -> (Reader<'_>, usize) {
        let mut reader = self.reader();
        let count = reader.skip(2).and_then(|()| reader.count()).unwrap_or(0);
        (reader, count)
    }

    /// Checks the whole node.
    fn check(&self, master: StreamId) -> Option<Summary> {
        let mut reader = self.reader();
        let (live, deleted, name_count) = (reader.count()?, reader.count()?, reader.count()?);
        let names = reader;
        // A name needs at least two bytes. Without this check, a wrong count would cause a long loop.
        if name_count > self.bytes() {
            return None;
        }
        reader.skip(name_count)?;
        if reader.int()? != 0 {
            return None;
        }
        let (mut found, mut first, mut last) = ([0, 0], None, None);
        while reader.at.is_some() {
            let item = reader.item(master, names, name_count)?;
            if last.is_some_and(|last| last >= item.id) {
                return None;
            }
            found[usize::from(item.deleted)] += 1;
            first = first.or(Some(item.id));
            last = Some(item.id);
        }
        let summary = Summary {
            live,
            first: first?,
            last: last?,
        };
        (found == [live, deleted]).then_some(summary)
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self, master: StreamId) -> Summary {
        self.0.verify();
        let summary = self.check(master).expect("a stream's node");
        assert!(summary.live > 0, "a node without a live entry is left");
        let backwards: Vec<_> = self.items(master).rev().map(|item| item.id).collect();
        assert!(
            self.items(master)
                .map(|item| item.id)
                .eq(backwards.into_iter().rev())
        );
        summary
    }
}

impl Item<'_> {
    /// Where the entry begins, for [`Node::delete`].
    pub fn position(&self) -> Position {
        self.at
    }
}

/// Iterates over entries from both ends, including deleted ones.
#[derive(Clone, Debug)]
pub struct Items<'a> {
    master: StreamId,
    names: Reader<'a>,
    name_count: usize,
    front: Reader<'a>,
    back: Position,
}

impl<'a> Iterator for Items<'a> {
    type Item = Item<'a>;

    fn next(&mut self) -> Option<Item<'a>> {
        if self.front.at? >= self.back {
            return None;
        }
        self.front.item(self.master, self.names, self.name_count)
    }
}

impl DoubleEndedIterator for Items<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let front = self.front.at?;
        if front >= self.back {
            return None;
        }
        let pack = self.names.pack;
        let mut at = pack.before(self.back)?;
        let Element::Int(elements) = pack.get(at) else {
            unreachable!("an entry ends with the number of its elements")
        };
        for _ in 0..elements {
            at = pack.before(at)?;
        }
        self.back = at;
        let mut reader = Reader { pack, at: Some(at) };
        reader.item(self.master, self.names, self.name_count)
    }
}
