//! The statistics of Redis clients. `src/native/addon-activity.ts` describes the functions.

use super::runtime::guard::{Refused, guarded};
use crate::activity::{CommandCounts, Counts, Thresholds, Traffic};
use crate::keyspace::NO_TOUCH;
use crate::keyspace::registry::{self, Registered};
use crate::{glob, lazy_free};
use napi::bindgen_prelude::{Buffer, BufferSlice};
use napi_derive::napi;
use std::sync::Arc;

/// See [`CommandCounts`].
#[napi(object)]
pub struct CommandReport {
    pub name: String,
    pub calls: f64,
    pub micros: f64,
    pub failed: f64,
    pub rejected: f64,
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
    pub per_second: TrafficReport,
    pub errors: Vec<(String, f64)>,
    pub error_replies: f64,
    pub reads: f64,
    pub writes: f64,
    pub slow_log_length: u32,
    pub spikes: Vec<(f64, f64)>,
    pub worst_spike_ms: f64,
}

/// An entry of the slow log.
#[napi(object)]
pub struct SlowReport {
    pub id: f64,
    pub at_seconds: f64,
    pub micros: f64,
    pub argv: Vec<String>,
    pub client: String,
}

/// See [`Thresholds`].
#[napi(object)]
pub struct SlowThresholds {
    pub slow_micros: i64,
    pub entries_max: u32,
    pub spike_ms: i64,
}

/// The counters of a keyspace.
#[napi(object)]
pub struct KeyspaceCounters {
    pub hits: f64,
    pub misses: f64,
    pub changes: f64,
    pub peak_bytes: f64,
    pub scripts: u32,
    pub libraries: u32,
    pub functions: f64,
    pub script_bytes: f64,
    pub library_bytes: f64,
    pub lua_bytes: f64,
    pub sweep_ms: f64,
    pub unfinished_sweeps: f64,
    pub exceeded_ms: f64,
    pub total_exceeded_ms: f64,
    pub tracked_items: f64,
}

pub(super) fn find(id: u32) -> Result<Arc<Registered>, Refused> {
    registry::in_use(id).ok_or_else(|| Refused::new("CLOSED", "the store is closed".to_string()))
}

fn nanos(ms: f64) -> u64 {
    (ms * 1e6) as u64
}

/// Counts a call. Returns whether it belongs in the slow log.
#[napi(catch_unwind)]
pub fn record_command(id: u32, name: String, ms: f64, error: Option<String>) -> bool {
    let error = error.as_deref().map(str::as_bytes);
    find(id).is_ok_and(|found| found.activity.record(&name, nanos(ms), error))
}

/// Counts a request that was refused.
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

/// Adds a request to the slow log.
#[napi(catch_unwind)]
pub fn log_slow_command(id: u32, argv: Vec<BufferSlice<'_>>, ms: f64, client: String) {
    if let Ok(found) = find(id) {
        let argv: Vec<&[u8]> = argv.iter().map(|argument| &**argument).collect();
        found.activity.log_slow(&argv, nanos(ms), client.as_bytes());
    }
}

/// Opens a trace for the scripts of a request. Returns its id, or 0 if the store is closed.
#[napi(catch_unwind)]
pub fn open_trace(id: u32) -> f64 {
    find(id).map_or(0.0, |found| found.activity.lock().traces.open() as f64)
}

/// Closes a trace, and returns the commands of each script.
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

/// Returns the newest `count` entries of the slow log.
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
pub fn reset_activity(id: u32, part: String) -> Result<(), Refused> {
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

/// Returns the counters of a keyspace.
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

/// Estimates the average milliseconds until an expiry for each database.
#[napi(catch_unwind)]
pub fn average_ttls(id: u32) -> Result<Vec<f64>, Refused> {
    Ok(find(id)?.keyspace.average_ttls().into())
}

/// Sets whether the commands of this thread leave access times unchanged.
#[napi(catch_unwind)]
pub fn set_no_touch(is_on: bool) {
    NO_TOUCH.set(is_on);
}

/// Returns the numbers of values that the background thread has to free, and has freed.
#[napi(catch_unwind)]
pub fn lazy_free_counts() -> (f64, f64) {
    let (pending, freed) = lazy_free::counts();
    (pending as f64, freed as f64)
}

/// Returns the size of the log files that this process has read while opening logs.
#[napi(catch_unwind)]
pub fn recovered_log_bytes() -> f64 {
    crate::disk::RECOVERED_BYTES.load(std::sync::atomic::Ordering::Relaxed) as f64
}

/// Whether a text matches a pattern as in `KEYS`, or `None` if the pattern needs too many steps.
#[napi(catch_unwind)]
pub fn matches_glob(pattern: String, text: String) -> Option<bool> {
    glob::try_matches(pattern.as_bytes(), text.as_bytes())
}
