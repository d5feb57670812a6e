//! HyperLogLog: estimates the number of different elements in at most 12 KiB, with an error of about 0.81 %.
//!
//! The hash of an element selects one of 16,384 registers. A register contains the maximum number of trailing
//! zeros, plus one, in the remaining bits of the hashes. The format is that of Redis. It begins with a header
//! of 16 bytes: `HYLL`, the encoding, three zeros, and the cached cardinality, with its highest bit set if it
//! is outdated. Registers are encoded in 6 bits each (dense), or as a list of runs (sparse), which is smaller
//! while most are zero.
//!
//! Counting only reads, so it does not update the cached cardinality. A valid one from Redis is used.

mod sparse;

/// Number of registers.
pub const REGISTERS: usize = 1 << REGISTER_BITS;
/// Size of a dense sketch.
pub const DENSE_BYTES: usize = HEADER_BYTES + REGISTERS * VALUE_BITS / 8;
/// Default maximum size of a sparse sketch (Redis: `hll-sparse-max-bytes`).
pub const SPARSE_BYTES_MAX: usize = 3000;

const REGISTER_BITS: usize = 14;
const VALUE_BITS: usize = 6;
const HEADER_BYTES: usize = 16;
const ENCODING_AT: usize = 4;
const CARDINALITY_AT: usize = 8;
/// Marks the cached cardinality as outdated, in its last byte.
const STALE: u8 = 0x80;
/// Maximum value of a register.
const VALUE_MAX: usize = 64 - REGISTER_BITS + 1;
const SEED: u64 = 0xadc8_3b19;

/// Why a string is not a valid sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The header or the length is wrong.
    Foreign,
    /// The runs do not cover all registers.
    Corrupt,
}

/// The encoding of the registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Six bits for each register.
    Dense,
    /// Runs of equal values.
    Sparse,
}

/// The values of all registers.
pub type Registers = [u8; REGISTERS];

/// Returns the encoding of a sketch. Checks only the header and the length.
///
/// # Errors
/// [`Fault::Foreign`].
pub fn encoding(bytes: &[u8]) -> Result<Encoding, Fault> {
    if bytes.len() < HEADER_BYTES || !bytes.starts_with(b"HYLL") {
        return Err(Fault::Foreign);
    }
    match bytes[ENCODING_AT] {
        0 if bytes.len() == DENSE_BYTES => Ok(Encoding::Dense),
        1 => Ok(Encoding::Sparse),
        _ => Err(Fault::Foreign),
    }
}

/// MurmurHash64A.
fn hash(element: &[u8]) -> u64 {
    const FACTOR: u64 = 0xc6a4_a793_5bd1_e995;
    const SHIFT: u32 = 47;
    let mut hash = SEED ^ (element.len() as u64).wrapping_mul(FACTOR);
    let (blocks, rest) = element.as_chunks::<8>();
    for &block in blocks {
        let mut mixed = u64::from_le_bytes(block).wrapping_mul(FACTOR);
        mixed ^= mixed >> SHIFT;
        hash = (hash ^ mixed.wrapping_mul(FACTOR)).wrapping_mul(FACTOR);
    }
    if !rest.is_empty() {
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        hash = (hash ^ u64::from_le_bytes(last)).wrapping_mul(FACTOR);
    }
    hash ^= hash >> SHIFT;
    hash = hash.wrapping_mul(FACTOR);
    hash ^ hash >> SHIFT
}

/// Returns the register of an element, and the value for it.
pub fn register_of(element: &[u8]) -> (usize, u8) {
    let hash = hash(element);
    let register = hash as usize % REGISTERS;
    // The additional bit limits the number of zeros.
    let rest = hash >> REGISTER_BITS | 1 << (64 - REGISTER_BITS);
    (register, rest.trailing_zeros() as u8 + 1)
}

/// Decodes four registers from three bytes, with the first in the lowest bits.
fn unpack([a, b, c]: [u8; 3]) -> [u8; 4] {
    [a & 63, a >> 6 | (b & 15) << 2, b >> 4 | (c & 3) << 4, c >> 2]
}

fn pack([a, b, c, d]: [u8; 4]) -> [u8; 3] {
    [a | b << 6, b >> 2 | c << 4, c >> 4 | d << 2]
}

