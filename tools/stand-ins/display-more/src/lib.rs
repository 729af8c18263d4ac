//! Stand-in for the crate `display-more`, with the part that openraft uses: `Display` for options,
//! results, slices and sets.
//!
//! The original also formats times and brings `chrono-tz`, whose time-zone tables are compiled for
//! that alone.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

/// Elements that are written of a longer list where the caller sets no other limit.
const LIMIT: usize = 5;

pub struct DisplayOption<'a, T>(&'a Option<T>);
pub struct DisplayResult<'a, T, E>(&'a Result<T, E>);
/// At most `limit` elements: of a longer list all but the last are its first.
pub struct DisplayList<'a, T> {
    items: Vec<&'a T>,
    limit: usize,
}

pub trait DisplayOptionExt<'a, T: Display> {
    fn display(&'a self) -> DisplayOption<'a, T>;
}

pub trait DisplayResultExt<'a, T: Display, E: Display> {
    fn display(&'a self) -> DisplayResult<'a, T, E>;
}

pub trait DisplaySliceExt<'a, T: Display> {
    fn display(&'a self) -> DisplayList<'a, T> {
        self.display_n(LIMIT)
    }

    fn display_n(&'a self, limit: usize) -> DisplayList<'a, T>;
}

pub trait DisplayBTreeSetExt<'a, T: Display> {
    fn display(&'a self) -> DisplayList<'a, T>;
}

impl<'a, T: Display> DisplayOptionExt<'a, T> for Option<T> {
    fn display(&'a self) -> DisplayOption<'a, T> {
        DisplayOption(self)
    }
}

impl<'a, T: Display, E: Display> DisplayResultExt<'a, T, E> for Result<T, E> {
    fn display(&'a self) -> DisplayResult<'a, T, E> {
        DisplayResult(self)
    }
}

impl<'a, T: Display> DisplaySliceExt<'a, T> for [T] {
    fn display_n(&'a self, limit: usize) -> DisplayList<'a, T> {
        DisplayList { items: self.iter().collect(), limit }
    }
}

impl<'a, T: Display> DisplayBTreeSetExt<'a, T> for BTreeSet<T> {
    fn display(&'a self) -> DisplayList<'a, T> {
        DisplayList { items: self.iter().collect(), limit: LIMIT }
    }
}

impl<T: Display> Display for DisplayOption<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str("None"),
        }
    }
}

impl<T: Display, E: Display> Display for DisplayResult<'_, T, E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Ok(value) => write!(f, "Ok({value})"),
            Err(error) => write!(f, "Err({error})"),
        }
    }
}

impl<T: Display> Display for DisplayList<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (first, last) = match &self.items[..] {
            [first @ .., last] if self.items.len() > self.limit => {
                (&first[..self.limit.saturating_sub(1)], Some(last))
            }
            all => (all, None),
        };
        f.write_str("[")?;
        for (at, item) in first.iter().enumerate() {
            write!(f, "{}{item}", if at == 0 { "" } else { "," })?;
        }
        if let Some(last) = last {
            write!(f, ",..,{last}")?;
        }
        f.write_str("]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_read_as_in_openrafts_logs() {
        assert_eq!(Some(1).display().to_string(), "1");
        assert_eq!(None::<u8>.display().to_string(), "None");
        assert_eq!(Ok::<u8, u8>(1).display().to_string(), "Ok(1)");
        assert_eq!(Err::<u8, u8>(2).display().to_string(), "Err(2)");
        assert_eq!([1, 2, 3, 4, 5][..].display().to_string(), "[1,2,3,4,5]");
        assert_eq!([1, 2, 3, 4, 5, 6, 7][..].display().to_string(), "[1,2,3,4,..,7]");
        assert_eq!([1, 2, 3][..].display_n(2).to_string(), "[1,..,3]");
        assert_eq!(BTreeSet::from([2, 1]).display().to_string(), "[1,2]");
    }
}
