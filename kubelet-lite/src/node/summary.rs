//! The kubelet's conditions and the addresses of a stored Node, kept to compare with what it would write.

use client::light::NodeStatus;
use serde_json::Value;

use super::observed::Observed;

const CONDITIONS: [&str; 4] = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

pub struct Summary {
    /// In the order of [`CONDITIONS`]; `None` if missing or Unknown.
    conditions: [Option<bool>; 4],
    addresses: Vec<String>,
}

impl Summary {
    pub fn of(status: &NodeStatus) -> Self {
        let condition = |kind| {
            let found = status.conditions.iter().find(|condition| condition.type_ == kind)?;
            (found.status != "Unknown").then(|| found.status == "True")
        };
        let addresses = status.addresses.iter().map(|one| one.address.clone()).collect();
        Self { conditions: CONDITIONS.map(condition), addresses }
    }

    /// Further addresses, as a cloud's controller adds them, are no difference.
    pub fn agrees(&self, status: &Value, observed: &Observed) -> bool {
        let (pressure, is_ready) = (observed.pressure, observed.fault().is_none());
        let mut wanted = status["addresses"].as_array().into_iter().flatten();
        self.conditions == [is_ready, pressure.memory, pressure.disk, pressure.pids].map(Some)
            && wanted.all(|one| self.addresses.iter().any(|stored| one["address"] == **stored))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::node::object::{Transitions, conditions};
    use crate::pod::time::Time;

    #[test]
    fn a_node_agrees_until_another_writer_changes_the_kubelets_part() {
        let observed = Observed::default();
        let own = json!({
            "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
            "conditions": conditions(&observed, &Transitions::default(), Time(0)),
        });
        for (path, value, agrees) in [
            ("/conditions/3/message", "other words", true),
            ("/conditions/3/status", "Unknown", false),
            ("/conditions/3/status", "False", false),
            ("/conditions/0/status", "True", false),
            ("/conditions/1/type", "Other", false),
            ("/addresses/0/address", "10.0.0.2", false),
        ] {
            let mut stored = own.clone();
            *stored.pointer_mut(path).expect("a field") = value.into();
            let summary = Summary::of(&serde_json::from_value(stored).expect("a status"));
            assert_eq!(summary.agrees(&own, &observed), agrees, "{path}: {value}");
        }
    }
}
