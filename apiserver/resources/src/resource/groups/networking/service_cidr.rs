//! ServiceCIDR: a range of addresses for Services.

use serde_json::{Value, json};

use super::GROUP;
use crate::resource::{Column, Resource, Strategy};
use objects::fields::{at, items};
use objects::validation::{FieldError, ip};

const CIDRS: &str = "spec.cidrs";
const IMMUTABLE: &str = "field is immutable";

pub fn row() -> Resource {
    Resource::row("ServiceCIDR", "servicecidrs", ServiceCidrStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::object_name(),
            Column::new("CIDRs", "string", "Ranges of addresses.")
                .by(|range, _| cidrs(range).join(",").into()),
            Column::age(),
        ])
}

fn cidrs(range: &Value) -> Vec<&str> {
    items(range, CIDRS).iter().map(|cidr| cidr.as_str().unwrap_or_default()).collect()
}

struct ServiceCidrStrategy;

impl Strategy for ServiceCidrStrategy {
    fn prepare_for_create(&self, range: &mut Value) {
        range["status"] = json!({});
    }

    fn validate(&self, range: &Value) -> Vec<FieldError> {
        let cidrs = cidrs(range);
        let refuse = |shown: Value, detail: &str| vec![FieldError::invalid(CIDRS, shown, detail)];
        if cidrs.is_empty() {
            return vec![FieldError::required(CIDRS, "at least one CIDR required")];
        }
        if cidrs.len() > 2 {
            return refuse(json!({ "CIDRs": cidrs }), "may only hold up to 2 values");
        }
        let mut errors = Vec::new();
        for (index, cidr) in cidrs.iter().enumerate() {
            let path = format!("{CIDRS}[{index}]");
            errors.extend(FieldError::each(&path, cidr, ip::canonical_cidr(cidr)));
        }
        let families: Vec<bool> = cidrs
            .iter()
            .filter_map(|cidr| Some(ip::parse_cidr(cidr).ok()?.addr().is_ipv4()))
            .collect();
        if matches!(families[..], [first, second] if first == second) {
            errors.extend(refuse(
                cidrs.into(),
                "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and \
                 2001:db8::/64",
            ));
        }
        errors
    }

    /// A range stays; one of the other IP family may be added.
    fn validate_update(&self, range: &Value, old: &Value) -> Vec<FieldError> {
        let (new, before) = (cidrs(range), cidrs(old));
        let is_added = before.len() == 1 && new.len() == 2;
        if new.len() != before.len() && !is_added {
            let shown = at(range, CIDRS).cloned().unwrap_or_default();
            return vec![FieldError::invalid(CIDRS, shown, IMMUTABLE)];
        }
        let mut errors = Vec::new();
        for (index, (cidr, _)) in
            new.iter().zip(&before).enumerate().filter(|(_, (cidr, before))| cidr != before)
        {
            errors.push(FieldError::invalid(format!("{CIDRS}[{index}]"), *cidr, IMMUTABLE));
        }
        if is_added {
            errors.extend(self.validate(range));
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn range(cidrs: &[&str]) -> Value {
        json!({"spec": {"cidrs": cidrs}})
    }

    #[test]
    fn one_range_for_each_family() {
        let check = |cidrs: &[&str]| aggregate(&ServiceCidrStrategy.validate(&range(cidrs)));
        assert_eq!(check(&["10.200.0.0/24", "fd00::/112"]), "[]");
        assert_eq!(check(&[]), "spec.cidrs: Required value: at least one CIDR required");
        assert!(check(&["10.200.0.0/24", "10.201.0.0/24"]).contains("one IP for each IP family"));
        assert!(check(&["a", "b", "c"]).ends_with("may only hold up to 2 values"));
    }

    #[test]
    fn ranges_stay() {
        let check = |new: &[&str], old: &[&str]| {
            aggregate(&ServiceCidrStrategy.validate_update(&range(new), &range(old)))
        };
        let old = ["10.200.0.0/24"];
        assert_eq!(check(&["10.200.0.0/24", "fd00::/112"], &old), "[]");
        assert_eq!(
            check(&["10.201.0.0/24"], &old),
            "spec.cidrs[0]: Invalid value: \"10.201.0.0/24\": field is immutable"
        );
        assert_eq!(check(&[], &old), "spec.cidrs: Invalid value: []: field is immutable");
    }
}
