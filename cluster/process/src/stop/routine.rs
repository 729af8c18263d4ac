//! The stages of a stop, their bounds, and the requests that change them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use base::order::Order;
use futures::future::join_all;
use kubelet_lite::pod::time::holds_within;
use kubelet_lite::shutdown::{Remaining, Stage};
use local::output::printable;
use local::service::notify;
use tokio::sync::watch;

use super::{Grace, Node};
use crate::endpoint::StopRequest;
use crate::host::signals::Signals;
use crate::inside;
use crate::stop::RealNodes;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for the API to get the exit codes. It may be down already.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Time to save the results of tasks, in case the runtime hangs.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);
/// Least time before a line of progress, so that a quick stop has none.
const LINE_INTERVAL: Duration = Duration::from_secs(1);
/// The most pods that a line names.
const MAX_NAMES: usize = 3;

/// What becomes of the pods of a process that ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PodFate {
    /// They go on, and the next start adopts them.
    Kept,
    /// They stop because the host goes down. The runtime's records stay, and systemd unmounts what is left.
    Halted,
    /// They stop, and their sandboxes and their network are removed.
    Removed,
}

#[derive(Default)]
struct State {
    /// True once the process stops, or was asked to.
    has_begun: bool,
    /// The limit of that stop, if it is not the default.
    limit: Option<Grace>,
    ends_pods: bool,
    /// The name and the number of the node that stops alone, until that stop is hurried.
    single: Vec<String>,
    progress: Option<String>,
}

/// The stops of one process. Clones share their state: the socket puts requests into it, and reads the progress.
#[derive(Clone)]
pub struct Stopper {
    default: Grace,
    state: Arc<watch::Sender<State>>,
}

impl Stopper {
    pub fn new(default: Grace) -> Self {
        Self { default, state: Arc::default() }
    }

    /// A cluster whose data goes with its process stops as quickly as `rm` does, unless it is a service.
    pub fn for_cluster(is_temporary: bool) -> anyhow::Result<Self> {
        let usual = Grace::from_environment()?;
        let is_quick = is_temporary && notify::variable().is_none();
        Ok(Self::new(if is_quick { Grace::NONE } else { usual }))
    }

    /// Notes that the process is to stop, and returns true the first time. A later request can only hurry the stop.
    pub(crate) fn request(&self, request: StopRequest) -> bool {
        let mut is_first = false;
        self.state.send_modify(|state| {
            is_first = !std::mem::replace(&mut state.has_begun, true);
            state.ends_pods |= request.ends_pods;
            if is_first || request.limit == Some(Grace::NONE) {
                state.limit = request.limit;
            }
        });
        is_first
    }

    /// Notes that the process stops, so that a request sends it no second signal.
    pub fn begin(&self) {
        self.request(StopRequest::default());
    }

    /// Begins the stop of a process with a kubelet. The pods of a server or an agent `can_outlive` it.
    pub async fn decide(&self, can_outlive: bool, nodes: &RealNodes) -> PodFate {
        self.begin();
        // An isolated node ends with its process.
        if !can_outlive || inside::is_inside() || self.state.borrow().ends_pods {
            PodFate::Removed
        } else if nodes.are_shutting_down().await {
            PodFate::Halted
        } else {
            PodFate::Kept
        }
    }

    /// The limit of the process's own stop.
    pub fn limit(&self) -> Grace {
        // The machine's process has waited for the pods before it stops a node.
        if inside::is_inside() && !inside::is_halting() {
            return Grace::NONE;
        }
        self.state.borrow().limit.unwrap_or(self.default)
    }

    pub fn progress(&self) -> Option<String> {
        self.state.borrow().progress.clone()
    }

    /// Ends the wait for the node of this name or number, if there is one.
    pub fn hurry_node(&self, node: &str) {
        self.state.send_modify(|state| {
            if state.single.iter().any(|name| name == node) {
                state.single.clear();
            }
        });
    }

    /// Stops the pods of a process that ends. A signal hurries it.
    pub async fn halt_process(&self, nodes: &[Node], signals: &mut Signals) {
        let hurried = async {
            tokio::select! {
                _ = signals.next() => {}
                () = self.until(|state| state.limit == Some(Grace::NONE)) => {}
            }
        };
        self.halt(nodes, self.limit(), hurried, &|line| tracing::info!("{line}")).await;
    }

