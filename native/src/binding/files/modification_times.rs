//! Checks several files in one task of libuv's thread pool. Each task wakes a thread of the pool, and then the caller.

use napi::bindgen_prelude::{AsyncTask, Env, Task};
use napi_derive::napi;
use std::fs;
use std::time::UNIX_EPOCH;

/// The task of [`modification_times`].
pub struct ModificationTimes(Vec<String>);

impl Task for ModificationTimes {
    type Output = Vec<Option<f64>>;
    type JsValue = Vec<Option<f64>>;

    fn compute(&mut self) -> napi::Result<Self::Output> {
        Ok(self.0.iter().map(|path| modified_ms(path)).collect())
    }

    fn resolve(&mut self, _: Env, times: Self::Output) -> napi::Result<Self::JsValue> {
        Ok(times)
    }
}

fn modified_ms(path: &str) -> Option<f64> {
    let modified = fs::metadata(path).and_then(|found| found.modified()).ok()?;
    let seconds = match modified.duration_since(UNIX_EPOCH) {
        Ok(after) => after.as_secs_f64(),
        Err(before) => -before.duration().as_secs_f64(),
    };
    Some(seconds * 1000.0)
}

/// Resolves to the modification time of each file in Unix milliseconds, or to null if it cannot be read.
#[napi(catch_unwind, ts_return_type = "Promise<(number | null)[]>")]
pub fn modification_times(paths: Vec<String>) -> AsyncTask<ModificationTimes> {
    AsyncTask::new(ModificationTimes(paths))
}
