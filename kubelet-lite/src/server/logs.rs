//! `/containerLogs/{namespace}/{pod}/{container}`. Refusals are plain text, as upstream's.

use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use tokio_stream::wrappers::ReceiverStream;

use super::{Nodes, Refusal};
use crate::built_in::{self, Part};
use crate::layout::Layout;
use crate::logs::options::Options;
use crate::logs::stream;
use crate::pod::actual::Actual;
use crate::pod::status::PodStatus;
use crate::runtime::{Container, ContainerState};

pub(super) async fn logs(
    State(nodes): State<Nodes>,
    Path((namespace, pod, container)): Path<(String, String, String)>,
    Query(query): Query<Vec<(String, String)>>,
) -> Result<Response, Refusal> {
    let pairs = query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    // The nodes of a process share their clock.
    let now = nodes.iter().next().map_or_else(jiff::Timestamp::now, |node| node.clock.now());
    let options =
        Options::parse(pairs, now).map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))?;
    if let Some((_, part)) = built_in::find(&nodes, &namespace, &pod) {
        return of_part(&part, &container, &options);
    }
    let (node, handle) = nodes.find(&namespace, &pod).ok_or_else(|| {
        (StatusCode::NOT_FOUND, format!("pod \"{namespace}/{pod}\" does not exist on this node"))
    })?;
    let found = handle.pod();
    let reported = handle.reported();
    let status = reported.as_deref().unwrap_or(&found.status);
    if found.spec.container(&container).is_none() {
        let message = format!("container \"{container}\" not found in pod \"{pod}_{namespace}\"");
        return Err((StatusCode::NOT_FOUND, message));
    }
    let (sandboxes, containers) = node
        .runtime
        .pod(found.uid())
        .await
        .map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    let actual = Actual::new(sandboxes, containers);
    let removed = removed(status, &container).filter(|record| {
        let log = Layout::log(&record.name, record.attempt);
        !options.previous && node.layout.pod_logs(&found).join(log).exists()
    });
    let record = choose(status, &actual, &container, options.previous).or(removed.as_ref());
    let record = record.ok_or_else(|| {
        let message = if options.previous {
            format!("previous terminated container \"{container}\" in pod \"{pod}\" not found")
        } else {
            let waiting =
                status.container(&container).and_then(|status| status.state.waiting.as_ref());
            let reason = waiting.map_or("ContainerCreating", |waiting| waiting.reason.as_str());
            format!("container \"{container}\" in pod \"{pod}\" is waiting to start: {reason}")
        };
        (StatusCode::BAD_REQUEST, message)
    })?;
    let mut record = record.clone();
    // The path of a container from before the data directory was moved is out of date.
    if !record.log_path.exists() {
        let log = Layout::log(&record.name, record.attempt);
        record.log_path = node.layout.pod_logs(&found).join(log);
    }
    let chunks = stream::open(node.runtime.clone(), record, options);
    let body = Body::from_stream(ReceiverStream::new(chunks));
    Ok(([(header::CONTENT_TYPE, "text/plain")], body).into_response())
}

/// The log of a part goes on over its restarts; the previous one is all before the last.
fn of_part(part: &Part, container: &str, options: &Options) -> Result<Response, Refusal> {
    let name = part.name;
    if container != name {
        let message = format!("container \"{container}\" not found: this pod has only \"{name}\"");
        return Err((StatusCode::NOT_FOUND, message));
    }
    if options.previous && part.run.restarts == 0 {
        let message = format!(
            "previous terminated container \"{name}\" not found: {name} is built in, and its log from \
             before the start of coracle is in that of the host's service"
        );
        return Err((StatusCode::BAD_REQUEST, message));
    }
    let lines = part.log.read(options, options.previous.then_some(part.run.started));
    Ok(([(header::CONTENT_TYPE, "text/plain")], Body::from_stream(lines)).into_response())
}

/// The record whose log is read. The previous one is that of `lastState`, as upstream: during back-off
/// it is the newest.
fn choose<'a>(
    status: &PodStatus,
    actual: &'a Actual,
    container: &str,
    previous: bool,
) -> Option<&'a Container> {
    if !previous {
        return actual.newest(container);
    }
    let ended = status.container(container)?.last_state.terminated.as_ref()?;
    let (_, id) = ended.container_id.split_once("://")?;
    actual.containers.iter().find(|record| record.id == id)
}

/// A container that has ended and is known from the status alone: a stop of the node removes its record,
/// and keeps its log.
fn removed(status: &PodStatus, container: &str) -> Option<Container> {
    let status = status.container(container)?;
    Some(Container {
        id: String::new(),
        sandbox_id: String::new(),
        pod_uid: String::new(),
        name: container.to_owned(),
        attempt: status.restart_count,
        image: String::new(),
        image_ref: String::new(),
        state: ContainerState::Exited,
        created_at: 0,
        started_at: 0,
        finished_at: 0,
        exit_code: status.state.terminated.as_ref()?.exit_code,
        signal: 0,
        reason: String::new(),
        message: String::new(),
        log_path: std::path::PathBuf::new(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn record(attempt: u32) -> Container {
        Container {
            id: format!("c{attempt}"),
            sandbox_id: "s".into(),
            pod_uid: "u".into(),
            name: "c".into(),
            attempt,
            image: "i".into(),
            image_ref: String::new(),
            state: ContainerState::Exited,
            created_at: 0,
            started_at: 0,
            finished_at: 0,
            exit_code: 1,
            signal: 0,
            reason: String::new(),
            message: String::new(),
            log_path: std::path::PathBuf::new(),
        }
    }

    #[test]
    fn previous_is_the_container_of_last_state() {
        let actual = Actual::new(vec![], vec![record(3), record(4)]);
        let chosen = |last_state: serde_json::Value, previous| {
            let status = json!({"containerStatuses": [{"name": "c", "lastState": last_state}]});
            let status: PodStatus = serde_json::from_value(status).expect("a status");
            choose(&status, &actual, "c", previous).map(|record| record.attempt)
        };
        let ended = |id: &str| json!({"terminated": {"exitCode": 1, "containerID": id}});
        assert_eq!(chosen(ended("coracle://c4"), true), Some(4), "in back-off");
        assert_eq!(chosen(ended("coracle://c3"), true), Some(3), "while the next one runs");
        assert_eq!(chosen(json!({}), true), None, "before the first end");
        assert_eq!(chosen(ended("coracle://c4"), false), Some(4));
    }
}
