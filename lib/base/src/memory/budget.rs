//! The budget, its shares, and its notation in flags.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use crate::metrics::{MetricType, Page};

const MIB: usize = 1 << 20;

/// The least budget that a user or a limit gives: the smallest share then holds one large object.
const MIN_BYTES: usize = 8 * MIB;

/// The largest default. A miss is served by the kernel's page cache, so more buys little.
const MAX_DEFAULT_BYTES: usize = 48 * MIB;

/// The default is this part of the limit. The rest is for code, indexes, views and requests.
const LIMIT_DIVISOR: u64 = 8;

/// Units as Kubernetes' quantities have them, each also with a `B`.
const UNITS: [(&str, usize); 7] = [
    ("Gi", 1 << 30),
    ("Mi", 1 << 20),
    ("Ki", 1 << 10),
    ("G", 1_000_000_000),
    ("M", 1_000_000),
    ("k", 1_000),
    ("", 1),
];

/// A cache that the budget bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// The cache of the store's values.
    Values,
    /// The entries of Raft's log that stay in memory.
    Log,
    /// The apiserver's rings of changes, all resources together.
    Changes,
    /// Objects that are served in another form than the stored one.
    Encodings,
}

impl Share {
    pub const ALL: [Self; 4] = [Self::Values, Self::Log, Self::Changes, Self::Encodings];

    /// The label in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Values => "values",
            Self::Log => "log",
            Self::Changes => "changes",
            Self::Encodings => "encodings",
        }
    }

    const fn eighths(self) -> usize {
        match self {
            Self::Values | Self::Changes => 3,
            Self::Log | Self::Encodings => 1,
        }
    }
}

/// The bytes that the bounded caches of a process may keep together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget(usize);

/// A text that is no budget.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is not a size: write a whole number with a unit, for example 64MiB or 1GiB")]
    Malformed(String),
    #[error("{0:?} is below the least budget: write {least} or more", least = Budget(MIN_BYTES))]
    TooSmall(String),
}

impl Budget {
    /// A budget of any size, also below the least that a user may give.
    pub const fn from_bytes(bytes: usize) -> Self {
        Self(bytes)
    }

    /// The default under a limit of memory, or without a known one.
    fn under(limit_bytes: Option<u64>) -> Self {
        let part = limit_bytes.and_then(|bytes| usize::try_from(bytes / LIMIT_DIVISOR).ok());
        let bytes = part.unwrap_or(usize::MAX).clamp(MIN_BYTES, MAX_DEFAULT_BYTES);
        Self(bytes / MIB * MIB)
    }

    pub const fn bytes(self) -> usize {
        self.0
    }

    /// The bytes that one cache may keep.
    pub const fn share(self, share: Share) -> usize {
        self.0 / 8 * share.eighths()
    }

    /// The warning for a budget that leaves less than half of the limit to everything else.
    pub fn excess(self, limit_bytes: Option<u64>) -> Option<String> {
        let limit = limit_bytes.filter(|limit| self.0 as u64 > limit / 2)?;
        Some(format!(
            "--memory-budget {self} is more than half of the {}MiB that this process may use; \
             lower it, or raise the limit",
            limit >> 20
        ))
    }

    /// Adds the budget and its shares to a page of metrics.
    pub fn write(self, page: &mut Page) {
        page.gauge("coracle_memory_budget_bytes", "The memory budget of the caches.", self.0);
        let help = "The part of the memory budget that one cache may take.";
        let family = page.family("coracle_memory_budget_share_bytes", MetricType::Gauge, help);
        for share in Share::ALL {
            family.number(&[("share", share.name())], self.share(share));
        }
    }
}

/// The bytes of a whole number with an optional unit, such as `64MiB`, `2Gi` or `100M`.
pub fn parse_size(text: &str) -> Option<usize> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let unit = unit.strip_suffix('B').unwrap_or(unit);
    let (_, factor) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
    number.parse::<usize>().ok()?.checked_mul(factor)
}

/// The budget that follows [`limit_bytes`](super::limit_bytes), as it was at the first call.
impl Default for Budget {
    fn default() -> Self {
        static DEFAULT: LazyLock<Budget> = LazyLock::new(|| Budget::under(super::limit_bytes()));
        *DEFAULT
    }
}

impl FromStr for Budget {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        match parse_size(text) {
            None => Err(Error::Malformed(text.to_owned())),
            Some(..MIN_BYTES) => Err(Error::TooSmall(text.to_owned())),
            Some(bytes) => Ok(Self(bytes)),
        }
    }
}

/// The largest unit that loses nothing.
impl fmt::Display for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = UNITS.into_iter().find(|(_, factor)| self.0.is_multiple_of(*factor));
        let (unit, factor) = whole.unwrap_or(("", 1));
        write!(f, "{}{unit}B", self.0 / factor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_an_eighth_of_the_limit_between_floor_and_ceiling() {
        let cases =
            [(Some(32), 8), (Some(256), 32), (Some(300), 37), (Some(24_000), 48), (None, 48)];
        for (limit, budget) in cases {
            assert_eq!(Budget::under(limit.map(|mib: u64| mib << 20)).bytes(), budget * MIB);
        }
    }

    #[test]
    fn a_budget_above_half_of_the_limit_is_warned_of() {
        let budget = Budget::from_bytes(128 * MIB);
        assert_eq!((budget.excess(Some(256 << 20)), budget.excess(None)), (None, None));
        let warning = budget.excess(Some(200 << 20)).expect("too much");
        assert!(warning.contains("128MiB is more than half of the 200MiB"), "{warning}");
    }

    #[test]
    fn the_shares_are_the_whole_budget() {
        let budget = Budget::from_bytes(MIN_BYTES);
        assert_eq!(Share::ALL.map(|share| budget.share(share)).iter().sum::<usize>(), MIN_BYTES);
    }

    #[test]
    fn sizes_are_read_with_their_units_and_written_without_loss() {
        let cases = [
            ("64MiB", "64MiB"),
            ("1024Mi", "1GiB"),
            ("8388608", "8MiB"),
            ("8388609", "8388609B"),
            ("100M", "100MB"),
        ];
        for (text, shown) in cases {
            let budget: Budget = text.parse().expect(text);
            assert_eq!((budget.to_string().as_str(), shown.parse()), (shown, Ok(budget)));
        }
    }

    #[test]
    fn a_refusal_tells_the_way_out() {
        for text in ["", "MiB", "-1", "1.5Gi", "64m", "64 MiB", "64é", "99999999999999999Gi"] {
            assert_eq!(text.parse::<Budget>(), Err(Error::Malformed(text.to_owned())));
        }
        let refusal = "64".parse::<Budget>().expect_err("64 bytes").to_string();
        assert_eq!(refusal, "\"64\" is below the least budget: write 8MiB or more");
    }
}
