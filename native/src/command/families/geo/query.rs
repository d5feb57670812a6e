//! Parses the arguments of searches. Arguments are checked in the order of Redis, which also looks up the
//! source and the center member on the way. So a request with several errors returns the same error as in
//! Redis.

use super::{position, unit};
use crate::command::Args;
use crate::command::args::{float, int, is_option};
use crate::status::Status;
use crate::structure::geohash::{self, Position, Shape};
use crate::value::ZSetValue;

const NO_MEMBER: Status = Status::Text("ERR could not decode requested zset member");

/// The command that is parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandKind {
    /// `GEORADIUS key longitude latitude radius unit`.
    Radius {
        /// Whether `STORE` and `STOREDIST` are allowed.
        stores: bool,
    },
    /// `GEORADIUSBYMEMBER key member radius unit`.
    RadiusByMember {
        /// Whether `STORE` and `STOREDIST` are allowed.
        stores: bool,
    },
    /// `GEOSEARCH key`.
    Search,
    /// `GEOSEARCHSTORE destination key`.
    SearchStore,
}

/// The order of the results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Nearest first.
    Ascending,
    /// Farthest first.
    Descending,
}

/// A parsed search.
#[derive(Debug, Default)]
pub struct Query<'a> {
    /// The center of the search. Not set if the source does not exist.
    pub center: Position,
    shape: Option<Shape>,
    /// Length of the unit for distances in the reply, in meters.
    pub unit: f64,
    /// `WITHDIST`.
    pub with_distance: bool,
    /// `WITHHASH`.
    pub with_hash: bool,
    /// `WITHCOORD`.
    pub with_position: bool,
    /// `ASC` or `DESC`. Without them, the order is that of the cells.
    pub order: Option<Order>,
    /// `COUNT`.
    pub count: Option<usize>,
    /// `ANY`: return the first matches that are found.
    pub any: bool,
    /// The key for the result.
    pub destination: Option<&'a [u8]>,
    /// `STOREDIST`: store distances instead of positions.
    pub store_distance: bool,
    from_member: bool,
    from_position: bool,
}

/// Parses a length. Returns `missing` if it is not a number, and `negative` if it is negative.
fn length(arg: &[u8], missing: &'static str, negative: &'static str) -> Result<f64, Status> {
    let length = float(arg).map_err(|_| Status::Text(missing))?;
    if length < 0.0 {
        return Err(Status::Text(negative));
    }
    Ok(length)
}

