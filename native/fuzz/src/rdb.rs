//! Code that the RDB targets share.

use crate::memory::peak_of;
use holdfast::keyspace::{EntryView, WallOffset};
use holdfast::rdb::event::{Event, Sink, StreamEvent};
use holdfast::rdb::json::JsonFormat;
use holdfast::rdb::load::Built;
use holdfast::rdb::parts::{EXPANSION_MAX, reseal};
use holdfast::rdb::payload::{dump, restore, seal};
use holdfast::rdb::{Checksum, Json, RdbError, Reader};
use holdfast::value::{Element, LimitsRef};

/// Memory that a reader may use for any input.
const READER_BYTES: usize = 64 << 10;
/// Memory that a reader may use for each byte of input. A compressed key expands, and is stored twice to find
/// duplicates. Otherwise the hashes of the shortest keys need most.
const READER_BYTES_PER_BYTE: usize = 2 * EXPANSION_MAX as usize + 24;
/// Memory that a value may use for each event and for each byte, besides the longest string in the payload.
const VALUE_BYTES_PER_FACT: usize = 512;
const VALUE_BYTES_PER_BYTE: usize = 4;
/// Maximum size of files that are also read byte by byte.
const SINGLE_BYTES_MAX: usize = 2000;
const FOOTER_BYTES: usize = 10;
const KEY_META: u8 = 0xf3;
const CHECKSUM_BYTES: usize = 8;

/// Counts all events.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Meter {
    /// The number of elements, members, fields, entries, groups and so on.
    pub facts: usize,
    /// Their size in bytes.
    pub bytes: usize,
}

fn size(element: Element<'_>) -> usize {
    match element {
        Element::Bytes(text) => text.len(),
        Element::Int(_) => 8,
    }
}

impl Sink for Meter {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        self.facts += 1;
        self.bytes += match event {
            Event::String(text) | Event::Element(text) | Event::Scored(text, _) => size(text),
            Event::Pair(field, value) | Event::ExpiringPair { field, value, .. } => size(field) + size(value),
            Event::Key(head) => head.key.len(),
            Event::Stream(StreamEvent::Group { name, .. } | StreamEvent::Consumer { name, .. }) => size(name),
            _ => 0,
        };
        Ok(())
    }
}

/// Forwards events to another sink, and computes a checksum of the raw values.
struct WithRaw<'a> {
    json: &'a mut Json,
    raw: Checksum,
    meter: Meter,
}

impl Sink for WithRaw<'_> {
    fn event(&mut self, event: Event<'_>) -> Result<(), String> {
        self.meter.event(event)?;
        self.json.event(event)
    }

    fn raw(&mut self, bytes: &[u8]) {
        self.raw.update(bytes);
    }
}

/// The content of a file, up to its end or its first defect.
#[derive(Debug, PartialEq, Eq)]
pub struct FileContent {
    /// Canonical JSON, up to the defect.
    pub json: Vec<u8>,
    /// The checksum of the raw values.
    pub raw: u64,
    /// The counts.
    pub meter: Meter,
    /// The number of bytes that belong to the file.
    pub end: Result<usize, RdbError>,
}

/// Reads a file in chunks of these sizes, repeatedly.
pub fn file_content(file: &[u8], sizes: &[usize]) -> FileContent {
    let (mut reader, mut json, mut out) = (Reader::default(), Json::new(JsonFormat::Canonical), Vec::new());
    let mut sink = WithRaw {
        json: &mut json,
        raw: Checksum::default(),
        meter: Meter::default(),
    };
    let (mut rest, mut read, mut end) = (file, 0, Ok(()));
    for size in sizes.iter().cycle() {
        if rest.is_empty() {
            break;
        }
        let (piece, tail) = rest.split_at((*size).clamp(1, rest.len()));
        match reader.push(piece, &mut sink) {
            Ok(taken) => read += taken,
            Err(error) => {
                end = Err(error);
                break;
            }
        }
        rest = tail;
    }
    let (raw, meter) = (sink.raw.value(), sink.meter);
    let end = end.and_then(|()| reader.finish()).map(|()| read);
    loop {
        let piece = json.take();
        if piece.is_empty() {
            break;
        }
        out.extend(piece);
    }
    FileContent {
        json: out,
        raw,
        meter,
        end,
    }
}

/// Reads a file and checks the used memory. Returns the counts and whether the file is valid.
pub fn measured(file: &[u8]) -> (Meter, bool) {
    let ((meter, sound), peak) = peak_of(|| {
        let (mut reader, mut meter) = (Reader::default(), Meter::default());
        let sound = reader.push(file, &mut meter).is_ok() && reader.finish().is_ok();
        (meter, sound)
    });
    let limit = READER_BYTES + READER_BYTES_PER_BYTE * file.len();
    assert!(peak <= limit, "{peak} bytes for a file of {}", file.len());
    (meter, sound)
}

/// Chunk sizes that depend only on the file.
fn sizes(file: &[u8]) -> [usize; 7] {
    let noise = Checksum::of(file).to_be_bytes();
    std::array::from_fn(|i| 1 + usize::from(noise[i]) % if noise[7] < 128 { 5 } else { 200 })
}

