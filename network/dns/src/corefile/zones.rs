//! Lists of zones.

use ipnet::IpNet;

use crate::wire::Name;

/// Zones, in lower case.
#[derive(Clone, Debug, Default)]
pub struct Zones(pub Vec<Name>);

impl Zones {
    pub fn all() -> Self {
        Self(vec![Name::root()])
    }

    /// A word is a name, or an address range that stands for its reverse zones.
    pub fn parse(words: &[&str]) -> Result<Self, String> {
        let mut zones = Vec::new();
        for word in words {
            let names =
                word.parse().map_or_else(|_| vec![word.to_ascii_lowercase()], reverse_zones);
            for name in names {
                zones.push(name.parse()?);
            }
        }
        Ok(Self(zones))
    }

    /// The longest zone that a lower-case name is in.
    pub fn of(&self, name: &Name) -> Option<&Name> {
        let around = self.0.iter().filter(|zone| name.within(zone).is_some());
        around.max_by_key(|zone| zone.as_str().len())
    }

    pub fn contain(&self, name: &Name) -> bool {
        self.of(name).is_some()
    }
}

/// A prefix that ends within a label has several zones, 128 at most.
fn reverse_zones(range: IpNet) -> Vec<String> {
    let bits = if range.addr().is_ipv4() { 8 } else { 4 };
    let count = range.prefix_len().div_ceil(bits);
    let zone = |part| {
        let (labels, suffix): (Vec<String>, _) = match part {
            IpNet::V4(part) => {
                (part.addr().octets().map(|octet| octet.to_string()).into(), "in-addr.arpa")
            }
            IpNet::V6(part) => (
                format!("{:032x}", part.addr().to_bits()).chars().map(String::from).collect(),
                "ip6.arpa",
            ),
        };
        labels
            .iter()
            .take(count.into())
            .fold(suffix.to_owned(), |zone, label| format!("{label}.{zone}"))
    };
    range.subnets(count * bits).into_iter().flatten().map(zone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_in_its_longest_zone() {
        let zones = Zones::parse(&["Test", "a.test.", "10.96.0.0/15", "fd00::/8"]).expect("zones");
        for (name, zone) in [
            ("b.a.test", Some("a.test.")),
            ("ba.test", Some("test.")),
            ("a\\046test", None),
            ("1.0.97.10.in-addr.arpa", Some("97.10.in-addr.arpa.")),
            ("1.0.98.10.in-addr.arpa", None),
            ("0.d.f.ip6.arpa", Some("d.f.ip6.arpa.")),
        ] {
            assert_eq!(zones.of(&name.parse().expect("a name")).map(Name::as_str), zone, "{name}");
        }
    }
}
