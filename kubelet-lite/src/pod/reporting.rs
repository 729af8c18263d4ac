//! Events and status updates of a pod's worker.

use std::sync::Arc;

use client::EventType::Warning;

use super::actual::Actual;
use super::plan::Plan;
use super::time::Time;
use super::types::Pod;
use super::worker::{Done, Worker};
use super::{publish, report};
use crate::probe::results::ProbeResults;
use crate::rest::{self, PatchKind};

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
            node_ip: &self.shared.node_ips,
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
        let path = format!("/api/v1/namespaces/{}/pods/{}/status", pod.namespace(), pod.name());
        let body = publish::patch(pod.uid(), &pod.status, &want);
        let want = Arc::new(want);
        self.handle.set_reported(want.clone());
        let (client, handle) = (self.shared.client.clone(), self.handle.clone());
        self.tasks.spawn(async move {
            let result = rest::patch::<Pod>(&client, &path, PatchKind::Strategic, &body).await;
            let result = result.map(|pod| {
                let version = pod.resource_version();
                handle.update(Arc::new(pod));
                version
            });
            if result.is_err() {
                // The end of this task wakes the worker, which writes again.
                tokio::time::sleep(super::worker::RETRY).await;
            }
            Done::Written { result, status: want }
        });
        false
    }
}