    /// Stops the pods of one node, while the cluster goes on. [`Self::hurry_node`] takes any of its `names`.
    pub async fn halt_node(&self, node: Node, names: Vec<String>, limit: Option<Grace>) {
        self.state.send_modify(|state| state.single = names);
        let hurried = self.until(|state| state.single.is_empty());
        let limit = limit.unwrap_or(self.default);
        self.halt(&[node], limit, hurried, &|line| tracing::info!("{line}")).await;
    }

    /// Stops pods that have outlived their process, with the progress on standard error.
    pub async fn halt_leftovers(&self, nodes: &[Node]) {
        let print = |line: &str| local::output::tell(&format!("{line} ..."));
        self.halt(nodes, self.default, std::future::pending(), &print).await;
    }

    async fn until(&self, holds: fn(&State) -> bool) {
        // It fails only without a sender, which `self` is.
        let _ = self.state.subscribe().wait_for(holds).await;
    }

    /// All nodes go through each stage together, so that one bound holds for any number of them.
    async fn halt(
        &self,
        nodes: &[Node],
        limit: Grace,
        hurried: impl Future<Output = ()>,
        report: &(dyn Fn(&str) + Sync),
    ) {
        if limit != Grace::NONE && !nodes.is_empty() {
            tokio::select! {
                () = self.run_stages(nodes, limit, report) => {}
                () = hurried => tracing::warn!("the stop is hurried: pods that still run are killed"),
            }
        }
        let finish = join_all(nodes.iter().map(Node::finish));
        if tokio::time::timeout(FINISH_TIMEOUT, finish).await.is_err() {
            tracing::warn!("the results of tasks are not saved within {FINISH_TIMEOUT:?}");
        }
        self.state.send_modify(|state| state.progress = None);
    }

    async fn run_stages(&self, nodes: &[Node], limit: Grace, report: &(dyn Fn(&str) + Sync)) {
        let [first, last] = limit.stages();
        for stage in [first, last] {
            let timeout = stage.timeout();
            if tokio::time::timeout(timeout, self.run_stage(nodes, stage, report)).await.is_err() {
                tracing::warn!("some pods have not stopped within {timeout:?}");
            }
        }
        holds_within(STATUS_TIMEOUT, || async { advance(nodes, last).await.unreported == 0 }).await;
    }

    async fn run_stage(&self, nodes: &[Node], stage: Stage, report: &(dyn Fn(&str) + Sync)) {
        let mut last_line = Instant::now();
        loop {
            let Remaining { running, .. } = advance(nodes, stage).await;
            if running.is_empty() {
                return;
            }
            let line = progress_line(running, stage);
            if last_line.elapsed() >= LINE_INTERVAL && self.progress().as_ref() != Some(&line) {
                last_line = Instant::now();
                report(&line);
                self.state.send_modify(|state| state.progress = Some(line));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn advance(nodes: &[Node], stage: Stage) -> Remaining {
    let mut all = Remaining::default();
    for remaining in join_all(nodes.iter().map(|node| node.advance(stage))).await {
        all.running.extend(remaining.running);
        all.unreported += remaining.unreported;
    }
    all
}

fn progress_line(mut pods: Vec<String>, stage: Stage) -> String {
    pods.order();
    if pods.len() > MAX_NAMES {
        let rest = pods.split_off(MAX_NAMES);
        pods.push(format!("and {} more", rest.len()));
    }
    let seconds = stage.max_grace_seconds;
    format!("waiting up to {seconds} s for pods to stop: {}", printable(&pods.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_request_can_only_hurry_a_stop() {
        let stopper = Stopper::new(Grace(60));
        for (asked, is_first, limit) in
            [(Some(300), true, 300), (None, false, 300), (Some(0), false, 0), (Some(9), false, 0)]
        {
            let request = StopRequest { limit: asked.map(Grace), ends_pods: true };
            assert_eq!(stopper.request(request), is_first);
            assert_eq!(stopper.limit(), Grace(limit));
        }
    }
}
