//! Parses stream ids and trimming options, and creates replies for entries.

use super::references::Policy;
use crate::command::args::{self, int, is_option};
use crate::keyspace::Db;
use crate::reply::Reply;
use crate::status::Status;
use crate::value::stream::{Entry, EntryLog, StreamId, Trim};
use crate::value::{Collection, StreamValue};

const INVALID_ID: Status = Status::Text("ERR Invalid stream ID specified as stream command argument");
/// Maximum length of an id.
const ID_BYTES_MAX: usize = 127;

/// Parses a number within an id. As in Redis, leading spaces, a plus sign and leading zeros are allowed.
fn number(arg: &[u8]) -> Option<u64> {
    let text = arg.trim_ascii_start();
    let digits = text.strip_prefix(b"+").unwrap_or(text);
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0u64, |n, digit| {
        let value = digit.is_ascii_digit().then(|| u64::from(digit - b'0'))?;
        n.checked_mul(10)?.checked_add(value)
    })
}

/// Splits an id into milliseconds and sequence number, which may be missing.
fn halves(arg: &[u8]) -> Result<(u64, Option<&[u8]>), Status> {
    if arg.len() > ID_BYTES_MAX {
        return Err(INVALID_ID);
    }
    let (ms, seq) = match arg.iter().position(|&byte| byte == b'-') {
        Some(dash) => (&arg[..dash], Some(&arg[dash + 1..])),
        None => (arg, None),
    };
    Ok((number(ms).ok_or(INVALID_ID)?, seq))
}

/// Parses an id. `missing_seq` replaces a missing sequence number.
///
/// # Errors
/// An error for an invalid id.
pub fn id(arg: &[u8], missing_seq: u64) -> Result<StreamId, Status> {
    let (ms, seq) = halves(arg)?;
    let seq = match seq {
        Some(seq) => number(seq).ok_or(INVALID_ID)?,
        None => missing_seq,
    };
    Ok(StreamId { ms, seq })
}

/// Parses a list of ids.
///
/// # Errors
/// As [`id`].
pub fn ids(args: &[&[u8]]) -> Result<Vec<StreamId>, Status> {
    args.iter().map(|arg| id(arg, 0)).collect()
}

/// As [`id`]. `-` and `+` are the smallest and the greatest id.
///
/// # Errors
/// As [`id`].
pub fn id_or_end(arg: &[u8], missing_seq: u64) -> Result<StreamId, Status> {
    match arg {
        b"-" => Ok(StreamId::MIN),
        b"+" => Ok(StreamId::MAX),
        _ => id(arg, missing_seq),
    }
}

/// Parses the start of an interval. A `(` before the id excludes the id itself.
///
/// # Errors
/// As [`id`], and an error if the excluded id is the greatest.
pub fn interval_start(arg: &[u8]) -> Result<StreamId, Status> {
    match arg {
        [b'(', rest @ ..] if !rest.is_empty() => id(rest, 0)?
            .next()
            .ok_or(Status::Text("ERR invalid start ID for the interval")),
        _ => id_or_end(arg, 0),
    }
}

/// Parses the end of an interval. A `(` before the id excludes the id itself.
///
/// # Errors
/// As [`id`], and an error if the excluded id is the smallest.
pub fn interval_end(arg: &[u8]) -> Result<StreamId, Status> {
    match arg {
        [b'(', rest @ ..] if !rest.is_empty() => id(rest, u64::MAX)?
            .previous()
            .ok_or(Status::Text("ERR invalid end ID for the interval")),
        _ => id_or_end(arg, u64::MAX),
    }
}

/// The id argument of `XADD`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewId {
    /// `*`: the present time, or the id after the last one if that is greater.
    Auto,
    /// `<ms>-*`: the next sequence number of this millisecond.
    InMs(u64),
    /// A complete id.
    Exactly(StreamId),
}

impl NewId {
    fn parse(arg: &[u8]) -> Result<NewId, Status> {
        match halves(arg)? {
            (ms, Some(b"*")) => Ok(NewId::InMs(ms)),
            _ => id(arg, 0).map(NewId::Exactly),
        }
    }

