//! The changing parts of a node's status. Whoever measures one sets it; the registration writes them.

use std::collections::BTreeMap;

use serde_json::{Value, json};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    pub pressure: Pressure,
    pub is_shutting_down: bool,
    pub runtime_fault: Option<String>,
    /// By extended resource.
    pub devices: BTreeMap<String, DeviceCount>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    pub memory: bool,
    pub disk: bool,
    pub pids: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeviceCount {
    pub total: usize,
    pub healthy: usize,
}

impl Observed {
    pub fn add_devices(&self, status: &mut Value) {
        for (resource, count) in &self.devices {
            status["capacity"][resource] = json!(count.total.to_string());
            status["allocatable"][resource] = json!(count.healthy.to_string());
        }
    }

    /// The reason why the node is not ready, if it is not.
    pub fn fault(&self) -> Option<&str> {
        self.is_shutting_down.then_some("node is shutting down").or(self.runtime_fault.as_deref())
    }
}
