//! The statistics of Redis clients. `id` is the first keyspace of the store. The functions that record do nothing if it
//! no longer exists.

use super::runtime::guard::{Refused, guarded};
use crate::activity::{CommandCounts, Counts, Thresholds, Traffic};
use crate::keyspace::NO_TOUCH;
use crate::keyspace::registry::{self, Registered};
use crate::{glob, lazy_free};
use napi::bindgen_prelude::{Buffer, BufferSlice};
use napi_derive::napi;
use std::sync::Arc;

/// The statistics of a command. See [`CommandCounts`].
#[napi(object, js_name = "CommandStatistics")]
pub struct CommandReport {
    /// In lower case, such as `get` or `client|list`.
    pub name: String,
    /// Calls that have run, including the failed ones.
    pub calls: f64,
    /// The total time of these calls.
    pub micros: f64,
    pub failed: f64,
    /// Calls that were refused before they could run.
    pub rejected: f64,
    /// The buckets that are not empty, in ascending order.
    #[napi(ts_type = "Array<[microsMax: number, calls: number]>")]
    pub histogram: Vec<(f64, f64)>,
}

impl From<&CommandCounts> for CommandReport {
    fn from(counts: &CommandCounts) -> CommandReport {
        let bucket = |(nanos, count)| (nanos as f64 / 1e3, count as f64);
        CommandReport {
            name: counts.name.clone(),
            calls: counts.calls as f64,
            micros: counts.nanos as f64 / 1e3,
            failed: counts.failed as f64,
            rejected: counts.rejected as f64,
            histogram: counts.histogram.buckets().map(bucket).collect(),
        }
    }
}

/// See [`Traffic`].
#[napi(object)]
pub struct TrafficReport {
    pub commands: f64,
    pub input_bytes: f64,
    pub output_bytes: f64,
}

impl From<Traffic> for TrafficReport {
    fn from(traffic: Traffic) -> TrafficReport {
        TrafficReport {
            commands: traffic.commands as f64,
            input_bytes: traffic.input_bytes as f64,
            output_bytes: traffic.output_bytes as f64,
        }
    }
}

/// The totals of all commands.
#[napi(object)]
pub struct ActivityReport {
    pub total: TrafficReport,
    /// The average of the last 1.6 seconds.
    pub per_second: TrafficReport,
    #[napi(ts_type = "Array<[code: string, count: number]>")]
    pub errors: Vec<(String, f64)>,
    pub error_replies: f64,
    /// The numbers of reads from connections, and of writes to them.
    pub reads: f64,
    pub writes: f64,
    pub slow_log_length: u32,
    /// The samples of the latency monitor, with the oldest first.
    #[napi(ts_type = "Array<[atSeconds: number, ms: number]>")]
    pub spikes: Vec<(f64, f64)>,
    pub worst_spike_ms: f64,
}

/// An entry of the slow log.
#[napi(object)]
pub struct SlowReport {
    pub id: f64,
    pub at_seconds: f64,
    pub micros: f64,
    /// The shortened request, with one character for each byte.
    pub argv: Vec<String>,
    /// The address, a space and the name.
    pub client: String,
}

/// Which commands are slow. See [`Thresholds`].
#[napi(object)]
pub struct SlowThresholds {
    /// `slowlog-log-slower-than`.
    pub slow_micros: i64,
    /// `slowlog-max-len`.
    pub entries_max: u32,
    /// `latency-monitor-threshold`.
    pub spike_ms: i64,
}

/// The counters of a shard. They include the commands of the application and of the log.
#[napi(object)]
pub struct KeyspaceCounters {
    pub hits: f64,
    pub misses: f64,
    pub changes: f64,
    /// The largest sample of the memory. The cron thread takes one at most a second after a write.
    pub peak_bytes: f64,
    pub scripts: u32,
    pub libraries: u32,
    pub functions: f64,
    pub script_bytes: f64,
    pub library_bytes: f64,
    pub lua_bytes: f64,
    /// The time of the searches for expired keys, and the number of those that have left some.
    pub sweep_ms: f64,
    pub unfinished_sweeps: f64,
    /// The time above the memory limit: in the present period, and in all periods.
    pub exceeded_ms: f64,
    pub total_exceeded_ms: f64,
    /// The keys in all client-side caches of the store.
    pub tracked_items: f64,
}