/// Raises a register of a dense sketch to at least `value`. Returns whether it changed.
pub fn raise_dense(bytes: &mut [u8], register: usize, value: u8) -> bool {
    let (groups, _) = bytes[HEADER_BYTES..].as_chunks_mut::<3>();
    let group = &mut groups[register / 4];
    let mut values = unpack(*group);
    if values[register % 4] >= value {
        return false;
    }
    values[register % 4] = value;
    *group = pack(values);
    true
}

/// Sets the cached cardinality.
pub fn set_cardinality(bytes: &mut [u8], count: u64) {
    bytes[8..16].copy_from_slice(&count.to_le_bytes());
}

/// Marks the cached cardinality as outdated.
pub fn invalidate_cardinality(bytes: &mut [u8]) {
    bytes[CARDINALITY_AT + 7] |= STALE;
}

/// Raises `registers` to at least those of a sketch. Returns the encoding of the sketch.
///
/// # Errors
/// [`Fault`]. The registers are then undefined.
pub fn join(registers: &mut Registers, bytes: &[u8]) -> Result<Encoding, Fault> {
    let encoding = encoding(bytes)?;
    let body = &bytes[HEADER_BYTES..];
    match encoding {
        Encoding::Dense => {
            let (four, _) = registers.as_chunks_mut::<4>();
            for (old, group) in four.iter_mut().zip(body.as_chunks::<3>().0) {
                let values = unpack(*group);
                old.iter_mut()
                    .zip(values)
                    .for_each(|(old, value)| *old = value.max(*old));
            }
        }
        Encoding::Sparse => sparse::join(registers, body)?,
    }
    Ok(encoding)
}

/// Number of registers by value.
type Histogram = [u32; 1 << VALUE_BITS];

fn histogram(bytes: &[u8]) -> Result<Histogram, Fault> {
    let mut histogram = [0; 1 << VALUE_BITS];
    let body = &bytes[HEADER_BYTES..];
    match encoding(bytes)? {
        Encoding::Dense => {
            for group in body.as_chunks::<3>().0 {
                for value in unpack(*group) {
                    histogram[usize::from(value)] += 1;
                }
            }
        }
        Encoding::Sparse => {
            for run in sparse::runs(body)? {
                histogram[usize::from(run.value)] += run.len as u32;
            }
        }
    }
    Ok(histogram)
}

/// Returns the estimated number of different elements. Uses the cached cardinality if it is valid.
///
/// # Errors
/// [`Fault`].
pub fn cardinality(bytes: &[u8]) -> Result<u64, Fault> {
    encoding(bytes)?;
    let mut known = [0; 8];
    known.copy_from_slice(&bytes[CARDINALITY_AT..HEADER_BYTES]);
    if known[7] & STALE == 0 {
        return Ok(u64::from_le_bytes(known));
    }
    histogram(bytes).map(|histogram| estimate(&histogram))
}

/// Returns the estimated number of different elements for these registers.
pub fn cardinality_of(registers: &Registers) -> u64 {
    let mut histogram = [0; 1 << VALUE_BITS];
    for &value in registers {
        histogram[usize::from(value) % (1 << VALUE_BITS)] += 1;
    }
    estimate(&histogram)
}

/// Ertl's improved estimator ("New cardinality estimation algorithms for HyperLogLog sketches", 2017,
/// algorithm 6). It uses only basic arithmetic and square roots, so the result is the same on every machine.
fn estimate(histogram: &Histogram) -> u64 {
    const ALPHA: f64 = 0.721_347_520_444_481_7;
    let registers = REGISTERS as f64;
    let full = f64::from(histogram[VALUE_MAX]);
    let mut sum = registers * tau((registers - full) / registers);
    for &count in histogram[1..VALUE_MAX].iter().rev() {
        sum = (sum + f64::from(count)) * 0.5;
    }
    sum += registers * sigma(f64::from(histogram[0]) / registers);
    (ALPHA * registers * registers / sum).round() as u64
}

/// Corrects the estimate for registers that are zero.
fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut factor, mut sum) = (1.0, x);
    loop {
        let before = sum;
        x *= x;
        sum += x * factor;
        factor += factor;
        if sum == before {
            return sum;
        }
    }
}

