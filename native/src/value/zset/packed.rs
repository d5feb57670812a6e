//! The encoding of small sorted sets.

use super::{Bounds, Element};
use crate::structure::listpack::{self, Listpack, Position};
use std::fmt::NumBuffer;
use std::io::Write;
use std::ops::Range;

/// A listpack of alternating members and scores, in the order of the sorted set.
///
/// Integer scores are stored as integers, others as their shortest decimal text.
#[derive(Clone, Debug, Default)]
pub(super) struct Packed {
    pack: Listpack,
}

/// Maximum length of a score, such as `-2.2250738585072014e-308`.
const SCORE_TEXT_MAX: usize = 32;

/// Calls `with` with the encoded score.
fn with_score_element<R>(score: f64, with: impl FnOnce(Element<'_>) -> R) -> R {
    let integer = score as i64;
    // The cast saturates at `i64::MAX`, which is not exactly representable as `f64`.
    if integer as f64 == score && integer != i64::MAX {
        return with(Element::Int(integer));
    }
    let mut text = [0; SCORE_TEXT_MAX];
    let mut rest = &mut text[..];
    let magnitude = score.abs();
    let plain = score.is_infinite() || (1e-5..1e17).contains(&magnitude);
    let written = if plain {
        write!(rest, "{score}")
    } else {
        write!(rest, "{score:e}")
    };
    let len = SCORE_TEXT_MAX - rest.len();
    debug_assert!(written.is_ok());
    with(Element::Bytes(&text[..len]))
}

/// Parses a score: a decimal number or an infinity. Accepts only what RDB readers accept, because the
/// listpack is saved as it is.
pub fn parse_score(text: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(text).ok()?;
    match text {
        "inf" | "+inf" => return Some(f64::INFINITY),
        "-inf" => return Some(f64::NEG_INFINITY),
        _ => {}
    }
    let is_decimal = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    text.parse().ok().filter(|_| is_decimal)
}

/// Returns the score in an element of a valid listpack.
fn score_of(element: Element<'_>) -> f64 {
    match element {
        Element::Int(n) => n as f64,
        Element::Bytes(text) => {
            let text = std::str::from_utf8(text).ok();
            let score: Option<f64> = text.and_then(|text| text.parse().ok());
            score.expect("every second element is a score") + 0.0
        }
    }
}

impl Packed {
    /// See [`super::ZSetValue::from_pack`].
    pub(super) fn adopt(pack: Listpack) -> Option<Packed> {
        let elements: Vec<Element<'_>> = pack.iter().collect();
        let (pairs, odd) = elements.as_chunks::<2>();
        let mut members: Vec<_> = pairs.iter().map(|[member, _]| member.to_cow()).collect();
        let score = |element| match element {
            Element::Bytes(text) => parse_score(text),
            Element::Int(_) => Some(score_of(element)),
        };
        let scores: Vec<f64> = pairs
            .iter()
            .map(|[_, element]| score(*element))
            .collect::<Option<_>>()?;
        let ascending = (1..scores.len()).all(|i| {
            scores[i - 1] < scores[i] || (scores[i - 1] == scores[i] && members[i - 1] < members[i])
        });
        members.sort_unstable();
        let unique = members.windows(2).all(|pair| pair[0] != pair[1]);
        drop(members);
        (odd.is_empty() && ascending && unique).then_some(Packed { pack })
    }

    pub(super) fn pack(&self) -> &Listpack {
        &self.pack
    }

    pub(super) fn len(&self) -> usize {
        self.pack.len() / 2
    }

    pub(super) fn find(&self, member: &[u8]) -> Option<Position> {
        self.pack.find(member, self.pack.first(), 2)
    }

    pub(super) fn score_after(&self, member: Position) -> f64 {
        let at = self.pack.next(member).expect("a score follows every member");
        score_of(self.pack.get(at))
    }

    pub(super) fn score(&self, member: &[u8]) -> Option<f64> {
        self.find(member).map(|at| self.score_after(at))
    }

    /// Inserts a new member. Checks the end first, because scores often arrive in ascending order.
    pub(super) fn insert(&mut self, score: f64, member: &[u8]) {
        let end = self.pack.end();
        let appended = self
            .pair_before(end)
            .is_none_or(|last| self.is_before(last, score, member));
        let at = if appended {
            end
        } else {
            self.insertion_point(self.pack.first(), score, member)
        };
        self.insert_at(at, score, member);
    }

    /// Changes the score of the member at `at`. The search starts there, because both scores are often
    /// similar.
    pub(super) fn move_to(&mut self, at: Position, old: f64, new: f64, member: &[u8]) {
        self.pack.remove_run(at, 2);
        let mut position = at;
        if new > old {
            let next = Some(at).filter(|&at| at < self.pack.end());
            position = self.insertion_point(next, new, member);
        } else {
            while let Some(pair) = self.pair_before(position)
                && !self.is_before(pair, new, member)
            {
                position = pair;
            }
        }
        self.insert_at(position, new, member);
    }

    fn insert_at(&mut self, at: Position, score: f64, member: &[u8]) {
        with_score_element(score, |score| self.pack.insert_packed(at, score));
        self.pack.insert(at, member);
    }

    fn pair_before(&self, at: Position) -> Option<Position> {
        self.pack.before(at).and_then(|score| self.pack.before(score))
    }

    fn is_before(&self, pair: Position, score: f64, member: &[u8]) -> bool {
        let other = self.score_after(pair);
        let mut buffer = NumBuffer::new();
        other < score || (other == score && self.pack.get(pair).as_bytes(&mut buffer) < member)
    }

    /// Returns the first position, starting at `from`, where a pair can be inserted in order.
    fn insertion_point(&self, from: Option<Position>, score: f64, member: &[u8]) -> Position {
        let next = |pair: &Position| self.pack.next(*pair).and_then(|score| self.pack.next(score));
        let mut pairs = std::iter::successors(from, next);
        let found = pairs.find(|&pair| !self.is_before(pair, score, member));
        found.unwrap_or(self.pack.end())
    }

    pub(super) fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let at = self.find(member)?;
        let score = self.score_after(at);
        self.pack.remove_run(at, 2);
        Some(score)
    }

    pub(super) fn rank(&self, member: &[u8]) -> Option<usize> {
        let found = self.find(member)?;
        self.pack.positions().step_by(2).position(|at| at == found)
    }

    /// Returns the first rank within the bounds, and the first rank after them.
    pub(super) fn ranks(&self, bounds: &Bounds<'_>) -> (usize, usize) {
        let (mut start, mut end) = (0, 0);
        let mut buffer = NumBuffer::new();
        for (member, score) in self.range(0..self.len()) {
            let member = member.as_bytes(&mut buffer);
            if bounds.is_above(score, || member) {
                break;
            }
            start += usize::from(bounds.is_below(score, || member));
            end += 1;
        }
        (start, end)
    }

    pub(super) fn range(&self, ranks: Range<usize>) -> Pairs<'_> {
        let position = |rank: usize| self.pack.seek(rank.saturating_mul(2)).unwrap_or(self.pack.end());
        Pairs(self.pack.iter_between(position(ranks.start), position(ranks.end)))
    }

    pub(super) fn remove_range(&mut self, start: usize, count: usize) {
        self.pack.remove_range(start * 2, count * 2);
    }

    pub(super) fn verify(&self) {
        self.pack.verify();
        assert!(
            Packed::adopt(self.pack.clone()).is_some(),
            "pairs in order, scores numbers, members unique"
        );
    }
}

/// Iterates over members and scores from both ends.
#[derive(Clone, Debug)]
pub(super) struct Pairs<'a>(listpack::Iter<'a>);

impl<'a> Iterator for Pairs<'a> {
    type Item = (Element<'a>, f64);

    fn next(&mut self) -> Option<Self::Item> {
        let member = self.0.next()?;
        Some((member, score_of(self.0.next()?)))
    }
}

impl DoubleEndedIterator for Pairs<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let score = self.0.next_back()?;
        Some((self.0.next_back()?, score_of(score)))
    }
}