pub(super) fn find(id: u32) -> Result<Arc<Registered>, Refused> {
    registry::in_use(id).ok_or_else(|| Refused::new("CLOSED", "the store is closed".to_string()))
}

fn nanos(ms: f64) -> u64 {
    (ms * 1e6) as u64
}

/// Counts a call of a known command. `error`: the text of its error. Returns whether it belongs in the slow log.
#[napi(catch_unwind)]
pub fn record_command(id: u32, name: String, ms: f64, error: Option<String>) -> bool {
    let error = error.as_deref().map(str::as_bytes);
    find(id).is_ok_and(|found| found.activity.record(&name, nanos(ms), error))
}

/// Counts a request that was refused. `name` is empty for an unknown command.
#[napi(catch_unwind)]
pub fn record_rejection(id: u32, name: String, error: String) {
    if let Ok(found) = find(id) {
        found.activity.lock().counts.reject(&name, error.as_bytes());
    }
}

/// Counts received and sent bytes.
#[napi(catch_unwind)]
pub fn record_traffic(id: u32, input_bytes: f64, output_bytes: f64) {
    if let Ok(found) = find(id) {
        let counts = &mut found.activity.lock().counts;
        counts.add_traffic(input_bytes as u64, output_bytes as u64);
    }
}

/// Adds a request to the slow log. `client`: the address, a space and the name.
#[napi(catch_unwind)]
pub fn log_slow_command(id: u32, argv: Vec<BufferSlice<'_>>, ms: f64, client: String) {
    if let Ok(found) = find(id) {
        let argv: Vec<&[u8]> = argv.iter().map(|argument| &**argument).collect();
        found.activity.log_slow(&argv, nanos(ms), client.as_bytes());
    }
}

/// Starts to collect the commands of scripts for `MONITOR`. Returns an id for [`take_trace`], or 0 if the store is
/// closed.
#[napi(catch_unwind)]
pub fn open_trace(id: u32) -> f64 {
    find(id).map_or(0.0, |found| found.activity.lock().traces.open() as f64)
}

/// Ends a trace. Returns for each script its commands as RESP arrays, in which the database precedes the name.
#[napi(catch_unwind)]
pub fn take_trace(id: u32, trace: f64) -> Vec<Buffer> {
    let scripts = find(id).map(|found| found.activity.lock().traces.take(trace as u64));
    scripts
        .unwrap_or_default()
        .into_iter()
        .map(Buffer::from)
        .collect()
}

/// Returns the statistics of each command that was called.
#[napi(catch_unwind)]
pub fn command_statistics(id: u32) -> Result<Vec<CommandReport>, Refused> {
    Ok(find(id)?
        .activity
        .lock()
        .counts
        .commands
        .iter()
        .map(Into::into)
        .collect())
}

/// Returns the totals of all commands.
#[napi(catch_unwind)]
pub fn activity(id: u32) -> Result<ActivityReport, Refused> {
    let found = find(id)?;
    let recorded = found.activity.lock();
    let (counts, slow) = (&recorded.counts, &recorded.slow);
    let (errors, spikes) = (counts.errors.iter(), slow.spikes.iter());
    Ok(ActivityReport {
        total: counts.total.into(),
        per_second: counts.rates().into(),
        errors: errors.map(|(code, &n)| (code.clone(), n as f64)).collect(),
        error_replies: counts.error_replies as f64,
        reads: counts.reads as f64,
        writes: counts.writes as f64,
        slow_log_length: slow.log.len() as u32,
        spikes: spikes.map(|spike| (spike.at_s as f64, spike.ms as f64)).collect(),
        worst_spike_ms: slow.worst_ms as f64,
    })
}

/// Returns at most `count` entries, with the newest first.
#[napi(catch_unwind)]
pub fn slow_log(id: u32, count: f64) -> Result<Vec<SlowReport>, Refused> {
    let latin1 = |bytes: &Vec<u8>| bytes.iter().copied().map(char::from).collect();
    let found = find(id)?;
    let log = &found.activity.lock().slow.log;
    let entries = log.iter().take(count as usize).map(|entry| SlowReport {
        id: entry.id as f64,
        at_seconds: entry.at_s as f64,
        micros: entry.micros as f64,
        argv: entry.argv.iter().map(latin1).collect(),
        client: String::from_utf8_lossy(&entry.client).into(),
    });
    Ok(entries.collect())
}