/// Corrects the estimate for registers with the maximum value.
fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut factor, mut sum) = (1.0, 1.0 - x);
    loop {
        let before = sum;
        x = x.sqrt();
        factor *= 0.5;
        sum -= (1.0 - x) * (1.0 - x) * factor;
        if sum == before {
            return sum / 3.0;
        }
    }
}

/// A sketch that can change its encoding.
#[derive(Clone, Debug)]
pub struct Sketch {
    bytes: Vec<u8>,
    /// A run of a sparse sketch, and its first register. The next search starts there, because merging raises
    /// registers in ascending order.
    hint: (usize, usize),
    /// Maximum size of the sparse encoding.
    sparse_bytes: usize,
}

impl Default for Sketch {
    fn default() -> Self {
        Sketch::new()
    }
}

impl Sketch {
    /// Creates an empty sparse sketch.
    pub fn new() -> Sketch {
        let mut bytes = vec![0; HEADER_BYTES];
        bytes[..4].copy_from_slice(b"HYLL");
        bytes[ENCODING_AT] = 1;
        sparse::push_zeros(&mut bytes, REGISTERS);
        Sketch {
            bytes,
            hint: sparse::START,
            sparse_bytes: SPARSE_BYTES_MAX,
        }
    }

    /// Decodes a sketch for changes.
    ///
    /// # Errors
    /// [`Fault`].
    pub fn read(bytes: &[u8]) -> Result<Sketch, Fault> {
        if encoding(bytes)? == Encoding::Sparse {
            sparse::runs(&bytes[HEADER_BYTES..]).map(drop)?;
        }
        Ok(Sketch {
            bytes: bytes.to_vec(),
            hint: sparse::START,
            sparse_bytes: SPARSE_BYTES_MAX,
        })
    }

    /// Sets the maximum size of the sparse encoding. The default is [`SPARSE_BYTES_MAX`].
    pub fn limited(self, sparse_bytes: usize) -> Sketch {
        Sketch { sparse_bytes, ..self }
    }

    /// Returns the encoded sketch.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the runs in the notation of `PFDEBUG DECODE`, or `None` for a dense sketch.
    pub fn describe_runs(&self) -> Option<String> {
        let body = self.is_sparse().then(|| &self.bytes[HEADER_BYTES..])?;
        let runs: Vec<_> = sparse::runs(body).ok()?.map(sparse::Run::describe).collect();
        Some(runs.join(" "))
    }

    /// Returns whether the encoding is sparse.
    pub fn is_sparse(&self) -> bool {
        self.bytes[ENCODING_AT] == 1
    }

    /// Adds an element. Returns whether a register changed.
    pub fn add(&mut self, element: &[u8]) -> bool {
        let (register, value) = register_of(element);
        self.raise(register, value)
    }

    /// Raises a register to at least `value`. Returns whether it changed.
    pub fn raise(&mut self, register: usize, value: u8) -> bool {
        if self.is_sparse() {
            match sparse::raise(
                &mut self.bytes,
                &mut self.hint,
                (register, value),
                self.sparse_bytes,
            ) {
                sparse::Raised::No => return false,
                sparse::Raised::Yes => return true,
                sparse::Raised::TooLarge => self.make_dense(),
            }
        }
        raise_dense(&mut self.bytes, register, value)
    }

    /// Marks the cached cardinality as outdated.
    pub fn invalidate_cardinality(&mut self) {
        invalidate_cardinality(&mut self.bytes);
    }

    /// Converts the sketch to the dense encoding.
    pub fn make_dense(&mut self) {
        if !self.is_sparse() {
            return;
        }
        let mut registers = [0; REGISTERS];
        let joined = join(&mut registers, &self.bytes);
        debug_assert!(joined.is_ok(), "a sketch is sound from the start");
        self.bytes.truncate(HEADER_BYTES);
        self.bytes[ENCODING_AT] = 0;
        let four = registers.as_chunks::<4>().0;
        self.bytes.extend(four.iter().flat_map(|values| pack(*values)));
    }
}

#[cfg(test)]
mod tests;
