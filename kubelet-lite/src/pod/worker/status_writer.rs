//! Events and status updates of a pod's worker.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::EventType::Warning;
use futures::FutureExt;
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

/// The status that follows a write under way. It does not wait for the worker, which may pull an image for minutes.
#[derive(Default)]
struct Backlog(Mutex<Waiting>);

#[derive(Default)]
enum Waiting {
    #[default]
    Nothing,
    Newest(Arc<PodStatus>),
    /// The task writes no more.
    Closed,
}

impl Backlog {
    /// False if it comes too late.
    fn offer(&self, status: &Arc<PodStatus>) -> bool {
        let mut waiting = self.lock();
        let is_open = !matches!(*waiting, Waiting::Closed);
        if is_open {
            *waiting = Waiting::Newest(status.clone());
        }
        is_open
    }

    /// Takes the newest status as `adapt` returns it. `None` closes the backlog.
    fn take(
        &self,
        adapt: impl FnOnce(Arc<PodStatus>) -> Option<Arc<PodStatus>>,
    ) -> Option<Arc<PodStatus>> {
        let mut waiting = self.lock();
        let next = match std::mem::take(&mut *waiting) {
            Waiting::Newest(status) => adapt(status),
            Waiting::Nothing | Waiting::Closed => None,
        };
        if next.is_none() {
            *waiting = Waiting::Closed;
        }
        next
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
pub struct StatusWriter {
    write: Task<kube::Result<Written>>,
    /// That of `write`.
    backlog: Option<Arc<Backlog>>,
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

    /// Starts to write the status if it has changed, after any write under way. True if the API has it already.
    pub fn publish(&mut self, scope: &Scope, pod: &Pod, want: PodStatus) -> bool {
        let want = Arc::new(want);
        // Also one that the API has now, since the write under way changes that.
        let is_queued = self.backlog.as_ref().is_some_and(|backlog| backlog.offer(&want));
        if !publish::differs(&pod.status, &want) {
            self.last_write = None;
            return true;
        }
        if pod.is_static {
            scope.handle.set_reported(want.clone());
            let mut next = Pod { status: PodStatus::clone(&want), ..Pod::clone(pod) };
            next.metadata.resource_version = Some((pod.resource_version() + 1).to_string());
            scope.handle.update(Arc::new(next));
            scope.shared.mirrors.send_modify(|_| ());
            return true;
        }
        if is_queued {
            return false; // The worker is woken when the writes have ended.
        }
        self.finished().now_or_never();
        // The API stored something else than was written: do not write it again.
        let published = self.last_write.as_ref().is_some_and(|(version, status)| {
            *version == pod.resource_version() && !publish::differs(status, &want)
        });
        if published {
            return true;
        }
        // A write may have ended during this round. Its version has woken the worker.
        let newest = scope.handle.pod();
        let want = match newest.resource_version() == pod.resource_version() {
            true => Some(want),
            false => publish::rebase(&newest.status, Arc::unwrap_or_clone(want)).map(Arc::new),
        };
        if let Some(want) = want {
            let backlog = self.backlog.insert(Arc::default()).clone();
            self.write.start(write_all(scope.clone(), want, backlog));
        }
        false
    }

    /// Waits until the write has ended; for ever if there is none. Cancel safe.
    pub async fn finished(&mut self) {
        let result = self.write.finished().await;
        self.backlog = None;
        let Some(result) = result else { return };
        self.has_failed = result.as_ref().is_err_and(|error| !is_deleted(error));
        if let Ok(written) = result {
            self.last_write = Some(written);
        }
    }

    pub fn is_writing(&self) -> bool {
        self.write.is_running()
    }

    /// True if the last write has to be repeated.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }
}

/// Writes `want`, and then the newest status for as long as there is one. Returns the last outcome.
async fn write_all(
    scope: Scope,
    mut want: Arc<PodStatus>,
    backlog: Arc<Backlog>,
) -> kube::Result<Written> {
    let Scope { shared, handle } = &scope;
    loop {
        let request = status_request(&handle.pod(), &want);
        handle.set_reported(want.clone());
        let result =
            async { take_answer(handle, &shared.client.request_text(request?).await?).await };
        let result = result.await;
        if let Err(error) = &result {
            if !is_deleted(error) {
                tracing::warn!(%error, "pod status not written");
            }
            tokio::time::sleep(RETRY).await;
        }
        let next = backlog.take(|newest| {
            // The write could reach a pod that an undo has brought back with the same uid.
            if handle.is_gone() {
                return None;
            }
            let pod = handle.pod();
            let newest = publish::rebase(&pod.status, Arc::unwrap_or_clone(newest))?;
            (result.is_err() || publish::differs(&want, &newest)).then(|| Arc::new(newest))
        });
        match next {
            Some(next) => want = next,
            // The end of this task wakes the worker, which writes again if it has to.
            None => return Ok((result?, want)),
        }
    }
}

/// The watch reports the deletion.
fn is_deleted(error: &kube::Error) -> bool {
    matches!(rest::code(error), Some(404 | 409))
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
