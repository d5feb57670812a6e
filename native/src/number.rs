//! Parses and formats numbers as Redis does.

mod float_mode;
mod format;
mod hexadecimal;
pub mod long_double;
pub mod printf;
pub mod strto;

pub use float_mode::reset_float_mode;
pub use format::{format_17_digits, format_double};

use crate::status::Status;
use crate::structure::listpack::canonical_int;
use hexadecimal::Hexadecimal;

/// Parses a 64-bit integer in canonical form: no plus sign, no leading zeros, no spaces, no `-0`.
///
/// # Errors
/// [`Status::NotInteger`].
pub fn int(text: &[u8]) -> Result<i64, Status> {
    canonical_int(text).ok_or(Status::NotInteger)
}

/// Parses a double as C's `strtod` does: decimal or hexadecimal, an infinity or NaN, without spaces. Too
/// large numbers are infinite, too small ones are zero.
pub fn any_float(text: &[u8]) -> Option<f64> {
    if let Some((negative, digits)) = hexadecimal_digits(text) {
        let value = Hexadecimal::parse(digits)?.double();
        return Some(if negative { -value } else { value });
    }
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// Whether the number is negative, and its digits after `0x`. `None` if the number is not hexadecimal.
fn hexadecimal_digits(text: &[u8]) -> Option<(bool, &[u8])> {
    let (negative, unsigned) = match text {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        _ => (false, text),
    };
    match unsigned {
        [b'0', b'x' | b'X', digits @ ..] => Some((negative, digits)),
        _ => None,
    }
}

/// Parses a double: decimal or hexadecimal, or an infinity. Refuses NaN, spaces, and numbers that are too
/// large or too small for a double.
///
/// # Errors
/// [`Status::NotFloat`].
pub fn float(text: &[u8]) -> Result<f64, Status> {
    let value = any_float(text).ok_or(Status::NotFloat)?;
    let named = text.iter().any(|b| matches!(b, b'i' | b'I'));
    if value.is_nan() || (value.is_infinite() && !named) || (value == 0.0 && !has_only_zeros(text)) {
        return Err(Status::NotFloat);
    }
    Ok(value)
}

/// Whether all digits before the exponent are 0.
fn has_only_zeros(text: &[u8]) -> bool {
    let (digits, mark) = match hexadecimal_digits(text) {
        Some((_, digits)) => (digits, b'p'),
        None => (text, b'e'),
    };
    let mantissa = digits.split(|b| b.eq_ignore_ascii_case(&mark)).next();
    !mantissa
        .unwrap_or_default()
        .iter()
        .any(|b| b.is_ascii_hexdigit() && *b != b'0')
}

/// Prepares text for [`any_float`] where Redis calls `strtod` without further checks: a zero byte ends the
/// text, leading white space is skipped, and an empty text is 0.
pub fn lenient(text: &[u8]) -> &[u8] {
    let end = memchr::memchr(0, text).unwrap_or(text.len());
    let text = &text[..end];
    if text.is_empty() {
        b"0"
    } else {
        text.trim_ascii_start()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_are_canonical() {
        for good in [0, 1, -1, 42, i64::MAX, i64::MIN, 1_000_000_000_000_000_000] {
            assert_eq!(int(good.to_string().as_bytes()), Ok(good));
        }
        for bad in [
            "",
            "-",
            "+1",
            "01",
            "-0",
            " 1",
            "1 ",
            "1.0",
            "9223372036854775808",
            "-9223372036854775809",
        ] {
            assert_eq!(int(bad.as_bytes()), Err(Status::NotInteger), "{bad}");
        }
        assert_eq!(int(b"99999999999999999999"), Err(Status::NotInteger));
    }

    #[test]
    fn floats() {
        for (text, value) in [
            ("1", 1.0),
            ("-0.5", -0.5),
            (".5", 0.5),
            ("5.", 5.0),
            ("+3e2", 300.0),
            ("0e5", 0.0),
            ("0x1p3", 8.0),
            ("-0X.8", -0.5),
            ("+0x10", 16.0),
            ("0x0.00p-99999", 0.0),
        ] {
            assert_eq!(float(text.as_bytes()), Ok(value));
        }
        for text in ["inf", "+inf", "INF", "infinity"] {
            assert_eq!(float(text.as_bytes()), Ok(f64::INFINITY));
        }
        assert_eq!(float(b"-inf"), Ok(f64::NEG_INFINITY));
        for bad in [
            "",
            " 1",
            "1 ",
            "nan",
            "-nan",
            "1e400",
            "1e-400",
            "abc",
            "1,5",
            "e5",
            ".",
            "0x",
            "0xp1",
            "0x1p",
            "0x1g",
            " 0x1",
            "0x1p2000",
            "0x1p-1080",
            "0xap-2000",
            "--0x1",
        ] {
            assert_eq!(float(bad.as_bytes()), Err(Status::NotFloat), "{bad}");
        }
    }

    #[test]
    fn lenient_numbers() {
        assert_eq!(lenient(b""), b"0");
        assert_eq!(lenient(b" \t5"), b"5");
        assert_eq!(lenient(b"5 "), b"5 ");
        assert_eq!((lenient(b"\0\x08"), lenient(b"1\x002")), (&b"0"[..], &b"1"[..]));
        assert_eq!(float(lenient(b" ")), Err(Status::NotFloat));
    }
}
