//! Events and status updates of a pod's worker.

use std::sync::Arc;
use std::time::Duration;

use client::EventType::Warning;
use http::Request;

use super::actual::Actual;
use super::handle::Handle;
use super::plan::Plan;
use super::status::PodStatus;
use super::time::Time;
use super::types::Pod;
use super::worker::{Done, Worker};
use super::{publish, report};
use crate::probe::results::ProbeResults;
use crate::rest::{self, PatchKind};

/// Time for the watch to bring a status write, and so the longest that a broken watch delays the next one.
const WATCH_DELAY: Duration = Duration::from_secs(1);

impl Worker {
    /// One event for a pod that fails as a whole.
    pub(super) fn report_failure(&mut self, pod: &Pod, plan: &Plan) {
        let Some(failure) = &plan.failure else { return };
        if !std::mem::replace(&mut self.failure_reported, true) {
            self.shared.event(pod, Warning, failure.reason, failure.message.as_ref());
        }
    }

    pub(super) fn report_crash_loops(&mut self, pod: &Pod, plan: &Plan) {
        for name in &plan.crash_loops {
            if !self.crash_looping.contains(name) {
                let message = format!(
                    "Back-off restarting failed container {name} in pod {}_{}({})",
                    pod.name(),
                    pod.namespace(),
                    pod.uid()
                );
                self.shared.container_event(pod, name, Warning, "BackOff", message);
            }
        }
        self.crash_looping.clone_from(&plan.crash_loops);
    }

    /// Starts to write the status if it has changed. True if the API has it already.
    pub(super) fn publish(
        &mut self,
        pod: &Arc<Pod>,
        actual: &Actual,
        plan: &Plan,
        probe_results: &ProbeResults,
        start_time: Time,
    ) -> bool {
        let back_off_seconds = |name: &str| self.crashes.delay_seconds(name);
        let mut want = report::report(report::Input {
            pod,
            actual,
            plan,
            probe_results,
            waiting_reasons: &self.waiting_reasons,
            messages: &self.messages,
            start_time,
            node_ip: &self.shared.node_ips(),
            id_prefix: &self.shared.id_prefix,
            back_off_seconds: &back_off_seconds,
            now: Time::from_nanos(self.shared.now()),
        });
        super::mount_status::add(&mut want, pod, &*self.shared.config.runtime);
        want.conditions.extend(self.resize.condition.as_deref().cloned());
        if let Some(disruption) = self.handle.disruption().filter(|_| plan.failure.is_some()) {
            want.conditions.extend(disruption.condition(pod, Time::from_nanos(self.shared.now())));
        }
        if !publish::differs(&pod.status, &want) {
            return true;
        }
        if pod.is_static {
            self.handle.set_reported(Arc::new(want.clone()));
            let mut next = Pod { status: want, ..Pod::clone(pod) };
            next.metadata.resource_version = Some((pod.resource_version() + 1).to_string());
            self.handle.update(Arc::new(next));
            self.shared.mirrors.send_modify(|_| ());
            return true;
        }
        // The API stored something else than was written: do not write it again.
        let published = self.last_write.as_ref().is_some_and(|(version, status)| {
            *version == pod.resource_version() && !publish::differs(status, &want)
        });
        if published {
            return true;
        }
        if self.writing {
            return false; // The worker is woken when the write has ended.
        }
        self.writing = true;
        let request = status_request(pod, &want);
        let want = Arc::new(want);
        self.handle.set_reported(want.clone());
        let (client, handle) = (self.shared.client.clone(), self.handle.clone());
        self.tasks.spawn(async move {
            let result =
                async { take_answer(&handle, &client.request_text(request?).await?).await };
            let result = result.await;
            if result.is_err() {
                // The end of this task wakes the worker, which writes again.
                tokio::time::sleep(super::worker::RETRY).await;
            }
            Done::Written { result, status: want }
        });
        false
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
    let pod = Pod::parse(answer).map_err(kube::Error::SerdeError)?;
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
