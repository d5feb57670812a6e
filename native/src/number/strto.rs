//! C's `strtod` and `strtoul` as Lua uses them, with the results of glibc on 64 bits.
//!
//! C libraries differ in hexadecimal fractions, in the spellings of infinity and NaN, in the rounding of long numbers,
//! and in the width of `long`. Lua accepts a text only if the number fills all of it, apart from white space at its
//! ends. So these functions do not report where a number ends.

use super::any_float;

/// Removes what `isspace` accepts from both ends. `trim_ascii` would keep a vertical tab.
fn trim(mut text: &[u8]) -> &[u8] {
    while let [b' ' | b'\t'..=b'\r', rest @ ..] | [rest @ .., b' ' | b'\t'..=b'\r'] = text {
        text = rest;
    }
    text
}

/// Parses a text as `strtod` does.
pub fn double(text: &[u8]) -> Option<f64> {
    let text = trim(text);
    let Some(opened) = text.strip_suffix(b")") else {
        return any_float(text);
    };
    // NaN can have a comment, as in `nan(quiet)`.
    let start = opened
        .iter()
        .rposition(|&byte| !byte.is_ascii_alphanumeric() && byte != b'_')?;
    any_float(opened[..=start].strip_suffix(b"(")?).filter(|number| number.is_nan())
}

/// Parses a text as `strtoul` does: a negative number wraps around, and one that is too large is `u64::MAX`. `base` is
/// from 2 to 36.
pub fn unsigned(text: &[u8], base: u32) -> Option<u64> {
    let text = trim(text);
    let digits = match text {
        [b'+' | b'-', rest @ ..] => rest,
        _ => text,
    };
    let digits = match digits {
        [b'0', b'x' | b'X', rest @ ..] if base == 16 => rest,
        _ => digits,
    };
    let mut sum = Some(0u64);
    for &byte in digits {
        let digit = char::from(byte).to_digit(base)?;
        sum = sum.and_then(|sum| sum.checked_mul(base.into())?.checked_add(digit.into()));
    }
    (!digits.is_empty()).then(|| match sum {
        Some(sum) if text[0] == b'-' => sum.wrapping_neg(),
        _ => sum.unwrap_or(u64::MAX),
    })
}
