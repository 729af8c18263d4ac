//! The switches and retirements that the rounds of the rotation hold, on their way to the [`Pacer`](super::Pacer).

use std::path::Path;
use std::time::Instant;

use anyhow::Context;
use certs::rotation::HeldStep;
use certs::x509::Certificate;
use tokio::sync::watch;

/// In `pki/`: the successor whose rollover was begun with `--pace` and `--force`.
const FORCED: &str = "ca.forced";

#[derive(Clone, Copy)]
pub(super) struct DueStep {
    pub held: HeldStep,
    /// The time of the first round that has held it.
    pub since: Instant,
}

#[derive(Clone, Default)]
pub struct DueSteps(watch::Sender<Vec<DueStep>>);

impl DueSteps {
    /// Replaces the steps with those that the last round has held.
    pub fn set(&self, held: &[HeldStep]) {
        self.0.send_modify(|steps| {
            steps.retain(|due| held.contains(&due.held));
            for &held in held {
                if steps.iter().all(|due| due.held != held) {
                    steps.push(DueStep { held, since: Instant::now() });
                }
            }
        });
    }

    pub(super) fn remove(&self, held: HeldStep) {
        self.0.send_modify(|steps| steps.retain(|due| due.held != held));
    }

    pub(super) fn list(&self) -> Vec<DueStep> {
        self.0.borrow().clone()
    }

    /// Returns once there is a step.
    pub(super) async fn wait(&self) {
        let mut receiver = self.0.subscribe();
        // The channel cannot close, because `self` is a sender.
        let _ = receiver.wait_for(|steps| !steps.is_empty()).await;
    }
}

/// Notes whether the automatic steps of the present rollover may lock nodes out.
pub fn set_forced(pki: &Path, is_forced: bool) -> anyhow::Result<()> {
    if !is_forced {
        return local::files::remove(&pki.join(FORCED));
    }
    Ok(certs::write_public(&pki.join(FORCED), newest_authority(pki)?.as_bytes())?)
}

pub(super) fn is_forced(pki: &Path) -> bool {
    base::textfile::read(&pki.join(FORCED))
        .is_ok_and(|forced| newest_authority(pki).is_ok_and(|newest| newest == forced))
}

fn newest_authority(pki: &Path) -> anyhow::Result<String> {
    let all = Certificate::all_from_pem(&base::textfile::read(&pki.join("ca.crt"))?)?;
    Ok(all.last().context("there is no CA")?.to_pem())
}

#[cfg(test)]
mod tests {
    use certs::cluster::{AuthorityKind, Settings};
    use certs::rotation::{Pace, Step, advance, round};
    use futures::FutureExt;
    use time::{Duration, OffsetDateTime};

    use super::*;

    #[test]
    fn held_steps_wake_the_pacer_and_are_forced_for_one_rollover() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let pki = scratch.path().join("pki");
        certs::ClusterPki::ensure(&pki, &Default::default())?;
        let settings = Settings::default();
        let due = DueSteps::default();
        let announce = |now: OffsetDateTime| {
            let pace = Some(Pace::Every(Duration::HOUR));
            advance(&pki, AuthorityKind::Kubernetes, &settings, Step::Announce, pace, now)
        };
        let wakes_pacer = |now: OffsetDateTime| {
            due.set(&round(&pki, &Default::default(), &settings, now)?.held);
            anyhow::Ok(due.wait().now_or_never().is_some())
        };
        let mut now = OffsetDateTime::now_utc();
        announce(now)?;
        set_forced(&pki, true)?;
        for step in [Step::Switch, Step::Retire] {
            assert!(!wakes_pacer(now)?);
            now += Duration::HOUR;
            assert!(wakes_pacer(now)?);
            let DueStep { held, since } = due.list()[0];
            assert!(wakes_pacer(now)?);
            assert_eq!(due.list()[0].since, since, "a further round does not restart the wait");
            assert_eq!(held.step, step);
            assert!(is_forced(&pki));
            assert!(held.take(&pki, now)?);
        }
        announce(now)?;
        assert!(!is_forced(&pki));
        Ok(())
    }
}