    /// Returns the id of the new entry, which is greater than the last id of the stream.
    ///
    /// # Errors
    /// An error if the id is not greater than the last one.
    pub fn resolve(self, log: &EntryLog, wall_ms: i64) -> Result<StreamId, Status> {
        const NOT_GREATER: Status =
            Status::Text("ERR The ID specified in XADD is equal or smaller than the target stream top item");
        let last_id = log.last_id();
        let following = last_id.next().ok_or(Status::Text(
            "ERR The stream has exhausted the last possible ID, unable to add more items",
        ))?;
        let id = match self {
            NewId::Auto => {
                let ms = u64::try_from(wall_ms).unwrap_or(0);
                return Ok(following.max(StreamId { ms, seq: 0 }));
            }
            NewId::InMs(ms) if ms == last_id.ms => match last_id.seq.checked_add(1) {
                Some(seq) => StreamId { ms, seq },
                None => return Err(NOT_GREATER),
            },
            NewId::InMs(ms) => StreamId { ms, seq: 0 },
            NewId::Exactly(id) => id,
        };
        if id <= last_id { Err(NOT_GREATER) } else { Ok(id) }
    }
}

/// The options `MAXLEN` and `MINID`, which delete the oldest entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trimming {
    /// The entries to keep.
    pub to: Trim,
    /// `~`: delete only whole nodes. With another policy than `KEEPREF`, it only enables the limit.
    pub approximate: bool,
    /// `LIMIT`: maximum number of entries to delete. 0 means no limit, `None` the default.
    pub limit: Option<u64>,
    /// How the consumer groups affect the deletion.
    pub policy: Policy,
}

impl Trimming {
    /// Returns the maximum number of entries to delete, or 0 if there is no limit.
    pub fn limit_for(&self, stream: &StreamValue) -> u64 {
        let default = if self.approximate {
            default_limit(stream.limits().stream_node_entries)
        } else {
            0
        };
        self.limit.unwrap_or(default)
    }
}

/// The default limit of approximate trimming: the entries of 100 nodes.
fn default_limit(node_entries: usize) -> u64 {
    const NODES: u64 = 100;
    const ENTRIES_MAX: u64 = 1_000_000;
    match node_entries {
        0 => 10_000,
        entries => (NODES * entries as u64).min(ENTRIES_MAX),
    }
}

/// The options of `XADD` and `XTRIM`.
#[derive(Debug)]
pub struct Options<'a> {
    /// `NOMKSTREAM` of `XADD`: do not create a missing stream.
    pub no_mkstream: bool,
    /// The entries to delete.
    pub trimming: Option<Trimming>,
    /// The id argument of `XADD`.
    pub id: NewId,
    /// The fields and values of `XADD`.
    pub fields: &'a [&'a [u8]],
}

#[derive(Default)]
struct Parser {
    no_mkstream: bool,
    to: Option<Trim>,
    approximate: bool,
    limit: Option<u64>,
    policy: Option<Policy>,
}

