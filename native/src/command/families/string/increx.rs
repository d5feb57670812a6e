//! `INCREX`: an increment with bounds and an expiry, in integers or in long doubles.

use crate::command::args::{has_option, int, is_option};
use crate::command::expiry::{self, Unit};
use crate::command::{Args, CommandResult};
use crate::keyspace::{Class, Db, Expiry};
use crate::number::long_double::{self, LongDouble, Parsed};
use crate::reply::Reply;
use crate::status::Status;

const CROSSED_BOUNDS: Status = Status::Text("ERR LBOUND can't be greater than UBOUND");

/// The arithmetic that `BYINT` or `BYFLOAT` selects.
trait Number: Copy {
    const ZERO: Self;
    const LOWEST: Self;
    const HIGHEST: Self;
    /// The keyspace event, which is that of the older command with this arithmetic.
    const EVENT: &'static str;
    /// The error if the difference between the new and the old value is no such number.
    const STEP_TOO_LARGE: Status;

    /// Parses the value of the key.
    fn of_value(db: &Db<'_>, text: &[u8]) -> Result<Self, Status>;
    /// Parses the argument of the option `name`. `limit` is the default of this bound.
    fn of_bound(db: &Db<'_>, text: &[u8], name: &str, limit: Self) -> Result<Self, Status>;
    fn sum(self, other: Self) -> Option<Self>;
    fn difference(self, other: Self) -> Option<Self>;
    fn is_less(self, other: Self) -> bool;
    fn text(self, db: &Db<'_>) -> String;
    fn reply(self, db: &Db<'_>) -> Reply;
}

impl Number for i64 {
    const ZERO: i64 = 0;
    const LOWEST: i64 = i64::MIN;
    const HIGHEST: i64 = i64::MAX;
    const EVENT: &'static str = "incrby";
    const STEP_TOO_LARGE: Status = Status::Text("ERR applied increment would overflow");

    fn of_value(_: &Db<'_>, text: &[u8]) -> Result<i64, Status> {
        int(text)
    }

    fn of_bound(_: &Db<'_>, text: &[u8], name: &str, _: i64) -> Result<i64, Status> {
        int(text).map_err(|_| Status::Owned(format!("ERR {name} is not an integer or out of range")))
    }

    fn sum(self, other: i64) -> Option<i64> {
        self.checked_add(other)
    }

    fn difference(self, other: i64) -> Option<i64> {
        self.checked_sub(other)
    }

    fn is_less(self, other: i64) -> bool {
        self < other
    }

    fn text(self, _: &Db<'_>) -> String {
        self.to_string()
    }

    fn reply(self, _: &Db<'_>) -> Reply {
        Reply::Int(self)
    }
}

/// Parses a long double, and counts the work. Returns `None` if the text is no number.
fn parse_float(db: &Db<'_>, text: &[u8]) -> Result<Option<Parsed>, Status> {
    db.charge(long_double::parse_steps(text))?;
    Ok(long_double::parse(text).ok())
}

impl Number for LongDouble {
    const ZERO: LongDouble = LongDouble::ZERO;
    const LOWEST: LongDouble = LongDouble::MAX.negated();
    const HIGHEST: LongDouble = LongDouble::MAX;
    const EVENT: &'static str = "incrbyfloat";
    const STEP_TOO_LARGE: Status = Status::Text("ERR applied increment would be Infinity");

    fn of_value(db: &Db<'_>, text: &[u8]) -> Result<LongDouble, Status> {
        match parse_float(db, text)?.ok_or(Status::NotFloat)? {
            Parsed::Finite(value) => Ok(value),
            Parsed::Infinite => Err(Status::Text("ERR value cannot be Infinity")),
        }
    }

    fn of_bound(db: &Db<'_>, text: &[u8], name: &str, limit: LongDouble) -> Result<LongDouble, Status> {
        match parse_float(db, text)? {
            None => Err(Status::Owned(format!("ERR {name} is not a valid float"))),
            Some(Parsed::Finite(bound)) => Ok(bound),
            // `LBOUND -inf` and `UBOUND inf` exclude no number, and the opposite signs exclude all.
            Some(Parsed::Infinite) if text.starts_with(b"-") == limit.is_below(LongDouble::ZERO) => Ok(limit),
            Some(Parsed::Infinite) => Err(CROSSED_BOUNDS),
        }
    }

    fn sum(self, other: LongDouble) -> Option<LongDouble> {
        self.plus(other)
    }

    fn difference(self, other: LongDouble) -> Option<LongDouble> {
        self.plus(other.negated())
    }

    fn is_less(self, other: LongDouble) -> bool {
        self.is_below(other)
    }

    fn text(self, db: &Db<'_>) -> String {
        let text = self.format();
        db.record_steps(long_double::parse_steps(text.as_bytes()));
        text
    }

    fn reply(self, db: &Db<'_>) -> Reply {
        Reply::Decimal(self.text(db))
    }
}

#[derive(Clone, Copy)]
enum Increment {
    Int(i64),
    Float(LongDouble),
}

impl Increment {
    fn of_int(text: &[u8]) -> Result<Increment, Status> {
        let refusal = Status::Text("ERR Increment is not an integer or out of range");
        int(text).map(Increment::Int).map_err(|_| refusal)
    }

    fn of_float(db: &Db<'_>, text: &[u8]) -> Result<Increment, Status> {
        match parse_float(db, text)? {
            Some(Parsed::Finite(by)) => Ok(Increment::Float(by)),
            Some(Parsed::Infinite) => Err(Status::Text("ERR BYFLOAT increment cannot be Infinity")),
            None => Err(Status::Text("ERR Increment is not a valid float")),
        }
    }
}

/// The options. Each can appear once, in any order, so the bounds remain text until the arithmetic is known.
#[derive(Default)]
struct Options<'a> {
    increment: Option<Increment>,
    lower: Option<&'a [u8]>,
    upper: Option<&'a [u8]>,
    saturates: bool,
    expiry: Option<(Unit, &'a [u8])>,
    persists: bool,
    /// `ENX`: the new expiry applies only to a key that has none.
    keeps_old_expiry: bool,
}

impl<'a> Options<'a> {
    fn parse(db: &Db<'_>, args: &[&'a [u8]]) -> Result<Options<'a>, Status> {
        let mut options = Options::default();
        let mut rest = args.iter().copied();
        while let Some(arg) = rest.next() {
            let mut value = || rest.next().ok_or(Status::Syntax);
            let has_expiry = options.persists || options.expiry.is_some();
            if is_option(arg, "BYINT") && options.increment.is_none() {
                options.increment = Some(Increment::of_int(value()?)?);
            } else if is_option(arg, "BYFLOAT") && options.increment.is_none() {
                options.increment = Some(Increment::of_float(db, value()?)?);
            } else if is_option(arg, "LBOUND") && options.lower.is_none() {
                options.lower = Some(value()?);
            } else if is_option(arg, "UBOUND") && options.upper.is_none() {
                options.upper = Some(value()?);
            } else if is_option(arg, "SATURATE") && !options.saturates {
                options.saturates = true;
            } else if is_option(arg, "ENX") && !options.keeps_old_expiry && !options.persists {
                options.keeps_old_expiry = true;
            } else if is_option(arg, "PERSIST") && !options.keeps_old_expiry && !has_expiry {
                options.persists = true;
            } else {
                let unit = Unit::of_option(arg).filter(|_| !has_expiry);
                options.expiry = Some((unit.ok_or(Status::Syntax)?, value()?));
            }
        }
        Ok(options)
    }

    fn bounds<N: Number>(&self, db: &Db<'_>) -> Result<(N, N), Status> {
        let bound = |text: Option<&[u8]>, name: &str, limit: N| {
            text.map_or(Ok(limit), |text| N::of_bound(db, text, name, limit))
        };
        let lower = bound(self.lower, "LBOUND", N::LOWEST)?;
        let upper = bound(self.upper, "UBOUND", N::HIGHEST)?;
        if upper.is_less(lower) {
            return Err(CROSSED_BOUNDS);
        }
        Ok((lower, upper))
    }

    /// Returns the change of the expiry of `key`, which is [`Expiry::Keep`] if there is none.
    fn new_expiry(&self, db: &Db<'_>, key: &[u8]) -> Result<Expiry, Status> {
        let expires = matches!(db.expire_at(key), Some(Expiry::At(_)));
        match self.expiry {
            Some((unit, time)) => {
                let at = expiry::future(int(time)?, unit, db, "increx")?;
                let keeps = expires && self.keeps_old_expiry;
                Ok(if keeps { Expiry::Keep } else { Expiry::At(at) })
            }
            None if self.keeps_old_expiry => Err(Status::Text("ERR ENX flag requires an expiration")),
            None if self.persists && expires => Ok(Expiry::Never),
            None => Ok(Expiry::Keep),
        }
    }
}

/// Parsing and formatting a long double can take milliseconds, even for a short text such as `1e4000`.
pub(super) fn has_fractions(argv: Args<'_>) -> bool {
    has_option(&argv[2..], &["BYFLOAT"])
}

pub(super) fn increx(db: &mut Db<'_>, argv: Args<'_>) -> CommandResult {
    let options = Options::parse(db, &argv[2..])?;
    match options.increment.unwrap_or(Increment::Int(1)) {
        Increment::Int(by) => add(db, argv[1], by, &options),
        Increment::Float(by) => add(db, argv[1], by, &options),
    }
}

/// Returns the value afterwards, and the amount by which it has changed.
fn add<N: Number>(db: &mut Db<'_>, key: &[u8], by: N, options: &Options<'_>) -> CommandResult {
    let (lower, upper) = options.bounds::<N>(db)?;
    let expiry = options.new_expiry(db, key)?;
    let old = db
        .string(key)?
        .map_or(Ok(N::ZERO), |text| N::of_value(db, text))?;
    let new = match old.sum(by) {
        Some(sum) if !sum.is_less(lower) && !upper.is_less(sum) => sum,
        // A refused increment neither creates the key nor changes its expiry.
        _ if !options.saturates => return Ok(Reply::Array(vec![old.reply(db), N::ZERO.reply(db)])),
        Some(sum) if sum.is_less(lower) => lower,
        None if by.is_less(N::ZERO) => lower,
        _ => upper,
    };
    let applied = new.difference(old).ok_or(N::STEP_TOO_LARGE)?;
    if matches!(expiry, Expiry::At(at) if at <= db.now_ms()) {
        db.delete(key);
    } else {
        let text = new.text(db);
        db.put_string(key, text.as_bytes(), expiry);
        db.notify(Class::String, N::EVENT, key);
        match expiry {
            Expiry::At(_) => db.announce(Class::Generic, "expire", key),
            Expiry::Never => db.announce(Class::Generic, "persist", key),
            Expiry::Keep => {}
        }
    }
    Ok(Reply::Array(vec![new.reply(db), applied.reply(db)]))
}
