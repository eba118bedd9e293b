//! Node prices and amounts of money, as exact integers.
//!
//! Ekiden knows no currencies. All prices and budgets of a cluster must use the same one.

use crate::Node;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::iter::Sum;
use std::str::FromStr;

/// The node attribute that holds the hourly price.
pub const ATTRIBUTE: &str = "price_per_hour";

/// Hours in an average month, as cloud providers count them.
pub const HOURS_PER_MONTH: u64 = 730;

const MILLION: u64 = 1_000_000;

/// Maximum number of digits on each side of the decimal point.
const DIGITS_MAX: usize = 9;

/// An amount of money in millionths of the currency unit. Arithmetic saturates.
///
/// It displays with two decimals, such as `70.08`; [`Money::exact`] keeps all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Money(pub u64);

/// The error for a malformed [`Money`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be a decimal number without a sign or currency, with at most 9 digits on each side of the point")]
pub struct ParseMoneyError;

impl Money {
    /// Returns the sum.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    /// Returns the difference, or zero if `other` is larger.
    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    /// Returns `part / whole` of this amount, rounded down, or zero if `whole` is zero.
    #[must_use]
    pub fn share(self, part: u64, whole: u64) -> Self {
        let share = (u128::from(self.0) * u128::from(part)).checked_div(u128::from(whole)).unwrap_or(0);
        Self(u64::try_from(share).unwrap_or(u64::MAX))
    }

    /// Converts an hourly price to a monthly one.
    #[must_use]
    pub const fn per_month(self) -> Self {
        Self(self.0.saturating_mul(HOURS_PER_MONTH))
    }

    /// Formats the amount without rounding or trailing zeros, such as `0.096` or `300`.
    pub fn exact(self) -> String {
        let text = format!("{}.{:06}", self.0 / MILLION, self.0 % MILLION);
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    }
}

impl FromStr for Money {
    type Err = ParseMoneyError;

    /// Parses a plain decimal number, rounded to the nearest millionth.
    fn from_str(text: &str) -> Result<Self, ParseMoneyError> {
        let number = |digits: &str| {
            let is_plain = digits.len() <= DIGITS_MAX && digits.bytes().all(|it| it.is_ascii_digit());
            digits.parse::<u64>().ok().filter(|_| is_plain).ok_or(ParseMoneyError)
        };
        let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
        let billionths = number(fraction)? * 10_u64.pow((DIGITS_MAX - fraction.len()) as u32);
        Ok(Self(number(whole)? * MILLION + (billionths + 500) / 1000))
    }
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cents = self.0.saturating_add(5_000) / 10_000;
        write!(f, "{}.{:02}", cents / 100, cents % 100)
    }
}

impl Sum for Money {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self(0), Self::plus)
    }
}

impl Node {
    /// Returns its hourly price. `None` means unknown, not free: the attribute is missing or is not a number.
    pub fn price_per_hour(&self) -> Option<Money> {
        self.description.attributes.get(ATTRIBUTE)?.parse().ok()
    }

    /// Returns its price for [`HOURS_PER_MONTH`] hours, if known.
    pub fn price_per_month(&self) -> Option<Money> {
        self.price_per_hour().map(Money::per_month)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_every_price_that_agents_accept() {
        for (text, millionths) in [
            ("0", 0),
            ("1", 1_000_000),
            ("0.096", 96_000),
            ("007.50", 7_500_000),
            ("0.000000499", 0),
            ("0.008219178", 8_219),
            ("0.9999995", 1_000_000),
            ("999999999.999999999", 1_000_000_000_000_000),
        ] {
            assert_eq!(text.parse(), Ok(Money(millionths)), "{text}");
        }
    }

    #[test]
    fn rejects_other_notations() {
        for text in ["", ".", "1.", ".5", "1e3", "-1", "+1", "1.+5", "0,5", "$1", " 1", "1.2.3", "1234567890", "NaN"] {
            assert_eq!(text.parse::<Money>(), Err(ParseMoneyError), "{text}");
        }
        assert_eq!("0.1234567891".parse::<Money>(), Err(ParseMoneyError));
    }

    #[test]
    fn formats_rounded_and_exact() {
        for (millionths, rounded, exact) in [
            (0, "0.00", "0"),
            (96_000, "0.10", "0.096"),
            (300_000_000, "300.00", "300"),
            (1_994_999, "1.99", "1.994999"),
        ] {
            assert_eq!((Money(millionths).to_string(), Money(millionths).exact()), (rounded.into(), exact.into()));
        }
        assert_eq!(Money(96_000).per_month().to_string(), "70.08");
    }
}