/// Reads a file in chunks of several sizes. The result must be the same, including the error and its offset.
pub fn check_file(file: &[u8]) -> FileContent {
    let whole = file_content(file, &[usize::MAX]);
    assert_eq!(
        whole,
        file_content(file, &sizes(file)),
        "pieces make no difference"
    );
    if file.len() < SINGLE_BYTES_MAX {
        assert_eq!(whole, file_content(file, &[1]), "nor do single bytes");
    }
    if let Err(error) = &whole.end {
        assert!(error.offset <= file.len() as u64 && !error.reason.is_empty());
    }
    measured(file);
    whole
}

fn dumped(built: Built) -> Option<Vec<u8>> {
    match built {
        Built::Str(text) => Some(dump(EntryView::Str(&text), WallOffset::default())),
        Built::Value(value) => Some(dump(EntryView::Value(&value), WallOffset::default())),
        Built::Nothing => None,
    }
}

/// Reads a payload of version 13 or less as a file.
fn payload_content(payload: &[u8]) -> FileContent {
    let body = &payload[..payload.len() - FOOTER_BYTES];
    file_content(&file_of(b"REDIS0013", body), &[usize::MAX])
}

/// Restores a type byte and a value. If this succeeds, the value must have the content that the reader
/// reports, and must survive another dump and restore. Its memory is limited by the size of its content.
/// Returns whether it was restored.
pub fn check_value(input: &[u8], is_valkey: bool) -> bool {
    let (version, magic) = if is_valkey {
        (80, b"VALKEY080")
    } else {
        (13, b"REDIS0013")
    };
    let payload = seal(input.to_vec(), version);
    let file = file_of(magic, input);
    let (meter, is_sound) = measured(&file);
    let (built, peak) = peak_of(|| restore(&payload, LimitsRef::default(), WallOffset::default()));
    let limit = READER_BYTES
        + VALUE_BYTES_PER_FACT * meter.facts
        + VALUE_BYTES_PER_BYTE * meter.bytes
        + READER_BYTES_PER_BYTE * input.len();
    assert!(peak <= limit, "{peak} bytes for {meter:?} of {}", input.len());
    let Ok(built) = built else { return false };
    // In a payload, the metadata of a key precede the type. In a file, they precede the key.
    if input[0] == KEY_META {
        return true;
    }
    assert!(is_sound, "what the reader refuses cannot be restored");
    let original = file_content(&file, &[usize::MAX]);
    assert!(original.end.is_ok(), "{original:?}");
    let Some(first) = dumped(built) else { return true };
    let again = restore(&first, LimitsRef::default(), WallOffset::default())
        .expect("its own payload can be restored");
    let second = dumped(again).expect("has something in it");
    let first_content = payload_content(&first);
    assert_eq!(
        content(&first_content.json),
        content(&payload_content(&second).json)
    );
    let timed = 22..=25;
    match input[0] {
        // The RDB versions store different counters of streams.
        15 | 19 | 21 => assert_eq!(entries(&original.json), entries(&first_content.json)),
        // A hash without field expiries is written with the usual type.
        rdb_type if timed.contains(&rdb_type) && !timed.contains(&first[0]) => {}
        _ => assert_eq!(content(&original.json), content(&first_content.json)),
    }
    true
}

/// The entries in the JSON of a stream.
fn entries(json: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(json);
    let (from, to) = (text.find("\"entries\": ")?, text.find("\"length\": ")?);
    Some(text[from..to].to_owned())
}

/// A file with a single key `k` that has this type byte and value.
pub fn file_of(magic: &[u8; 9], body: &[u8]) -> Vec<u8> {
    let Some((rdb_type, value)) = body.split_first() else {
        return Vec::new();
    };
    let mut file = [&magic[..], &[*rdb_type, 1, b'k'], value, &[0xff]].concat();
    file.extend_from_slice(&[0; CHECKSUM_BYTES]);
    reseal(&mut file);
    file
}

/// The keys in the JSON of a file. Excludes the types, and the signs of zero scores, which values do not
/// keep.
pub fn content(json: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(json).replace("\"8000000000000000\"", "\"0000000000000000\"");
    let keys = &text[text.find("\"keys\"")?..];
    let lines = keys.lines().filter(|line| !line.contains("\"rdb_type\": "));
    Some(lines.collect::<Vec<_>>().join("\n"))
}

/// Encodes a length.
pub fn length(n: usize) -> Vec<u8> {
    match n {
        0..64 => vec![n as u8],
        64..16_384 => vec![0x40 | (n >> 8) as u8, n as u8],
        _ => [&[0x80][..], &(n as u32).to_be_bytes()].concat(),
    }
}

/// Mutates everything except the checksum at the end, then corrects the checksum.
pub fn mutate_sealed(data: &mut [u8], size: usize, max_size: usize) -> usize {
    let capacity = max_size.saturating_sub(CHECKSUM_BYTES);
    let body = size.saturating_sub(CHECKSUM_BYTES).min(capacity);
    if capacity == 0 {
        return size.min(max_size);
    }
    let mutated = libfuzzer_sys::fuzzer_mutate(&mut data[..capacity], body, capacity);
    let end = mutated + CHECKSUM_BYTES;
    data[mutated..end].fill(0);
    reseal(&mut data[..end]);
    end
}
