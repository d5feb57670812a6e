//! Lua's string patterns. Its own matcher cannot be interrupted, and its recursion can overflow the C stack.

use crate::script::lua::{Lua, Result, fail};
use smallvec::SmallVec;
use std::ops::Range;

const CAPTURES_MAX: usize = 32;
/// Maximum number of nested captures and repetitions, as in Lua 5.2.
const DEPTH_MAX: usize = 200;

#[derive(Clone, Copy)]
enum Capture {
    /// Begins at this offset, and has not ended yet.
    Open(usize),
    Closed(usize, usize),
    /// The empty capture `()`, which returns its position instead of a text.
    Position(usize),
}

/// A backtracking matcher that counts its steps.
pub struct Matcher<'a> {
    lua: Lua<'a>,
    text: &'a [u8],
    pattern: &'a [u8],
    captures: SmallVec<Capture, 8>,
}

impl<'a> Matcher<'a> {
    /// A zero byte ends the pattern, as in Lua 5.1.
    pub fn new(lua: Lua<'a>, text: &'a [u8], pattern: &'a [u8]) -> Result<Matcher<'a>> {
        lua.charge_bytes(pattern.len())?;
        let pattern = &pattern[..memchr::memchr(0, pattern).unwrap_or(pattern.len())];
        Ok(Matcher {
            lua,
            text,
            pattern,
            captures: SmallVec::new(),
        })
    }

    /// Removes a leading `^` from the pattern. Returns whether there was one.
    pub fn strip_anchor(&mut self) -> bool {
        let rest = self.pattern.strip_prefix(b"^");
        self.pattern = rest.unwrap_or(self.pattern);
        rest.is_some()
    }

    /// Returns the first match that begins at `from`, or after it unless `is_anchored`.
    pub fn find(&mut self, from: usize, is_anchored: bool) -> Result<Option<Range<usize>>> {
        self.captures.clear();
        for start in (from..=self.text.len()).take(if is_anchored { 1 } else { usize::MAX }) {
            if let Some(end) = self.end_of(start, self.pattern, 0)? {
                return Ok(Some(start..end));
            }
        }
        Ok(None)
    }

    /// Number of captures of the last match.
    pub fn captures(&self) -> usize {
        self.captures.len()
    }

    /// Pushes a capture of the match `whole`. A pattern without captures captures the whole match.
    pub fn push_capture(&self, number: usize, whole: &Range<usize>) -> Result<()> {
        self.lua.reserve()?;
        match self.captures.get(number) {
            None if number == 0 => self.lua.push_string(&self.text[whole.clone()]),
            None => return fail("invalid capture index"),
            Some(Capture::Open(_)) => return fail("unfinished capture"),
            Some(&Capture::Closed(start, end)) => self.lua.push_string(&self.text[start..end]),
            Some(&Capture::Position(at)) => self.lua.push_number((at + 1) as f64),
        }
        Ok(())
    }

    /// Pushes all captures. Returns their number.
    pub fn push_captures(&self, whole: &Range<usize>) -> Result<i32> {
        let count = self.captures().max(1);
        (0..count).try_for_each(|number| self.push_capture(number, whole))?;
        Ok(count as i32)
    }

    /// Matches `pattern` at the offset `at`. Returns the end. Without a match, the captures are unchanged.
    fn end_of(&mut self, mut at: usize, mut pattern: &[u8], depth: usize) -> Result<Option<usize>> {
        if depth > DEPTH_MAX {
            return fail("pattern too complex");
        }
        loop {
            self.lua.charge(1)?;
            let (length, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position(at), at, rest, depth),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), at, rest, depth),
                [b')', rest @ ..] => return self.close(at, rest, depth),
                [b'%', b'b', open, close, rest @ ..] => (self.balanced(at, *open, *close)?, rest),
                [b'%', b'b', ..] => return fail("unbalanced pattern"),
                [b'%', b'f', b'[', ..] => {
                    let (set, rest) = self.split_class(&pattern[2..])?;
                    let is_in = |at: usize| contains(set, self.text.get(at).copied().unwrap_or(0));
                    ((!is_in(at.wrapping_sub(1)) && is_in(at)).then_some(0), rest)
                }
                [b'%', b'f', ..] => return fail("missing '[' after '%f' in pattern"),
                [b'%', digit @ b'0'..=b'9', rest @ ..] => (self.repeated_capture(at, *digit)?, rest),
                _ => match self.split_class(pattern)? {
                    (class, [kind @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.repetition(at, class, *kind, rest, depth + 1);
                    }
                    (class, rest) => (self.accepts(class, at)?.then_some(1), rest),
                },
            };
            let Some(length) = length else { return Ok(None) };
            (at, pattern) = (at + length, rest);
        }
    }

    fn accepts(&self, class: &[u8], at: usize) -> Result<bool> {
        self.lua.charge(class.len())?;
        Ok(self.text.get(at).is_some_and(|&byte| contains(class, byte)))
    }

    fn repetition(
        &mut self,
        at: usize,
        class: &[u8],
        kind: u8,
        rest: &[u8],
        depth: usize,
    ) -> Result<Option<usize>> {
        let mut last = at;
        if kind == b'-' {
            loop {
                let end = self.end_of(last, rest, depth)?;
                if end.is_some() || !self.accepts(class, last)? {
                    return Ok(end);
                }
                last += 1;
            }
        }
        while (kind != b'?' || last == at) && self.accepts(class, last)? {
            last += 1;
        }
        for next in (at + usize::from(kind == b'+')..=last).rev() {
            if let Some(end) = self.end_of(next, rest, depth)? {
                return Ok(Some(end));
            }
        }
        Ok(None)
    }

    fn open(&mut self, capture: Capture, at: usize, rest: &[u8], depth: usize) -> Result<Option<usize>> {
        if self.captures() == CAPTURES_MAX {
            return fail("too many captures");
        }
        self.captures.push(capture);
        let end = self.end_of(at, rest, depth + 1)?;
        if end.is_none() {
            self.captures.pop();
        }
        Ok(end)
    }

    fn close(&mut self, at: usize, rest: &[u8], depth: usize) -> Result<Option<usize>> {
        let innermost = self
            .captures
            .iter()
            .enumerate()
            .rfind(|(_, capture)| matches!(capture, Capture::Open(_)));
        let Some((number, &Capture::Open(start))) = innermost else {
            return fail("invalid pattern capture");
        };
        self.captures[number] = Capture::Closed(start, at);
        let end = self.end_of(at, rest, depth + 1)?;
        if end.is_none() {
            self.captures[number] = Capture::Open(start);
        }
        Ok(end)
    }

    /// Returns the length of the match of `%b`.
    fn balanced(&self, at: usize, open: u8, close: u8) -> Result<Option<usize>> {
        let Some(rest) = self.text[at..].strip_prefix(&[open]) else {
            return Ok(None);
        };
        let mut level = 1;
        let last = rest.iter().position(|&byte| {
            level += if byte == close {
                -1
            } else {
                i64::from(byte == open)
            };
            level == 0
        });
        self.lua.charge(last.unwrap_or(rest.len()))?;
        Ok(last.map(|last| last + 2))
    }

    /// Returns the length of the match of `%1` to `%9`.
    fn repeated_capture(&self, at: usize, digit: u8) -> Result<Option<usize>> {
        match self.captures.get(usize::from(digit.wrapping_sub(b'1'))) {
            Some(&Capture::Closed(start, end)) => {
                self.lua.charge_bytes(end - start)?;
                Ok(self.text[at..]
                    .starts_with(&self.text[start..end])
                    .then_some(end - start))
            }
            Some(Capture::Position(_)) => Ok(None),
            _ => fail("invalid capture index"),
        }
    }

    /// Splits a pattern after its first class: a byte, `.`, `%x` or `[...]`.
    fn split_class<'p>(&self, pattern: &'p [u8]) -> Result<(&'p [u8], &'p [u8])> {
        let mut end = match pattern {
            [b'%'] => return fail("malformed pattern (ends with '%')"),
            [b'%', ..] => return Ok(pattern.split_at(2)),
            [b'[', b'^', ..] => 2,
            [b'[', ..] => 1,
            _ => return Ok(pattern.split_at(1)),
        };
        while let Some(&byte) = pattern.get(end) {
            self.lua.charge(1)?;
            end += if byte == b'%' { 2 } else { 1 };
            if pattern.get(end) == Some(&b']') {
                return Ok(pattern.split_at(end + 1));
            }
        }
        fail("malformed pattern (missing ']')")
    }
}

fn contains(class: &[u8], byte: u8) -> bool {
    match class {
        [b'.'] => true,
        [b'%', name] => is_named(*name, byte),
        [b'[', b'^', set @ .., _] => !is_in_set(set, byte),
        [b'[', set @ .., _] => is_in_set(set, byte),
        _ => class == [byte],
    }
}

fn is_in_set(mut set: &[u8], byte: u8) -> bool {
    let mut is_found = false;
    while !is_found {
        (is_found, set) = match set {
            [] => return false,
            [b'%', name, rest @ ..] => (is_named(*name, byte), rest),
            [low, b'-', high, rest @ ..] => ((*low..=*high).contains(&byte), rest),
            [single, rest @ ..] => (*single == byte, rest),
        };
    }
    true
}

/// Whether `%name` matches a byte. Upper case names the complement.
fn is_named(name: u8, byte: u8) -> bool {
    let is_in = match name.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return name == byte,
    };
    is_in != name.is_ascii_uppercase()
}
