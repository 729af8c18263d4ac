//! The configured ranges of cluster IPs.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

use super::network::address_at;

/// One range, or one of each family. Services that name no family get that of the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceRanges {
    primary: IpNet,
    secondary: Option<IpNet>,
}

#[derive(Debug, thiserror::Error)]
pub enum BadRanges {
    #[error(
        "a range such as 10.96.0.0/16 is expected, or one of each family: 10.96.0.0/16,fd00:96::/112"
    )]
    Form,
    #[error("{0} is too large or too small: IPv4 ranges are /8 to /30, IPv6 ranges /64 to /126")]
    Size(IpNet),
}

impl ServiceRanges {
    pub fn primary(self) -> IpNet {
        self.primary
    }

    pub fn iter(self) -> impl Iterator<Item = IpNet> {
        std::iter::once(self.primary).chain(self.secondary)
    }

    pub fn v4(self) -> Option<Ipv4Net> {
        self.iter().find_map(|range| if let IpNet::V4(range) = range { Some(range) } else { None })
    }

    pub fn v6(self) -> Option<Ipv6Net> {
        self.iter().find_map(|range| if let IpNet::V6(range) = range { Some(range) } else { None })
    }

    /// The address of the Service `kubernetes`.
    pub fn first(self) -> IpAddr {
        address_at(self.primary, 0)
    }

    /// True if these are `earlier` with a second family, the only change that a cluster can take.
    pub fn extends(self, earlier: Self) -> bool {
        self != earlier && earlier == Self { secondary: None, ..self }
    }
}

impl From<Ipv4Net> for ServiceRanges {
    fn from(range: Ipv4Net) -> Self {
        Self { primary: range.trunc().into(), secondary: None }
    }
}

impl FromStr for ServiceRanges {
    type Err = BadRanges;

    fn from_str(text: &str) -> Result<Self, BadRanges> {
        match text.split(',').map(range).collect::<Result<Vec<_>, _>>()?[..] {
            [primary] => Ok(Self { primary, secondary: None }),
            [primary, other] if primary.addr().is_ipv4() != other.addr().is_ipv4() => {
                Ok(Self { primary, secondary: Some(other) })
            }
            _ => Err(BadRanges::Form),
        }
    }
}

fn range(text: &str) -> Result<IpNet, BadRanges> {
    let range: IpNet = text.trim().parse().map_err(|_| BadRanges::Form)?;
    match (range, range.prefix_len()) {
        _ if range.addr().to_canonical() != range.addr() => Err(BadRanges::Form),
        (IpNet::V4(_), 8..=30) | (IpNet::V6(_), 64..=126) => Ok(range.trunc()),
        _ => Err(BadRanges::Size(range)),
    }
}

impl fmt::Display for ServiceRanges {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.primary)?;
        self.secondary.map_or(Ok(()), |range| write!(formatter, ",{range}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_at_most_one_range_of_a_family() {
        for (text, expected) in [
            ("10.96.3.4/16", Some("10.96.0.0/16")),
            ("FD00::/64, 10.0.0.0/24", Some("fd00::/64,10.0.0.0/24")),
            ("10.0.0.0/24,10.1.0.0/24", None),
            ("10.0.0.0/24,fd00::/64,fd01::/64", None),
            ("10.0.0.0/31", None),
            ("fd00::/48", None),
            ("::ffff:10.0.0.0/120", None),
            ("", None),
        ] {
            let found = text.parse().ok().map(|ranges: ServiceRanges| ranges.to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        }
    }
}
