//! The push parser. It accepts a file in pieces of any size, and emits events to a [`Sink`].
//!
//! It reads record by record: an opcode with its operands, a key, or an element of a collection. An
//! incomplete record is stored until the rest arrives, so memory contains at most one record. The parser does
//! not try again before the known minimum of bytes has arrived.

mod array;
mod details;
mod header;
mod module;
mod refusal;
mod rest;
mod stream;
mod value;

pub(in crate::rdb) use details::skip_key_meta;
pub(in crate::rdb) use header::is_known_version;
pub(in crate::rdb) use refusal::{is_readable, key_and_type, quoted, refusal_of_type};
pub(in crate::rdb) use value::ValueBody;

use super::checksum::Checksum;
use super::cursor::{Cursor, Parsed, Stop, bad_at};
use super::event::{ChecksumState, Event, KeyHead, Sink};
use super::format::{self, Magic};
use super::{OLDEST_CHECKSUM_VERSION, RdbError};
use details::{fingerprint, read_early_function, read_key_meta};
use hashbrown::HashTable;
use header::{may_be_header, read_header, refusal_of_header};
use module::ModuleBody;
use rest::Rest;
use value::pass_value;

/// The number of keys that are checked for duplicates. A fingerprint of a key needs 16 bytes.
pub const FINGERPRINTS_MAX: usize = 1 << 20;

/// The number of bytes added to an incomplete record at a time, unless it is known to need more.
const JOINT_BYTES: usize = 1 << 12;

/// Settings of the reader.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Whether a duplicate key is an error (among the first [`FINGERPRINTS_MAX`] keys). Disabled for sinks
    /// that check this themselves.
    pub refuse_duplicate_keys: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            refuse_duplicate_keys: true,
        }
    }
}

#[derive(Debug)]
enum Phase {
    Magic,
    Record,
    Value(ValueBody),
    ModuleAux(ModuleBody),
    /// Metadata of the next key. `left` is the number of classes, including the current one.
    KeyMeta {
        left: u64,
        class: Option<ModuleBody>,
    },
    Checksum,
    Done,
    Failed(RdbError),
}

/// Attributes of the next key.
#[derive(Debug, Default)]
struct Attributes {
    expire_at_ms: Option<i64>,
    idle_s: Option<u64>,
    freq: Option<u8>,
}

/// The result of continuing an incomplete record, with the number of new bytes used.
enum Joined {
    /// The file is complete.
    Done(usize),
    /// The record is still incomplete, and all bytes were used.
    Incomplete(usize),
    /// There are bytes left.
    Continue(usize),
}

/// The parser.
#[derive(Debug)]
pub struct Reader {
    options: Options,
    phase: Phase,
    /// The beginning of an incomplete record.
    pending: Vec<u8>,
    /// The minimum length of `pending` for the next attempt.
    needed: usize,
    /// File offset after the last complete record.
    offset: u64,
    checksum: Checksum,
    /// Whether to compute the checksum.
    computes_checksum: bool,
    magic: Magic,
    version: u32,
    /// Whether an auxiliary field has named Dragonfly as the writer.
    is_dragonfly: bool,
    db: u64,
    attributes: Attributes,
    /// The current key, and its offset.
    key: Vec<u8>,
    key_offset: u64,
    /// Number of bytes in the current record that the sink has received unparsed.
    passed: usize,
    /// The hash of an entry is its first half.
    fingerprints: HashTable<(u64, u64)>,
    /// `None` if the caller accounts for the bytes after the file.
    rest: Option<Rest>,
}

impl Default for Reader {
    fn default() -> Self {
        Reader::new(Options::default())
    }
}

