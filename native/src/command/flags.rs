//! The flags, ACL categories and tips of a row. `src/native/addon-commands.ts` has the same names, which
//! `test/commands/table.test.ts` checks.

/// A property of a command. Most are flags of Redis, which `COMMAND INFO` reports. The flags `write`, `readonly`
/// and `denyoom` of Redis follow from the kind of the row, so a row usually does not list them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// The command is for operators. It has the ACL categories `@admin` and `@dangerous`.
    Admin,
    /// Redis accepts the command while a script is busy.
    AllowBusy,
    /// The command can block its client. It needs a case in [`crate::command::wait_of`].
    Blocking,
    /// Redis calls the command fast: O(1) or O(log n). It has the ACL category `@fast` instead of `@slow`.
    Fast,
    /// Redis accepts the command while it loads its data.
    Loading,
    /// A request without keys is valid.
    NoMandatoryKeys,
    /// Scripts cannot call the command.
    NoScript,
    /// The command sends or describes messages, and changes no key.
    PubSub,
    /// Redis reports `readonly` for this script command, although a script is no read for ACLs.
    ReadOnly,
    /// `MONITOR` of Redis shows the commands of the script after the request, instead of before it.
    SkipMonitor,
    /// Redis accepts the command on a replica that has lost its master.
    Stale,
    /// Redis reports `write`, although the command has no keys. `FUNCTION LOAD` is an example.
    Write,

    /// The write takes microseconds for each argument, whatever the size of the value. So the shard worker
    /// applies it without a change to the apply thread. [`Flag::Fast`] promises less: `GETDEL` has it, but its
    /// reply can have 512 MiB. If in doubt, omit this flag: a plain command on small values is inline without it.
    Inline,
    /// As [`Flag::Inline`], if the elements at the ends of the lists are short. The write takes one of them.
    InlineAtEnds,
    /// A cluster client sends the command to each master, which therefore runs it only on its own shards.
    PerNode,
    /// The reply contains the whole value of each key. A pipeline uses the size of these values to limit the
    /// memory of its pending replies.
    ReturnsValue,
    /// As [`Flag::ReturnsValue`], if the arguments after the key are `0` and `-1`.
    ReturnsRange,
}

impl Flag {
    /// The name in `COMMAND INFO`, or `None` if Redis does not have this flag.
    pub const fn redis_name(self) -> Option<&'static str> {
        Some(match self {
            Flag::Admin => "admin",
            Flag::AllowBusy => "allow_busy",
            Flag::Blocking => "blocking",
            Flag::Fast => "fast",
            Flag::Loading => "loading",
            Flag::NoMandatoryKeys => "no_mandatory_keys",
            Flag::NoScript => "noscript",
            Flag::PubSub => "pubsub",
            Flag::ReadOnly => "readonly",
            Flag::SkipMonitor => "skip_monitor",
            Flag::Stale => "stale",
            Flag::Write => "write",
            Flag::Inline | Flag::InlineAtEnds | Flag::PerNode | Flag::ReturnsValue | Flag::ReturnsRange => {
                return None;
            }
        })
    }
}

/// An ACL category that does not follow from the flags. `@read`, `@write`, `@fast`, `@slow` and `@blocking` do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant is the category of Redis with its name")]
pub enum Category {
    Admin,
    Bitmap,
    Connection,
    Dangerous,
    Geo,
    Hash,
    HyperLogLog,
    Keyspace,
    List,
    PubSub,
    Scripting,
    Set,
    SortedSet,
    Stream,
    String,
}

impl Category {
    /// The name in ACL rules, without the `@`.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// A hint in `COMMAND INFO` for clients and proxies, which Redis calls a command tip. holdfast only reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tip {
    /// The same request on the same data can have another reply.
    RandomOutput,
    /// The order of the elements in the reply can vary.
    RandomOrder,
    /// A cluster client sends the request to all masters and replicas.
    AllNodes,
    /// A cluster client sends the request to all masters.
    AllShards,
    /// A cluster client divides the keys of the request by their slots.
    MultiShard,
    /// A cluster client needs its own code to choose the nodes.
    SpecialRequest,
    /// The request has succeeded if no node has returned an error.
    AllSucceeded,
    /// The request has succeeded if one node has returned no error.
    OneSucceeded,
    /// The result is the logical AND of the replies.
    AggLogicalAnd,
    /// The result is the sum of the replies.
    AggSum,
    /// A cluster client needs its own code to combine the replies.
    SpecialResponse,
}

impl Tip {
    /// The text in `COMMAND INFO`.
    pub const fn name(self) -> &'static str {
        match self {
            Tip::RandomOutput => "nondeterministic_output",
            Tip::RandomOrder => "nondeterministic_output_order",
            Tip::AllNodes => "request_policy:all_nodes",
            Tip::AllShards => "request_policy:all_shards",
            Tip::MultiShard => "request_policy:multi_shard",
            Tip::SpecialRequest => "request_policy:special",
            Tip::AllSucceeded => "response_policy:all_succeeded",
            Tip::OneSucceeded => "response_policy:one_succeeded",
            Tip::AggLogicalAnd => "response_policy:agg_logical_and",
            Tip::AggSum => "response_policy:agg_sum",
            Tip::SpecialResponse => "response_policy:special",
        }
    }
}
