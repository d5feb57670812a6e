//! The conversions of C's `printf`, with the results of glibc on x86-64.
//!
//! C libraries differ in the digits of exponents, in the rounding of long fractions, in the names of infinity and NaN,
//! and in the width of `long`. They also follow the locale of the process. Scripts store such texts in keys, so all
//! peers need the same ones. `test/native/script/redis.test.ts` compares random conversions with those of Redis. One defect of
//! glibc is not copied: its `%#g` loses the zeros of `1.00000e+06` if the rounding has added a digit.

use smallvec::SmallVec;
use std::f64::consts::LOG10_2;
use std::fmt::{self, NumBuffer, Write};

/// A formatted value. Usual numbers need no allocation.
pub type Text = SmallVec<u8, 32>;

/// 2^63, the first number that is too large for an `i64`.
const SIGNED_END: f64 = -(i64::MIN as f64);

/// The bits of a double after its first one.
const FRACTION_BITS: i32 = 52;

/// A conversion such as `%-8.3f`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conversion {
    /// The flag `-`.
    is_left_aligned: bool,
    /// The flag `0`.
    pads_with_zeros: bool,
    /// The flag `#`.
    is_alternative: bool,
    /// What the flags `+` and space put before a signed number that is not negative.
    plus: &'static [u8],
    width: usize,
    precision: Option<usize>,
    letter: u8,
}

impl Conversion {
    /// Parses a conversion that Lua has checked, so its width and precision have at most two digits.
    pub fn parse(format: &[u8]) -> Conversion {
        let mut it = Conversion::default();
        for &byte in format {
            match (byte, &mut it.precision) {
                (b'-', _) => it.is_left_aligned = true,
                (b'#', _) => it.is_alternative = true,
                (b'+', _) => it.plus = b"+",
                (b' ', _) if it.plus.is_empty() => it.plus = b" ",
                (b'.', precision) => *precision = Some(0),
                (b'0', None) if it.width == 0 => it.pads_with_zeros = true,
                (b'0'..=b'9', None) => it.width = 10 * it.width + usize::from(byte - b'0'),
                (b'0'..=b'9', Some(digits)) => *digits = 10 * *digits + usize::from(byte - b'0'),
                _ => it.letter = byte,
            }
        }
        it
    }

    /// Formats a string, for `%s`.
    pub fn string(&self, bytes: &[u8]) -> Text {
        let length = bytes.len().min(self.precision.unwrap_or(usize::MAX));
        self.pad(b"", Text::from(&bytes[..length]), false)
    }

    /// Formats a number, for all other conversions. NaN has no sign, because processors differ in it.
    pub fn number(&self, number: f64) -> Text {
        let mut text = match self.letter {
            b'c' => {
                // On x86-64, a number that is too large for an `int` becomes `i32::MIN`.
                let code = i32::try_from(to_signed(number)).unwrap_or(i32::MIN);
                return self.pad(b"", Text::from(&[code as u8]), false);
            }
            b'd' | b'i' => {
                let integer = to_signed(number);
                self.integer(self.sign(integer < 0), integer.unsigned_abs())
            }
            b'x' | b'X' if self.is_alternative && to_unsigned(number) != 0 => {
                self.integer(b"0x", to_unsigned(number))
            }
            b'o' | b'u' | b'x' | b'X' => self.integer(b"", to_unsigned(number)),
            _ if number.is_nan() => self.pad(self.plus, Text::from(b"nan"), false),
            _ => self.float(self.sign(number.is_sign_negative()), number.abs()),
        };
        if self.letter.is_ascii_uppercase() {
            text.make_ascii_uppercase();
        }
        text
    }

    fn sign(&self, is_negative: bool) -> &'static [u8] {
        if is_negative { b"-" } else { self.plus }
    }

    fn integer(&self, prefix: &[u8], magnitude: u64) -> Text {
        let mut digits = match self.letter {
            _ if magnitude == 0 && self.precision == Some(0) => Text::new(),
            b'o' => print(format_args!("{magnitude:o}")),
            b'x' | b'X' => print(format_args!("{magnitude:x}")),
            _ => decimal(magnitude),
        };
        let mut length = self.precision.unwrap_or(0);
        if self.letter == b'o' && self.is_alternative && digits.first() != Some(&b'0') {
            length = length.max(digits.len() + 1);
        }
        fill_to(&mut digits, length, 0, b'0');
        self.pad(prefix, digits, self.precision.is_none())
    }

    fn float(&self, sign: &[u8], magnitude: f64) -> Text {
        if magnitude.is_infinite() {
            return self.pad(sign, Text::from(b"inf"), false);
        }
        let precision = self.precision.unwrap_or(6);
        let (mut text, exponent) = match self.letter {
            b'f' => (fixed(magnitude, precision), None),
            b'e' | b'E' => {
                let (mut digits, exponent) = significant_digits(magnitude, precision + 1);
                digits.insert(1, b'.');
                (digits, Some(exponent))
            }
            _ => self.fixed_or_scientific(magnitude, precision.max(1)),
        };
        if !self.is_alternative && text.last() == Some(&b'.') {
            text.pop();
        }
        if let Some(exponent) = exponent {
            text.extend_from_slice_copy(if exponent < 0 { b"e-" } else { b"e+" });
            if exponent.abs() < 10 {
                text.push(b'0');
            }
            text.extend_from_slice_copy(&decimal(exponent.unsigned_abs().into()));
        }
        self.pad(sign, text, true)
    }

    /// For `%g`: returns `count` significant digits with a point, and the exponent if the number needs one.
    fn fixed_or_scientific(&self, magnitude: f64, count: usize) -> (Text, Option<i32>) {
        let (mut text, exponent) = significant_digits(magnitude, count);
        let is_fixed = (-4..count as i32).contains(&exponent);
        if is_fixed && exponent < 0 {
            fill_to(&mut text, count + exponent.unsigned_abs() as usize, 0, b'0');
        }
        text.insert(if is_fixed { exponent.max(0) as usize + 1 } else { 1 }, b'.');
        while !self.is_alternative && text.last() == Some(&b'0') {
            text.pop();
        }
        (text, (!is_fixed).then_some(exponent))
    }

    /// Puts a sign or `0x` before `text`, and fills the width.
    fn pad(&self, prefix: &[u8], mut text: Text, allows_zeros: bool) -> Text {
        if !prefix.is_empty() {
            text.insert_from_slice_copy(0, prefix);
        }
        let (at, filler) = match (self.is_left_aligned, self.pads_with_zeros && allows_zeros) {
            (true, _) => (text.len(), b' '),
            (false, true) => (prefix.len(), b'0'),
            (false, false) => (0, b' '),
        };
        fill_to(&mut text, self.width, at, filler);
        text
    }
}

