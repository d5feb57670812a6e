//! Random elements for `SRANDMEMBER`, `HRANDFIELD` and `ZRANDMEMBER`. The choice depends only on positions
//! and on the random numbers of the command, so all peers agree.

use super::args;
use crate::keyspace::{Db, ELEMENT_STEPS};
use crate::random::Rng;
use crate::status::Status;

/// Maximum count of elements that may repeat. Redis has no limit and runs out of memory instead.
const REPEATED_MAX: u64 = 1 << 22;

/// Parses a count. A positive count asks for distinct elements, a negative one for elements that may repeat.
///
/// # Errors
/// [`Status::NotInteger`], and an error for `i64::MIN`, which has no positive counterpart.
pub fn count(arg: &[u8]) -> Result<i64, Status> {
    match args::int(arg)? {
        i64::MIN => Err(Status::Text(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        count => Ok(count),
    }
}

/// Parses `[count [option]]`. Returns the count, if present, and whether the option is present.
///
/// # Errors
/// As [`count`]. With the option, the reply has two items for each element, so the doubled count must fit in
/// 64 bits.
pub fn count_and_option(args: &[&[u8]], option: &str) -> Result<(Option<i64>, bool), Status> {
    let [number, options @ ..] = args else {
        return Ok((None, false));
    };
    let number = count(number)?;
    match options {
        [] => Ok((Some(number), false)),
        [arg] if args::is_option(arg, option) => {
            if number.unsigned_abs() > i64::MAX as u64 / 2 {
                return Err(Status::Text("ERR value is out of range"));
            }
            Ok((Some(number), true))
        }
        _ => Err(Status::Syntax),
    }
}

/// Chooses positions in `0..len`. Returns all positions in order if `count` is at least `len`.
///
/// # Errors
/// An error if more than [`REPEATED_MAX`] repeated elements are requested.
fn positions(rng: &mut Rng, len: usize, count: i64) -> Result<Vec<usize>, Status> {
    if len == 0 {
        return Ok(Vec::new());
    }
    if count < 0 {
        let count = count.unsigned_abs();
        if count > REPEATED_MAX {
            return Err(Status::Text("ERR value is out of range"));
        }
        return Ok((0..count).map(|_| rng.below(len)).collect());
    }
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    Ok(if count >= len {
        (0..len).collect()
    } else {
        rng.distinct(len, count)
    })
}

/// As [`positions`], and first counts the work of drawing the positions and fetching their elements.
///
/// # Errors
/// As [`positions`] and [`Db::charge`].
pub fn choose(db: &mut Db<'_>, len: usize, count: i64) -> Result<Vec<usize>, Status> {
    let most = if count < 0 && len > 0 {
        REPEATED_MAX
    } else {
        len as u64
    };
    db.charge(count.unsigned_abs().min(most) as usize * ELEMENT_STEPS)?;
    positions(db.rng(), len, count)
}

/// Returns the elements at `positions`, unless their reply is too long. `len` returns the bytes of an element.
/// For a listpack, where `nth` has to walk, `packed` has the number of elements and an iterator over them.
///
/// # Errors
/// As [`Db::charge`] and [`Db::check_reply`].
pub fn elements<T: Copy>(
    db: &Db<'_>,
    positions: Vec<usize>,
    packed: Option<(usize, impl Iterator<Item = T>)>,
    nth: impl FnMut(usize) -> Option<T>,
    len: impl Fn(&T) -> usize,
) -> Result<std::vec::IntoIter<T>, Status> {
    /// A walk from the nearer end passes a quarter of the elements on average, so more walks cost more than one pass.
    const WALKS_MAX: usize = 4;
    let walks = positions.len().min(WALKS_MAX);
    db.charge(packed.as_ref().map_or(0, |(count, _)| count * walks / WALKS_MAX))?;
    let chosen: Vec<T> = match packed.filter(|_| positions.len() > WALKS_MAX) {
        Some((_, all)) => {
            let all: Vec<T> = all.collect();
            positions
                .into_iter()
                .filter_map(|at| all.get(at).copied())
                .collect()
        }
        None => positions.into_iter().filter_map(nth).collect(),
    };
    db.check_reply(chosen.iter().map(len))?;
    Ok(chosen.into_iter())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn counts() {
        assert_eq!(count(b"-9223372036854775807"), Ok(-i64::MAX));
        assert_matches!(count(b"-9223372036854775808"), Err(Status::Text(_)));
        assert_eq!(count(b"two"), Err(Status::NotInteger));
    }

    #[test]
    fn counts_with_an_option() {
        let read = |argv| count_and_option(argv, "WITHSCORES");
        assert_eq!(read(&[]), Ok((None, false)));
        assert_eq!(read(&[b"-3"]), Ok((Some(-3), false)));
        assert_eq!(read(&[b"3", b"withScores"]), Ok((Some(3), true)));
        assert_eq!(read(&[b"3", b"WITHVALUES"]), Err(Status::Syntax));
        assert_eq!(read(&[b"3", b"WITHSCORES", b"x"]), Err(Status::Syntax));
        assert_eq!(read(&[b"x", b"WITHSCORES", b"x"]), Err(Status::NotInteger));
        assert_eq!(
            read(&[b"-9223372036854775807", b"WITHSCORES"]),
            Err(Status::Text("ERR value is out of range"))
        );
    }

    #[test]
    fn a_positive_count_never_repeats() {
        let rng = &mut Rng::new(1);
        assert_eq!(positions(rng, 3, 3), Ok(vec![0, 1, 2]));
        assert_eq!(positions(rng, 3, i64::MAX), Ok(vec![0, 1, 2]));
        assert_eq!(positions(rng, 3, 0), Ok(vec![]));
        let two = positions(rng, 3, 2).unwrap();
        assert!(two.len() == 2 && two[0] != two[1]);
    }

    #[test]
    fn a_negative_count_repeats_up_to_the_limit() {
        let rng = &mut Rng::new(1);
        assert_eq!(positions(rng, 1, -5), Ok(vec![0; 5]));
        assert_eq!(positions(rng, 0, -5), Ok(vec![]));
        assert!(positions(rng, 1, -i64::MAX).is_err());
    }
}
