//! Builds the files of a log from the input of the fuzzer. Random bytes would never pass the checksums, so this is a second
//! encoder of the formats in `src/disk`. It shares no code with the first one, and can put any value into any field.

use arbitrary::{Arbitrary, Unstructured};
use holdfast::disk::{Content, Id, Position};
use holdfast::log::{EntryId, EntryKind, HardState, StoredEntry};
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub const SHARD: u16 = 3;
pub const CLUSTER: Id = [7; 16];
/// The current start of the operating system.
pub const BOOT: Id = [1; 16];
/// The highest index, term or sequence number that the formats allow.
pub const COUNT_MAX: u64 = (1 << 53) - 1;

const WATERMARK: &str = "watermark";
const STEPS_MAX: usize = 24;
/// Too few to change a byte and also repair the four bytes of its checksum.
const DAMAGES_MAX: usize = 3;

/// The content of each file in a directory, by name.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The content of a log, in a form that can be compared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub hard_state: HardState,
    pub base: EntryId,
    pub entries: Vec<StoredEntry>,
}

impl State {
    pub fn of(content: &Content) -> State {
        State {
            hard_state: content.hard_state,
            base: content.base,
            entries: content.entries.clone(),
        }
    }

    /// The last entry, or the base if there is none.
    pub fn last(&self) -> EntryId {
        self.entries.last().map_or(self.base, |entry| entry.entry_id)
    }
}

/// A generated log.
#[derive(Debug, Default)]
pub struct Log {
    pub files: Files,
    /// The state after each header and block, from the watermark on.
    pub durable_states: Vec<State>,
    /// Whether a field with a correct checksum has a value that the real writer would not store. `durable_states` is then
    /// meaningless.
    pub is_forged: bool,
    /// Whether files were changed, copied or removed after they were encoded.
    pub is_damaged: bool,
}

impl<'a> Arbitrary<'a> for Log {
    fn arbitrary(input: &mut Unstructured<'a>) -> arbitrary::Result<Log> {
        let damages: Vec<Damage> = (0..input.int_in_range(0..=DAMAGES_MAX)?)
            .map(|_| input.arbitrary())
            .collect::<Result<_, _>>()?;
        let mut encoder = Encoder {
            input,
            log: Log::default(),
            state: State::default(),
            salt: 0,
            end: Position::default(),
        };
        encoder.encode();
        let mut log = encoder.log;
        log.is_damaged = !damages.is_empty();
        for damage in damages {
            damage.apply(&mut log.files);
        }
        Ok(log)
    }
}

struct Encoder<'a, 'b> {
    input: &'b mut Unstructured<'a>,
    log: Log,
    state: State,
    salt: u32,
    end: Position,
}

impl Encoder<'_, '_> {
    fn encode(&mut self) {
        // As after a compaction, the log can begin with any segment and any snapshot.
        self.end.sequence = self.first_count();
        self.state.base.index = self.first_count();
        self.add_segment();
        self.set_watermark();
        for _ in 0..self.below(STEPS_MAX as u64) {
            match self.below(8) {
                0..=4 => self.add_block(),
                5 => self.add_segment(),
                _ => self.set_watermark(),
            }
        }
    }

    fn below(&mut self, limit: u64) -> u64 {
        u64::from(self.input.arbitrary::<u8>().unwrap_or(0)) % limit
    }

    fn first_count(&mut self) -> u64 {
        let count = self.below(4);
        self.forge(count)
    }

    /// Usually returns `correct`, and otherwise a nearby, an extreme or a random value.
    fn forge(&mut self, correct: u64) -> u64 {
        if self.below(256) < 254 {
            return correct;
        }
        self.log.is_forged = true;
        match self.below(6) {
            0 => correct.wrapping_add(1 + self.below(8)),
            1 => correct.wrapping_sub(1 + self.below(8)),
            2 => self.below(8),
            3 => COUNT_MAX + 1 - self.below(4),
            4 => u64::MAX - self.below(4),
            _ => self.input.arbitrary().unwrap_or(0),
        }
    }

