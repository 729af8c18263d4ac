//! The fields and resources that a version of Kubernetes does not accept.

use std::sync::OnceLock;

use crate::Minor;
use crate::tables::{GATED_FIELDS, LATER_FIELDS, rows};

/// The built-in resources that not every version serves, with their gates.
const GATED_RESOURCES: [(&str, &str); 6] = [
    ("clustertrustbundles", "ClusterTrustBundle"),
    ("devicetaintrules", "DRADeviceTaintRules"),
    ("mutatingadmissionpolicies", "MutatingAdmissionPolicy"),
    ("mutatingadmissionpolicybindings", "MutatingAdmissionPolicy"),
    ("podcertificaterequests", "PodCertificateRequest"),
    ("storageversionmigrations", "StorageVersionMigrator"),
];

#[derive(Debug)]
pub struct ClosedField {
    pub definition: &'static str,
    pub name: &'static str,
    /// Empty for a field that the version does not know.
    pub gate: &'static str,
}

type ByVersion = [OnceLock<Vec<ClosedField>>; Minor::COUNT];

impl Minor {
    /// The fields whose gate is off, sorted by definition.
    pub fn gated_fields(self) -> &'static [ClosedField] {
        static FIELDS: ByVersion = [const { OnceLock::new() }; Minor::COUNT];
        FIELDS[self.index()].get_or_init(|| {
            let off = rows(GATED_FIELDS).filter(|row| self.gate(row[2]) != Some(true));
            off.map(|row| ClosedField { definition: row[0], name: row[1], gate: row[2] }).collect()
        })
    }

    /// The fields that later versions have added, sorted by definition.
    pub fn unknown_fields(self) -> &'static [ClosedField] {
        static FIELDS: ByVersion = [const { OnceLock::new() }; Minor::COUNT];
        FIELDS[self.index()].get_or_init(|| {
            let is_later =
                |since: &str| since.parse().is_ok_and(|since: u32| since > self.number());
            let later = rows(LATER_FIELDS).filter(|row| is_later(row[2]));
            later.map(|row| ClosedField { definition: row[0], name: row[1], gate: "" }).collect()
        })
    }

    /// True unless the built-in resource of this plural is behind a gate that is off.
    pub fn serves(self, plural: &str) -> bool {
        let gated = GATED_RESOURCES.iter().find(|(gated, _)| *gated == plural);
        gated.is_none_or(|(_, gate)| self.gate(gate) == Some(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_are_sorted_and_their_gates_exist() {
        for table in [GATED_FIELDS, LATER_FIELDS] {
            assert!(rows(table).map(|row| row[0]).is_sorted());
        }
        for row in rows(GATED_FIELDS) {
            assert!(Minor::NEWEST.gate(row[2]).is_some(), "{row:?}");
        }
        assert!(GATED_RESOURCES.iter().all(|(plural, _)| Minor::NEWEST.serves(plural)));
    }
}
