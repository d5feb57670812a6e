//! Geographic positions as integers of 52 bits, and the cells of a grid.
//!
//! Longitude and latitude are halved 26 times each, and the resulting bits are interleaved. Positions with
//! the same leading bits are in the same cell of a grid with 2^step rows and columns. Therefore a cell is a
//! range of integers.
//!
//! Trigonometric functions come from `libm` instead of the system, because distances can be stored, and all
//! peers must compute the same values.

use std::ops::Range;

/// Number of halvings in a stored position.
pub const STEP_MAX: u32 = 26;
/// Degrees east: minimum and maximum.
pub const LONGITUDE: (f64, f64) = (-180.0, 180.0);
/// Degrees north: minimum and maximum. The Web Mercator projection is a square with these limits.
pub const LATITUDE: (f64, f64) = (-85.051_128_78, 85.051_128_78);

const EARTH_RADIUS_METERS: f64 = 6_372_797.560_856;
const MERCATOR_MAX_METERS: f64 = 20_037_726.37;
/// The interleaved bits that belong to the latitude.
const LATITUDE_BITS: u64 = 0x5555_5555_5555_5555;

/// A geographic position.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Position {
    /// Degrees east.
    pub longitude: f64,
    /// Degrees north.
    pub latitude: f64,
}

/// A cell of the grid with 2^`step` rows and columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cell {
    bits: u64,
    step: u32,
}

/// The area of a cell.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Bounds {
    /// Degrees east: minimum and maximum.
    pub longitude: (f64, f64),
    /// Degrees north: minimum and maximum.
    pub latitude: (f64, f64),
}

/// Moves the bits of an integer to the even positions.
fn partial(number: u32) -> u64 {
    let mut bits = u64::from(number);
    bits = (bits | bits << 16) & 0x0000_ffff_0000_ffff;
    bits = (bits | bits << 8) & 0x00ff_00ff_00ff_00ff;
    bits = (bits | bits << 4) & 0x0f0f_0f0f_0f0f_0f0f;
    bits = (bits | bits << 2) & 0x3333_3333_3333_3333;
    (bits | bits << 1) & LATITUDE_BITS
}

/// Returns the bits at the even positions as an integer.
fn gather(bits: u64) -> u32 {
    let mut bits = bits & LATITUDE_BITS;
    bits = (bits | bits >> 1) & 0x3333_3333_3333_3333;
    bits = (bits | bits >> 2) & 0x0f0f_0f0f_0f0f_0f0f;
    bits = (bits | bits >> 4) & 0x00ff_00ff_00ff_00ff;
    bits = (bits | bits >> 8) & 0x0000_ffff_0000_ffff;
    (bits | bits >> 16) as u32
}

/// Interleaves the bits of a position, relative to these limits.
fn interleave(at: Position, longitude: (f64, f64), latitude: (f64, f64), step: u32) -> u64 {
    let scaled = |degrees: f64, (min, max): (f64, f64)| {
        ((degrees - min) / (max - min) * f64::from(1u32 << step)) as u32
    };
    partial(scaled(at.latitude, latitude)) | partial(scaled(at.longitude, longitude)) << 1
}

/// Encodes a position as an integer to be stored.
pub fn encode(at: Position) -> u64 {
    interleave(at, LONGITUDE, LATITUDE, STEP_MAX)
}

/// Decodes a stored position: the middle of its cell. Always returns a valid position.
pub fn decode(score: f64) -> Position {
    let cell = Cell {
        bits: truncate(score),
        step: STEP_MAX,
    };
    let middle = |(from, to): (f64, f64), (min, max): (f64, f64)| ((from + to) / 2.0).clamp(min, max);
    let Bounds { longitude, latitude } = cell.bounds();
    Position {
        longitude: middle(longitude, LONGITUDE),
        latitude: middle(latitude, LATITUDE),
    }
}

/// Converts a score to an integer as x86-64 processors do, even if it is out of range.
fn truncate(score: f64) -> u64 {
    const HALF: f64 = (1u64 << 63) as f64;
    let signed = |value: f64| {
        if (-HALF..HALF).contains(&value) {
            value as i64 as u64
        } else {
            1 << 63
        }
    };
    if score < HALF {
        signed(score)
    } else {
        signed(score - HALF) ^ 1 << 63
    }
}