    /// Appends fields, each given as its correct value and its size.
    fn put(&mut self, out: &mut Vec<u8>, fields: &[(u64, usize)]) {
        for &(value, bytes) in fields {
            out.extend(&self.forge(value).to_le_bytes()[..bytes]);
        }
    }

    /// Usually leaves the size of `out` as it is.
    fn forge_size(&mut self, out: &mut Vec<u8>) {
        out.resize(self.forge(out.len() as u64).min(1024) as usize, 0);
    }

    fn add_segment(&mut self) {
        let (previous, State { hard_state, base, .. }) = (self.end, self.state.clone());
        let sequence = self.forge(previous.sequence.wrapping_add(1));
        self.salt = self.below(256) as u32 * 0x0101_0101;
        let mut out = b"HOLDFLOG".to_vec();
        self.put(&mut out, &[(1, 2), (SHARD.into(), 2)]);
        out.extend(self.salt.to_le_bytes());
        out.extend(&CLUSTER[..15]);
        let fields = [
            (CLUSTER[15].into(), 1),
            (sequence, 8),
            (self.state.last().index, 8),
            (hard_state.term, 8),
            (hard_state.vote, 8),
            (previous.crc.into(), 4),
            (base.index, 8),
            (base.term, 8),
            (previous.bytes, 8),
        ];
        self.put(&mut out, &fields);
        out.extend([0; 16]);
        let crc = crc32(0, &out);
        out.extend(crc.to_le_bytes());
        self.end.sequence = sequence;
        self.append(&out, crc);
    }

    fn add_block(&mut self) {
        let mut body = Vec::new();
        for _ in 0..=self.below(3) {
            let (code, mut record) = match self.below(8) {
                0..=4 => (1, self.entry()),
                5 => (2, self.hard_state()),
                _ => (3, self.base()),
            };
            self.forge_size(&mut record);
            self.put(&mut body, &[(code, 1), (record.len() as u64, 4)]);
            body.extend(record);
        }
        body.resize((20 + body.len()).next_multiple_of(8) - 20, 0);
        self.forge_size(&mut body);
        let mut out = Vec::new();
        let (length, previous) = (body.len() as u64, self.end.crc.into());
        self.put(&mut out, &[(length, 4), (1, 2), (SHARD.into(), 2), (previous, 4)]);
        let fields_crc = crc32(self.salt, &out);
        let crc = crc32(fields_crc, &body);
        out.extend(fields_crc.to_le_bytes());
        out.extend(crc.to_le_bytes());
        out.extend(body);
        self.append(&out, crc);
    }

    fn append(&mut self, bytes: &[u8], crc: u32) {
        let file = self.log.files.entry(segment_name(self.end.sequence)).or_default();
        file.extend(bytes);
        (self.end.bytes, self.end.crc) = (file.len() as u64, crc);
        self.log.durable_states.push(self.state.clone());
    }

    /// Encodes the next entry, or one that replaces the last few.
    fn entry(&mut self) -> Vec<u8> {
        let replaced = self.below(16).saturating_sub(12) as usize;
        let kept = self.state.entries.len().saturating_sub(replaced);
        self.state.entries.truncate(kept);
        let index = self.forge(self.state.last().index.wrapping_add(1));
        let term = self.forge(self.state.hard_state.term);
        let kind = [EntryKind::Normal, EntryKind::Noop, EntryKind::Configuration][self.below(3) as usize];
        let data = vec![self.below(256) as u8; self.below(12) as usize];
        let mut out = [index.to_le_bytes(), term.to_le_bytes()].concat();
        self.put(&mut out, &[(kind as u64, 1)]);
        out.extend(&data);
        let (entry_id, data) = (EntryId { index, term }, data.into());
        self.state.entries.push(StoredEntry { entry_id, kind, data });
        out
    }

