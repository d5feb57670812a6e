//! What a log remembers about the entries whose data is only on disk (rule R11).

use super::{EntryId, EntryKind, Index, Term};
use crate::state_machine::PayloadHeader;

/// Approximate memory of an entry besides its data.
pub(super) const ENTRY_BYTES: u64 = 64;
/// The entries between two [`Mark`]s make up at most this fraction of the outline, and at most this many bytes.
const MARKS_MIN: u64 = 256;
const MARK_BYTES_MAX: u64 = 256 * 1024;

/// Consecutive entries of the same term, kind and cluster version. Each configuration is a span of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The first entry. The span ends where the next one begins.
    pub first: EntryId,
    /// What the entries contain.
    pub kind: EntryKind,
    /// The whole configuration, or the header of the newest payload that was added, with its version and clocks.
    pub sample: Vec<u8>,
}

/// The size of a log up to an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The entry.
    pub index: Index,
    /// The size of that entry and all before it.
    pub end: u64,
}

/// Consecutive entries without their requests. Terms are exact, and sizes are interpolated between marks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outline {
    pub(crate) base_term: Term,
    pub(crate) spans: Vec<Span>,
    /// In ascending order. The first mark is at the base, and the last one at the last entry.
    pub(crate) marks: Vec<Mark>,
}

impl Outline {
    /// Creates an outline without entries. Sizes count from `end`.
    pub fn new(EntryId { index, term }: EntryId, end: u64) -> Outline {
        Outline {
            base_term: term,
            spans: Vec::new(),
            marks: vec![Mark { index, end }],
        }
    }

    /// The entry before the first one.
    pub fn base(&self) -> EntryId {
        EntryId {
            index: self.marks[0].index,
            term: self.base_term,
        }
    }

    /// The last entry, or the base.
    pub fn last(&self) -> Mark {
        self.marks[self.marks.len() - 1]
    }

    /// The spans, in ascending order.
    pub fn spans(&self) -> &[Span] {
        &self.spans
    }

    /// Returns `None` before the base and after the last entry.
    pub fn term(&self, index: Index) -> Option<Term> {
        let begun = &self.spans[..self.spans.partition_point(|span| span.first.index <= index)];
        let term = begun.last().map_or(self.base_term, |span| span.first.term);
        (self.base().index..=self.last().index)
            .contains(&index)
            .then_some(term)
    }

    /// Returns the size up to `index`, which is clamped to the outline.
    pub fn end_of(&self, index: Index) -> u64 {
        let at = self.marks.partition_point(|mark| mark.index <= index);
        let before = self.marks[at.saturating_sub(1)];
        match self.marks.get(at).filter(|_| at > 0) {
            Some(next) => {
                before.end + (next.end - before.end) * (index - before.index) / (next.index - before.index)
            }
            None => before.end,
        }
    }

    /// Adds an entry after the last one.
    pub fn push(&mut self, term: Term, kind: EntryKind, data: &[u8]) {
        let (index, end) = (
            self.last().index + 1,
            self.last().end + ENTRY_BYTES + data.len() as u64,
        );
        let step = ((end - self.marks[0].end) / MARKS_MIN).min(MARK_BYTES_MAX);
        match &mut self.marks[..] {
            [.., before, last] if end - before.end <= step => *last = Mark { index, end },
            _ => self.marks.push(Mark { index, end }),
        }
        let is_configuration = kind == EntryKind::Configuration;
        let sample = if is_configuration {
            data
        } else {
            PayloadHeader::bytes_of(data)
        };
        let continues = |span: &&mut Span| {
            !is_configuration
                && (span.first.term, span.kind) == (term, kind)
                && PayloadHeader::version_of(&span.sample) == PayloadHeader::version_of(data)
        };
        match self.spans.last_mut().filter(continues) {
            Some(span) => sample.clone_into(&mut span.sample),
            None => self.spans.push(Span {
                first: EntryId { index, term },
                kind,
                sample: sample.into(),
            }),
        }
    }

    /// Removes the entries after `index`. If that is before the base, the outline starts over from there.
    pub fn keep_until(&mut self, index: Index) {
        if index >= self.last().index {
            return;
        }
        let end = self.end_of(index);
        self.spans.retain(|span| span.first.index <= index);
        self.marks.retain(|mark| mark.index < index);
        self.marks.push(Mark { index, end });
    }

    /// Removes the entries up to `base`, and unless `keeps_log` is set, all later ones too (rule S3).
    pub fn start_after(&mut self, base: EntryId, keeps_log: bool) {
        let (index, end) = (base.index, self.end_of(base.index));
        self.base_term = base.term;
        if !keeps_log || index >= self.last().index {
            *self = Outline::new(base, end);
        } else if index > self.base().index {
            let begun = self.spans.partition_point(|span| span.first.index <= index + 1);
            self.spans.drain(..begun - 1);
            self.spans[0].first.index = index + 1;
            self.marks.retain(|mark| mark.index > index);
            self.marks.insert(0, Mark { index, end });
        }
    }
}