/// Returns the standard geohash string: 10 digits of 5 bits, and a zero.
pub fn text(at: Position) -> [u8; 11] {
    const DIGITS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
    // The string uses latitudes from pole to pole.
    let bits = interleave(at, LONGITUDE, (-90.0, 90.0), STEP_MAX);
    let mut text = [b'0'; 11];
    for (i, digit) in text[..10].iter_mut().enumerate() {
        *digit = DIGITS[(bits >> (52 - (i + 1) * 5)) as usize % 32];
    }
    text
}

impl Cell {
    /// Returns the cell that contains a position.
    pub fn of(at: Position, step: u32) -> Cell {
        Cell {
            bits: interleave(at, LONGITUDE, LATITUDE, step),
            step,
        }
    }

    /// Returns the area of the cell.
    pub fn bounds(self) -> Bounds {
        let cells = f64::from(1u32 << self.step);
        let span = |number: u32, (min, max): (f64, f64)| {
            let edge = |number: u32| min + f64::from(number) / cells * (max - min);
            (edge(number), edge(number.wrapping_add(1)))
        };
        Bounds {
            longitude: span(gather(self.bits >> 1), LONGITUDE),
            latitude: span(gather(self.bits), LATITUDE),
        }
    }

    /// Returns the cell at this distance in cells, with a wrap-around at the edges of the grid. The maximum
    /// longitude and latitude are one cell outside of the grid, and stay there unless the cell is moved.
    fn moved(self, east: i64, north: i64) -> Cell {
        let shifted = |number: u32, by: i64| match by {
            0 => number,
            by => (i64::from(number) + by) as u32 & ((1 << self.step) - 1),
        };
        let longitude = shifted(gather(self.bits >> 1), east);
        let latitude = shifted(gather(self.bits), north);
        Cell {
            bits: partial(latitude) | partial(longitude) << 1,
            step: self.step,
        }
    }

    /// Returns the encoded positions in the cell.
    pub fn scores(self) -> Range<u64> {
        let shift = 2 * (STEP_MAX - self.step);
        self.bits << shift..(self.bits + 1) << shift
    }
}

fn radians(degrees: f64) -> f64 {
    degrees * (std::f64::consts::PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (std::f64::consts::PI / 180.0)
}

/// Distance in meters along a meridian.
fn latitude_distance(a: f64, b: f64) -> f64 {
    EARTH_RADIUS_METERS * (radians(b) - radians(a)).abs()
}

/// Distance in meters on a sphere (haversine formula).
pub fn distance(a: Position, b: Position) -> f64 {
    let v = libm::sin((radians(b.longitude) - radians(a.longitude)) / 2.0);
    if v == 0.0 {
        return latitude_distance(a.latitude, b.latitude);
    }
    let (latitude_a, latitude_b) = (radians(a.latitude), radians(b.latitude));
    let u = libm::sin((latitude_b - latitude_a) / 2.0);
    let chord = u * u + libm::cos(latitude_a) * libm::cos(latitude_b) * v * v;
    // Rounding errors can exceed the diameter for opposite positions.
    2.0 * EARTH_RADIUS_METERS * libm::asin(chord.sqrt().min(1.0))
}

/// The area of a search. Lengths are in meters and not negative.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    /// A radius.
    Circle(f64),
    /// A rectangle around the center.
    Rectangle {
        /// From west to east.
        width: f64,
        /// From south to north.
        height: f64,
    },
}

impl Shape {
    /// Returns the distance to the center, or `None` if the position is outside.
    pub fn distance_within(self, middle: Position, position: Position) -> Option<f64> {
        match self {
            Shape::Circle(radius) => Some(distance(middle, position)).filter(|distance| *distance <= radius),
            Shape::Rectangle { width, height } => {
                if latitude_distance(position.latitude, middle.latitude) > height / 2.0 {
                    return None;
                }
                let same_latitude = Position {
                    longitude: middle.longitude,
                    ..position
                };
                (distance(position, same_latitude) <= width / 2.0).then(|| distance(middle, position))
            }
        }
    }

