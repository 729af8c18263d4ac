//! The part that applies new and changed manifests while the cluster runs.

use std::time::Duration;

use client::Connector;
use run_admin::manifests::{apply_each, client_of, remove_unknown_fields};
use run_process::endpoint::Fault;
use run_process::faults::Reporter;
use settings::manifests::Manifest;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::prune::Pruner;
use super::stamp::SCAN_INTERVAL;
use super::tracker::Tracker;

pub const PART: &str = "manifests";
/// Time for which an object may wait for another one, before that is a fault.
const DEPENDENCY_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct Follower {
    pub connector: Connector,
    pub reporter: Reporter,
    pub data_dir: std::path::PathBuf,
    pub defines_charts: bool,
    /// Cancelled once each file has been tried.
    pub tried: CancellationToken,
    /// Cancelled if k3s's Traefik is uninstalled after the start. helm deletes by name, and so also the objects of a
    /// user's own Traefik that were applied meanwhile.
    pub late_removal: Option<CancellationToken>,
}

impl Follower {
    /// As in k3s, an object of the folder is applied without its unknown fields. Those of `--apply` are refused.
    async fn apply(&self, tracker: &mut Tracker, all: &[Manifest], timeout: Duration) {
        let client = client_of(&self.connector);
        let mut refused = apply_each(&self.connector, all, timeout).await;
        let mut has_mended = false;
        for (manifest, refusal) in &mut refused {
            if !tracker.is_in_folder(&manifest.file) {
                continue;
            }
            let fields = remove_unknown_fields(&client, &mut manifest.object, refusal).await;
            if !fields.is_empty() {
                tracker.keep_ignored(manifest, &fields);
                has_mended = true;
            }
        }
        // The other refused objects may have lacked only a mended one.
        if has_mended {
            let again: Vec<Manifest> = refused.into_iter().map(|(manifest, _)| manifest).collect();
            refused = apply_each(&self.connector, &again, timeout).await;
        }
        tracker.keep_refused(refused);
    }

    pub async fn run(mut self, mut tracker: Tracker) -> anyhow::Result<()> {
        let (mut retried, mut pruner) = (Instant::now(), Pruner::open(&self.data_dir));
        let client = client_of(&self.connector);
        loop {
            let is_retry_due = retried.elapsed() >= RETRY_INTERVAL;
            if is_retry_due {
                tracker.forget_unreadable();
            }
            if self.late_removal.take_if(|removal| removal.is_cancelled()).is_some() {
                tracker.forget_all();
            }
            let changed;
            (changed, tracker) =
                base::task::spawn_blocking(move || (tracker.read_changed(), tracker)).await?;
            if !changed.is_empty() {
                if self.defines_charts {
                    run_helm::define_for(&self.connector, &changed).await;
                }
                self.apply(&mut tracker, &changed, DEPENDENCY_TIMEOUT).await;
            }
            drop(changed);
            if is_retry_due {
                let again = tracker.take_refused();
                if !again.is_empty() {
                    self.apply(&mut tracker, &again, Duration::ZERO).await;
                }
                retried = Instant::now();
            }
            let settled = match tracker.contents() {
                Some(contents) => pruner.settle(&client, &contents).await,
                None => Ok(()),
            };
            let unpruned = settled.err().map(|error| {
                Fault::new("pruning of --manifests", "NotPruned", &client::readable(&*error))
            });
            self.reporter.report(PART, tracker.faults().chain(unpruned));
            self.tried.cancel();
            tokio::time::sleep(SCAN_INTERVAL).await;
        }
    }
}