impl Reader {
    /// Creates a reader for a file.
    pub fn new(options: Options) -> Self {
        Reader {
            options,
            phase: Phase::Magic,
            pending: Vec::new(),
            needed: 0,
            offset: 0,
            checksum: Checksum::default(),
            computes_checksum: true,
            magic: Magic::Redis,
            version: 0,
            is_dragonfly: false,
            db: 0,
            attributes: Attributes::default(),
            key: Vec::new(),
            key_offset: 0,
            passed: 0,
            fingerprints: HashTable::new(),
            rest: Some(Rest::default()),
        }
    }

    /// Accepts bytes after the end of the file, and the base file of an `appendonlydir`. The caller must return these
    /// bytes and the auxiliary fields to the user, or report them.
    pub fn allow_rest(&mut self) {
        self.rest = None;
    }

    /// Creates a reader for unparsed values. Call [`Reader::begin_value`] before each.
    pub(in crate::rdb) fn for_values() -> Self {
        Reader {
            phase: Phase::Record,
            computes_checksum: false,
            ..Reader::new(Options {
                refuse_duplicate_keys: false,
            })
        }
    }

    /// Starts a value with this key and type. The offsets are those of the key and of the value.
    pub(in crate::rdb) fn begin_value(
        &mut self,
        key: &[u8],
        rdb_type: u8,
        magic: Magic,
        [at, offset]: [u64; 2],
    ) {
        (self.key_offset, self.offset) = (at, offset);
        self.key.clear();
        self.key.extend_from_slice(key);
        self.phase = Phase::Value(ValueBody::new(rdb_type, magic));
    }

    /// Whether the value is complete, with no bytes after it.
    pub(in crate::rdb) fn is_after_value(&self) -> bool {
        matches!(self.phase, Phase::Record) && self.pending.is_empty()
    }

    /// Number of bytes in complete records.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Version of the file, or 0 before its header was read.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Size of the buffers, without the fingerprints.
    pub fn memory(&self) -> usize {
        self.pending.capacity() + self.key.capacity()
    }

    /// The error, if there was one.
    pub fn fault(&self) -> Option<&RdbError> {
        match &self.phase {
            Phase::Failed(error) => Some(error),
            _ => None,
        }
    }

