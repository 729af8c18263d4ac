//! Events and status updates of a pod's worker.

use std::sync::Arc;
use std::time::Duration;

use client::EventType::Warning;
use http::Request;

use super::scope::Scope;
use super::task::Task;
use crate::pod::handle::Handle;
use crate::pod::plan::Plan;
use crate::pod::publish;
use crate::pod::status::PodStatus;
use crate::pod::types::Pod;
use crate::rest::{self, PatchKind};

/// Time for the watch to bring a status write, and so the longest that a broken watch delays the next one.
const WATCH_DELAY: Duration = Duration::from_secs(1);
/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(1);

/// The resource version after a write, and what was written.
type Written = (u64, Arc<PodStatus>);

#[derive(Default)]
pub struct StatusWriter {
    write: Task<kube::Result<Written>>,
    last_write: Option<Written>,
    has_failed: bool,
    /// Containers whose back-off has had its event.
    crash_looping: Vec<String>,
    failure_reported: bool,
}

impl StatusWriter {
    /// One event for each container that begins to back off, and one for a pod that fails as a whole.
    pub fn send_events(&mut self, scope: &Scope, pod: &Pod, plan: &Plan) {
        for name in &plan.crash_loops {
            if !self.crash_looping.contains(name) {
                let message = format!(
                    "Back-off restarting failed container {name} in pod {}_{}({})",
                    pod.name(),
                    pod.namespace(),
                    pod.uid()
                );
                scope.shared.container_event(pod, name, Warning, "BackOff", message);
            }
        }
        self.crash_looping.clone_from(&plan.crash_loops);
        if let Some(failure) = &plan.failure
            && !std::mem::replace(&mut self.failure_reported, true)
        {
            scope.shared.event(pod, Warning, failure.reason, failure.message.as_ref());
        }
    }

    /// Starts to write the status if it has changed. True if the API has it already.
    pub fn publish(&mut self, scope: &Scope, pod: &Pod, want: PodStatus) -> bool {
        if !publish::differs(&pod.status, &want) {
            self.last_write = None;
            return true;
        }
        if pod.is_static {
            scope.handle.set_reported(Arc::new(want.clone()));
            let mut next = Pod { status: want, ..Pod::clone(pod) };
            next.metadata.resource_version = Some((pod.resource_version() + 1).to_string());
            scope.handle.update(Arc::new(next));
            scope.shared.mirrors.send_modify(|_| ());
            return true;
        }
        // The API stored something else than was written: do not write it again.
        let published = self.last_write.as_ref().is_some_and(|(version, status)| {
            *version == pod.resource_version() && !publish::differs(status, &want)
        });
        if published {
            return true;
        }
        if self.write.is_running() {
            return false; // The worker is woken when the write has ended.
        }
        let request = status_request(pod, &want);
        let want = Arc::new(want);
        scope.handle.set_reported(want.clone());
        let (client, handle) = (scope.shared.client.clone(), scope.handle.clone());
        self.write.start(async move {
            let result =
                async { take_answer(&handle, &client.request_text(request?).await?).await };
            let result = result.await;
            if result.is_err() {
                // The end of this task wakes the worker, which writes again.
                tokio::time::sleep(RETRY).await;
            }
            Ok((result?, want))
        });
        false
    }

    /// Waits until the write has ended; for ever if there is none. Cancel safe.
    pub async fn finished(&mut self) {
        let Some(result) = self.write.finished().await else { return };
        self.has_failed = false;
        match result {
            Ok(written) => self.last_write = Some(written),
            // Deleted meanwhile; the watch reports it.
            Err(error) if matches!(rest::code(&error), Some(404 | 409)) => {}
            Err(error) => {
                tracing::warn!(%error, "pod status not written");
                self.has_failed = true;
            }
        }
    }

    /// True if a write was under way and has ended. Gives up soon, since the API may be away.
    pub async fn await_write(&mut self) -> bool {
        self.is_writing() && tokio::time::timeout(2 * WATCH_DELAY, self.finished()).await.is_ok()
    }

    pub fn is_writing(&self) -> bool {
        self.write.is_running()
    }

    /// True if the last write has to be repeated.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }
}

fn status_request(pod: &Pod, want: &PodStatus) -> kube::Result<Request<Vec<u8>>> {
    let path = format!("/api/v1/namespaces/{}/pods/{}/status", pod.namespace(), pod.name());
    rest::patch_request(&path, PatchKind::Strategic, &publish::patch(pod.uid(), &pod.status, want))
}

/// Returns the resourceVersion of a write once the handle has it. The watch brings the same pod as the
/// answer, which is parsed only if the watch is late.
async fn take_answer(handle: &Handle, answer: &str) -> kube::Result<u64> {
    if let Some(version) = version_of(answer)
        && tokio::time::timeout(WATCH_DELAY, handle.reached(version)).await.is_ok()
    {
        return Ok(version);
    }
    let pod = Pod::with_source(answer.into()).map_err(kube::Error::SerdeError)?;
    let version = pod.resource_version();
    handle.update(Arc::new(pod));
    Ok(version)
}

/// Servers write an object's resourceVersion before its labels and annotations, which could have such a key.
fn version_of(object: &str) -> Option<u64> {
    let (_, rest) = object.split_once(r#""resourceVersion":""#)?;
    rest.split_once('"')?.0.parse().ok()
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const ANSWER: &str = r#"{"metadata":{"name":"answered","resourceVersion":"7"}}"#;

    #[tokio::test(start_paused = true)]
    async fn the_answer_stands_in_for_a_watch_that_is_late() {
        let handle = Handle::new(Arc::default(), false);
        assert_eq!(take_answer(&handle, ANSWER).await.unwrap(), 7);
        assert_eq!(handle.pod().name(), "answered");
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_ends_when_the_watch_brings_its_version() {
        let handle = Handle::new(Arc::default(), false);
        let watch = |version: &str| {
            handle.update(Arc::new(Pod::parse(&ANSWER.replace('7', version)).unwrap()));
        };
        let mut written = std::pin::pin!(take_answer(&handle, ANSWER));
        assert!(written.as_mut().now_or_never().is_none());
        watch("6");
        assert!(written.as_mut().now_or_never().is_none());
        watch("7");
        assert_eq!(written.now_or_never().map(Result::unwrap), Some(7));
    }
}
