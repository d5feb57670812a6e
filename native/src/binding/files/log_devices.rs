//! The file systems on which this process has seen a data directory (rule S14). The list is native because every thread
//! that writes a save needs it.

use crate::sync::Mutex;
use napi_derive::napi;
use std::collections::BTreeSet;

static DEVICES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Records that the file system with this device number has a data directory.
#[napi(catch_unwind)]
pub fn add_log_device(device: String) {
    DEVICES.lock().insert(device);
}

/// Whether any thread has called [`add_log_device`] with this device number.
#[napi(catch_unwind)]
pub fn is_log_device(device: String) -> bool {
    DEVICES.lock().contains(&device)
}
