//! The NodeUnschedulable plug-in.

use client::light::Taint;
use client::placement::tolerated;

use crate::cluster::{NodeInfo, PodInfo};
use crate::framework::{CycleState, Events, Filter, Plugin, Rejection};

const TAINT: &str = "node.kubernetes.io/unschedulable";

/// A cordoned node accepts only pods that tolerate the `unschedulable` taint.
pub struct NodeUnschedulable;

impl Plugin for NodeUnschedulable {
    fn name(&self) -> &'static str {
        "NodeUnschedulable"
    }

    fn events(&self) -> Events {
        Events::NODE_ADDED | Events::NODE_TAINTS
    }
}

impl Filter for NodeUnschedulable {
    fn filter(&self, _: &CycleState, pod: &PodInfo, info: &NodeInfo) -> Result<(), Rejection> {
        if !info.restricted().is_some_and(|node| node.spec.unschedulable) {
            return Ok(());
        }
        let taint = Taint { key: TAINT.into(), effect: "NoSchedule".into(), ..Taint::default() };
        if tolerated(&taint, &pod.tolerations) {
            return Ok(());
        }
        Err(Rejection::final_("node(s) were unschedulable"))
    }
}
