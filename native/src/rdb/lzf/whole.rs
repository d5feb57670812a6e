//! Decompresses a complete string.
//!
//! Most tokens are short, so the checks for each token take most of the time. Input and output have spare
//! bytes at the end. This allows copies of whole blocks, and a single range check for each token.

use super::{
    BEFORE_START, BLOCK, CUT_LITERALS, CUT_REFERENCE, Fault, LITERALS_MAX, LONGER, Output, SHORTER, token,
};

/// Up to this length, or up to `USUAL_EXPANSION` times the input, memory is allocated without a check of the
/// declared length.
const UNCHECKED_BYTES: usize = 1 << 16;
const USUAL_EXPANSION: usize = 8;
/// Spare bytes after the output, for copies of whole blocks.
const SLACK: usize = LITERALS_MAX;
/// Maximum number of bytes read from the beginning of a token.
const TOKEN_READ_BYTES: usize = 1 + LITERALS_MAX;

/// Decompresses `input` to exactly `length` bytes.
pub fn decompress(input: &[u8], length: usize) -> Result<Vec<u8>, &'static str> {
    if length > UNCHECKED_BYTES.max(input.len().saturating_mul(USUAL_EXPANSION)) {
        LengthCheck::run(input, length)?;
    }
    let mut bytes = vec![0; length + SLACK];
    let mut output = OutputBuffer {
        bytes: &mut bytes,
        at: 0,
        length,
    };
    let used = output.decode(input, input.len().saturating_sub(TOKEN_READ_BYTES), input.len())?;
    // Decodes the last tokens from a copy with spare bytes.
    let (rest, mut last) = (&input[used..], [0; 2 * TOKEN_READ_BYTES]);
    last[..rest.len()].copy_from_slice(rest);
    output.decode(&last, rest.len(), rest.len())?;
    if output.at < length {
        return Err(SHORTER);
    }
    bytes.truncate(length);
    Ok(bytes)
}

/// The output buffer.
struct OutputBuffer<'a> {
    /// At least `length + SLACK` bytes.
    bytes: &'a mut [u8],
    /// Number of bytes written, at most `length`.
    at: usize,
    length: usize,
}

impl OutputBuffer<'_> {
    /// Decodes the tokens that begin before `until`. Returns the position after the last one, which must not
    /// exceed `end`.
    #[inline(always)]
    fn decode(&mut self, input: &[u8], until: usize, end: usize) -> Result<usize, &'static str> {
        let (length, mut at, mut used) = (self.length, self.at, 0);
        assert!(until == 0 || until + TOKEN_READ_BYTES <= input.len());
        assert!(at <= length && length + SLACK <= self.bytes.len());
        let (input, output) = (input.as_ptr(), self.bytes.as_mut_ptr());
        while used < until {
            // SAFETY: a token begins before `until`, so `TOKEN_READ_BYTES` bytes of the input follow, and no
            // more are read. `at` is at most `length` before each copy, so literals write at most `SLACK`
            // bytes after `length`. A repetition ends at `length` at the latest, except for the rest of a
            // block. Its source is inside the output, because `distance` is checked.
            unsafe {
                let head = input.add(used);
                let control = usize::from(*head);
                if control < LITERALS_MAX {
                    copy_block(head.add(1), output.add(at));
                    if control >= BLOCK {
                        copy_block(head.add(1 + BLOCK), output.add(at + BLOCK));
                    }
                    at += control + 1;
                    used += control + 2;
                    if at > length {
                        return Err(LONGER);
                    }
                    if used > end {
                        return Err(CUT_LITERALS);
                    }
                    continue;
                }
                let (mut count, mut low) = ((control >> 5) + 2, usize::from(*head.add(1)));
                used += 2;
                if control >= 7 << 5 {
                    (count, low) = (count + low, usize::from(*head.add(2)));
                    used += 1;
                }
                if used > end {
                    return Err(CUT_REFERENCE);
                }
                if at + count > length {
                    return Err(LONGER);
                }
                let distance = ((control & 31) << 8 | low) + 1;
                if distance > at {
                    return Err(BEFORE_START);
                }
                repeat(output.add(at), distance, count);
                at += count;
            }
        }
        self.at = at;
        Ok(used)
    }
}

/// # Safety
/// Both pointers are valid for [`BLOCK`] bytes, which do not overlap.
#[inline(always)]
unsafe fn copy_block(from: *const u8, to: *mut u8) {
    // SAFETY: the caller guarantees that both blocks are valid and do not overlap.
    unsafe { std::ptr::copy_nonoverlapping(from, to, BLOCK) }
}

/// Repeats `count` bytes that start `distance` before `to`. May write up to the end of a block.
///
/// # Safety
/// `to` is valid for `count + BLOCK` bytes, and has `distance` bytes before it.
#[inline(always)]
unsafe fn repeat(to: *mut u8, distance: usize, count: usize) {
    // SAFETY: the last block begins before `count`. Blocks do not overlap if `distance` is at least `BLOCK`.
    unsafe {
        let from = to.sub(distance);
        if distance >= BLOCK {
            copy_block(from, to);
            let mut done = BLOCK;
            while done < count {
                copy_block(from.add(done), to.add(done));
                done += BLOCK;
            }
        } else {
            // The source may include bytes that this loop has written.
            (0..count).for_each(|done| *to.add(done) = *from.add(done));
        }
    }
}

/// Checks an unusually large length before memory is allocated for it.
struct LengthCheck {
    at: usize,
    length: usize,
}

impl LengthCheck {
    #[cold]
    fn run(input: &[u8], length: usize) -> Result<(), &'static str> {
        let (mut check, mut rest) = (LengthCheck { at: 0, length }, input);
        while let [control, tail @ ..] = rest {
            rest = token(*control, tail, &mut check).map_err(Fault::reason)?;
        }
        if check.at == length { Ok(()) } else { Err(SHORTER) }
    }
}

impl Output for LengthCheck {
    fn reserve(&mut self, count: usize) -> bool {
        count <= self.length - self.at
    }

    fn literals(&mut self, _: &[u8], count: usize) {
        self.at += count;
    }

    fn repeat(&mut self, distance: usize, count: usize) -> bool {
        let is_there = distance <= self.at;
        self.at += count;
        is_there
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;
    use crate::rdb::lzf::Compressor;

    #[test]
    fn refuses_wrong_lengths() {
        let (zeros, mut compressor) = (vec![0; 2 * UNCHECKED_BYTES], Compressor::default());
        let packed = compressor.compress(&zeros).expect("compresses");
        assert_eq!(decompress(packed, zeros.len() + 1), Err(SHORTER));
        assert_eq!(decompress(packed, zeros.len() - 1), Err(LONGER));
        assert_eq!(decompress(packed, zeros.len()), Ok(zeros));
    }

    /// Small enough for Miri.
    #[test]
    fn tokens_do_not_exceed_the_buffers() {
        let (mut rng, mut compressor) = (Rng::new(8), Compressor::default());
        for round in 0..200 {
            let letters = 1 + rng.below(6);
            let input: Vec<u8> = (0..25 + round).map(|_| b'a' + rng.below(letters) as u8).collect();
            let Some(packed) = compressor.compress(&input).map(<[u8]>::to_vec) else {
                continue;
            };
            assert_eq!(decompress(&packed, input.len()).as_ref(), Ok(&input));
            let mut bad = packed;
            let at = rng.below(bad.len());
            bad[at] = rng.next_u64() as u8;
            let _ = decompress(&bad, input.len());
            let _ = decompress(&bad[..at], input.len());
        }
    }
}
