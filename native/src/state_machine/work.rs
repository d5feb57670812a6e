//! Records how long the applied entries took to execute, which is what a replay of them would cost (rule S5).

use std::collections::VecDeque;

/// Consecutive entries share a mark until they add up to this much work.
const MARK_NS: u64 = 10_000_000;
/// The marks cover at least ten minutes of work, in 1 MiB.
const MARKS_MAX: usize = 1 << 16;

/// The total work up to and including the entry at `index`.
#[derive(Clone, Copy, Debug)]
struct Mark {
    index: u64,
    total_ns: u64,
}

/// The execution time of entries on this peer. It differs between peers, so it must never affect the replicated state.
#[derive(Debug, Default)]
pub struct Work {
    total_ns: u64,
    marks: VecDeque<Mark>,
}

impl Work {
    /// Adds to the execution time of the entry at `index`, which is the newest one.
    pub fn add(&mut self, index: u64, ns: u64) {
        // A restore from an archive can go back to a lower index.
        while self.marks.back().is_some_and(|mark| mark.index > index) {
            self.marks.pop_back();
        }
        self.total_ns += ns;
        let total_ns = self.total_ns;
        if total_ns - self.marks.back().map_or(0, |mark| mark.total_ns) < MARK_NS {
            return;
        }
        if self.marks.len() == MARKS_MAX {
            self.marks.pop_front();
        }
        self.marks.push_back(Mark { index, total_ns });
    }

    /// Returns the execution time of the entries after `index`, overestimated by less than 10 ms. For an index before
    /// the oldest mark, returns all work so far. O(log marks).
    pub fn ns_after(&self, index: u64) -> u64 {
        let before = self.marks.partition_point(|mark| mark.index <= index);
        self.total_ns - before.checked_sub(1).map_or(0, |at| self.marks[at].total_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_work_after_an_index_is_accurate_to_one_mark(times in proptest::collection::vec(0..2 * MARK_NS, 0..50)) {
            let mut work = Work::default();
            (1..).zip(&times).for_each(|(index, ns)| work.add(index, *ns));
            for index in 0..=times.len() {
                let exact: u64 = times[index..].iter().sum();
                assert!((exact..exact + MARK_NS).contains(&work.ns_after(index as u64)));
            }
        }
    }

    #[test]
    fn the_marks_are_bounded() {
        let mut work = Work::default();
        let last = 2 * MARKS_MAX as u64;
        (1..=last).for_each(|index| work.add(index, MARK_NS));
        assert_eq!(work.marks.len(), MARKS_MAX);
        assert_eq!(work.ns_after(last - 3), 3 * MARK_NS);
    }
}
