//! Certificate rotation: renews certificates, replaces authorities, and publishes the results.
//!
//! It only writes files, which listeners and clients reload. Every second it checks whether a renewal is
//! due, the host has another address, the clock has stepped back, or a command such as `certs renew` has
//! changed the PKI's directories.

use std::net::IpAddr;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use certs::HostNames;
use certs::cluster::{AuthorityKind, ClusterPki, Settings};
use certs::rotation::{Expiry, Round, Step, round, round_after_on};
use client::{EventRecorder, EventType};
use k8s_openapi::api::core::v1::ObjectReference;
use local::control_planes::IsolatedPlanes;
use local::reserve;
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::host::watch::HostWatch;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::sync::watch;

use super::rollover::DueSteps;

/// Polling interval. A check reads the modification times of two directories.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a failed round, for causes such as a full disk.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(10);

/// Paths, host names and settings of the cluster's PKI.
pub struct PkiConfig {
    pub pki: PathBuf,
    pub host: HostNames,
    pub settings: Settings,
    pub kubeconfig: PathBuf,
    /// For the user behind sudo, if there is one.
    pub kubeconfig_copy: Option<KubeconfigCopy>,
    pub kubeconfig_output: settings::of_server::KubeconfigOutput,
    /// URL of the API in the kubeconfig.
    pub server: String,
    /// Versions and cipher suites of the API and the kubelet.
    pub protocol: certs::Protocol,
    /// The steps of rollovers that the rounds leave to the pacer.
    pub due_steps: DueSteps,
}

/// Results of the last round, for controllers and metrics.
pub struct PkiStatus {
    /// PEM of the authorities that clients of the API trust.
    pub roots: watch::Receiver<String>,
    pub endings: watch::Receiver<Vec<Expiry>>,
}

#[derive(Clone)]
pub struct Rotation {
    config: Arc<PkiConfig>,
    /// The PKI in use since the last round.
    pki: Arc<ClusterPki>,
    /// Times at which the last round holds: from when it ran until the next is due.
    holds: Range<OffsetDateTime>,
    /// Modification times of the directories after the last round.
    seen: Vec<Stamp>,
    roots: watch::Sender<String>,
    endings: watch::Sender<Vec<Expiry>>,
}

type Stamp = Option<(i64, i64)>;

impl Rotation {
    /// Runs the first round, which creates missing files. Blocks.
    pub fn start(config: PkiConfig) -> anyhow::Result<(Self, PkiStatus)> {
        let config = Arc::new(config);
        let (first, seen) = run_round(&config, None)?;
        let (roots, of_roots) = watch::channel(first.pki.ca.roots_pem().to_owned());
        let (endings, of_endings) = watch::channel(first.expiries);
        let status = PkiStatus { roots: of_roots, endings: of_endings };
        let pki = Arc::new(first.pki);
        let holds = OffsetDateTime::now_utc()..first.next;
        let rotation = Self { config, pki, holds, seen, roots, endings };
        Ok((rotation, status))
    }

    /// Never returns.
    pub async fn run(self, host: HostWatch, events: EventRecorder) {
        let data_dir = base::file::parent(&self.config.pki).to_owned();
        tokio::join!(self.renew(host, events), share_keys(&data_dir));
    }

    async fn renew(mut self, host: HostWatch, events: EventRecorder) {
        self.report_expiring(&events);
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (now, address) = (OffsetDateTime::now_utc(), host.borrow().address);
            let is_covered = self.pki.host().addresses.contains(&address);
            if is_covered && self.holds.contains(&now) && stamps(&self.config.pki) == self.seen {
                continue;
            }
            let (config, current) = (Arc::clone(&self.config), Arc::clone(&self.pki));
            let outcome =
                base::task::spawn_blocking(move || run_round(&config, Some((&current, address))))
                    .await;
            match outcome.context("a round of the rotation was interrupted").flatten() {
                Ok((round, seen)) => {
                    (self.holds, self.seen) = (now..round.next, seen);
                    self.publish(round, &events);
                }
                Err(error) => {
                    let message = format!("cannot renew certificates: {error:#}");
                    tracing::error!("{message}");
                    events.event_about(
                        subject(),
                        EventType::Warning,
                        "CertificateRotationFailed",
                        message,
                    );
                    tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
                }
            }
        }
    }

    fn publish(&mut self, round: Round, events: &EventRecorder) {
        for (kind, step) in round.steps {
            report_step(events, kind, step);
        }
        let roots = round.pki.ca.roots_pem();
        self.roots.send_if_modified(|known| {
            let changed = known != roots;
            roots.clone_into(known);
            changed
        });
        self.pki = Arc::new(round.pki);
        self.endings.send_replace(round.expiries);
        self.report_expiring(events);
    }

    fn report_expiring(&self, events: &EventRecorder) {
        let now = OffsetDateTime::now_utc();
        for ending in self.endings.borrow().iter().filter(|ending| ending.needs_manual_renewal(now))
        {
            let message = format!(
                "certificate {} expires at {} and cannot be renewed on this host: sign it where the key of \
                 its authority is, or finish the pending rollover with `coracle certs rotate-ca`",
                ending.name,
                rfc3339(ending.validity.not_after)
            );
            tracing::warn!("{message}");
            events.event_about(subject(), EventType::Warning, "CertificateExpiring", message);
        }
    }
}

