//! Fields of a table that have an expiry, or had one in the past.

use crate::lazy_free::drop_lazily;
use crate::structure::index_map::{Cursor, Entry as _, FrozenEntries, IndexMap, Page, Pair};
use crate::structure::order_tree::{self, Entry, Members, OrderTree, Slot};
use crate::value::Element;
use rapidhash::v3::rapidhash_v3;

/// The expiry time of a field that had one in the past. It is later than all valid ones, and the maximum in a
/// snapshot.
pub const NEVER: i64 = (1 << 48) - 1;

/// Maximum number of visible fields that are copied to a new map, to drop all hidden fields together.
const KEPT_FIELDS_MAX: usize = 256;
/// Minimum number of hidden fields for this.
const DROPPED_HIDDEN_MIN: usize = 4096;
/// A page of [`Expiring::scan`] has at least one in this number of fields.
const SCAN_PAGES_MAX: usize = 128;

/// A field with its value and expiry time.
#[derive(Clone, Debug)]
struct Timed {
    pair: Pair,
    expire_at: i64,
}

impl crate::structure::index_map::Entry for Timed {
    fn key(&self) -> &[u8] {
        self.pair.key()
    }

    fn heap_bytes(&self) -> usize {
        self.pair.heap_bytes()
    }

    fn unshared_bytes(&self) -> usize {
        self.pair.unshared_bytes()
    }
}

type Pairs = IndexMap<Timed>;

impl Members for Pairs {
    fn member(&self, slot: Slot) -> &[u8] {
        self.at(slot as usize).map_or(&[], |timed| timed.pair.key())
    }
}

/// The fields of a large hash that have or had an expiry, with access by name and by time.
///
/// They are in an index map, and a B+ tree sorts them by expiry time and name. Expired fields are therefore a
/// prefix of the tree. Hiding them changes only the length of this prefix, in O(log n). Hidden fields are
/// removed later in small steps, or all together if few other fields remain.
///
/// A field needs 8 bytes for its expiry time, and about 18 for the tree. `get` is O(1). Inserting, removing,
/// changing an expiry and `nth` are O(log n).
#[derive(Debug)]
pub(super) struct Expiring {
    pairs: Pairs,
    /// All positions of `pairs`, sorted by expiry time.
    by_expiry: OrderTree,
    /// Fields that expire at or before this time are hidden.
    horizon: i64,
    /// Number of hidden fields.
    hidden: usize,
    /// Number of fields with the expiry [`NEVER`].
    persisted: usize,
    /// The first expiry time after the horizon, or [`NEVER`].
    next_due: i64,
}

impl Default for Expiring {
    fn default() -> Self {
        Expiring {
            pairs: Pairs::default(),
            by_expiry: OrderTree::default(),
            horizon: i64::MIN,
            hidden: 0,
            persisted: 0,
            next_due: NEVER,
        }
    }
}

impl Expiring {
    /// Returns an unchanging copy of the fields.
    pub(super) fn freeze(&mut self) -> FrozenExpiring {
        FrozenExpiring {
            fields: self.pairs.freeze(),
            horizon: self.horizon,
        }
    }

    /// Number of visible fields.
    pub(super) fn len(&self) -> usize {
        self.pairs.len() - self.hidden
    }

    /// Number of hidden fields.
    pub(super) fn hidden(&self) -> usize {
        self.hidden
    }

    /// Number of visible fields with an expiry.
    pub(super) fn expiring(&self) -> usize {
        self.len() - self.persisted
    }

    /// Bytes on the heap.
    pub(super) fn memory(&self) -> usize {
        self.pairs.memory() + self.by_expiry.memory()
    }

    /// Returns the next expiry time. O(1).
    pub(super) fn next_due(&self) -> Option<i64> {
        (self.next_due != NEVER).then_some(self.next_due)
    }