/// Replaces the thresholds if `wanted` is given. Returns those in effect.
#[napi(catch_unwind)]
pub fn slow_thresholds(id: u32, wanted: Option<SlowThresholds>) -> Result<SlowThresholds, Refused> {
    let found = find(id)?;
    let slow = &mut found.activity.lock().slow;
    if let Some(wanted) = wanted {
        slow.thresholds = Thresholds {
            slow_micros: wanted.slow_micros,
            entries_max: wanted.entries_max as usize,
            spike_ms: wanted.spike_ms as u64,
        };
        slow.log.truncate(slow.thresholds.entries_max);
    }
    Ok(SlowThresholds {
        slow_micros: slow.thresholds.slow_micros,
        entries_max: slow.thresholds.entries_max as u32,
        spike_ms: slow.thresholds.spike_ms as i64,
    })
}

/// Clears `slowLog`, `spikes` or `counts`.
#[napi(catch_unwind)]
pub fn reset_activity(
    id: u32,
    #[napi(ts_arg_type = "'counts' | 'slowLog' | 'spikes'")] part: String,
) -> Result<(), Refused> {
    let found = find(id)?;
    let mut recorded = found.activity.lock();
    match part.as_str() {
        "slowLog" => recorded.slow.log.clear(),
        "spikes" => {
            recorded.slow.spikes.clear();
            recorded.slow.worst_ms = 0;
        }
        _ => {
            recorded.counts = Counts::default();
            drop(recorded);
            guarded(|| {
                found.keyspace.reset_counters();
                Ok(())
            })?;
        }
    }
    Ok(())
}

/// Returns the counters of a keyspace. `id` can be any shard.
#[napi(catch_unwind)]
pub fn keyspace_counters(id: u32) -> Result<KeyspaceCounters, Refused> {
    let keyspace = &find(id)?.keyspace;
    let counters = keyspace.recent_statistics();
    let (scripts, libraries, functions, bytes) = keyspace.scripts().find(|catalog| {
        let functions: usize = catalog.libraries.iter().map(|it| it.functions.len()).sum();
        (
            catalog.scripts().len(),
            catalog.libraries.iter().len(),
            functions,
            catalog.bytes(),
        )
    });
    let cron = *keyspace.cron_counters.lock();
    let exceeded = cron.exceeded_since.map(|at| at.elapsed()).unwrap_or_default();
    Ok(KeyspaceCounters {
        hits: counters.hits as f64,
        misses: counters.misses as f64,
        changes: counters.changes as f64,
        peak_bytes: keyspace.peak_bytes() as f64,
        scripts: scripts as u32,
        libraries: libraries as u32,
        functions: functions as f64,
        script_bytes: bytes.0 as f64,
        library_bytes: bytes.1 as f64,
        lua_bytes: keyspace.scripts().engine.bytes() as f64,
        sweep_ms: cron.sweep_time.as_millis() as f64,
        unfinished_sweeps: cron.unfinished_sweeps as f64,
        exceeded_ms: exceeded.as_millis() as f64,
        total_exceeded_ms: (cron.exceeded_time + exceeded).as_millis() as f64,
        tracked_items: keyspace.listeners().broker.tracked_items() as f64,
    })
}

/// Estimates the average milliseconds until an expiry for each database of a shard.
#[napi(catch_unwind)]
pub fn average_ttls(id: u32) -> Result<Vec<f64>, Refused> {
    Ok(find(id)?.keyspace.average_ttls().into())
}

/// Sets whether the commands of this thread leave the access times of keys unchanged.
#[napi(catch_unwind)]
pub fn set_no_touch(is_on: bool) {
    NO_TOUCH.set(is_on);
}

/// Returns the numbers of large values that are freed in the background, for the whole process.
#[napi(catch_unwind, ts_return_type = "[pending: number, freed: number]")]
pub fn lazy_free_counts() -> (f64, f64) {
    let (pending, freed) = lazy_free::counts();
    (pending as f64, freed as f64)
}

/// Returns the size of the log files that this process has read while opening logs.
#[napi(catch_unwind)]
pub fn recovered_log_bytes() -> f64 {
    crate::disk::RECOVERED_BYTES.load(std::sync::atomic::Ordering::Relaxed) as f64
}

/// Whether a text matches a pattern as in `KEYS`, or `null` if the pattern needs too many steps.
#[napi(catch_unwind)]
pub fn matches_glob(pattern: String, text: String) -> Option<bool> {
    glob::try_matches(pattern.as_bytes(), text.as_bytes())
}
