//! An ordered index of expiries: pairs of time and key hash.

use crate::structure::ordered_map::OrderedMap;

/// Time of the expiry in Unix milliseconds, and hash of the key.
pub type Expiration = (i64, u64);

/// Pairs of expiry time and key hash in ascending order, so that due keys are found without a scan. A pair
/// needs 16 bytes after ascending insertions, and about 24 bytes otherwise.
#[derive(Debug, Default)]
pub struct ExpiryIndex(OrderedMap<Expiration, ()>);

impl ExpiryIndex {
    /// Number of pairs.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the size on the heap.
    pub fn memory(&self) -> usize {
        self.0.memory()
    }

    /// Returns the pair with the earliest time.
    pub fn first(&self) -> Option<Expiration> {
        self.0.first().map(|(pair, ())| pair)
    }

    /// Returns the first pair after `time`.
    pub fn first_after(&self, time: i64) -> Option<Expiration> {
        let next = (time.checked_add(1)?, 0);
        self.0
            .range(&next, &(i64::MAX, u64::MAX))
            .next()
            .map(|(pair, ())| pair)
    }

    /// Returns the number of pairs up to `time`.
    pub fn count_until(&self, time: i64) -> usize {
        self.0.count_until(&(time, u64::MAX))
    }

    /// Returns the pair selected by a random number. All pairs have about the same probability.
    pub fn sample(&self, random: u64) -> Option<Expiration> {
        self.0.sample(random)
    }

    /// Adds a pair, unless it exists.
    pub fn insert(&mut self, pair: Expiration) {
        self.0.insert(pair, ());
    }

    /// Removes a pair, if it exists.
    pub fn remove(&mut self, pair: Expiration) {
        self.0.remove(&pair);
    }

    /// Panics if an invariant is violated.
    pub fn verify(&self) {
        self.0.verify();
    }

    /// Returns all pairs in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Expiration> {
        self.0.iter().map(|(pair, ())| pair)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;
    use std::collections::BTreeSet;

    #[test]
    fn behaves_like_an_ordered_set() {
        let (mut index, mut model, mut rng) = (ExpiryIndex::default(), BTreeSet::new(), Rng::new(11));
        for round in 0..40_000 {
            let pair = (rng.below(500) as i64, rng.below(20) as u64);
            // The index grows at first, and shrinks later.
            if rng.below(40_000) > round {
                index.insert(pair);
                model.insert(pair);
            } else {
                index.remove(pair);
                model.remove(&pair);
            }
            assert_eq!(
                (index.len(), index.first()),
                (model.len(), model.first().copied())
            );
            if round % 500 == 0 {
                index.verify();
                assert!(index.iter().eq(model.iter().copied()));
                for time in [-1, 0, 100, 250, 499, 500] {
                    let until = model.range(..=(time, u64::MAX)).count();
                    assert_eq!(index.count_until(time), until);
                    let after = model.range((time + 1, 0)..).next().copied();
                    assert_eq!(index.first_after(time), after);
                }
            }
        }
        for pair in model {
            index.remove(pair);
        }
        assert_eq!((index.len(), index.first(), index.memory()), (0, None, 0));
    }

    #[test]
    fn ascending_times_fill_their_blocks() {
        let mut index = ExpiryIndex::default();
        (0..10_000).for_each(|n| index.insert((n, 0)));
        assert!(index.memory() < 10_000 * 18, "{}", index.memory());
        (0..9_990).for_each(|n| index.remove((n, 0)));
        index.verify();
        assert!(index.memory() < 4096, "{}", index.memory());
    }

    #[test]
    fn every_pair_can_be_drawn() {
        let (mut index, mut rng) = (ExpiryIndex::default(), Rng::new(3));
        assert_eq!(index.sample(rng.next_u64()), None);
        (0..200).for_each(|n| index.insert((n, 0)));
        let drawn: BTreeSet<_> = (0..20_000).filter_map(|_| index.sample(rng.next_u64())).collect();
        assert_eq!(drawn.len(), 200);
    }
}
