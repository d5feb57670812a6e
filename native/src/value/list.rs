//! Lists.

use super::{Collection, Element, LimitsRef, Value};
use crate::structure::listpack::Listpack;
pub use crate::structure::quicklist::End;
use crate::structure::quicklist::{NodeLimits, Quicklist};

/// A list, from head to tail.
#[derive(Debug, Default)]
pub struct ListValue {
    nodes: Quicklist<LimitsRef>,
}

impl NodeLimits for LimitsRef {
    #[inline]
    fn bytes(self) -> usize {
        self.list_node_bytes()
    }

    #[inline]
    fn entries(self) -> usize {
        self.list_node_entries()
    }
}

impl ListValue {
    /// Number of elements.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns a copy with the same nodes.
    pub fn duplicate(&self) -> ListValue {
        let mut copy = ListValue::default().limited(self.limits());
        self.packs().for_each(|pack| copy.push_pack(pack.clone()));
        copy
    }

    /// Returns an unchanging copy: see [`Quicklist::freeze`].
    pub fn freeze(&mut self) -> ListValue {
        ListValue {
            nodes: self.nodes.freeze(),
        }
    }

    /// Heap memory without shared nodes. O(nodes).
    pub fn unshared_memory(&self) -> usize {
        self.nodes.unshared_memory()
    }

    /// Iterates over the nodes from head to tail.
    pub fn packs(&self) -> impl ExactSizeIterator<Item = &Listpack> {
        self.nodes.packs()
    }

    /// Appends a node of a snapshot. This way, a restored list has the same nodes as the saved one.
    pub fn push_pack(&mut self, pack: Listpack) {
        self.nodes.push_pack(pack);
    }

    /// Inserts an element at one end.
    pub fn push(&mut self, end: End, text: &[u8]) {
        match end {
            End::Head => self.nodes.push_front(text),
            End::Tail => self.nodes.push_back(text),
        }
    }

    /// Inserts an element at the head.
    pub fn push_front(&mut self, text: &[u8]) {
        self.push(End::Head, text);
    }

    /// Appends an element at the tail.
    pub fn push_back(&mut self, text: &[u8]) {
        self.push(End::Tail, text);
    }

    /// Removes the element at one end.
    pub fn pop(&mut self, end: End) -> Option<Vec<u8>> {
        match end {
            End::Head => self.nodes.pop_front(),
            End::Tail => self.nodes.pop_back(),
        }
    }

    /// Removes the head.
    pub fn pop_front(&mut self) -> Option<Vec<u8>> {
        self.pop(End::Head)
    }

    /// Removes the tail.
    pub fn pop_back(&mut self) -> Option<Vec<u8>> {
        self.pop(End::Tail)
    }

    /// Returns the element with this index.
    pub fn get(&self, index: usize) -> Option<Element<'_>> {
        self.nodes.get(index)
    }

    /// Iterates from head to tail.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Element<'_>> {
        self.nodes.iter()
    }

    /// Iterates from tail to head.
    pub fn iter_rev(&self) -> impl Iterator<Item = Element<'_>> {
        self.nodes.iter().rev()
    }

    /// Iterates from the element with this index to the tail.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = Element<'_>> {
        self.nodes.iter_from(index)
    }

    /// Replaces the element with this index. Returns false if it does not exist.
    pub fn set(&mut self, index: usize, text: &[u8]) -> bool {
        self.nodes.set(index, text)
    }

    /// Inserts an element before the one with this index, or at the tail if the index equals the length.
    pub fn insert(&mut self, index: usize, text: &[u8]) {
        self.nodes.insert(index, text);
    }

    /// Removes at most `count` elements, starting at the index `start`. Returns their number.
    pub fn remove_range(&mut self, start: usize, count: usize) -> usize {
        self.nodes.remove_range(start, count)
    }

    /// Removes at most `limit` elements equal to `text`, starting at `end`. Returns their number. Calls
    /// `visit` with each node that it searches.
    pub fn remove_equal(
        &mut self,
        text: &[u8],
        limit: usize,
        end: End,
        visit: impl FnMut(&Listpack),
    ) -> usize {
        self.nodes.remove_equal(text, limit, end, visit)
    }

    /// Returns the result of `OBJECT ENCODING` in a keyspace with these limits.
    pub fn encoding_within(&self, limits: LimitsRef) -> &'static str {
        let mut packs = self.packs();
        let is_compact = packs.len() <= 1 && packs.all(|pack| pack.as_bytes().len() <= limits.bytes());
        if is_compact { "listpack" } else { "quicklist" }
    }

    /// Panics if an invariant is broken.
    pub fn verify(&self) {
        self.nodes.verify();
    }
}