    /// Returns half of the width, half of the height, and the distance to the farthest point.
    fn extent(self) -> (f64, f64, f64) {
        match self {
            Shape::Circle(radius) => (radius, radius, radius),
            Shape::Rectangle { width, height } => {
                let (east, north) = (width / 2.0, height / 2.0);
                (east, north, (east * east + north * north).sqrt())
            }
        }
    }

    /// Returns a bounding box in degrees.
    fn bounds(self, middle: Position) -> Bounds {
        let (east, north, _) = self.extent();
        let Position { longitude, latitude } = middle;
        let north_degrees = degrees(north / EARTH_RADIUS_METERS);
        // Meridians are closest at the edge that is nearer to a pole.
        let edge = if latitude < 0.0 {
            latitude - north_degrees
        } else {
            latitude + north_degrees
        };
        let east_degrees = degrees(east / EARTH_RADIUS_METERS / libm::cos(radians(edge)));
        Bounds {
            longitude: (longitude - east_degrees, longitude + east_degrees),
            latitude: (latitude - north_degrees, latitude + north_degrees),
        }
    }
}

/// Returns the finest grid in which nine cells cover this radius.
fn step_for(meters: f64, latitude: f64) -> u32 {
    if meters == 0.0 {
        return STEP_MAX;
    }
    let (mut reach, mut step) = (meters, 1i32);
    while reach < MERCATOR_MAX_METERS {
        reach *= 2.0;
        step += 1;
    }
    step -= 2;
    // Cells are narrow near the poles.
    step -= i32::from(latitude.abs() > 66.0) + i32::from(latitude.abs() > 80.0);
    step.clamp(1, STEP_MAX as i32) as u32
}

/// Neighbours of a cell as numbers of cells to the east and to the north, in the order of the search.
const NEIGHBOURS: [(i64, i64); 8] = [
    (0, 1),
    (0, -1),
    (1, 0),
    (-1, 0),
    (1, 1),
    (-1, 1),
    (1, -1),
    (-1, -1),
];

/// Whether the adjacent cells cover the bounding box.
fn reaches(cell: Cell, bounds: Bounds) -> bool {
    let neighbour = |east, north| cell.moved(east, north).bounds();
    neighbour(0, 1).latitude.1 >= bounds.latitude.1
        && neighbour(0, -1).latitude.0 <= bounds.latitude.0
        && neighbour(1, 0).longitude.1 >= bounds.longitude.1
        && neighbour(-1, 0).longitude.0 <= bounds.longitude.0
}

