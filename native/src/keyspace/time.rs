//! The clock of a keyspace: the wall clock, or the clock of a log.

use super::{Keyspace, seconds};
use crate::clock;
use std::sync::atomic::{AtomicI64, Ordering};

/// The value of `log_ms` for keyspaces that use the wall clock.
const WALL: i64 = i64::MIN;

/// The difference between the wall clock and the clock of a keyspace (rule D3 in `docs/consensus.md`). Keys,
/// fields and pending entries have times of the keyspace's clock. Requests, replies and RDB files have times
/// of the wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WallOffset(i64);

impl WallOffset {
    /// Returns the offset between two clocks that show these times at the same instant.
    pub fn between(keyspace_ms: i64, wall_ms: i64) -> WallOffset {
        WallOffset(wall_ms.saturating_sub(keyspace_ms))
    }

    /// Converts a time of the keyspace's clock to the wall clock.
    pub fn to_wall(self, ms: i64) -> i64 {
        ms.saturating_add(self.0)
    }

    /// Converts a time of the wall clock to the keyspace's clock.
    pub fn to_keyspace(self, wall_ms: i64) -> i64 {
        wall_ms.saturating_sub(self.0)
    }
}

/// The state of a keyspace's clock.
#[derive(Debug)]
pub(super) struct Clock {
    /// The time of the log in Unix milliseconds, or [`WALL`].
    log_ms: AtomicI64,
    /// The difference between the log's clock and the monotonic clock at the last update. A single value, so
    /// that readers never combine an old time with a new one.
    log_ahead_ns: AtomicI64,
    /// The [`WallOffset`] of the last log entry.
    wall_offset_ms: AtomicI64,
}

impl Default for Clock {
    fn default() -> Self {
        Clock {
            log_ms: AtomicI64::new(WALL),
            log_ahead_ns: AtomicI64::new(0),
            wall_offset_ms: AtomicI64::new(0),
        }
    }
}

impl Keyspace {
    /// Creates an empty keyspace that uses the clock of a log. [`Keyspace::set_log_ms`] updates it.
    pub fn with_log_clock(now_ms: i64) -> Keyspace {
        let keyspace = Keyspace::new();
        keyspace.set_log_ms(now_ms);
        keyspace
    }

    /// Advances the clock of the log. It never runs backwards. The keyspace uses this clock from now on.
    pub fn set_log_ms(&self, now_ms: i64) {
        let reached_ms = now_ms.max(self.clock.log_ms.fetch_max(now_ms, Ordering::AcqRel));
        self.clock
            .log_ahead_ns
            .store(ahead_of_boottime_ns(reached_ms), Ordering::Relaxed);
        self.access_s.store(seconds(now_ms), Ordering::Relaxed);
    }

    /// Sets the difference between the wall clock and the log's clock.
    pub fn set_wall_offset(&self, offset: WallOffset) {
        self.clock.wall_offset_ms.store(offset.0, Ordering::Relaxed);
    }

    /// The difference between the wall clock and the clock of this keyspace.
    pub fn wall_offset(&self) -> WallOffset {
        WallOffset(self.clock.wall_offset_ms.load(Ordering::Relaxed))
    }

    /// Whether this keyspace executes the entries of a log.
    pub fn follows_log(&self) -> bool {
        self.clock.log_ms.load(Ordering::Relaxed) != WALL
    }

    /// Returns the time that decides which keys have expired: [`Keyspace::clock_ms`], unless a Redis server is followed.
    pub fn now_ms(&self) -> i64 {
        self.upstream.expiry_ms(self.clock_ms())
    }

    /// Returns the time of the log's clock, or else of the wall clock.
    pub fn clock_ms(&self) -> i64 {
        match self.clock.log_ms.load(Ordering::Acquire) {
            WALL => clock::wall_ms(),
            ms => ms,
        }
    }

    /// Returns the time for values such as `TTL`. The log's clock stands still between two entries, so this
    /// adds the time since the last one. It never decides whether a key has expired.
    pub fn reading_ms(&self) -> i64 {
        match self.clock.log_ms.load(Ordering::Acquire) {
            WALL => clock::wall_ms(),
            ms => {
                let ahead_ns = self.clock.log_ahead_ns.load(Ordering::Relaxed);
                let reading_ns = ahead_ns.saturating_add_unsigned(clock::boottime_ns());
                ms.max(reading_ns / 1_000_000)
            }
        }
    }
}

fn ahead_of_boottime_ns(ms: i64) -> i64 {
    ms.saturating_mul(1_000_000)
        .saturating_sub_unsigned(clock::boottime_ns())
}