impl Collection for ListValue {
    fn limited(self, limits: LimitsRef) -> Self {
        ListValue {
            nodes: self.nodes.limited(limits),
        }
    }

    fn limits(&self) -> LimitsRef {
        self.nodes.limits()
    }

    fn into_value(self) -> Value {
        Value::List(self)
    }

    fn of(value: &Value) -> Option<&Self> {
        match value {
            Value::List(list) => Some(list),
            _ => None,
        }
    }

    fn of_mut(value: &mut Value) -> Option<&mut Self> {
        match value {
            Value::List(list) => Some(list),
            _ => None,
        }
    }

    fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    fn memory(&self) -> usize {
        self.nodes.memory()
    }

    fn encoding(&self) -> &'static str {
        self.encoding_within(self.limits())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(texts: &[&str]) -> ListValue {
        let mut list = ListValue::default();
        texts.iter().for_each(|text| list.push_back(text.as_bytes()));
        list
    }

    fn texts(list: &ListValue) -> Vec<String> {
        list.iter()
            .map(|element| String::from_utf8(element.to_vec()).unwrap())
            .collect()
    }

    #[test]
    fn ends_indexes_and_matches() {
        let mut list = of(&["b", "1", "b"]);
        list.push_front(b"a");
        assert_eq!(texts(&list), ["a", "b", "1", "b"]);
        assert_eq!(list.get(2), Some(Element::Int(1)));
        assert!(list.iter_rev().map(|e| e.to_vec()).eq([b"b", b"1", b"b", b"a"]));
        assert_eq!(list.remove_equal(b"b", 1, End::Tail, |_| ()), 1);
        assert_eq!(texts(&list), ["a", "b", "1"]);
        assert_eq!(
            (list.pop_back(), list.pop_front()),
            (Some(b"1".to_vec()), Some(b"a".to_vec()))
        );
        list.verify();
    }

    #[test]
    fn listpack_until_a_node_is_full() {
        let mut list = of(&["head"]);
        assert_eq!(list.encoding(), "listpack");
        while list.packs().len() == 1 {
            assert_eq!(list.encoding(), "listpack");
            list.push_back(&[b'x'; 100]);
        }
        assert_eq!(list.encoding(), "quicklist");
        assert!((78..82).contains(&list.len()), "8192 bytes of about 103 each");
        list.verify();
    }

    #[test]
    fn one_large_element_is_a_quicklist() {
        let list = of(&[&"x".repeat(9000)]);
        assert_eq!((list.encoding(), list.len()), ("quicklist", 1));
        list.verify();
    }

    #[test]
    fn memory_follows_the_content() {
        let mut list = of(&["a", "b"]);
        assert!(list.memory() <= 16, "{}", list.memory());
        list.push_back(&[b'x'; 100_000]);
        assert!(list.memory() > 100_000);
        list.pop_back();
        assert!(list.memory() <= 16, "{}", list.memory());
    }

    #[test]
    fn a_small_list_needs_only_its_listpack() {
        let elements: Vec<String> = (0..20).map(|n| format!("value of number {n:04}")).collect();
        let list = of(&elements.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(list.memory(), 448, "447 bytes in the next class of sizes");
        assert!(size_of::<ListValue>() <= 24);
    }
}
