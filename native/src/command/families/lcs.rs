//! `LCS`: the longest common subsequence of two strings.
//!
//! The algorithm keeps one row of the table of lengths. Of the other rows, it keeps one bit per cell to find
//! the subsequence afterwards. Redis needs 4 bytes per cell. The memory limit is still that of Redis, so that
//! the same requests fail.

use crate::command::args::{int, is_option};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Db, STRING_BYTES_MAX};
use crate::reply::Reply;
use crate::status::Status;
use crate::structure::bits;

/// Bytes per cell in the table of Redis, to which the limit applies.
const CELL_BYTES: usize = 4;

#[derive(Debug, Default)]
struct Options {
    length: bool,
    indexes: bool,
    match_lengths: bool,
    match_length_min: usize,
}

impl Options {
    fn parse(mut rest: &[&[u8]]) -> Result<Options, Status> {
        let mut options = Options::default();
        while let [arg, tail @ ..] = rest {
            rest = tail;
            match *arg {
                arg if is_option(arg, "IDX") => options.indexes = true,
                arg if is_option(arg, "LEN") => options.length = true,
                arg if is_option(arg, "WITHMATCHLEN") => options.match_lengths = true,
                arg if is_option(arg, "MINMATCHLEN") => {
                    let [length, tail @ ..] = rest else {
                        return Err(Status::Syntax);
                    };
                    options.match_length_min = usize::try_from(int(length)?).unwrap_or(0);
                    rest = tail;
                }
                _ => return Err(Status::Syntax),
            }
        }
        if options.length && options.indexes {
            return Err(Status::Text(
                "ERR If you want both the length and indexes, please just use IDX.",
            ));
        }
        Ok(options)
    }
}

/// The lengths of the common subsequences of all prefixes of two strings.
struct Table {
    /// Length of the longest common subsequence.
    length: usize,
    /// Bit `i * columns + j` refers to the prefixes that end with byte `i` of the first and byte `j` of the
    /// second string. It is set if the longest subsequence remains when the first prefix is one byte shorter.
    shorter_first: Vec<u8>,
    columns: usize,
}

impl Table {
    /// Without `way_back`, only the length is computed.
    fn new(first: &[u8], second: &[u8], way_back: bool) -> Table {
        let columns = second.len();
        let cells = if way_back { first.len() * columns } else { 0 };
        let mut shorter_first = vec![0; cells.div_ceil(8)];
        // The lengths of the previous row. The loop overwrites them with the present row.
        let mut row = vec![0u32; columns + 1];
        for (i, byte) in first.iter().enumerate() {
            let mut diagonal = 0;
            for (j, other) in second.iter().enumerate() {
                let (above, left) = (row[j + 1], row[j]);
                row[j + 1] = if byte == other {
                    diagonal + 1
                } else {
                    above.max(left)
                };
                if way_back && above > left {
                    bits::set(&mut shorter_first, i * columns + j, true);
                }
                diagonal = above;
            }
        }
        Table {
            length: row[columns] as usize,
            shorter_first,
            columns,
        }
    }

    /// Calls `visit` with the positions of each byte of the subsequence in both strings, from the last to the
    /// first.
    fn walk(&self, first: &[u8], second: &[u8], mut visit: impl FnMut(usize, usize)) {
        let (mut i, mut j) = (first.len(), second.len());
        while i > 0 && j > 0 {
            if first[i - 1] == second[j - 1] {
                visit(i - 1, j - 1);
                (i, j) = (i - 1, j - 1);
            } else if bits::get(&self.shorter_first, (i - 1) * self.columns + j - 1) {
                i -= 1;
            } else {
                j -= 1;
            }
        }
    }
}

/// A range of bytes that is part of the subsequence and contiguous in both strings.
#[derive(Clone, Copy, Debug)]
struct Match {
    first: usize,
    second: usize,
    length: usize,
}

/// The contiguous ranges of the subsequence, from the last to the first.
fn matching_ranges(table: &Table, first: &[u8], second: &[u8]) -> Vec<Match> {
    let mut matches: Vec<Match> = Vec::new();
    table.walk(first, second, |i, j| match matches.last_mut() {
        Some(found) if found.first == i + 1 && found.second == j + 1 => {
            *found = Match {
                first: i,
                second: j,
                length: found.length + 1,
            };
        }
        _ => matches.push(Match {
            first: i,
            second: j,
            length: 1,
        }),
    });
    matches
}

fn matches_reply(table: &Table, first: &[u8], second: &[u8], options: &Options) -> Reply {
    let span = |start: usize, length: usize| {
        Reply::Array(vec![Reply::count(start), Reply::count(start + length - 1)])
    };
    let one = |found: Match| {
        let mut parts = vec![span(found.first, found.length), span(found.second, found.length)];
        if options.match_lengths {
            parts.push(Reply::count(found.length));
        }
        Reply::Array(parts)
    };
    let long_enough = |found: &Match| found.length >= options.match_length_min;
    let matches = matching_ranges(table, first, second);
    let matches = matches.into_iter().filter(long_enough).map(one).collect();
    Reply::Map(vec![
        (Reply::bulk(b"matches"), Reply::Array(matches)),
        (Reply::bulk(b"len"), Reply::count(table.length)),
    ])
}

pub(in crate::command) fn lcs(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let string = |key: &[u8]| {
        let bytes = db
            .string(key)
            .map_err(|_| Status::Text("ERR The specified keys must contain string values"))?;
        Ok(bytes.unwrap_or_default())
    };
    let (first, second) = (string(argv[1])?, string(argv[2])?);
    let options = Options::parse(&argv[3..])?;
    let cells = (first.len() as u128 + 1) * (second.len() as u128 + 1);
    if cells * CELL_BYTES as u128 > STRING_BYTES_MAX as u128 {
        return Err(Status::Text(
            "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
        ));
    }
    db.charge(cells as usize)?;
    let table = Table::new(first, second, !options.length);
    if options.length {
        return Ok(Reply::count(table.length));
    }
    if options.indexes {
        return Ok(matches_reply(&table, first, second, &options));
    }
    let mut common = Vec::with_capacity(table.length);
    table.walk(first, second, |i, _| common.push(first[i]));
    common.reverse();
    Ok(Reply::Bulk(common))
}

#[cfg(test)]
#[path = "tests/lcs.rs"]
mod tests;