/// Calls `read` with the text of `%.{digits}g`. `digits` is at most 17.
#[inline]
pub fn with_general<T>(number: f64, digits: u32, read: impl FnOnce(&[u8]) -> T) -> T {
    let integer = number as i64;
    // The bits differ for -0, which keeps its sign.
    if (integer as f64).to_bits() == number.to_bits() && integer.unsigned_abs() < 10u64.pow(digits) {
        return read(integer.format_into(&mut NumBuffer::new()).as_bytes());
    }
    let conversion = Conversion {
        precision: Some(digits as usize),
        letter: b'g',
        ..Conversion::default()
    };
    read(&conversion.number(number))
}

/// Converts as x86-64 does. C does not define the result for a number that is out of range.
fn to_signed(number: f64) -> i64 {
    if number.abs() < SIGNED_END {
        number as i64
    } else {
        i64::MIN
    }
}

/// Converts as the code of gcc for x86-64 does.
fn to_unsigned(number: f64) -> u64 {
    match number {
        _ if number >= 2.0 * SIGNED_END => 0,
        _ if number >= SIGNED_END => number as u64,
        _ => to_signed(number) as u64,
    }
}

/// Inserts `filler` at the offset `at` until `text` has at least `length` bytes.
fn fill_to(text: &mut Text, length: usize, at: usize, filler: u8) {
    let old = text.len();
    if old < length {
        text.resize(length, filler);
        text[at..].rotate_right(length - old);
    }
}

fn decimal(integer: u64) -> Text {
    Text::from(integer.format_into(&mut NumBuffer::new()).as_bytes())
}

/// Returns the digits of `magnitude * 10^places`, rounded to a whole number, if 128 bits suffice to calculate them exactly.
/// They do for the times and amounts that scripts usually print, and this is several times faster than `format!`.
fn scaled_digits(magnitude: f64, places: usize) -> Option<Text> {
    if magnitude == 0.0 {
        return Some(decimal(0));
    }
    // The number is `mantissa / 2^shift`.
    let mantissa = magnitude.to_bits() & ((1 << FRACTION_BITS) - 1) | 1 << FRACTION_BITS;
    let shift = FRACTION_BITS - binary_exponent(magnitude);
    if !(1..128).contains(&shift) {
        return None;
    }
    let product = 10u128.checked_pow(places as u32)?.checked_mul(mantissa.into())?;
    let (whole, rest, half) = (product >> shift, product & ((1 << shift) - 1), 1 << (shift - 1));
    let rounds_up = rest > half || (rest == half && whole & 1 == 1);
    u64::try_from(whole + u128::from(rounds_up)).ok().map(decimal)
}

/// The power of two of the first bit of a normal number.
fn binary_exponent(magnitude: f64) -> i32 {
    (magnitude.to_bits() >> FRACTION_BITS) as i32 - 1023
}

/// Returns the digits before the point, the point, and `precision` digits after it. Like glibc, all functions here round
/// from the exact value, and a tie to the even digit.
fn fixed(magnitude: f64, precision: usize) -> Text {
    match scaled_digits(magnitude, precision) {
        Some(mut text) => {
            fill_to(&mut text, precision + 1, 0, b'0');
            text.insert(text.len() - precision, b'.');
            text
        }
        None if precision == 0 => print(format_args!("{magnitude:.0}.")),
        None => print(format_args!("{magnitude:.precision$}")),
    }
}

/// Returns the first `count` digits of a finite number, and the power of ten of the first one.
fn significant_digits(magnitude: f64, count: usize) -> (Text, i32) {
    // The estimate is right or too low by one, which shows as an additional digit.
    let estimate = (f64::from(binary_exponent(magnitude)) * LOG10_2).floor() as i32;
    for exponent in [estimate, estimate + 1] {
        let places = usize::try_from(count as i32 - 1 - exponent).ok();
        match places.and_then(|places| scaled_digits(magnitude, places)) {
            Some(digits) if digits.len() == count && magnitude != 0.0 => return (digits, exponent),
            Some(_) => {}
            None => break,
        }
    }
    let mut text = print(format_args!("{magnitude:.*e}", count - 1));
    if count > 1 {
        text.remove(1);
    }
    let exponent = str::from_utf8(&text[count + 1..]).map_or(0, |digits| digits.parse().unwrap_or(0));
    text.truncate(count);
    (text, exponent)
}

fn print(arguments: fmt::Arguments<'_>) -> Text {
    struct Writer(Text);
    impl Write for Writer {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            self.0.extend_from_slice_copy(part.as_bytes());
            Ok(())
        }
    }
    let mut writer = Writer(Text::new());
    // This writer cannot fail.
    let _ = writer.write_fmt(arguments);
    writer.0
}
