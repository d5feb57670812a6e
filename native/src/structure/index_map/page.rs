//! A step of a scan over one or several maps.

use super::positions::rank_of;
use super::{Entry, IndexMap};

/// The position after all hashes.
const END: u64 = 1 << u32::BITS;

/// An entry, and its position in the order of hashes.
struct Found {
    rank: u32,
    map: u8,
    at: u32,
}

/// Collects the entries that one step of a scan returns, and the cursor of the next step.
///
/// A cursor is a position in the order of hashes. The hash of a key is constant for the lifetime of the
/// store. Therefore a scan visits each entry that exists during the whole scan at least once. This also
/// applies to entries that were removed and inserted again, or moved between the maps.
pub struct Page {
    from: u64,
    count: usize,
    found: Vec<Found>,
    /// The page is complete up to this position.
    end: u64,
}

impl Page {
    /// Starts a page with about `count` entries. A cursor of 0 starts a scan.
    pub fn new(cursor: u64, count: usize) -> Page {
        Page {
            from: cursor,
            count: count.max(1),
            found: Vec::new(),
            end: END,
        }
    }

    /// Collects entries of a map for which `is_seen` returns true. `number` identifies the map. Reads one of
    /// its tables, with at most a few thousand entries, or more if few entries are accepted.
    pub fn collect<E: Entry>(&mut self, map: &IndexMap<E>, number: u8, is_seen: impl Fn(&E) -> bool) {
        let before = self.found.len();
        let mut next = u32::try_from(self.from).ok();
        while let Some(from) = next
            && self.found.len() - before <= self.count
        {
            let (table_at, last) = map.positions.table_at(from);
            let ranked = table_at.map(|at| Found {
                rank: rank_of(map.hashes[at as usize]),
                map: number,
                at,
            });
            let ranked = ranked.filter(|found| (from..=last).contains(&found.rank));
            self.found
                .extend(ranked.filter(|found| is_seen(&map.entries[found.at as usize])));
            next = last.checked_add(1);
        }
        self.end = self.end.min(next.map_or(END, u64::from));
    }

    /// Limits the number of entries. Returns the next cursor, or 0 if the scan is complete.
    pub fn finish(&mut self) -> u64 {
        let end = self.end;
        self.found.retain(|found| u64::from(found.rank) < end);
        if self.found.len() > self.count {
            let by_rank = |found: &Found| found.rank;
            let (before, first, _) = self.found.select_nth_unstable_by_key(self.count, by_rank);
            // A cursor cannot separate entries with the same hash, so these are on the same page.
            let is_alone = before.iter().all(|found| found.rank == first.rank);
            self.end = u64::from(first.rank) + u64::from(is_alone);
        }
        if self.end == END { 0 } else { self.end }
    }

    /// Returns the number of the map and the position for each entry.
    pub fn positions(&self) -> impl Iterator<Item = (u8, usize)> {
        let page = self.found.iter().filter(|found| u64::from(found.rank) < self.end);
        page.map(|found| (found.map, found.at as usize))
    }
}
