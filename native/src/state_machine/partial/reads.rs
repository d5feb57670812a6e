//! Reads that the leader executes for other processes, outside of the log (rule H2).

use crate::clock::boottime_ns;
use crate::command::route::{execute_over, execute_transaction_over};
use crate::command::{self, CommandResult};
use crate::keyspace::Keyspace;
use crate::reply::Reply;
use crate::resp::{self, Protocol};
use crate::state_machine::Outcomes;
use crate::state_machine::request::Request;
use crate::status::Status;
use crate::version::LOCAL;

/// After replies of this size, the remaining reads wait until the connection has taken the first ones.
const REPLY_BYTES_MAX: usize = 1024 * 1024;

const NO_READ: Status = Status::Text("ERR only a read can run outside of the log");

/// What the calling thread may execute.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Whether the thread sends heartbeats, so that it must stop before a request that can take long (rule G4).
    pub is_worker: bool,
    /// After the first request, no further one starts at this time of the lease clock.
    pub until_ns: u64,
}

/// Executes the first reads of a request chunk, and returns their outcomes with numbers from `first_seq` on.
/// Only a worker can return none.
pub fn execute_reads(keyspace: &Keyspace, mut chunk: &[u8], first_seq: u64, pace: Pace) -> Outcomes {
    let (mut outcomes, mut reply, mut reply_bytes) = (Outcomes::default(), Vec::new(), 0);
    for seq in first_seq.. {
        let Some((length, rest)) = chunk.split_first_chunk::<4>() else {
            break;
        };
        let (bytes, rest) = rest.split_at(rest.len().min(u32::from_le_bytes(*length) as usize));
        let request = Request::parse(bytes).filter(|request| !request.writes(LOCAL));
        if pace.is_worker
            && request
                .as_ref()
                .is_some_and(|request| !request.is_inline(keyspace))
        {
            break;
        }
        reply.clear();
        let result = execute(keyspace, request).unwrap_or_else(Reply::Error);
        resp::encode_reply(&result, Protocol::Lossless, &mut reply);
        outcomes.reply(seq, &reply);
        reply_bytes += reply.len();
        chunk = rest;
        if reply_bytes >= REPLY_BYTES_MAX || boottime_ns() >= pace.until_ns {
            break;
        }
    }
    outcomes
}

fn execute(keyspace: &Keyspace, request: Option<Request<'_>>) -> CommandResult {
    match request {
        Some(Request::Command(argv)) => execute_over(&[keyspace], &argv),
        Some(Request::Transaction(commands)) => {
            let commands: Vec<command::Args<'_>> = commands.iter().map(|argv| argv.as_slice()).collect();
            execute_transaction_over(&[keyspace], &commands)
        }
        Some(Request::Part(_)) | None => Err(NO_READ),
    }
}
