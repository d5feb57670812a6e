//! A keyspace for tests of commands, with a clock that the test controls.

use super::execute;
use crate::keyspace::{Keyspace, Scope, WallOffset};
use crate::reply::Reply;
use crate::status::Status;
use crate::value::{HashValue, ListValue, SetValue, ZSetValue};
use std::cell::Cell;

/// From this number of requests on, only every 200th is followed by a check of the invariants, because a
/// check visits all keys.
const VERIFIED_REQUESTS: u64 = 200;

/// A keyspace that executes commands at a time that the test sets. The clock starts at one million
/// milliseconds, and the seed changes with every request.
pub struct TestDb {
    /// The keyspace under test.
    pub keyspace: Keyspace,
    now_ms: Cell<i64>,
    seed: Cell<u64>,
}

impl Default for TestDb {
    fn default() -> Self {
        TestDb::new()
    }
}

impl TestDb {
    /// An empty keyspace.
    pub fn new() -> TestDb {
        TestDb::ahead_of_wall(0)
    }

    /// As [`TestDb::new`], but the keyspace's clock is ahead of the wall clock by `ms`. The wall clock shows one million.
    pub fn ahead_of_wall(ms: i64) -> TestDb {
        let now_ms = 1_000_000 + ms;
        let db = TestDb {
            keyspace: Keyspace::with_log_clock(now_ms),
            now_ms: Cell::new(now_ms),
            seed: Cell::new(0),
        };
        db.keyspace.set_wall_offset(WallOffset::between(ms, 0));
        db
    }

    /// Runs a request and returns its reply, or [`Reply::Error`]. Checks the invariants of the keyspace
    /// afterwards.
    pub fn run(&self, args: &[&str]) -> Reply {
        let args: Vec<&[u8]> = args.iter().map(|arg| arg.as_bytes()).collect();
        self.run_bytes(&args)
    }

    /// As [`TestDb::run`], for arguments that are not text.
    pub fn run_bytes(&self, args: &[&[u8]]) -> Reply {
        self.seed.set(self.seed.get() + 1);
        let result = execute::execute(&self.keyspace, args, self.now_ms.get(), self.seed.get());
        if self.seed.get() < VERIFIED_REQUESTS || self.seed.get().is_multiple_of(VERIFIED_REQUESTS) {
            self.keyspace.verify();
        }
        result.unwrap_or_else(Reply::Error)
    }

    /// Runs a request that must fail. Returns the text of the error.
    pub fn error(&self, args: &[&str]) -> String {
        match self.run(args) {
            Reply::Error(status) => status.text().into_owned(),
            reply => panic!("{args:?} gave {reply:?}"),
        }
    }

    /// Runs a request that must fail. Returns the error.
    pub fn status(&self, args: &[&str]) -> Status {
        match self.run(args) {
            Reply::Error(status) => status,
            reply => panic!("{args:?} gave {reply:?}"),
        }
    }

    /// Runs a request. Returns the strings of its reply, with `(nil)` for null.
    pub fn texts(&self, args: &[&str]) -> Vec<String> {
        flatten(self.run(args))
    }

    /// Runs a request and returns its integer reply. Panics on other replies.
    pub fn int(&self, args: &[&str]) -> i64 {
        match self.run(args) {
            Reply::Int(n) => n,
            reply => panic!("{args:?} gave {reply:?}"),
        }
    }

    /// Stores a small collection under `key`. `kind` is the name of its type, as `TYPE` returns it.
    pub fn put_collection(&self, kind: &str, key: &str) {
        let mut db = self.keyspace.db_for(key.as_bytes());
        let put = match kind {
            "hash" => db.upsert(key.as_bytes(), |hash: &mut HashValue| hash.set(b"f", b"v")),
            "list" => db
                .upsert(key.as_bytes(), |list: &mut ListValue| list.push_back(b"x"))
                .map(|()| true),
            "set" => db.upsert(key.as_bytes(), |set: &mut SetValue| set.add(b"1")),
            _ => db.upsert(key.as_bytes(), |zset: &mut ZSetValue| {
                zset.insert(1.0, b"m").is_none()
            }),
        };
        put.expect("another type is there");
    }

    /// Moves the clock.
    pub fn advance(&self, ms: i64) {
        self.now_ms.set(self.now_ms.get() + ms);
        self.keyspace.set_log_ms(self.now_ms.get());
    }

    /// The time of the clock.
    pub fn now_ms(&self) -> i64 {
        self.now_ms.get()
    }
}

/// The strings of a reply, including nested ones, in order.
pub fn flatten(reply: Reply) -> Vec<String> {
    match reply {
        Reply::Bulk(bytes) => vec![String::from_utf8(bytes).expect("text")],
        Reply::Simple(text) => vec![text.into()],
        Reply::Null | Reply::NullArray => vec!["(nil)".into()],
        Reply::Int(n) => vec![n.to_string()],
        Reply::Bool(flag) => vec![u8::from(flag).to_string()],
        Reply::Decimal(text) | Reply::Line(text) => vec![text],
        Reply::Double(value) => vec![crate::number::format_double(value)],
        Reply::Array(items) | Reply::Set(items) => items.into_iter().flat_map(flatten).collect(),
        Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::ByKey(pairs) => pairs
            .into_iter()
            .flat_map(|(key, value)| [key, value])
            .flat_map(flatten)
            .collect(),
        Reply::Error(status) => panic!("refused: {}", status.text()),
    }
}

fn split(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// As [`TestDb::run`], for a line of arguments with single spaces between them.
pub fn run(db: &TestDb, line: &str) -> Reply {
    db.run(&split(line))
}

/// As [`TestDb::error`], for a line of arguments with single spaces between them.
pub fn error(db: &TestDb, line: &str) -> String {
    db.error(&split(line))
}

/// As [`TestDb::int`], for a line of arguments with single spaces between them.
pub fn int(db: &TestDb, line: &str) -> i64 {
    db.int(&split(line))
}

/// As [`TestDb::texts`], for a line of arguments with single spaces between them.
pub fn texts(db: &TestDb, line: &str) -> Vec<String> {
    db.texts(&split(line))
}

/// As [`texts`], joined with spaces.
pub fn text(db: &TestDb, line: &str) -> String {
    texts(db, line).join(" ")
}

/// A keyspace after these requests, which must succeed.
pub fn with(lines: &[&str]) -> TestDb {
    let db = TestDb::new();
    lines.iter().for_each(|line| drop(texts(&db, line)));
    db
}

/// The result of `OBJECT ENCODING`, if the key exists.
pub fn encoding(db: &TestDb, key: &str) -> Option<&'static str> {
    let key = key.as_bytes();
    db.keyspace.db(Scope::Keys(&[key])).encoding(key)
}
