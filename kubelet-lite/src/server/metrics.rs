//! `/metrics`: pod and container counts in Prometheus' text format, under upstream's names.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::http::{HeaderName, StatusCode, header};

use super::Nodes;
use super::page::Page;
use crate::runtime::{ContainerState, SandboxState};

type Answer = ([(HeaderName, &'static str); 1], String);

pub(super) async fn metrics(State(nodes): State<Nodes>) -> Result<Answer, (StatusCode, String)> {
    let fault =
        |error: crate::runtime::Error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string());
    let (mut known, mut sandboxes) = (0, 0);
    let mut containers: BTreeMap<&str, u32> = BTreeMap::new();
    for node in nodes.iter() {
        known += node.pods.len();
        let list = node.runtime.list_pod_sandboxes().await.map_err(fault)?;
        sandboxes += list.iter().filter(|sandbox| sandbox.state == SandboxState::Ready).count();
        for container in node.runtime.list_containers(None).await.map_err(fault)? {
            *containers.entry(state_label(container.state)).or_default() += 1;
        }
    }
    let mut page = Page::default();
    page.add(
        "kubelet_desired_pods",
        "Pods that this process has a worker for.",
        [(vec![], known as f64)],
    );
    page.add("kubelet_running_pods", "Pods with a running sandbox.", [(vec![], sandboxes as f64)]);
    let by_state =
        |(state, count): (&str, u32)| (vec![("container_state", state.into())], count.into());
    page.add(
        "kubelet_running_containers",
        "Containers by state.",
        containers.into_iter().map(by_state),
    );
    Ok(([(header::CONTENT_TYPE, base::metrics::CONTENT_TYPE)], page.text()))
}

fn state_label(state: ContainerState) -> &'static str {
    match state {
        ContainerState::Created => "created",
        ContainerState::Running => "running",
        ContainerState::Exited => "exited",
        ContainerState::Unknown => "unknown",
    }
}
