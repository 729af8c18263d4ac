//! Takes each due step of a rollover once it locks nobody out, and reports whom it waits for until then.

use std::path::PathBuf;
use std::time::Duration;

use certs::cluster::AuthorityKind;
use certs::rotation::{HeldStep, Step};
use futures::future::BoxFuture;
use local::control_planes::ControlPlanes;
use local::reserve;
use run_process::endpoint::Fault;
use run_process::faults::Reporter;
use time::OffsetDateTime;

use super::due::{DueStep, DueSteps, is_forced};
use super::machine::Machine;
use super::nodes::{FOLLOW_TIMEOUT, Goal, Laggard, describe};
use crate::up::rotation::report_step;

/// The pause before each check while a step is due.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A shorter wait is normal. A longer one is reported, and then checked only this often.
const LONG_WAIT: Duration = Duration::from_secs(5);

/// Asks the servers at some URLs about a step, with the keys of a PKI directory.
pub type AskServers =
    fn(PathBuf, Vec<String>, AuthorityKind, Step) -> BoxFuture<'static, anyhow::Result<Servers>>;

/// The answer of the servers on other hosts.
#[derive(Default)]
pub struct Servers {
    pub laggards: Vec<Laggard>,
    /// True if one has taken the step, and has thus decided about the nodes for all.
    pub is_taken: bool,
}

#[derive(Clone)]
pub struct Pacer {
    pub pki: PathBuf,
    pub due: DueSteps,
    pub admin: kube::Client,
    pub ask_servers: Option<AskServers>,
    pub reporter: Reporter,
}

impl Pacer {
    /// Never returns.
    pub async fn run(self) {
        let mut is_reported = false;
        loop {
            // A reported fault has to be withdrawn even if its step is no longer due.
            if is_reported {
                tokio::time::sleep(LONG_WAIT).await;
            } else {
                self.due.wait().await;
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            let faults = self.take_steps().await;
            if is_reported || !faults.is_empty() {
                is_reported = !faults.is_empty();
                self.reporter.report("certificates", faults.into_iter());
            }
        }
    }

    /// Returns a fault for each step that has waited long.
    async fn take_steps(&self) -> Vec<Fault> {
        // All are checked first, because after a step the control plane has to load its files again.
        let mut checked = Vec::new();
        for due in self.due.list() {
            checked.push((due, self.check(due).await));
        }
        let mut faults = Vec::new();
        for (due, mut outcome) in checked {
            if outcome.is_ok() {
                outcome = self.take(due.held).await;
            }
            if let Err(error) = outcome
                && due.since.elapsed() >= LONG_WAIT
            {
                let HeldStep { kind, step, .. } = due.held;
                let subject = format!("the step {} of the CA {}", step.name(), kind.name());
                faults.push(Fault::new(&subject, "RolloverWaiting", &format!("{error:#}")));
            }
        }
        faults
    }

    /// Fails with those whom the step could lock out.
    async fn check(&self, due: DueStep) -> anyhow::Result<()> {
        let DueStep { held: HeldStep { kind, step, .. }, since } = due;
        let data_dir = base::file::parent(&self.pki);
        let planes = ControlPlanes::read(data_dir)?;
        let mut machine = Machine::read(data_dir, &planes)?;
        let Servers { mut laggards, is_taken } = match (planes, self.ask_servers) {
            (ControlPlanes::Servers(urls), Some(ask)) => {
                ask(self.pki.clone(), urls, kind, step).await?
            }
            _ => Servers::default(),
        };
        let mut nodes = Vec::new();
        if kind == AuthorityKind::Kubernetes && !is_taken {
            let goal = Goal::before(&self.pki, step)?;
            nodes = goal.laggards(&self.admin, &mut machine.stopped).await?;
        }
        let is_in_vain = nodes.iter().all(|one| one.is_down) || since.elapsed() >= FOLLOW_TIMEOUT;
        anyhow::ensure!(
            nodes.is_empty() || (is_in_vain && is_forced(&self.pki)),
            "it waits for these: {}. Start nodes that are down, delete those that are gone for good, or run \
             `coracle certs rotate-ca ca --step {} --force`",
            describe(&nodes),
            step.name()
        );
        laggards.extend(machine.not_loaded(kind).into_iter().map(Laggard::not_loaded));
        anyhow::ensure!(laggards.is_empty(), "it waits for these: {}", describe(&laggards));
        if !nodes.is_empty() {
            tracing::warn!("these may be locked out until they join anew: {}", describe(&nodes));
        }
        Ok(())
    }

    async fn take(&self, held: HeldStep) -> anyhow::Result<()> {
        let pki = self.pki.clone();
        let taking = base::task::spawn_blocking(move || {
            reserve::spend_on(base::file::parent(&pki), || {
                anyhow::Ok(held.take(&pki, OffsetDateTime::now_utc())?)
            })
        });
        if taking.await?? {
            report_step(&self.reporter.events, held.kind, held.step);
        }
        self.due.remove(held);
        Ok(())
    }
}
