//! The settings that say where clients find a cluster, which a copy beside its original does not inherit.

use local::data_dir::lineage::Original;

use crate::kinds::Kind;
use crate::{Key, Record, Values, key, keys};

const PORTS: [Key; 3] = keys!["secure-port", "client-port", "insecure-port"];
/// Addresses that a cluster announces to its whole subnet.
pub const ANNOUNCED: [Key; 2] = keys!["vip", "load-balancer-pool"];

/// Removes the fixed ports and the announced addresses, unless `kept` has the same. Returns their flags.
pub fn take(values: &mut Values, kept: &Values) -> Vec<String> {
    let mut flags = Vec::new();
    for name in PORTS.into_iter().chain(ANNOUNCED) {
        let Some(value) = values.get(name) else { continue };
        if value != "0" && kept.get(name) != Some(value) {
            flags.extend(values.take(name).map(|items| name.flag(items.join(","))));
        }
    }
    flags
}

/// Tells the user of a copy with another port how to get all addresses of `original`.
pub fn advice(original: &Original) -> String {
    let mut values = Record::last_written(&original.path).unwrap_or_default().values;
    values.set(key!("secure-port"), Kind::Plain, original.port);
    format!(
        "this copy leaves port {} to {}, whose clients and agents do not reach the copy; to take that cluster's \
         place, start the copy with {}",
        original.port,
        original.path.display(),
        take(&mut values, &Values::default()).join(" ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fixed_addresses_that_are_not_kept_are_taken() {
        let mut kept = Values::default();
        kept.set(key!("secure-port"), Kind::Plain, 7000);
        let mut values = kept.clone();
        values.set(key!("client-port"), Kind::Plain, 0);
        values.set(key!("vip"), Kind::Plain, "192.0.2.9");
        assert_eq!(take(&mut values, &kept), ["--vip=192.0.2.9"]);
        assert_eq!(values.words(), ["--client-port=0", "--secure-port=7000"]);
    }
}
