//! The entries of a log that was just read. They stay in native code, and mostly on disk.

use super::super::log::{LogEntry, closed};
use super::super::runtime::guard::{Refused, finalize, guarded};
use super::values::{LogEntryId, LogHardState, or_throw};
use crate::disk::{Content, EntryFiles, Recovered};
use crate::log::{HardState, Outline, Reads, StoredEntry};
use napi::Env;
use napi_derive::napi;
use std::sync::Arc;

/// How many salvaged entries one call copies.
const SALVAGED_PAGE: usize = 256;

finalize!(LogEntries);

enum Source {
    Files(EntryFiles),
    Salvaged(Content),
}

/// The entries after the base of a log. `StoredEntries` in `src/disk/stored-entries.ts` describes the methods.
#[napi(custom_finalize)]
pub struct LogEntries {
    pub(in crate::binding) outline: Outline,
    /// Set if a disk thread has the log open.
    pub(in crate::binding) reads: Option<Arc<Reads>>,
    source: Source,
}

impl LogEntries {
    pub(super) fn take_salvaged(&mut self) -> Result<Content, Refused> {
        match &mut self.source {
            Source::Salvaged(content) => Ok(std::mem::take(content)),
            Source::Files(_) => Err(closed()),
        }
    }
}

#[napi]
impl LogEntries {
    #[napi(catch_unwind)]
    pub fn last_index(&self) -> f64 {
        self.outline.last().index as f64
    }

    #[napi(catch_unwind)]
    pub fn term_at(&self, index: f64) -> Option<f64> {
        self.outline.term(index as u64).map(|term| term as f64)
    }

    #[napi(catch_unwind)]
    pub fn samples<'env>(&self, env: &'env Env) -> Result<Vec<LogEntry<'env>>, Refused> {
        let spans = self.outline.spans().iter();
        guarded(|| {
            spans
                .map(|span| LogEntry::new(env, span.first, span.kind, &span.sample))
                .collect()
        })
    }

    /// Reads the entry at `index` together with its neighbours, in ascending order. Blocks.
    #[napi(catch_unwind)]
    pub fn page<'env>(&self, env: &'env Env, index: f64) -> Result<Vec<LogEntry<'env>>, Refused> {
        let copy = |entry: &StoredEntry| LogEntry::new(env, entry.entry_id, entry.kind, &entry.data);
        guarded(|| match &self.source {
            Source::Files(files) => or_throw(env, files.page(index as u64))?
                .iter()
                .map(copy)
                .collect(),
            Source::Salvaged(Content { base, entries, .. }) => {
                let at = (index as u64).saturating_sub(base.index + 1) as usize / SALVAGED_PAGE;
                entries
                    .chunks(SALVAGED_PAGE)
                    .nth(at)
                    .ok_or_else(closed)?
                    .iter()
                    .map(copy)
                    .collect()
            }
        })
    }
}

/// The content of a log.
#[napi(object, js_name = "NativeLogContent", object_from_js = false)]
pub struct LogContent {
    pub hard_state: LogHardState,
    pub base: LogEntryId,
    pub entries: LogEntries,
    pub dropped_bytes: f64,
}

impl LogContent {
    pub fn recovered(log: Recovered, reads: Option<Arc<Reads>>) -> LogContent {
        let (outline, source) = (log.outline, Source::Files(log.files));
        LogContent::new(
            log.hard_state,
            LogEntries {
                outline,
                reads,
                source,
            },
            log.dropped_bytes,
        )
    }

    pub fn salvaged(content: Content) -> LogContent {
        let (hard_state, mut outline) = (content.hard_state, Outline::new(content.base, 0));
        for entry in &content.entries {
            outline.push(entry.entry_id.term, entry.kind, &entry.data);
        }
        let (reads, source) = (None, Source::Salvaged(content));
        LogContent::new(
            hard_state,
            LogEntries {
                outline,
                reads,
                source,
            },
            0,
        )
    }

    fn new(hard_state: HardState, entries: LogEntries, dropped_bytes: u64) -> LogContent {
        let base = entries.outline.base();
        let (index, term) = (base.index as f64, base.term as f64);
        LogContent {
            hard_state: hard_state.into(),
            base: LogEntryId { index, term },
            entries,
            dropped_bytes: dropped_bytes as f64,
        }
    }
}
