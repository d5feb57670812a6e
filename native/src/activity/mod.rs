//! What the Redis clients of a store have done in this process.

mod histogram;
mod slow;
mod traces;

pub use histogram::Histogram;
pub use slow::{SlowCommand, SlowCommands, Spike, Thresholds};
pub use traces::Traces;

use crate::clock;
use crate::sync::{Mutex, MutexGuard};
use hashbrown::HashTable;
use rapidhash::v3::rapidhash_v3;
use std::collections::{BTreeMap, VecDeque};

/// Scripts can return any error code. Further codes only count in the total.
const ERROR_CODES_MAX: usize = 128;
const ERROR_CODE_BYTES_MAX: usize = 32;
const SAMPLE_EVERY_NS: u64 = 100_000_000;
/// Rates are averages over this time.
const RATE_WINDOW_NS: u64 = 1_600_000_000;

/// The statistics of a command.
#[derive(Debug, Default)]
pub struct CommandCounts {
    /// In lower case, such as `get` or `client|list`.
    pub name: String,
    /// Calls that have run, including the failed ones.
    pub calls: u64,
    /// The total time of these calls.
    pub nanos: u64,
    /// Calls that have run and returned an error.
    pub failed: u64,
    /// Calls that were refused before they could run.
    pub rejected: u64,
    /// The times of the calls.
    pub histogram: Histogram,
}

/// Amounts of work, in total or for each second.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    /// Commands that have run.
    pub commands: u64,
    /// Bytes received from clients.
    pub input_bytes: u64,
    /// Bytes sent to clients.
    pub output_bytes: u64,
}

/// The statistics that `CONFIG RESETSTAT` resets.
#[derive(Debug, Default)]
pub struct Counts {
    /// The commands that were called.
    pub commands: HashTable<CommandCounts>,
    /// The number of error replies by code.
    pub errors: BTreeMap<String, u64>,
    /// The number of all error replies.
    pub error_replies: u64,
    /// The number of reads from connections.
    pub reads: u64,
    /// The number of writes to connections.
    pub writes: u64,
    /// The totals of all clients.
    pub total: Traffic,
    /// Earlier totals with their times. Traffic adds them, so an idle store needs no timer.
    samples: VecDeque<(u64, Traffic)>,
}

impl Counts {
    fn command(&mut self, name: &str) -> &mut CommandCounts {
        let hash = |name: &str| rapidhash_v3(name.as_bytes());
        let new = || CommandCounts {
            name: name.into(),
            ..Default::default()
        };
        let entry = self
            .commands
            .entry(hash(name), |row| row.name == name, |row| hash(&row.name));
        entry.or_insert_with(new).into_mut()
    }

    fn add_error(&mut self, text: &[u8]) {
        self.error_replies += 1;
        let is_code = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_';
        let code = text.iter().take_while(is_code).take(ERROR_CODE_BYTES_MAX);
        let code: String = code.map(|&byte| char::from(byte)).collect();
        if self.errors.len() < ERROR_CODES_MAX || self.errors.contains_key(&code) {
            *self.errors.entry(code).or_default() += 1;
        }
    }

    /// Counts a call that has run. Its error is not counted: a script either handles it or returns it.
    pub fn add_call(&mut self, name: &str, nanos: u64, has_failed: bool) {
        self.total.commands += 1;
        let command = self.command(name);
        command.calls += 1;
        command.nanos += nanos;
        command.failed += u64::from(has_failed);
        command.histogram.add(nanos);
    }

    /// Counts a request that was refused with `error`. `name` is empty for an unknown command.
    pub fn reject(&mut self, name: &str, error: &[u8]) {
        self.add_error(error);
        if !name.is_empty() {
            self.command(name).rejected += 1;
        }
    }

    /// Counts received and sent bytes.
    pub fn add_traffic(&mut self, input_bytes: u64, output_bytes: u64) {
        let now = clock::boottime_ns();
        if self
            .samples
            .back()
            .is_none_or(|(at, _)| now >= at + SAMPLE_EVERY_NS)
        {
            self.samples.retain(|(at, _)| now < at + RATE_WINDOW_NS);
            self.samples.push_back((now, self.total));
        }
        self.reads += u64::from(input_bytes > 0);
        self.writes += u64::from(output_bytes > 0);
        self.total.input_bytes += input_bytes;
        self.total.output_bytes += output_bytes;
    }

    /// Returns the recent traffic for each second.
    pub fn rates(&self) -> Traffic {
        let now = clock::boottime_ns();
        let oldest = self.samples.iter().find(|(at, _)| now < at + RATE_WINDOW_NS);
        let before = oldest.map_or(self.total, |&(_, total)| total);
        let rate = |amount: u64| (amount as f64 * 1e9 / RATE_WINDOW_NS as f64) as u64;
        Traffic {
            commands: rate(self.total.commands - before.commands),
            input_bytes: rate(self.total.input_bytes - before.input_bytes),
            output_bytes: rate(self.total.output_bytes - before.output_bytes),
        }
    }
}

/// The content of an [`Activity`].
#[derive(Debug, Default)]
pub struct Recorded {
    /// The statistics of all commands.
    pub counts: Counts,
    /// The commands that took long.
    pub slow: SlowCommands,
    /// The commands of the scripts that `MONITOR` is going to show.
    pub traces: Traces,
}

/// The statistics of a store's Redis clients: calls, errors, traffic and slow commands. All threads with
/// clients share them under one lock. They are not replicated.
#[derive(Debug, Default)]
pub struct Activity(Mutex<Recorded>);

impl Activity {
    /// Locks the statistics.
    pub fn lock(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock()
    }

    /// Counts a call. `name` must be that of a known command, and `error` is the text of an error reply.
    /// Returns whether the caller must pass the request to [`Activity::log_slow`].
    pub fn record(&self, name: &str, nanos: u64, error: Option<&[u8]>) -> bool {
        let Recorded { counts, slow, .. } = &mut *self.lock();
        match error {
            Some(error) if error.starts_with(b"OOM ") => {
                counts.reject(name, error);
                return false;
            }
            Some(error) => counts.add_error(error),
            None => {}
        }
        counts.add_call(name, nanos, error.is_some());
        slow.observe(nanos)
    }

    /// Adds a request to the slow log. `client` is its address, a space and its name.
    pub fn log_slow(&self, argv: &[&[u8]], nanos: u64, client: &[u8]) {
        self.lock().slow.add(argv, nanos, client);
    }
}