    /// Returns the latest expiry time if all fields have one.
    pub(super) fn last_due(&self) -> Option<i64> {
        let last = self.by_expiry.nth(self.pairs.len().checked_sub(1)?)?;
        Some(self.timed(last.slot).expire_at).filter(|&at| at != NEVER)
    }

    fn timed(&self, slot: Slot) -> &Timed {
        self.pairs
            .at(slot as usize)
            .expect("the tree names positions of the map")
    }

    /// Returns the position of a visible field.
    pub(super) fn position(&self, field: &[u8]) -> Option<usize> {
        let position = self.pairs.position(field)?;
        self.pairs
            .at(position)
            .filter(|timed| timed.expire_at > self.horizon)
            .map(|_| position)
    }

    /// Returns the value of a visible field.
    pub(super) fn get(&self, field: &[u8]) -> Option<Element<'_>> {
        let timed = self.pairs.get(field)?;
        (timed.expire_at > self.horizon).then(|| Element::Bytes(timed.pair.value()))
    }

    /// Returns the expiry time of the field at a position.
    pub(super) fn expiry_at(&self, position: usize) -> Option<i64> {
        let expire_at = self.pairs.at(position)?.expire_at;
        (expire_at != NEVER).then_some(expire_at)
    }

    /// Inserts a field. It must not be visible here.
    pub(super) fn insert(&mut self, pair: Pair, expire_at: i64) {
        let expire_at = self.after_horizon(expire_at);
        if let Some(hidden) = self.pairs.position(pair.key()) {
            self.remove_entry(hidden);
        }
        let slot = self.pairs.len() as Slot;
        let replaced = self.pairs.insert(Timed { pair, expire_at });
        debug_assert!(replaced.is_none());
        self.persisted += usize::from(expire_at == NEVER);
        self.by_expiry.insert(self.entry(slot), &self.pairs);
        self.update_hidden();
    }

    /// Returns an expiry time after the horizon. The clock may have been set back, and a field that gets an
    /// expiry must be visible.
    fn after_horizon(&self, expire_at: i64) -> i64 {
        expire_at.max(self.horizon.saturating_add(1))
    }

    /// Returns the tree entry of a field.
    fn entry(&self, slot: Slot) -> Entry {
        Entry {
            score: self.timed(slot).expire_at as f64,
            slot,
        }
    }

    /// Changes the expiry time of the field at a position.
    pub(super) fn set_expiry_at(&mut self, position: usize, expire_at: i64) {
        let expire_at = self.after_horizon(expire_at);
        let slot = position as Slot;
        self.by_expiry.remove(self.entry(slot), &self.pairs);
        let before = self.pairs.edit_at(position, |timed| {
            std::mem::replace(&mut timed.expire_at, expire_at)
        });
        self.persisted = self.persisted + usize::from(expire_at == NEVER) - usize::from(before == NEVER);
        self.by_expiry.insert(self.entry(slot), &self.pairs);
        self.update_hidden();
    }

    /// Replaces the value of the field at a position.
    pub(super) fn set_value_at(&mut self, position: usize, value: &[u8]) {
        self.pairs.edit_at(position, |timed| timed.pair.set_value(value));
    }

    /// Removes the field at a position.
    pub(super) fn remove_at(&mut self, position: usize) {
        self.remove_entry(position);
        self.update_hidden();
    }

    fn remove_entry(&mut self, position: usize) {
        let (slot, last) = (position as Slot, self.pairs.len() as Slot - 1);
        self.by_expiry.remove(self.entry(slot), &self.pairs);
        if slot != last {
            self.by_expiry.rename(self.entry(last), slot, &self.pairs);
        }
        let removed = self.pairs.swap_remove_at(position);
        self.persisted -= usize::from(removed.expire_at == NEVER);
    }

    /// Updates the number of hidden fields.
    fn update_hidden(&mut self) {
        let (pairs, horizon) = (&self.pairs, self.horizon);
        let is_hidden = |entry: Entry| {
            let timed = pairs.at(entry.slot as usize);
            timed.is_some_and(|timed| timed.expire_at <= horizon)
        };
        self.hidden = self.by_expiry.partition_point(is_hidden);
        let next = self.by_expiry.nth(self.hidden);
        self.next_due = next.map_or(NEVER, |next| self.timed(next.slot).expire_at);
    }

    /// Hides fields that expire at or before `now_ms`.
    pub(super) fn hide(&mut self, now_ms: i64) {
        if self.next_due <= now_ms {
            self.horizon = self.horizon.max(now_ms);
            self.update_hidden();
            if self.hidden >= DROPPED_HIDDEN_MIN && self.len() <= KEPT_FIELDS_MAX {
                self.drop_hidden();
            }
        }
    }

    /// Returns a copy of the visible fields.
    pub(super) fn duplicate(&self) -> Expiring {
        let mut copy = Expiring {
            pairs: self.pairs.empty_like(self.len()),
            persisted: self.persisted,
            next_due: self.next_due,
            ..Expiring::default()
        };
        for (field, value, expire_at) in self.iter() {
            let pair = Pair::new(field, value);
            copy.pairs.insert(Timed { pair, expire_at });
        }
        let entries = (0..self.len()).map(|slot| copy.entry(slot as Slot));
        copy.by_expiry = OrderTree::from_ascending(entries, &copy.pairs);
        copy
    }

    fn drop_hidden(&mut self) {
        let rest = Expiring {
            horizon: self.horizon,
            ..self.duplicate()
        };
        let bytes = self.memory();
        drop_lazily(std::mem::replace(self, rest), bytes);
    }

    /// Removes at most `limit` hidden fields. Returns their number.
    pub(super) fn sweep(&mut self, limit: usize) -> usize {
        let swept = limit.min(self.hidden);
        for _ in 0..swept {
            if let Some(first) = self.by_expiry.nth(0) {
                self.remove_entry(first.slot as usize);
            }
        }
        self.hidden -= swept;
        swept
    }

    /// Iterates over visible fields with values and expiry times, sorted by expiry time.
    pub(super) fn iter(&self) -> Iter<'_> {
        Iter {
            order: self.by_expiry.range(self.hidden..self.pairs.len()),
            pairs: &self.pairs,
        }
    }

    /// Returns the visible field with this rank, and its value.
    pub(super) fn nth(&self, rank: usize) -> Option<(Element<'_>, Element<'_>)> {
        let entry = self.by_expiry.nth(self.hidden.checked_add(rank)?)?;
        Some(elements(&self.timed(entry.slot).pair))
    }

    /// Iterates over the visible fields, in an order that differs between peers.
    pub(super) fn visible(&self) -> impl Iterator<Item = &Pair> {
        let visible = self.pairs.iter().filter(|timed| timed.expire_at > self.horizon);
        visible.map(|timed| &timed.pair)
    }

    /// Visits a page of fields that is the same on all peers. Returns the next cursor, or 0 after the last field.
    ///
    /// Positions differ between peers, which remove hidden fields at different times. Ranks by expiry agree, but a
    /// field whose expiry changes could jump over the cursor. So the order is that of an unseeded hash of the names.
    /// No index has this order, and each page reads all fields. To keep a full scan linear, the pages of a large hash
    /// can exceed `count`.
    pub(super) fn scan(
        &self,
        from: u32,
        count: usize,
        visit: &mut dyn FnMut(Element<'_>, Element<'_>),
    ) -> u64 {
        let count = count.max(self.len() / SCAN_PAGES_MAX).max(1);
        let hashed = self.visible().map(|pair| (rapidhash_v3(pair.key()) as u32, pair));
        let mut page: Vec<_> = hashed.filter(|&(hash, _)| hash >= from).collect();
        let mut next = None;
        if page.len() > count {
            let (_, &mut (last, _), _) = page.select_nth_unstable_by_key(count - 1, |&(hash, _)| hash);
            page.retain(|&(hash, _)| hash <= last);
            next = last.checked_add(1);
        }
        page.sort_unstable_by_key(|&(hash, pair)| (hash, pair.key()));
        for (_, pair) in page {
            let (field, value) = elements(pair);
            visit(field, value);
        }
        next.map_or(0, |from| Cursor::Expiring(from).encode())
    }

    /// Adds visible fields to a page of a scan.
    pub(super) fn collect(&self, page: &mut Page, number: u8) {
        page.collect(&self.pairs, number, |timed| timed.expire_at > self.horizon);
    }

    /// Returns the field at a position, and its value.
    pub(super) fn at(&self, position: usize) -> Option<(Element<'_>, Element<'_>)> {
        self.pairs.at(position).map(|timed| elements(&timed.pair))
    }

    /// Checks all invariants.
    ///
    /// # Panics
    /// If an invariant is broken.
    pub(super) fn verify(&self) {
        self.pairs.verify();
        self.by_expiry.verify(&self.pairs);
        assert_eq!(self.by_expiry.len(), self.pairs.len());
        for position in 0..self.pairs.len() {
            let entry = self.entry(position as Slot);
            assert!(self.by_expiry.rank(entry, &self.pairs).is_some());
        }
        let count = |is: &dyn Fn(i64) -> bool| self.pairs.iter().filter(|timed| is(timed.expire_at)).count();
        assert_eq!(self.hidden, count(&|at| at <= self.horizon));
        assert_eq!(self.persisted, count(&|at| at == NEVER));
        let times = self.pairs.iter().map(|timed| timed.expire_at);
        let next = times.filter(|&at| at > self.horizon).min();
        assert_eq!(self.next_due, next.unwrap_or(NEVER));
    }
}

