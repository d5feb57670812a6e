//! Access time or access frequency of a key, in 24 bits of its entry.
//!
//! For LRU policies, the bits contain the time of the last access in seconds, modulo 2^24 (half a year). For
//! LFU policies, they contain the time of the last update in minutes, modulo 2^16, and a counter of 8 bits.
//! The counter grows logarithmically with accesses, and decreases over time.
//!
//! The values differ between peers, despite their [`super::hints`]. They only decide which keys to evict.

/// Number of bits in an entry.
const BITS: u32 = 24;
const MASK: u32 = (1 << BITS) - 1;
/// Longer idle times stand for an access in the future. The clock steps back when a log entry is applied late, and
/// the keys that were just read would otherwise look like the oldest.
const IDLE_MAX: u32 = MASK - 60;
/// Initial counter of a new key, so that it is not evicted first.
pub(in crate::keyspace) const COUNTER_NEW: u32 = 5;
const COUNTER_MAX: u32 = 255;
/// Slows down the growth of the counter (`lfu-log-factor` of Redis).
const LOG_FACTOR: u32 = 10;
/// Minutes without access that reduce the counter by 1 (`lfu-decay-time` of Redis).
const DECAY_MINUTES: u32 = 1;

/// What a keyspace tracks for each key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tracking {
    /// The time of the last access.
    #[default]
    Recency,
    /// The frequency of accesses.
    Frequency,
}

impl Tracking {
    /// Returns the bits of a new key.
    #[inline]
    pub fn fresh(self, now_s: u32) -> u32 {
        match self {
            Tracking::Recency => now_s & MASK,
            Tracking::Frequency => with_counter(now_s, COUNTER_NEW),
        }
    }

    /// Returns the bits of a key after an access. `random` is only called for [`Tracking::Frequency`].
    #[inline]
    pub fn used(self, bits: u32, now_s: u32, random: impl FnOnce() -> u32) -> u32 {
        match self {
            Tracking::Recency => now_s & MASK,
            Tracking::Frequency => with_counter(now_s, counted(frequency(bits, now_s), random())),
        }
    }
}

/// Returns the seconds since the last access.
pub fn idle_s(bits: u32, now_s: u32) -> u32 {
    let idle_s = now_s.wrapping_sub(bits) & MASK;
    if idle_s > IDLE_MAX { 0 } else { idle_s }
}

/// Returns the bits of a key that was last accessed `idle_s` seconds ago.
pub fn used_before(idle_s: u64, now_s: u32) -> u32 {
    now_s.wrapping_sub(idle_s.min(u64::from(IDLE_MAX)) as u32) & MASK
}

/// Returns the counter at the current time.
pub fn frequency(bits: u32, now_s: u32) -> u32 {
    let elapsed = match minutes(now_s).wrapping_sub(bits >> 8) & 0xffff {
        // The clock has stepped back: see `IDLE_MAX`.
        0xffff => 0,
        minutes => minutes,
    };
    (bits & COUNTER_MAX).saturating_sub(elapsed / DECAY_MINUTES)
}

/// Returns the bits for a value of the counter.
pub fn with_counter(now_s: u32, counter: u32) -> u32 {
    minutes(now_s) << 8 | counter.min(COUNTER_MAX)
}

fn minutes(now_s: u32) -> u32 {
    (now_s / 60) & 0xffff
}

/// Returns the counter after an access. It grows with probability 1 / ((counter - initial counter) * factor +
/// 1).
fn counted(counter: u32, random: u32) -> u32 {
    let steps = counter.saturating_sub(COUNTER_NEW);
    let grows = counter < COUNTER_MAX && random.is_multiple_of(steps * LOG_FACTOR + 1);
    counter + u32::from(grows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;

    #[test]
    fn idle_time_counts_across_the_turn_of_the_clock() {
        let bits = Tracking::Recency.fresh(0x00ff_fff0);
        assert_eq!(idle_s(bits, 0x00ff_fff0), 0);
        assert_eq!(idle_s(bits, 0x0100_0010), 0x20);
        assert_eq!(idle_s(used_before(77, 1_000), 1_000), 77);
        assert_eq!(idle_s(used_before(u64::MAX, 1_000), 1_000), IDLE_MAX);
    }

    #[test]
    fn a_key_stays_hot_when_the_clock_steps_back() {
        assert_eq!(idle_s(Tracking::Recency.fresh(600), 599), 0);
        assert_eq!(frequency(with_counter(600, 100), 599), 100);
    }

    /// The figures that Redis documents for the factor 10.
    #[test]
    fn the_counter_grows_with_the_logarithm_of_uses() {
        let mut rng = Rng::new(1);
        let mut use_times = |times: u32| {
            let start = Tracking::Frequency.fresh(0);
            let step = |bits, _| Tracking::Frequency.used(bits, 0, || rng.next_u64() as u32);
            frequency((0..times).fold(start, step), 0)
        };
        assert!((8..=14).contains(&use_times(100)));
        assert!((14..=24).contains(&use_times(1000)));
        assert!((120..=175).contains(&use_times(100_000)));
        assert_eq!(use_times(10_000_000), 255);
    }

    #[test]
    fn the_counter_falls_with_the_minutes() {
        let bits = with_counter(0, 100);
        assert_eq!(frequency(bits, 59), 100);
        assert_eq!(frequency(bits, 60 * 30), 70);
        assert_eq!(frequency(bits, 60 * 300), 0);
        let near_the_turn = with_counter(0xffff * 60, 9);
        assert_eq!(frequency(near_the_turn, 0x1_0001 * 60), 7);
    }
}