/// Returns the cells that cover an area, at most nine. The first one contains the center.
pub fn cells(shape: Shape, middle: Position) -> Vec<Cell> {
    let wanted = shape.bounds(middle);
    let mut cell = Cell::of(middle, step_for(shape.extent().2, middle.latitude));
    if cell.step > 1 && !reaches(cell, wanted) {
        cell = Cell::of(middle, cell.step - 1);
    }
    let here = cell.bounds();
    let needed = |&(east, north): &(i64, i64)| {
        // The coarsest grid needs all neighbours.
        cell.step < 2
            || !((north < 0 && here.latitude.0 < wanted.latitude.0)
                || (north > 0 && here.latitude.1 > wanted.latitude.1)
                || (east < 0 && here.longitude.0 < wanted.longitude.0)
                || (east > 0 && here.longitude.1 > wanted.longitude.1))
    };
    let mut cells = vec![cell];
    for (east, north) in NEIGHBOURS.iter().copied().filter(|by| needed(by)) {
        let neighbour = cell.moved(east, north);
        if !cells.contains(&neighbour) {
            cells.push(neighbour);
        }
    }
    cells
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Rng;

    fn at(longitude: f64, latitude: f64) -> Position {
        Position { longitude, latitude }
    }

    fn random_position(rng: &mut Rng) -> Position {
        let mut degrees =
            |(min, max): (f64, f64)| min + (max - min) * rng.below(1 << 40) as f64 / (1u64 << 40) as f64;
        at(degrees(LONGITUDE), degrees(LATITUDE))
    }

    #[test]
    fn encodes_positions_like_redis() {
        let palermo = encode(at(13.361389, 38.115556));
        assert_eq!(palermo, 3_479_099_956_230_698);
        assert_eq!(encode(at(15.087269, 37.502669)), 3_479_447_370_796_909);
        let back = decode(palermo as f64);
        assert_eq!(back, at(13.361_389_338_970_184, 38.115_556_395_496_3));
        assert_eq!(&text(back), b"sqc8b49rny0");
    }

    #[test]
    fn decoding_is_accurate_to_a_cell() {
        let mut rng = Rng::new(1);
        for _ in 0..1000 {
            let position = random_position(&mut rng);
            let back = decode(encode(position) as f64);
            assert!(distance(position, back) < 0.6, "{position:?}");
            let number = rng.next_u64() as u32;
            assert_eq!(gather(partial(number) | partial(!number) << 1), number);
        }
    }

    #[test]
    fn invalid_scores_decode_to_valid_positions() {
        for score in [
            0.0,
            -0.0,
            -1.0,
            0.5,
            1e15,
            1e17,
            1e300,
            -1e300,
            f64::INFINITY,
            f64::NEG_INFINITY,
        ] {
            let Position { longitude, latitude } = decode(score);
            assert!((LONGITUDE.0..=LONGITUDE.1).contains(&longitude), "{score}");
            assert!((LATITUDE.0..=LATITUDE.1).contains(&latitude), "{score}");
        }
        assert_eq!((truncate(-1.0), truncate(1.9), truncate(1e300)), (u64::MAX, 1, 0));
    }

    #[test]
    fn distances() {
        let meters = distance(
            at(13.361_389_338_970_184, 38.115_556_395_496_3),
            at(15.087_267_458_438_873, 37.502_668_423_331_62),
        );
        assert_eq!(format!("{meters:.4}"), "166274.1516");
        assert_eq!(distance(at(3.0, 4.0), at(3.0, 4.0)), 0.0);
        assert!(!distance(at(-180.0, 0.0), at(0.0, 0.0)).is_nan());
        assert!(!distance(at(-90.0, -45.0), at(90.0, 45.0)).is_nan());
    }

    #[test]
    fn nine_cells_cover_the_search_area() {
        let mut rng = Rng::new(2);
        for _ in 0..3000 {
            // Searches do not cross the date line, as in Redis.
            let middle = random_position(&mut rng);
            let middle = at(middle.longitude / 2.0, middle.latitude * 0.8);
            let meters = f64::from(10u32.pow(rng.below(6) as u32));
            let shape = if rng.below(2) == 0 {
                Shape::Circle(meters)
            } else {
                Shape::Rectangle {
                    width: meters,
                    height: meters * 2.0,
                }
            };
            let cells = cells(shape, middle);
            assert!((1..=9).contains(&cells.len()));
            let degrees = meters / 111_000.0;
            let mut east_degrees = || degrees * (rng.below(2001) as f64 / 1000.0 - 1.0);
            let position = at(
                middle.longitude + east_degrees(),
                middle.latitude + east_degrees(),
            );
            let stored = encode(position);
            if shape.distance_within(middle, decode(stored as f64)).is_some() {
                assert!(
                    cells.iter().any(|cell| cell.scores().contains(&stored)),
                    "{middle:?} {shape:?} {position:?}"
                );
            }
        }
    }

    #[test]
    fn infinite_areas_have_cells() {
        for meters in [0.0, 1e-300, 1e300, f64::INFINITY] {
            for latitude in [LATITUDE.0, -70.0, 0.0, 81.0, LATITUDE.1] {
                assert!(!cells(Shape::Circle(meters), at(180.0, latitude)).is_empty());
                let shape = Shape::Rectangle {
                    width: meters,
                    height: meters,
                };
                assert!(!cells(shape, at(-180.0, latitude)).is_empty());
            }
        }
        assert_eq!(cells(Shape::Circle(f64::INFINITY), at(0.0, 0.0)).len(), 4);
    }
}
