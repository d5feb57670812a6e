//! Parses arguments as strictly as Redis.

use crate::glob;
use crate::status::Status;
use std::borrow::Cow;

pub use crate::number::{any_float, float, int, lenient};

/// Maximum length of an argument that an error message quotes.
pub const QUOTED_BYTES_MAX: usize = 128;

/// An argument as error messages quote it. Redis formats C strings, so a zero byte ends the text.
pub fn quoted(arg: &[u8]) -> Cow<'_, str> {
    let end = arg.iter().position(|&byte| byte == 0).unwrap_or(arg.len());
    String::from_utf8_lossy(&arg[..end])
}

/// As [`quoted`], with at most `max` bytes.
pub fn quoted_start(arg: &[u8], max: usize) -> Cow<'_, str> {
    quoted(&arg[..arg.len().min(max)])
}

/// Parses an integer that is at least `min`.
///
/// # Errors
/// Returns `refusal` for smaller numbers and for other text.
pub fn at_least(arg: &[u8], min: usize, refusal: &'static str) -> Result<usize, Status> {
    let number = int(arg).ok().and_then(|number| usize::try_from(number).ok());
    number
        .filter(|&number| number >= min)
        .ok_or(Status::Text(refusal))
}

/// Parses a maximum. 0 means no limit and returns the largest number.
///
/// # Errors
/// Returns `refusal` for negative numbers and for other text.
pub fn limit(arg: &[u8], refusal: &'static str) -> Result<usize, Status> {
    let limit = at_least(arg, 0, refusal)?;
    Ok(if limit == 0 { usize::MAX } else { limit })
}

/// Whether `arg` is this option, in upper or lower case. `option` must be in upper case.
pub fn is_option(arg: &[u8], option: &str) -> bool {
    arg.eq_ignore_ascii_case(option.as_bytes())
}

/// Returns the items with a name that matches the glob pattern of a request.
///
/// # Errors
/// If the pattern is too slow for the names: see [`glob::Matcher`].
pub fn matching<T>(
    pattern: &[u8],
    items: impl IntoIterator<Item = T>,
    name_of: impl Fn(&T) -> Vec<u8>,
) -> Result<Vec<T>, Status> {
    let mut found = Vec::new();
    let mut matcher = glob::Matcher::new(pattern);
    for item in items {
        if matcher
            .matches(&name_of(&item))
            .ok_or(Status::Text(glob::TOO_SLOW))?
        {
            found.push(item);
        }
    }
    Ok(found)
}

/// Whether one of `args` is one of `options`, in upper or lower case.
pub fn has_option(args: &[&[u8]], options: &[&str]) -> bool {
    args.iter()
        .any(|arg| options.iter().any(|option| is_option(arg, option)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_with_a_minimum() {
        let refusal = "ERR too small";
        assert_eq!(at_least(b"1", 1, refusal), Ok(1));
        assert_eq!(
            at_least(b"9223372036854775807", 1, refusal),
            Ok(i64::MAX as usize)
        );
        for arg in [&b"0"[..], b"-1", b"x", b"", b"9223372036854775808"] {
            assert_eq!(at_least(arg, 1, refusal), Err(Status::Text(refusal)));
        }
        assert_eq!(
            (limit(b"0", refusal), limit(b"7", refusal)),
            (Ok(usize::MAX), Ok(7))
        );
        assert_eq!(limit(b"-1", refusal), Err(Status::Text(refusal)));
    }

    #[test]
    fn options_ignore_case() {
        assert!(is_option(b"wIthScores", "WITHSCORES") && !is_option(b"WITHSCORE", "WITHSCORES"));
    }
}
