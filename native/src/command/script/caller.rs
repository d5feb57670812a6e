//! `HOLDFAST.AS permissions client observed eval ...` runs a script with what is known about its caller.
//!
//! Users, clients and subscribers belong to one process, but every peer runs the script. So the request contains
//! everything that the other peers need. `src/commands/script-caller.ts` builds it.

use crate::clock::boottime_ns;
use crate::command::{Args, CommandResult, Locks, Spec, find, known};
use crate::keyspace::{Database, Db};
use crate::nonblocking;
use crate::resp::encode_request;
use crate::version::LOCAL;
use std::fmt::NumBuffer;

/// The number of arguments before the wrapped request, including the name of the wrapper.
pub const WRAPPER_LENGTH: usize = 4;
/// The permissions of a user without restrictions. They need no check.
const UNRESTRICTED: &[u8] = b"+* ~* &*";
/// A Redis client that neither tracks keys nor is monitored.
const PLAIN_CLIENT: &[u8] = b"0 0";
/// `MONITOR` shows no more of a command than this.
const TRACED_BYTES_MAX: usize = 64 * 1024;

/// The caller of a script. The default is a method of a store without a log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Caller<'a> {
    /// The commands, keys and channels that the script may use. `None` if the caller has no restrictions.
    pub permissions: Option<&'a [u8]>,
    /// Set if the caller is a Redis client of this process.
    pub client: Option<Client>,
    /// The result of [`super::observe`] in the process of the caller.
    pub observed: &'a [u8],
}

impl<'a> Caller<'a> {
    /// Reads the arguments of the wrapper, and starts the next script of the client's trace.
    pub fn begin(db: &Db<'_>, argv: Args<'a>) -> Caller<'a> {
        // Every peer runs this request, but the ids name a client of the sending process. On another peer
        // they could name an unrelated client, which would receive the invalidations and the trace.
        let client = Client::parse(argv[2]).filter(|_| db.is_called_here());
        if let Some(Client { trace: id @ 1.., .. }) = client {
            // A script that gave up halfway would appear twice in the trace.
            nonblocking::defer();
            db.activity().lock().traces.begin_script(id);
        }
        Caller {
            permissions: Some(argv[1]).filter(|&permissions| permissions != UNRESTRICTED),
            client,
            observed: argv[3],
        }
    }
}

/// A Redis client that waits for a script. Its ids are only valid in its own process, and 0 stands for none.
#[derive(Clone, Copy, Debug)]
pub struct Client {
    /// The inbox that receives invalidations for the keys that the script reads.
    inbox: u64,
    /// The trace that collects the commands of the script for `MONITOR`.
    trace: u64,
}

impl Client {
    fn parse(text: &[u8]) -> Option<Client> {
        let (inbox, trace) = str::from_utf8(text).ok()?.split_once(' ')?;
        Some(Client {
            inbox: inbox.parse().ok()?,
            trace: trace.parse().ok()?,
        })
    }

    /// Tracks the keys of a read. They must be locked, so that no write comes between the read and this call.
    pub fn track(self, db: &Db<'_>, keys: Args<'_>) {
        if self.inbox != 0 {
            db.broker().track(self.inbox, keys);
        }
    }

    /// Adds a command that has run in `database` to the statistics, and to the trace.
    pub fn report(
        self,
        db: &Db<'_>,
        database: Database,
        argv: Args<'_>,
        started_ns: u64,
        result: &CommandResult,
    ) {
        let nanos = boottime_ns().saturating_sub(started_ns);
        let is_named = |row: &&Spec| argv[1].eq_ignore_ascii_case(row.name.as_bytes());
        let spec = find(argv[0], LOCAL);
        let name = match spec.map(|spec| (spec.name, spec.subcommands.iter().find(is_named))) {
            Some((name, None)) => name,
            Some((name, Some(subcommand))) => &format!("{name}|{}", subcommand.name),
            None => &String::from_utf8_lossy(argv[0]).to_ascii_lowercase(),
        };
        let mut activity = db.activity().lock();
        activity.counts.add_call(name, nanos, result.is_err());
        if self.trace != 0 {
            activity
                .traces
                .add(self.trace, |out| encode_traced(database, argv, out));
        }
    }
}

/// Appends an array of the database and the start of the command.
fn encode_traced(database: Database, argv: Args<'_>, out: &mut Vec<u8>) {
    let mut digits = NumBuffer::new();
    let (mut parts, mut room) = (
        vec![database.format_into(&mut digits).as_bytes()],
        TRACED_BYTES_MAX,
    );
    for argument in argv {
        parts.push(&argument[..argument.len().min(room)]);
        match room.checked_sub(argument.len() + 1) {
            Some(left) => room = left,
            None => break,
        }
    }
    encode_request(&parts, out);
}

/// Wraps the request of an unrestricted Redis client in a native pipeline. Returns `None` if it runs no script.
pub fn wrap_for_client<'a>(
    spec: &Spec,
    argv: Args<'a>,
    observed: &'a [u8],
) -> Option<(&'static Spec, Vec<&'a [u8]>)> {
    (spec.locks == Locks::OnDemand).then(|| {
        let wrapper = known(if spec.write {
            "holdfast.as"
        } else {
            "holdfast.as_ro"
        });
        let head = [
            wrapper.name.as_bytes(),
            UNRESTRICTED,
            PLAIN_CLIENT,
            observed,
            spec.name.as_bytes(),
        ];
        (wrapper, [&head, &argv[1..]].concat())
    })
}
