//! Checks histories with porcupine-rs. Each line of the input is the history of one key, as a JSON array of calls.
//! Each line of the output is `linearizable`, `illegal` or `undecided`. The argument is the time limit for one key
//! in milliseconds.

use std::error::Error;
use std::time::Duration;

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};
use serde::Deserialize;

/// What a caller asked of a key, and the reply.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    /// `length` is the number of ids after the write. It is absent if the caller received no reply.
    Write { id: String, length: Option<usize> },
    /// The key had `length` ids, and ended with the ids in `last`.
    Read { length: usize, last: Vec<String> },
}

/// A call with its times in nanoseconds. A write without a reply never ends, because it can take effect at any time.
#[derive(Deserialize)]
struct Call {
    began: i64,
    ended: Option<i64>,
    action: Action,
}

/// The specification: a single copy of a key, to which each write appends its id.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
struct Key {
    length: usize,
    /// Each id follows a space. The search copies a string much faster than a list of strings.
    ids: String,
}

impl Model for Key {
    type State = Key;
    type Op = Action;
    type Metadata = ();

    fn init() -> Key {
        Key::default()
    }

    fn step(key: &Key, action: &Action) -> (bool, Key) {
        match action {
            Action::Write { id, length } => {
                let next = Key {
                    length: key.length + 1,
                    ids: format!("{} {id}", key.ids),
                };
                (length.is_none_or(|length| length == next.length), next)
            }
            Action::Read { length, last } => {
                let ending: String = last.iter().flat_map(|id| [" ", id]).collect();
                (*length == key.length && key.ids.ends_with(&ending), key.clone())
            }
        }
    }
}

fn operation(call: Call) -> Operation<Key> {
    Operation {
        client_id: None,
        call_time: call.began,
        return_time: call.ended.unwrap_or(i64::MAX),
        op: call.action,
        metadata: None,
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let limit_ms = std::env::args()
        .nth(1)
        .ok_or("the time limit in milliseconds is missing")?
        .parse()?;
    for line in std::io::stdin().lines() {
        let calls: Vec<Call> = serde_json::from_str(&line?)?;
        let history: Vec<_> = calls.into_iter().map(operation).collect();
        let verdict = match check_operations_timeout(&history, Duration::from_millis(limit_ms)) {
            CheckResult::Ok => "linearizable",
            CheckResult::Illegal => "illegal",
            CheckResult::Unknown => "undecided",
        };
        println!("{verdict}");
    }
    Ok(())
}
