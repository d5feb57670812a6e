//! The commands that scripts have called, from their execution until `MONITOR` shows them.
//!
//! With a log, a script runs on another thread than its client. The thread of the client opens a trace before it
//! sends the request, and takes it with the reply. A script that runs after its client has given up finds no open
//! trace, so no memory is lost.

use std::collections::HashMap;

/// The memory of all traces together. Further commands are omitted.
const BYTES_MAX: usize = 16 << 20;

/// The encoded commands of each script of a request. A transaction can have several scripts.
pub type Trace = Vec<Vec<u8>>;

/// The open traces of a store, by their ids.
#[derive(Debug, Default)]
pub struct Traces {
    open: HashMap<u64, Trace>,
    last_id: u64,
    bytes: usize,
}

impl Traces {
    /// Opens an empty trace, and returns its id, which is never 0.
    pub fn open(&mut self) -> u64 {
        self.last_id += 1;
        self.open.insert(self.last_id, Trace::new());
        self.last_id
    }

    /// Starts the next script of the trace `id`.
    pub fn begin_script(&mut self, id: u64) {
        if let Some(trace) = self.open.get_mut(&id) {
            trace.push(Vec::new());
        }
    }

    /// Lets `encode` append a command to the running script of the trace `id`.
    pub fn add(&mut self, id: u64, encode: impl FnOnce(&mut Vec<u8>)) {
        let script = self.open.get_mut(&id).and_then(|trace| trace.last_mut());
        if let Some(script) = script.filter(|_| self.bytes < BYTES_MAX) {
            let before = script.len();
            encode(script);
            self.bytes += script.len() - before;
        }
    }

    /// Closes the trace `id`, and returns its content.
    pub fn take(&mut self, id: u64) -> Trace {
        let trace = self.open.remove(&id).unwrap_or_default();
        self.bytes -= trace.iter().map(Vec::len).sum::<usize>();
        trace
    }
}