    fn hard_state(&mut self) -> Vec<u8> {
        let term = self.state.hard_state.term.wrapping_add(self.below(3));
        let vote = self.below(4);
        let (term, vote) = (self.forge(term), self.forge(vote));
        self.state.hard_state = HardState { term, vote };
        [term.to_le_bytes(), vote.to_le_bytes()].concat()
    }

    /// Encodes the entry id of a snapshot that either covers some entries or replaces the log.
    fn base(&mut self) -> Vec<u8> {
        let at = self.below(6);
        let covered = self.state.entries.get(at as usize).map(|entry| entry.entry_id);
        let covered = covered.filter(|_| self.below(4) < 3);
        let EntryId { index, term } = covered.unwrap_or(EntryId {
            index: self.state.base.index.wrapping_add(at),
            term: self.state.hard_state.term,
        });
        let (index, term) = (self.forge(index), self.forge(term));
        self.state.base = EntryId { index, term };
        let is_kept = |entry: &StoredEntry| covered.is_some() && entry.entry_id.index > index;
        self.state.entries.retain(is_kept);
        let mut out = [index.to_le_bytes(), term.to_le_bytes()].concat();
        self.put(&mut out, &[(covered.is_some().into(), 1)]);
        out
    }

    fn set_watermark(&mut self) {
        let (mut out, Position { sequence, bytes, crc }) = (Vec::new(), self.end);
        self.put(
            &mut out,
            &[(1, 2), (0, 2), (crc.into(), 4), (sequence, 8), (bytes, 8)],
        );
        out.extend([Id::default(), BOOT, [2; 16]][self.below(3) as usize]);
        self.forge_size(&mut out);
        out.extend(crc32(0, &out).to_le_bytes());
        self.log.files.insert(WATERMARK.into(), out);
        self.log.durable_states = vec![self.state.clone()];
    }
}

/// What a crash, a bad disk or a careless copy does to one file.
#[derive(Arbitrary)]
struct Damage {
    file: u8,
    kind: DamageKind,
}

#[derive(Arbitrary)]
enum DamageKind {
    Flip { offset: u16, bits: u8 },
    Truncate { bytes: u16 },
    Extend { bytes: u8, with: u8 },
    ZeroRange { offset: u16 },
    Remove,
    CopyToSegment { sequence: u8 },
    CopyToDraft { sequence: u8 },
}

impl Damage {
    fn apply(self, files: &mut Files) {
        let at = usize::from(self.file) % files.len().max(1);
        let Some((name, mut file)) = files
            .iter()
            .nth(at)
            .map(|(name, file)| (name.clone(), file.clone()))
        else {
            return;
        };
        let size = file.len();
        let within = |offset: u16| usize::from(offset) % size.max(1);
        match self.kind {
            DamageKind::Flip { offset, bits } => {
                if let Some(byte) = file.get_mut(within(offset)) {
                    *byte ^= bits;
                }
            }
            DamageKind::Truncate { bytes } => file.truncate(within(bytes)),
            DamageKind::Extend { bytes, with } => file.resize(size + usize::from(bytes), with),
            DamageKind::ZeroRange { offset } => file[within(offset)..size.min(within(offset) + 64)].fill(0),
            DamageKind::Remove => return drop(files.remove(&name)),
            DamageKind::CopyToSegment { sequence } => {
                files.insert(segment_name((sequence % 12).into()), file.clone());
            }
            DamageKind::CopyToDraft { sequence } => {
                files.insert(segment_name((sequence % 12).into()) + ".tmp", file.clone());
            }
        }
        files.insert(name, file);
    }
}

fn segment_name(sequence: u64) -> String {
    format!("{sequence:016}.wal")
}

/// The CRC-32 of zlib, continued from `before`.
fn crc32(before: u32, bytes: &[u8]) -> u32 {
    static TABLE: LazyLock<[u32; 256]> = LazyLock::new(|| {
        let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
        std::array::from_fn(|byte| (0..8).fold(byte as u32, shift))
    });
    let table = &*TABLE;
    !bytes.iter().fold(!before, |crc, byte| {
        (crc >> 8) ^ table[usize::from(crc as u8 ^ byte)]
    })
}
