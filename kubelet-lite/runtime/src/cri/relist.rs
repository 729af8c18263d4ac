//! The periodic list that finds exits, a runtime that is down, and logs that are due for rotation.
//!
//! Not every runtime has CRI's stream of events, and none reports the size of a log.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::Weak;
use std::time::{Duration, Instant};

use super::connection::Cri;
use super::messages as m;
use super::requests::{LOG, LOG_LIMITS, UID_LABEL};
use crate::metrics::{RELIST, RELIST_INTERVAL, Timer};
use runtime_contract::grpc::Status;
use runtime_contract::host::rotation::{self, LogLimits};

/// That of upstream's kubelet.
const INTERVAL: Duration = Duration::from_secs(1);
/// Failures in a row that make the node not ready. A restart of the runtime takes fewer.
const MAX_FAILURES: u32 = 10;

/// Pod uid and state by the id of a sandbox or container.
type States = HashMap<String, (String, i32)>;

pub(super) async fn run(cri: Weak<Cri>) {
    let (mut before, mut failures) = (States::new(), 0_u32);
    let mut last_start = Instant::now();
    loop {
        tokio::time::sleep(INTERVAL).await;
        RELIST_INTERVAL.record(std::mem::replace(&mut last_start, Instant::now()).elapsed());
        let Some(cri) = cri.upgrade() else { return };
        match cri.relist().await {
            Ok(now) => {
                changed(&before, &now).for_each(|uid| cri.events.changed(uid));
                let mut known = cri.known();
                // Also the pod of something that came and went between two lists.
                known.sandboxes.retain(|id, pod| cri.is_listed(&now, id, &pod.config.metadata.uid));
                known.containers.retain(|id, one| cri.is_listed(&now, id, &one.pod_uid));
                (known.fault, before, failures) = (None, now, 0);
            }
            Err(status) => {
                failures = failures.saturating_add(1);
                if failures == MAX_FAILURES {
                    tracing::error!(%status, "the container runtime is down");
                    cri.known().fault = Some(format!("container runtime is down: {status}"));
                }
            }
        }
    }
}

fn changed<'a>(before: &'a States, now: &'a States) -> impl Iterator<Item = &'a String> {
    let all = before.iter().chain(now);
    all.filter(|(id, _)| before.get(*id) != now.get(*id)).map(|(_, (uid, _))| uid)
}

/// The default for a container that an earlier release has created.
fn log_limits(annotations: &BTreeMap<String, String>) -> LogLimits {
    let text = annotations.get(LOG_LIMITS);
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

impl Cri {
    async fn relist(&self) -> Result<States, Status> {
        let _timer = Timer::start(&RELIST);
        self.refresh_status().await?;
        let sandboxes = self.list_sandboxes(None).await?.into_iter();
        let mut states: States =
            sandboxes.map(|one| (one.id, (one.metadata.uid, one.state))).collect();
        for mut one in self.list(None, "").await? {
            if let Some(log) =
                one.annotations.get(LOG).filter(|_| one.state == m::CONTAINER_RUNNING)
                && let Err(error) =
                    self.rotate(&one.id, Path::new(log), log_limits(&one.annotations)).await
            {
                tracing::warn!(log, %error, "log not rotated");
            }
            states.insert(one.id, (one.labels.remove(UID_LABEL).unwrap_or_default(), one.state));
        }
        Ok(states)
    }

    /// Wakes the pod if not.
    fn is_listed(&self, states: &States, id: &str, uid: &str) -> bool {
        let is_listed = states.contains_key(id);
        if !is_listed {
            self.events.changed(uid);
        }
        is_listed
    }

    /// A link, as to Docker's own logs, is not rotated. A missing file is of an interrupted rotation.
    async fn rotate(&self, id: &str, log: &Path, limits: LogLimits) -> std::io::Result<()> {
        match log.symlink_metadata() {
            Ok(file) if file.is_symlink() || file.len() <= limits.file_bytes => return Ok(()),
            Ok(_) => rotation::shift(log, limits.files)?,
            Err(_) => {}
        }
        let reopened = self.call::<()>("ReopenContainerLog", &id.to_owned()).await;
        if reopened.is_err() && !log.exists() {
            // It may have exited meanwhile, and its last lines belong in `kubectl logs`.
            match std::fs::rename(rotation::generation(log, 1), log) {
                // Nothing was rotated: cri-dockerd makes its link after the start.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
                renamed => renamed?,
            }
        }
        reopened.map_err(std::io::Error::other)
    }
}