/// Parses the arguments after the key: those of `XADD` if `with_id`, else those of `XTRIM`.
///
/// # Errors
/// The errors of Redis.
pub fn options<'a>(args: &'a [&'a [u8]], with_id: bool) -> Result<Options<'a>, Status> {
    let (mut parser, mut rest, mut id) = (Parser::default(), args, NewId::Auto);
    while let Some((&arg, tail)) = rest.split_first() {
        rest = tail;
        if with_id && arg == b"*" {
            break;
        }
        if let (true, [_, ..]) = (is_trimming(arg), tail) {
            rest = parser.trimming(arg, tail)?;
        } else if let (true, [limit, tail @ ..]) = (is_option(arg, "LIMIT"), tail) {
            let limit = int(limit)?;
            let negative = Status::Text("ERR The LIMIT argument must be >= 0.");
            parser.limit = Some(u64::try_from(limit).map_err(|_| negative)?);
            rest = tail;
        } else if let (None, Some(policy)) = (parser.policy, Policy::of_option(arg)) {
            parser.policy = Some(policy);
        } else if with_id && is_option(arg, "NOMKSTREAM") {
            parser.no_mkstream = true;
        } else if with_id {
            id = NewId::parse(arg)?;
            break;
        } else {
            return Err(Status::Syntax);
        }
    }
    Ok(Options {
        no_mkstream: parser.no_mkstream,
        trimming: parser.finish(with_id)?,
        id,
        fields: rest,
    })
}

fn is_trimming(arg: &[u8]) -> bool {
    is_option(arg, "MAXLEN") || is_option(arg, "MINID")
}

impl Parser {
    /// Parses the arguments after `MAXLEN` or `MINID`. Returns the arguments after them.
    fn trimming<'a>(&mut self, option: &[u8], args: &'a [&'a [u8]]) -> Result<&'a [&'a [u8]], Status> {
        if self.to.is_some() {
            return Err(Status::Text(
                "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
            ));
        }
        let (sign, threshold, rest) = match args {
            [sign @ (b"~" | b"="), threshold, rest @ ..] => (Some(*sign), *threshold, rest),
            [threshold, rest @ ..] => (None, *threshold, rest),
            [] => return Err(Status::Syntax),
        };
        self.approximate = sign == Some(b"~");
        self.to = Some(if is_option(option, "MINID") {
            Trim::From(id(threshold, 0)?)
        } else {
            let negative = Status::Text("ERR The MAXLEN argument must be >= 0.");
            Trim::Length(u64::try_from(int(threshold)?).map_err(|_| negative)?)
        });
        Ok(rest)
    }

    fn finish(&self, with_id: bool) -> Result<Option<Trimming>, Status> {
        let Some(to) = self.to else {
            return match self.limit {
                Some(1..) => Err(Status::Text(
                    "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
                )),
                _ if !with_id => Err(Status::Text(
                    "ERR syntax error, XTRIM must be called with a trimming strategy",
                )),
                Some(0) => Err(LIMIT_IS_APPROXIMATE),
                None => Ok(None),
            };
        };
        if self.limit.is_some() && !self.approximate {
            return Err(LIMIT_IS_APPROXIMATE);
        }
        Ok(Some(Trimming {
            to,
            approximate: self.approximate,
            limit: self.limit,
            policy: self.policy.unwrap_or_default(),
        }))
    }
}

const LIMIT_IS_APPROXIMATE: Status =
    Status::Text("ERR syntax error, LIMIT cannot be used without the special ~ option");

/// The error of most commands for a missing group.
pub fn no_key_or_group(key: &[u8], group: &[u8], suffix: &str) -> Status {
    let (key, group) = (args::quoted(key), args::quoted(group));
    Status::Owned(format!(
        "NOGROUP No such key '{key}' or consumer group '{group}'{suffix}"
    ))
}

/// The error of `XGROUP` and `XINFO` for a missing group.
pub fn no_group(key: &[u8], group: &[u8]) -> Status {
    let (key, group) = (args::quoted(key), args::quoted(group));
    Status::Owned(format!(
        "NOGROUP No such consumer group '{group}' for key name '{key}'"
    ))
}

/// The reply for an id.
pub fn id_reply(id: StreamId) -> Reply {
    Reply::Bulk(id.to_string().into_bytes())
}

/// The reply for an entry: its id, and an array of its fields and values.
pub fn entry_reply(entry: Entry<'_>) -> Reply {
    Reply::Array(id_and_fields(entry).into())
}

/// An entry of `XREADGROUP CLAIM`, with its idle time and its number of deliveries before the command.
pub fn claimed_reply(entry: Entry<'_>, idle_ms: i64, deliveries: u64) -> Reply {
    let [id, fields] = id_and_fields(entry);
    Reply::Array(vec![
        id,
        fields,
        Reply::Int(idle_ms),
        Reply::Int(deliveries as i64),
    ])
}

fn id_and_fields(entry: Entry<'_>) -> [Reply; 2] {
    let mut texts = Vec::with_capacity(2 * entry.fields.len());
    for (field, value) in entry.fields {
        texts.push(Reply::from(field));
        texts.push(Reply::from(value));
    }
    [id_reply(entry.id), Reply::Array(texts)]
}

/// Milliseconds since `then_ms`, 0 if it is in the future.
pub fn elapsed_ms(db: &Db<'_>, then_ms: i64) -> i64 {
    db.reading_ms().saturating_sub(then_ms).max(0)
}