fn elements(pair: &Pair) -> (Element<'_>, Element<'_>) {
    (Element::Bytes(pair.key()), Element::Bytes(pair.value()))
}

/// An unchanging copy of the fields, unordered.
#[derive(Debug)]
pub(super) struct FrozenExpiring {
    fields: FrozenEntries<Timed>,
    horizon: i64,
}

impl FrozenExpiring {
    /// Hides fields that expire at or before `now_ms`.
    pub(super) fn hide(&mut self, now_ms: i64) {
        self.horizon = self.horizon.max(now_ms);
    }

    fn visible(&self) -> impl Iterator<Item = &Timed> {
        self.fields.iter().filter(|timed| timed.expire_at > self.horizon)
    }

    /// Number of visible fields. O(fields).
    pub(super) fn len(&self) -> usize {
        self.visible().count()
    }

    /// Returns the next expiry time. O(fields).
    pub(super) fn next_due(&self) -> Option<i64> {
        let first = self.visible().map(|timed| timed.expire_at).min();
        first.filter(|&at| at != NEVER)
    }

    /// Returns the visible fields with values and expiry times, in the order of the table. O(n log n).
    pub(super) fn in_order(&self) -> impl Iterator<Item = (&[u8], &[u8], i64)> {
        let mut fields: Vec<&Timed> = self.visible().collect();
        fields.sort_unstable_by_key(|timed| (timed.expire_at, timed.pair.key()));
        fields
            .into_iter()
            .map(|timed| (timed.pair.key(), timed.pair.value(), timed.expire_at))
    }

    /// Heap memory that was never shared. O(1).
    pub(super) fn own_bytes(&self) -> usize {
        self.fields.own_bytes()
    }

    /// Heap memory that the live table does not count. O(fields).
    pub(super) fn memory(&self) -> usize {
        self.fields.memory()
    }
}

/// Iterates over visible fields with values and expiry times. The time is [`NEVER`] for fields that had one
/// in the past.
#[derive(Clone, Debug)]
pub struct Iter<'a> {
    order: order_tree::Range<'a>,
    pairs: &'a Pairs,
}

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a [u8], &'a [u8], i64);

    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.order.next()?;
        let timed = self.pairs.at(entry.slot as usize)?;
        Some((timed.pair.key(), timed.pair.value(), timed.expire_at))
    }
}
