//! `x ^ y` with the same result on every platform.
//!
//! `libm::pow` often rounds the last digit differently than the C library of Redis, so that `10 ^ -5` is not
//! `1e-5`. Whole exponents therefore use double-double arithmetic, with about 100 bits.

/// Up to this exponent, no intermediate result underflows.
const EXPONENT_MAX: f64 = 512.0;

/// A rounded number and its rounding error.
type DoubleDouble = (f64, f64);

fn multiply(a: DoubleDouble, b: DoubleDouble) -> DoubleDouble {
    let product = a.0 * b.0;
    let error = libm::fma(a.0, b.0, -product) + (a.0 * b.1 + a.1 * b.0);
    let sum = product + error;
    (sum, error - (sum - product))
}

fn reciprocal((high, low): DoubleDouble) -> f64 {
    let estimate = 1.0 / high;
    estimate + estimate * (libm::fma(-high, estimate, 1.0) - low * estimate)
}

/// Returns `None` if the exponent is large or fractional, or if the result is not a normal number.
fn whole_power(base: f64, exponent: f64) -> Option<f64> {
    if !base.is_normal() || exponent.fract() != 0.0 || exponent.abs() > EXPONENT_MAX {
        return None;
    }
    let (mantissa, scale) = libm::frexp(base);
    let count = exponent.abs() as u32;
    let mut power = (1.0, 0.0);
    for bit in (0..count.bit_width()).rev() {
        power = multiply(power, power);
        if (count >> bit) & 1 == 1 {
            power = multiply(power, (mantissa, 0.0));
        }
    }
    let unscaled = if exponent < 0.0 {
        reciprocal(power)
    } else {
        power.0
    };
    Some(libm::ldexp(unscaled, scale * exponent as i32)).filter(|result| result.is_normal())
}

/// Returns `base` to the power of `exponent`.
pub fn pow(base: f64, exponent: f64) -> f64 {
    whole_power(base, exponent).unwrap_or_else(|| libm::pow(base, exponent))
}