impl<'a> Query<'a> {
    /// Parses the arguments of a request. `source` is the sorted set to search, if it exists.
    ///
    /// # Errors
    /// The errors of Redis.
    pub fn parse(argv: Args<'a>, kind: CommandKind, source: Option<&ZSetValue>) -> Result<Query<'a>, Status> {
        let mut query = Query {
            unit: 1.0,
            ..Query::default()
        };
        let options = match kind {
            CommandKind::Radius { .. } => {
                query.center = position(argv[2], argv[3])?;
                query.radius(argv[4], argv[5])?;
                &argv[6..]
            }
            CommandKind::RadiusByMember { .. } => {
                if let Some(source) = source {
                    query.member(argv[2], source)?;
                    query.radius(argv[3], argv[4])?;
                }
                &argv[5..]
            }
            CommandKind::Search => &argv[2..],
            CommandKind::SearchStore => {
                query.destination = Some(argv[1]);
                &argv[3..]
            }
        };
        query.options(options, kind, source)?;
        query.check(argv[0], kind)?;
        Ok(query)
    }

    /// The shape to search. [`Query::parse`] fails if it is missing, unless the source does not exist.
    pub fn shape(&self) -> Shape {
        self.shape.unwrap_or(Shape::Circle(0.0))
    }

    fn member(&mut self, member: &[u8], source: &ZSetValue) -> Result<(), Status> {
        let score = source.score(member).ok_or(NO_MEMBER)?;
        self.center = geohash::decode(score);
        Ok(())
    }

    fn radius(&mut self, radius: &[u8], name: &[u8]) -> Result<(), Status> {
        let radius = length(radius, "ERR need numeric radius", "ERR radius cannot be negative")?;
        self.unit = unit(name)?;
        self.shape = Some(Shape::Circle(radius * self.unit));
        Ok(())
    }

    fn rectangle(&mut self, width: &[u8], height: &[u8], name: &[u8]) -> Result<(), Status> {
        // As in Redis, both are checked to be numbers before either is checked to be positive.
        let width = float(width).map_err(|_| Status::Text("ERR need numeric width"))?;
        let negative = "ERR height or width cannot be negative";
        let height = length(height, "ERR need numeric height", negative)?;
        if width < 0.0 {
            return Err(Status::Text(negative));
        }
        self.unit = unit(name)?;
        self.shape = Some(Shape::Rectangle {
            width: width * self.unit,
            height: height * self.unit,
        });
        Ok(())
    }

    fn options(
        &mut self,
        mut rest: &[&'a [u8]],
        kind: CommandKind,
        source: Option<&ZSetValue>,
    ) -> Result<(), Status> {
        while let [arg, tail @ ..] = rest {
            let left = if self.flag(arg) {
                Some(tail)
            } else if let [number, left @ ..] = tail
                && is_option(arg, "COUNT")
            {
                self.count = Some(count(number)?);
                Some(left)
            } else {
                match kind {
                    CommandKind::Radius { stores } | CommandKind::RadiusByMember { stores } => {
                        self.store(arg, tail, stores)
                    }
                    CommandKind::SearchStore if is_option(arg, "STOREDIST") => {
                        self.store_distance = true;
                        Some(tail)
                    }
                    CommandKind::Search | CommandKind::SearchStore => {
                        self.center_or_shape(arg, tail, source)?
                    }
                }
            };
            rest = left.ok_or(Status::Syntax)?;
        }
        Ok(())
    }

    /// Parses an option without a value. Returns false for other arguments.
    fn flag(&mut self, arg: &[u8]) -> bool {
        match arg {
            _ if is_option(arg, "WITHDIST") => self.with_distance = true,
            _ if is_option(arg, "WITHHASH") => self.with_hash = true,
            _ if is_option(arg, "WITHCOORD") => self.with_position = true,
            _ if is_option(arg, "ANY") => self.any = true,
            _ if is_option(arg, "ASC") => self.order = Some(Order::Ascending),
            _ if is_option(arg, "DESC") => self.order = Some(Order::Descending),
            _ => return false,
        }
        true
    }

    /// Parses `STORE` or `STOREDIST`. Returns the arguments after it, or `None` for other options.
    fn store<'w>(&mut self, arg: &[u8], tail: &'w [&'a [u8]], stores: bool) -> Option<&'w [&'a [u8]]> {
        let by_distance = is_option(arg, "STOREDIST");
        let [key, left @ ..] = tail else { return None };
        if !stores || !(by_distance || is_option(arg, "STORE")) {
            return None;
        }
        self.destination = Some(key);
        self.store_distance = by_distance;
        Some(left)
    }

    /// Parses the center or the shape of `GEOSEARCH`. Returns the arguments after it, or `None` for other
    /// options.
    fn center_or_shape<'w>(
        &mut self,
        arg: &[u8],
        tail: &'w [&'a [u8]],
        source: Option<&ZSetValue>,
    ) -> Result<Option<&'w [&'a [u8]]>, Status> {
        let round = matches!(self.shape, None | Some(Shape::Circle(_)));
        let square = matches!(self.shape, None | Some(Shape::Rectangle { .. }));
        match tail {
            [member, left @ ..] if is_option(arg, "FROMMEMBER") && !self.from_position => {
                if let Some(source) = source {
                    self.member(member, source)?;
                }
                self.from_member = true;
                Ok(Some(left))
            }
            [longitude, latitude, left @ ..] if is_option(arg, "FROMLONLAT") && !self.from_member => {
                self.center = position(longitude, latitude)?;
                self.from_position = true;
                Ok(Some(left))
            }
            [radius, name, left @ ..] if is_option(arg, "BYRADIUS") && round => {
                self.radius(radius, name)?;
                Ok(Some(left))
            }
            [width, height, name, left @ ..] if is_option(arg, "BYBOX") && square => {
                self.rectangle(width, height, name)?;
                Ok(Some(left))
            }
            _ => Ok(None),
        }
    }

    /// Refuses options that exclude each other, and missing ones.
    fn check(&self, name: &[u8], kind: CommandKind) -> Result<(), Status> {
        let detailed = self.with_distance || self.with_hash || self.with_position;
        if self.destination.is_some() && detailed {
            return Err(Status::Text(if kind == CommandKind::SearchStore {
                "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            } else {
                "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            }));
        }
        if matches!(kind, CommandKind::Search | CommandKind::SearchStore) {
            let name = String::from_utf8_lossy(name);
            let one_of = |pair| {
                Err(Status::Owned(format!(
                    "ERR exactly one of {pair} can be specified for {name}"
                )))
            };
            if !self.from_member && !self.from_position {
                return one_of("FROMMEMBER or FROMLONLAT");
            }
            if self.shape.is_none() {
                return one_of("BYRADIUS and BYBOX");
            }
        }
        if self.any && self.count.is_none() {
            return Err(Status::Text("ERR the ANY argument requires COUNT argument"));
        }
        Ok(())
    }
}

fn count(arg: &[u8]) -> Result<usize, Status> {
    match int(arg)? {
        n if n > 0 => Ok(usize::try_from(n).unwrap_or(usize::MAX)),
        _ => Err(Status::Text("ERR COUNT must be > 0")),
    }
}
