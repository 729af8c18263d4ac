//! Fields behind feature gates that the release has off, and on which no component of Coracle acts.

/// Definition, field and gate.
pub static GATED_FIELDS: [(&str, &str, &str); 15] = [
    ("api.batch.v1.JobSpec", "scheduling", "WorkloadWithJob"),
    ("api.core.v1.NodeSpec", "podPreemptionPolicy", "InPlacePodVerticalScalingSchedulerPreemption"),
    ("api.core.v1.PodSpec", "evictionResponders", "EvictionRequestAPI"),
    ("api.core.v1.PodSpec", "schedulingGroup", "GenericWorkload"),
    ("api.resource.v1.Device", "nodeAllocatableResources", "DRANodeAllocatableResources"),
    ("api.resource.v1.DeviceAttribute", "bools", "DRAListTypeAttributes"),
    ("api.resource.v1.DeviceAttribute", "ints", "DRAListTypeAttributes"),
    ("api.resource.v1.DeviceAttribute", "strings", "DRAListTypeAttributes"),
    ("api.resource.v1.DeviceAttribute", "versions", "DRAListTypeAttributes"),
    (
        "api.resource.v1.DeviceCounterConsumption",
        "compatibilityGroups",
        "DRADeviceCompatibilityGroups",
    ),
    (
        "api.resource.v1.DeviceRequestAllocationResult",
        "skipNodeOperations",
        "DRAOptionalNodeOperations",
    ),
    ("api.resource.v1.DeviceSubRequest", "derivedAttributes", "DRADerivedAttributes"),
    ("api.resource.v1.ExactDeviceRequest", "derivedAttributes", "DRADerivedAttributes"),
    ("api.resource.v1.ResourceSliceSpec", "partitionTypeAttribute", "DRAPartitionableDevicesType"),
    ("api.resource.v1.ResourceSliceSpec", "skipNodeOperations", "DRAOptionalNodeOperations"),
];

#[cfg(test)]
mod tests {
    use super::GATED_FIELDS;
    use crate::FEATURE_GATES;

    #[test]
    fn every_gate_is_off_by_default() {
        for (_, field, gate) in GATED_FIELDS {
            let off = format!("{gate}=false");
            assert!(FEATURE_GATES.split_whitespace().any(|it| it == off), "{field}: {gate}");
        }
    }
}