/// On the first of several isolated control planes, passes automatic steps and edited files on to the others.
/// Returns at once on any other host.
async fn share_keys(data_dir: &Path) {
    // The machine's process has read the same file before it started this one.
    let Ok(Some(planes)) = IsolatedPlanes::read(data_dir) else { return };
    loop {
        let planes = planes.clone();
        if let Ok(Err(error)) = base::task::spawn_blocking(move || planes.share_keys()).await {
            tracing::error!("{error:#}");
            tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn rfc3339(time: OffsetDateTime) -> String {
    time.format(&Rfc3339).unwrap_or_else(|_| time.to_string())
}

pub(super) fn report_step(events: &EventRecorder, kind: AuthorityKind, step: Step) {
    let message = step_message(kind, step);
    tracing::info!("{message}");
    events.event_about(subject(), EventType::Normal, "CertificateAuthorityRollover", message);
}

fn step_message(kind: AuthorityKind, step: Step) -> String {
    let authority = kind.name();
    match step {
        Step::Announce => format!("authority {authority} has a successor, which is trusted now"),
        Step::Switch => format!("the successor of authority {authority} signs from now on"),
        Step::Retire => format!("the former authority {authority} is trusted no more"),
    }
}

/// Object of events about the PKI, which has no API object of its own.
fn subject() -> ObjectReference {
    ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Namespace".to_owned()),
        name: Some("kube-system".to_owned()),
        namespace: Some("kube-system".to_owned()),
        ..ObjectReference::default()
    }
}

/// One round. `current` is the PKI that the running cluster uses, with the node's present address; none
/// at the start.
fn run_round(
    config: &PkiConfig,
    current: Option<(&ClusterPki, IpAddr)>,
) -> anyhow::Result<(Round, Vec<Stamp>)> {
    reserve::spend_on(base::file::parent(&config.pki), || attempt_round(config, current))
}

fn attempt_round(
    config: &PkiConfig,
    current: Option<(&ClusterPki, IpAddr)>,
) -> anyhow::Result<(Round, Vec<Stamp>)> {
    let now = OffsetDateTime::now_utc();
    let authorities = authority_stamps(&config.pki);
    let round = match current {
        Some((current, address)) => {
            // A round would found new authorities at the former place.
            anyhow::ensure!(
                config.pki.exists(),
                "{} is gone; if the data directory was moved, stop the cluster and start it with the new --data-dir",
                config.pki.display()
            );
            let mut host = config.host.clone();
            host.addresses.push(address);
            round_after_on(current, &host, now)?
        }
        None => round(&config.pki, &config.host, &config.settings, now)?,
    };
    config.due_steps.set(&round.held);
    round.pki.ensure_admin_kubeconfig(&config.kubeconfig, &config.server)?;
    if let Some(copy) = &config.kubeconfig_copy {
        copy.refresh(&config.kubeconfig)?;
    }
    config.kubeconfig_output.refresh(&config.kubeconfig)?;
    let mut seen = stamps(&config.pki);
    // A command may have taken a step since the round released the lock, which then needs another round.
    if current.is_some() && authority_stamps(&config.pki) != authorities {
        seen.clear();
    }
    Ok((round, seen))
}

/// Modification times of the PKI's directories. Files are replaced by renaming, which changes them.
fn stamps(pki: &Path) -> Vec<Stamp> {
    vec![stamp(pki), stamp(&pki.join("etcd"))]
}

fn authority_stamps(pki: &Path) -> [[Stamp; 2]; 3] {
    AuthorityKind::ALL
        .map(|kind| ["crt", "key"].map(|end| stamp(&pki.join(format!("{}.{end}", kind.path())))))
}

fn stamp(path: &Path) -> Stamp {
    let metadata = std::fs::metadata(path).ok()?;
    Some((metadata.mtime(), metadata.mtime_nsec()))
}
