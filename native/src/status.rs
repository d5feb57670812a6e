//! The errors of commands, with the messages of Redis.

/// Why a command failed. It has not changed any data, unless it is a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The value of the key has another type.
    WrongType,
    /// An argument or a value is not a 64-bit integer.
    NotInteger,
    /// An argument or a value is not a finite number.
    NotFloat,
    /// The options are invalid, or cannot be combined.
    Syntax,
    /// The result of an increment does not fit into 64 bits.
    Overflow,
    /// The result of an increment is NaN or infinite.
    NotFinite,
    /// The list has no element with this index.
    IndexOutOfRange,
    /// An argument is out of range.
    OutOfRange,
    /// The key does not exist.
    NoSuchKey,
    /// The string would be longer than 512 MiB.
    StringTooLong,
    /// The request has reached its limit of steps.
    TooManySteps,
    /// The reply would repeat data until it exceeds its limit.
    ReplyTooLong,
    /// The number of arguments is wrong for this command (in lower case).
    Arity(String),
    /// The command does not exist. Contains the message of Redis.
    UnknownCommand(String),
    /// The expiry is invalid for this command (in lower case).
    InvalidExpire(&'static str),
    /// Any other error. The message begins with its code, such as `ERR`.
    Text(&'static str),
    /// Like [`Status::Text`], for messages that contain arguments.
    Owned(String),
}

impl Status {
    /// Returns the message of the error reply without the leading `-`. It begins with a code.
    pub fn text(&self) -> std::borrow::Cow<'static, str> {
        let fixed = match self {
            Status::WrongType => "WRONGTYPE Operation against a key holding the wrong kind of value",
            Status::NotInteger => "ERR value is not an integer or out of range",
            Status::NotFloat => "ERR value is not a valid float",
            Status::Syntax => "ERR syntax error",
            Status::Overflow => "ERR increment or decrement would overflow",
            Status::NotFinite => "ERR increment would produce NaN or Infinity",
            Status::IndexOutOfRange => "ERR index out of range",
            Status::OutOfRange => "ERR value is out of range, must be positive",
            Status::NoSuchKey => "ERR no such key",
            Status::StringTooLong => "ERR string exceeds maximum allowed size (proto-max-bulk-len)",
            Status::TooManySteps => "ERR the request needs too many steps; split the work into several calls",
            Status::ReplyTooLong => "ERR the reply would be too long; request less in one call",
            Status::Text(text) => text,
            Status::Arity(name) => {
                return format!("ERR wrong number of arguments for '{name}' command").into();
            }
            Status::InvalidExpire(name) => {
                return format!("ERR invalid expire time in '{name}' command").into();
            }
            Status::UnknownCommand(text) | Status::Owned(text) => return text.clone().into(),
        };
        fixed.into()
    }
}