    /// Whether the file is complete.
    pub fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }

    /// Parses the next piece. Returns the number of bytes that belong to the file, which is smaller than the
    /// length of `bytes` if the file ends before.
    ///
    /// # Errors
    /// The first error in the file. All later calls return it again.
    pub fn push<S: Sink + ?Sized>(&mut self, bytes: &[u8], sink: &mut S) -> Result<usize, RdbError> {
        let used = self.parse(bytes, sink)?;
        if let Some(rest) = &mut self.rest {
            rest.push(&bytes[used..]);
        }
        Ok(used)
    }

    fn parse<S: Sink + ?Sized>(&mut self, bytes: &[u8], sink: &mut S) -> Result<usize, RdbError> {
        if let Phase::Failed(error) = &self.phase {
            return Err(error.clone());
        }
        let mut used = 0;
        while !self.pending.is_empty() {
            match self.join(&bytes[used..], sink)? {
                Joined::Done(taken) | Joined::Incomplete(taken) => return Ok(used + taken),
                Joined::Continue(taken) => used += taken,
            }
        }
        used += self.run(&bytes[used..], sink)?;
        if self.is_done() {
            return Ok(used);
        }
        self.pending.extend_from_slice(&bytes[used..]);
        Ok(bytes.len())
    }

    /// Continues an incomplete record. Copies no more of `bytes` than it probably needs.
    fn join<S: Sink + ?Sized>(&mut self, bytes: &[u8], sink: &mut S) -> Result<Joined, RdbError> {
        let previous = self.pending.len();
        let wanted = self.needed.saturating_sub(previous).max(JOINT_BYTES);
        let added = wanted.min(bytes.len());
        self.pending.extend_from_slice(&bytes[..added]);
        if self.pending.len() < self.needed {
            return Ok(Joined::Incomplete(added));
        }
        let mut pending = std::mem::take(&mut self.pending);
        let read = self.run(&pending, sink)?;
        if self.is_done() {
            return Ok(Joined::Done(read - previous));
        }
        if read >= previous {
            // The next record is completely in `bytes`.
            pending.clear();
            self.pending = pending;
            return Ok(Joined::Continue(read - previous));
        }
        pending.drain(..read);
        self.pending = pending;
        if added == bytes.len() {
            return Ok(Joined::Incomplete(added));
        }
        Ok(Joined::Continue(added))
    }

    /// Must be called at the end of the input.
    ///
    /// # Errors
    /// If the file is incomplete, or if other data follows it.
    pub fn finish(&self) -> Result<(), RdbError> {
        let (offset, pending) = (self.offset + self.pending.len() as u64, self.pending.len());
        let incomplete = |what: String| Err(RdbError::damaged(offset, what));
        match &self.phase {
            Phase::Done => match self.rest.as_ref().and_then(Rest::refusal) {
                Some(reason) => incomplete(reason),
                None => Ok(()),
            },
            Phase::Failed(error) => Err(error.clone()),
            Phase::Magic if offset == 0 => incomplete("file is empty".into()),
            Phase::Magic if !may_be_header(&self.pending) => {
                Err(RdbError::damaged(0, refusal_of_header(&self.pending)))
            }
            Phase::Checksum => incomplete("file ends inside of its checksum".into()),
            Phase::Value(_) => incomplete(format!("file ends inside of {}", self.context())),
            _ if pending == 0 => incomplete("file ends before its end mark".into()),
            _ => incomplete("file ends inside of a record".into()),
        }
    }

    /// Reads all complete records. Returns their size.
    fn run<S: Sink + ?Sized>(&mut self, bytes: &[u8], sink: &mut S) -> Result<usize, RdbError> {
        let (mut read, mut summed) = (0, 0);
        self.needed = 0;
        while !matches!(self.phase, Phase::Done) {
            let mut cursor = Cursor::new(&bytes[read..], self.offset);
            if matches!(self.phase, Phase::Checksum) {
                self.checksum.update(&bytes[summed..read]);
                summed = read;
            }
            match self.step(&mut cursor, sink) {
                Ok(()) => {
                    read += cursor.read();
                    self.offset += cursor.read() as u64;
                }
                Err(Stop::Need(needed)) => {
                    self.needed = needed;
                    break;
                }
                Err(Stop::Bad(error)) => return Err(self.fail(error, sink)),
            }
        }
        if self.computes_checksum && !matches!(self.phase, Phase::Done) {
            self.checksum.update(&bytes[summed..read]);
        }
        Ok(read)
    }

    fn fail<S: Sink + ?Sized>(&mut self, mut error: RdbError, sink: &mut S) -> RdbError {
        if let Some(earlier) = sink.earlier_fault() {
            error = earlier;
        } else if matches!(self.phase, Phase::Value(_)) {
            error.reason = format!("{}: {}", self.context(), error.reason);
        }
        self.pending = Vec::new();
        self.phase = Phase::Failed(error.clone());
        error
    }

    /// Describes the current key for an error message.
    fn context(&self) -> String {
        match &self.phase {
            Phase::Value(body) => key_and_type(&self.key, body.rdb_type()),
            _ => String::new(),
        }
    }

    /// Reads a record.
    fn step<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
        match &mut self.phase {
            Phase::Magic => self.read_magic(cursor, sink),
            Phase::Record => self.read_record(cursor, sink),
            Phase::Value(body) => {
                let complete = if sink.wants_unparsed() {
                    pass_value(body, &mut self.passed, cursor, sink)?
                } else {
                    let complete = body.step(cursor, sink)?;
                    sink.raw(cursor.consumed());
                    complete
                };
                if complete {
                    if let Some(feature) = body.unsupported() {
                        let (db, key) = (self.db, &self.key[..]);
                        emit(sink, self.key_offset, Event::Unsupported { db, key, feature })?;
                    }
                    emit(sink, self.key_offset, Event::EndKey)?;
                    self.phase = Phase::Record;
                }
                Ok(())
            }
            Phase::ModuleAux(body) => {
                let complete = body.skip(cursor)?;
                sink.module_aux(cursor.consumed());
                if complete {
                    self.phase = Phase::Record;
                }
                Ok(())
            }
            Phase::KeyMeta { left, class } => {
                let complete = read_key_meta(left, class, cursor)?;
                sink.metadata(cursor.consumed());
                if complete {
                    self.phase = Phase::Record;
                }
                Ok(())
            }
            Phase::Checksum => self.read_checksum(cursor, sink),
            Phase::Done => Ok(()),
            Phase::Failed(error) => Err(Stop::Bad(error.clone())),
        }
    }

    fn read_magic<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
        let (magic, version) = read_header(cursor)?;
        (self.magic, self.version) = (magic, version);
        self.phase = Phase::Record;
        emit(sink, 0, Event::Header { magic, version })
    }

    fn read_record<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
        let from = cursor.offset();
        match cursor.u8()? {
            format::EXPIRE_MS => self.attributes.expire_at_ms = Some(cursor.i64()?).filter(|ms| *ms != -1),
            format::EXPIRE_S => {
                let seconds = cursor.i32()?;
                self.attributes.expire_at_ms = (seconds != -1).then(|| i64::from(seconds) * 1000);
            }
            format::IDLE => self.attributes.idle_s = Some(cursor.length()?),
            format::FREQ => self.attributes.freq = Some(cursor.u8()?),
            format::EOF if self.version < OLDEST_CHECKSUM_VERSION => {
                self.end(from, ChecksumState::None, sink)?
            }
            format::EOF => self.phase = Phase::Checksum,
            format::ENTERPRISE_LRU | format::ENTERPRISE_SLOT if self.magic == Magic::Redis => {
                cursor.length()?;
            }
            opcode @ format::KEY_META_OR_SLOT_IMPORT.. => self.read_opcode(opcode, from, cursor, sink)?,
            rdb_type => self.read_key(rdb_type, from, cursor, sink)?,
        }
        Ok(())
    }

    fn read_opcode<S: Sink + ?Sized>(
        &mut self,
        opcode: u8,
        from: u64,
        cursor: &mut Cursor<'_>,
        sink: &mut S,
    ) -> Parsed<()> {
        match opcode {
            format::SELECT_DB => {
                self.db = cursor.length()?;
                if self.db > format::DATABASE_MAX {
                    return bad_at(from, format!("database number {} is out of range", self.db));
                }
                emit(sink, from, Event::SelectDb(self.db))
            }
            format::RESIZE_DB => {
                let (keys, expires) = (cursor.length()?, cursor.length()?);
                emit(sink, from, Event::ResizeDb { keys, expires })
            }
            format::AUX => {
                let (key, value) = (cursor.bytes()?, cursor.bytes()?);
                let (key, value): (&[u8], &[u8]) = (&key, &value);
                if self.rest.is_some() && key == b"aof-base" && value == b"1" {
                    return bad_at(from, rest::REFUSAL_OF_BASE_FILE);
                }
                self.is_dragonfly |= key == refusal::DRAGONFLY_FIELD;
                emit(sink, from, Event::Aux { key, value })
            }
            format::FUNCTION => emit(sink, from, Event::Function(&cursor.bytes()?)),
            format::FUNCTION_PRE_GA => {
                let source = read_early_function(cursor)?;
                emit(sink, from, Event::Function(&source))
            }
            format::SLOT_INFO => {
                for _ in 0..3 {
                    cursor.length()?;
                }
                Ok(())
            }
            format::MODULE_AUX => {
                self.phase = Phase::ModuleAux(ModuleBody::begin_aux(cursor, sink)?);
                sink.module_aux(cursor.consumed());
                Ok(())
            }
            _ => self.read_key_meta_or_import(from, cursor, sink),
        }
    }

    fn read_key_meta_or_import<S: Sink + ?Sized>(
        &mut self,
        from: u64,
        cursor: &mut Cursor<'_>,
        sink: &mut S,
    ) -> Parsed<()> {
        if self.magic == Magic::Redis {
            let left = cursor.length()?;
            if left > 0 {
                self.phase = Phase::KeyMeta { left, class: None };
                emit(sink, from, Event::KeyMetadata)?;
                sink.metadata(cursor.consumed());
            }
            return Ok(());
        }
        cursor.bytes()?;
        let ranges = cursor.length()?;
        if ranges > 16_384 {
            return cursor.bad(format!("slot import of {ranges} ranges"));
        }
        for _ in 0..ranges * 2 {
            cursor.length()?;
        }
        Ok(())
    }

    fn read_key<S: Sink + ?Sized>(
        &mut self,
        rdb_type: u8,
        from: u64,
        cursor: &mut Cursor<'_>,
        sink: &mut S,
    ) -> Parsed<()> {
        if !is_readable(self.magic, rdb_type) {
            let refusal = refusal_of_type((self.magic, self.version), self.is_dragonfly, rdb_type, from);
            return Err(Stop::Bad(refusal));
        }
        let key = cursor.bytes()?;
        if self.options.refuse_duplicate_keys && self.is_duplicate(&key) {
            return bad_at(from, format!("key {} occurs twice", quoted(&key)));
        }
        self.key_offset = from;
        let attributes = std::mem::take(&mut self.attributes);
        let head = KeyHead {
            db: self.db,
            key: &key,
            rdb_type,
            expire_at_ms: attributes.expire_at_ms,
            idle_s: attributes.idle_s,
            freq: attributes.freq,
            offset: from,
        };
        emit(sink, from, Event::Key(head))?;
        self.key.clear();
        self.key.extend_from_slice(&key);
        self.phase = Phase::Value(ValueBody::new(rdb_type, self.magic));
        Ok(())
    }

    fn is_duplicate(&mut self, key: &[u8]) -> bool {
        let fingerprint = fingerprint(key, self.db);
        if self
            .fingerprints
            .find(fingerprint.0, |held| *held == fingerprint)
            .is_some()
        {
            return true;
        }
        if self.fingerprints.len() < FINGERPRINTS_MAX {
            self.fingerprints
                .insert_unique(fingerprint.0, fingerprint, |held| held.0);
        }
        false
    }

    fn read_checksum<S: Sink + ?Sized>(&mut self, cursor: &mut Cursor<'_>, sink: &mut S) -> Parsed<()> {
        let from = cursor.offset();
        let stored = cursor.u64()?;
        let computed = self.checksum.value();
        if stored != 0 && stored != computed {
            return bad_at(
                from,
                format!("checksum is {stored:016x}, but should be {computed:016x}"),
            );
        }
        let state = if stored == 0 {
            ChecksumState::Disabled
        } else {
            ChecksumState::Right
        };
        self.end(from, state, sink)
    }

    /// Ends a valid file, unless the sink refuses its content.
    fn end<S: Sink + ?Sized>(&mut self, from: u64, state: ChecksumState, sink: &mut S) -> Parsed<()> {
        if let Some(reason) = sink.refusal() {
            return Err(Stop::Bad(RdbError::unsupported(from, reason)));
        }
        self.phase = Phase::Done;
        emit(sink, from, Event::End(state))
    }
}

/// Emits an event. An error of the sink is reported at `offset`.
#[inline]
pub(in crate::rdb) fn emit<S: Sink + ?Sized>(sink: &mut S, offset: u64, event: Event<'_>) -> Parsed<()> {
    sink.event(event)
        .map_err(|reason| Stop::Bad(RdbError::damaged(offset, reason)))
}
