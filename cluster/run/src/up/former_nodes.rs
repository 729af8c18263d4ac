//! The removal of simulated nodes that an earlier start had, and the present flags do not ask for.
//!
//! They would look Ready for a minute, take new pods, and keep their simulated ones for five more.

use kubelet_lite::rest;
use objects::fields::text;
use run_admin::node_objects::delete_objects;
use run_process::supervisor::Stage;
use serde_json::Value;

use super::control_plane::ControlPlane;
use super::nodes::Nodes;

pub fn remove(stage: &Stage, cluster: &ControlPlane, nodes: &Nodes) {
    let present: Vec<String> = nodes.names().map(str::to_owned).collect();
    // A start without nodes is for a look at the objects as they are.
    if present.is_empty() {
        return;
    }
    let with = (cluster.admin(), cluster.name.clone(), present);
    stage.job("former-nodes", with, |(admin, host, present), stop| async move {
        if let Some(Err(error)) = stop.run_until_cancelled(delete(&admin, host, &present)).await {
            tracing::warn!(%error, "simulated nodes of an earlier start stay");
        }
    });
}

async fn delete(admin: &kube::Client, host: String, present: &[String]) -> kube::Result<()> {
    let mut former = Vec::new();
    if !present.contains(&host) && is_simulated(admin, &host).await? {
        former.push(host);
    }
    let kept = present.iter().filter(|name| name.starts_with("hollow-")).count();
    for number in kept + 1.. {
        let name = format!("hollow-{number}");
        if present.contains(&name) || !is_simulated(admin, &name).await? {
            break;
        }
        former.push(name);
    }
    // From the last, so that the next start finds the rest.
    for name in former.iter().rev() {
        delete_objects(admin, name).await?;
    }
    Ok(())
}

async fn is_simulated(admin: &kube::Client, name: &str) -> kube::Result<bool> {
    let node: Option<Value> = rest::optional(admin, &format!("/api/v1/nodes/{name}")).await?;
    let version =
        node.as_ref().map(|node| text(&node["status"]["nodeInfo"], "containerRuntimeVersion"));
    Ok(version.is_some_and(|version| version.starts_with("hollow:")))
}
