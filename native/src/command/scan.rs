//! Arguments and replies of `SCAN`, `HSCAN`, `SSCAN` and `ZSCAN`.

use super::{CommandResult, args};
use crate::glob::{self, Matcher};
use crate::keyspace::{Db, ELEMENT_STEPS};
use crate::nonblocking;
use crate::reply::Reply;
use crate::status::Status;
use std::fmt::NumBuffer;

/// Number of elements that a call visits without `COUNT`.
const COUNT_DEFAULT: usize = 10;

/// The options `MATCH` and `COUNT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScanOptions<'a> {
    /// Glob pattern for the returned elements.
    pattern: Option<&'a [u8]>,
    /// Approximate number of elements to visit, at least 1.
    pub count: usize,
}

impl<'a> ScanOptions<'a> {
    /// Parses `MATCH pattern` and `COUNT n` in any order. The last one of each kind applies.
    ///
    /// # Errors
    /// [`Status::NotInteger`] if the count is not an integer, [`Status::Syntax`] for a count below 1 and for
    /// other options.
    pub fn parse(args: &[&'a [u8]]) -> Result<Self, Status> {
        match ScanOptions::parse_for_hash(args)? {
            (_, true) => Err(Status::Text("ERR NOVALUES option can only be used in HSCAN")),
            (options, false) => Ok(options),
        }
    }

    /// Like [`ScanOptions::parse`], and returns whether the option `NOVALUES` is given.
    ///
    /// # Errors
    /// As [`ScanOptions::parse`].
    pub fn parse_for_hash(mut args: &[&'a [u8]]) -> Result<(Self, bool), Status> {
        let mut options = ScanOptions {
            pattern: None,
            count: COUNT_DEFAULT,
        };
        let mut has_no_values = false;
        while let [name, rest @ ..] = args {
            if args::is_option(name, "NOVALUES") {
                (has_no_values, args) = (true, rest);
                continue;
            }
            let option;
            (option, args) = args.split_at_checked(2).ok_or(Status::Syntax)?;
            match option {
                [name, pattern] if args::is_option(name, "MATCH") => options.pattern = Some(pattern),
                [name, count] if args::is_option(name, "COUNT") => {
                    options.count = usize::try_from(args::int(count)?)
                        .ok()
                        .filter(|&n| n > 0)
                        .ok_or(Status::Syntax)?;
                }
                _ => return Err(Status::Syntax),
            }
        }
        Ok((options, has_no_values))
    }

    /// Like [`ScanOptions::filter`], for a collection, which gathers its whole page before the filter counts any steps.
    pub fn filter_of_collection(&self, db: &Db<'_>, len: usize) -> Filter<'a> {
        db.expect_work(|| self.count.min(len) * ELEMENT_STEPS);
        self.filter(db)
    }

    /// Returns the filter for the elements of this scan.
    pub fn filter(&self, db: &Db<'_>) -> Filter<'a> {
        Filter::new(db, self.pattern)
    }
}

/// Matches elements, and counts the steps.
#[derive(Debug)]
pub struct Filter<'a> {
    matcher: Option<Matcher<'a>>,
    granted_steps: usize,
    left_steps: usize,
}

impl<'a> Filter<'a> {
    /// Creates a filter with the steps that the request has left. Without a pattern, all elements match.
    pub fn new(db: &Db<'_>, pattern: Option<&'a [u8]>) -> Self {
        let budget = nonblocking::steps_left().map_or(usize::MAX, |left| left + 1);
        let steps = db.steps_to_limit().min(budget);
        Filter {
            matcher: pattern.map(Matcher::new),
            granted_steps: steps,
            left_steps: steps,
        }
    }

    /// Whether `element` matches the pattern.
    pub fn wants(&mut self, element: &[u8]) -> bool {
        self.left_steps = self.left_steps.saturating_sub(ELEMENT_STEPS);
        if self.left_steps == 0 {
            // Gives up now instead of in `finish`, which follows only after the last element.
            nonblocking::spend(self.granted_steps);
        }
        self.matcher
            .as_mut()
            .is_none_or(|matcher| matcher.matches_within(element, &mut self.left_steps) == Some(true))
    }

    /// Counts the steps for the request.
    ///
    /// # Errors
    /// As [`Db::charge`], and [`glob::TOO_SLOW`]. In these cases [`Filter::wants`] may have missed elements.
    pub fn finish(self, db: &Db<'_>) -> Result<(), Status> {
        db.charge(self.granted_steps - self.left_steps)?;
        match self.matcher {
            Some(matcher) if matcher.is_exhausted() => Err(Status::Text(glob::TOO_SLOW)),
            _ => Ok(()),
        }
    }
}

/// Parses a cursor.
///
/// # Errors
/// An error unless `arg` is an unsigned 64-bit integer.
pub fn cursor(arg: &[u8]) -> Result<u64, Status> {
    let digits = std::str::from_utf8(arg)
        .ok()
        .filter(|_| arg.iter().all(u8::is_ascii_digit));
    digits
        .and_then(|digits| digits.parse().ok())
        .ok_or(Status::Text("ERR invalid cursor"))
}

/// The reply: the next cursor and the elements.
pub fn reply(cursor: u64, found: Vec<Reply>) -> CommandResult {
    let cursor = cursor.format_into(&mut NumBuffer::new()).as_bytes().to_vec();
    Ok(Reply::Array(vec![Reply::Bulk(cursor), Reply::Array(found)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_in_any_order_and_case() {
        let options = ScanOptions::parse(&[b"count", b"5", b"Match", b"a*"]).unwrap();
        assert_eq!(options.count, 5);
        assert_eq!(options.pattern, Some(&b"a*"[..]));
        let options = ScanOptions::parse(&[]).unwrap();
        assert_eq!(options.count, 10);
        assert_eq!(options.pattern, None);
    }

    #[test]
    fn wrong_options() {
        let cases: [(&[&[u8]], Status); 6] = [
            (&[b"COUNT"], Status::Syntax),
            (&[b"COUNT", b"0"], Status::Syntax),
            (&[b"COUNT", b"-1"], Status::Syntax),
            (&[b"COUNT", b"x"], Status::NotInteger),
            (&[b"MATCH", b"a", b"LIMIT"], Status::Syntax),
            (&[b"TYPE", b"hash"], Status::Syntax),
        ];
        for (argv, status) in cases {
            assert_eq!(ScanOptions::parse(argv), Err(status));
        }
    }

    #[test]
    fn cursors() {
        assert_eq!(cursor(b"0"), Ok(0));
        assert_eq!(cursor(b"18446744073709551615"), Ok(u64::MAX));
        for arg in [
            &b""[..],
            b"-1",
            b"+1",
            b"1 ",
            b"18446744073709551616",
            b"x",
            b"\xff",
        ] {
            assert_eq!(cursor(arg), Err(Status::Text("ERR invalid cursor")));
        }
    }
}
