//! The slow log and the latency monitor.

use crate::clock;
use std::collections::VecDeque;

/// Longer requests and arguments are shortened, as in Redis.
const ARGUMENTS_MAX: usize = 32;
const ARGUMENT_BYTES_MAX: usize = 128;
const CLIENT_BYTES_MAX: usize = 512;
const SPIKES_MAX: usize = 160;

/// Which commands are slow.
#[derive(Clone, Copy, Debug)]
pub struct Thresholds {
    /// `slowlog-log-slower-than`. A negative number disables the slow log.
    pub slow_micros: i64,
    /// `slowlog-max-len`.
    pub entries_max: usize,
    /// `latency-monitor-threshold`. 0 disables the latency monitor.
    pub spike_ms: u64,
}

impl Default for Thresholds {
    fn default() -> Thresholds {
        Thresholds {
            slow_micros: 10_000,
            entries_max: 128,
            spike_ms: 0,
        }
    }
}

/// An entry of the slow log.
#[derive(Debug)]
pub struct SlowCommand {
    /// Increases with each entry.
    pub id: u64,
    /// The end of the command in Unix seconds.
    pub at_s: i64,
    /// The duration.
    pub micros: u64,
    /// The shortened request.
    pub argv: Vec<Vec<u8>>,
    /// The address of the client, a space and its name.
    pub client: Vec<u8>,
}

/// The slowest command of a second.
#[derive(Clone, Copy, Debug)]
pub struct Spike {
    /// Unix seconds.
    pub at_s: i64,
    /// The duration.
    pub ms: u64,
}

/// The recent slow commands and latency spikes of this process, as `SLOWLOG` and `LATENCY` report them.
#[derive(Debug, Default)]
pub struct SlowCommands {
    /// The settings.
    pub thresholds: Thresholds,
    /// The slow log, with the newest entry first.
    pub log: VecDeque<SlowCommand>,
    /// The recent spikes, with the oldest first.
    pub spikes: VecDeque<Spike>,
    /// The longest spike, also if `spikes` no longer contains it.
    pub worst_ms: u64,
    next_id: u64,
}

impl SlowCommands {
    /// Passes a duration to the latency monitor. Returns whether it belongs in the slow log.
    pub(super) fn observe(&mut self, nanos: u64) -> bool {
        let ms = nanos / 1_000_000;
        if (1..=ms).contains(&self.thresholds.spike_ms) {
            self.add_spike(ms);
        }
        u64::try_from(self.thresholds.slow_micros).is_ok_and(|micros| nanos / 1000 >= micros)
    }

    fn add_spike(&mut self, ms: u64) {
        let at_s = clock::wall_ms() / 1000;
        self.worst_ms = self.worst_ms.max(ms);
        match self.spikes.back_mut() {
            Some(last) if last.at_s == at_s => last.ms = last.ms.max(ms),
            _ => self.spikes.push_back(Spike { at_s, ms }),
        }
        if self.spikes.len() > SPIKES_MAX {
            self.spikes.pop_front();
        }
    }

    pub(super) fn add(&mut self, argv: &[&[u8]], nanos: u64, client: &[u8]) {
        let mut kept: Vec<_> = argv
            .iter()
            .take(ARGUMENTS_MAX)
            .map(|arg| shortened(arg))
            .collect();
        if argv.len() > ARGUMENTS_MAX {
            let omitted = argv.len() - ARGUMENTS_MAX + 1;
            kept[ARGUMENTS_MAX - 1] = format!("... ({omitted} more arguments)").into();
        }
        self.log.push_front(SlowCommand {
            id: self.next_id,
            at_s: clock::wall_ms() / 1000,
            micros: nanos / 1000,
            argv: kept,
            client: client[..client.len().min(CLIENT_BYTES_MAX)].into(),
        });
        self.next_id += 1;
        self.log.truncate(self.thresholds.entries_max);
    }
}

fn shortened(argument: &[u8]) -> Vec<u8> {
    match argument.split_at_checked(ARGUMENT_BYTES_MAX) {
        None | Some((_, [])) => argument.into(),
        Some((start, rest)) => [start, format!("... ({} more bytes)", rest.len()).as_bytes()].concat(),
    }
}
