//! A histogram of durations with logarithmic buckets.

/// Each power of two has 16 buckets, so the error of a percentile is at most 6.25 %.
const PRECISION_BITS: u32 = 4;

/// Counts durations in logarithmic buckets. It grows with the longest duration, to less than 1,000 buckets.
#[derive(Debug, Default)]
pub struct Histogram(Vec<u64>);

impl Histogram {
    /// Counts a duration.
    pub fn add(&mut self, nanos: u64) {
        let shift = nanos.max(1).ilog2().saturating_sub(PRECISION_BITS);
        let bucket = ((shift as usize) << PRECISION_BITS) + (nanos >> shift) as usize;
        if bucket >= self.0.len() {
            self.0.resize(bucket + 1, 0);
        }
        self.0[bucket] += 1;
    }

    /// Returns the largest duration and the count of each bucket that is not empty, in ascending order.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        let used = self.0.iter().enumerate().filter(|(_, count)| **count > 0);
        used.map(|(bucket, &count)| {
            let shift = (bucket >> PRECISION_BITS).saturating_sub(1);
            let smallest = ((bucket - (shift << PRECISION_BITS)) as u64) << shift;
            (smallest | ((1 << shift) - 1), count)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_ends_shortly_after_its_durations() {
        for nanos in (0..5000).chain([123_456_789, 1 << 40, u64::MAX]) {
            let mut histogram = Histogram::default();
            histogram.add(nanos);
            let (largest, count) = histogram.buckets().next().unwrap();
            assert!(count == 1 && largest >= nanos && largest - nanos <= nanos / 16);
        }
    }
}
