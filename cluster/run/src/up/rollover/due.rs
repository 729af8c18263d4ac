//! The switches and retirements whose time has come.
//!
//! A round of the rotation would take them by the clock, also during a start, when no node can be asked. They are
//! therefore postponed before each round, and left to the [`Pacer`](super::Pacer). Only the time in the rollover's
//! record changes, so a step is due again soon after a restart.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use anyhow::Context;
use certs::cluster::{AuthorityKind, Settings, Validity};
use certs::rotation::{Next, Pace, Phase, Rollover, Step};
use certs::x509::Certificate;
use local::control_planes::lock;
use time::{Duration, OffsetDateTime};

use crate::up::node_trust::signer;

const POSTPONEMENT: Duration = Duration::seconds(30);
/// No step waits this close to the end of the signing CA, which would lock out all nodes.
const EXPIRY_MARGIN: Duration = Duration::days(7);
/// In `pki/`: the successor whose rollover was begun with `--pace` and `--force`.
const FORCED: &str = "ca.forced";

#[derive(Clone, Copy)]
pub(super) struct DueStep {
    pub kind: AuthorityKind,
    pub step: Step,
    /// The time of the first postponement.
    pub since: Instant,
    pace: Pace,
    /// The phase after the last postponement. Any other means that a command has intervened.
    phase: Phase,
}

#[derive(Clone, Default)]
pub struct DueSteps(Arc<Mutex<Vec<DueStep>>>);

impl DueSteps {
    fn steps(&self) -> MutexGuard<'_, Vec<DueStep>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn list(&self) -> Vec<DueStep> {
        self.steps().clone()
    }

    /// Postpones the steps that a round at `now` would take, and forgets those that a command has overtaken. Blocks.
    pub fn postpone(
        &self,
        pki: &Path,
        settings: &Settings,
        now: OffsetDateTime,
    ) -> anyhow::Result<()> {
        for kind in AuthorityKind::ALL {
            if !pki.join(format!("{}.rollover", kind.path())).exists() {
                self.steps().retain(|due| due.kind != kind);
                continue;
            }
            let _lock = lock(pki)?;
            let Some(rollover) = Rollover::read(pki, kind, settings, now)? else { continue };
            self.steps().retain(|due| due.kind != kind || due.phase == rollover.phase());
            let Next::Now(step) = rollover.next(now) else { continue };
            let (last, pace) = match rollover.phase() {
                Phase::Settled => continue,
                Phase::Announced { pace, .. } => (Step::Announce, pace),
                Phase::Switched { pace, .. } => (Step::Switch, pace),
            };
            let Pace::Every(pause) = pace else { continue };
            if is_expiring(&rollover.validity(), now) || is_half_taken(pki, kind, step) {
                continue;
            }
            if step == Step::Retire && have_former_expired(pki, kind, now)? {
                continue;
            }
            // Repeating the last step changes only its time.
            rollover.take(last, pace, now - pause + POSTPONEMENT)?;
            let phase =
                Rollover::read(pki, kind, settings, now)?.context("the CA is gone")?.phase();
            let mut steps = self.steps();
            match steps.iter_mut().find(|due| due.kind == kind) {
                Some(due) => due.phase = phase,
                None => steps.push(DueStep { kind, step, since: Instant::now(), pace, phase }),
            }
        }
        Ok(())
    }

    /// Takes a step of [`Self::list`]. Returns false if a command has intervened. Blocks.
    pub(super) fn take(
        &self,
        pki: &Path,
        checked: DueStep,
        now: OffsetDateTime,
    ) -> anyhow::Result<bool> {
        let DueStep { kind, step, since, pace, .. } = checked;
        let _lock = lock(pki)?;
        let settings = Settings::default();
        let rollover = Rollover::read(pki, kind, &settings, now)?.context("the CA is gone")?;
        let is_same = |due: &DueStep| due.kind == kind && due.since == since;
        let is_due = self.steps().iter().any(|due| is_same(due) && due.phase == rollover.phase());
        if is_due {
            rollover.take(step, pace, now)?;
        }
        self.steps().retain(|due| !is_same(due));
        Ok(is_due)
    }
}

/// A short-lived CA has a twentieth of its lifetime as the margin.
fn is_expiring(validity: &Validity, now: OffsetDateTime) -> bool {
    let lifetime = validity.not_after - validity.not_before;
    validity.not_after - now < EXPIRY_MARGIN.min(lifetime / 20)
}

/// True if only the signing CA is still valid, so that a retirement locks nobody out.
fn have_former_expired(
    pki: &Path,
    kind: AuthorityKind,
    now: OffsetDateTime,
) -> anyhow::Result<bool> {
    let text = base::textfile::read(&pki.join(format!("{}.crt", kind.path())))?;
    let signer = signer(pki, kind);
    let all = Certificate::all_from_pem(&text)?;
    Ok(all.iter().all(|one| Some(one) == signer.as_ref() || one.not_after() <= now))
}

/// True after a crash within a switch. Repeating the announcement would generate a key that other servers lack.
fn is_half_taken(pki: &Path, kind: AuthorityKind, step: Step) -> bool {
    kind == AuthorityKind::Kubernetes
        && step == Step::Switch
        && pki.join("sa.key").exists()
        && !pki.join("sa.next.key").exists()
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
    use certs::rotation::{advance, round};

    use super::*;

    #[test]
    fn a_round_takes_a_due_step_only_near_the_end_of_the_authority() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let pki = scratch.path().join("pki");
        certs::ClusterPki::ensure(&pki, &Default::default())?;
        let settings = Settings::default();
        let kind = AuthorityKind::Kubernetes;
        let due = DueSteps::default();
        let announce = |now: OffsetDateTime| {
            advance(&pki, kind, &settings, Step::Announce, Some(Pace::Every(Duration::HOUR)), now)
        };
        let round_takes_step = |now: OffsetDateTime| {
            due.postpone(&pki, &settings, now)?;
            let steps = round(&pki, &Default::default(), &settings, now)?.steps;
            anyhow::Ok(steps.iter().any(|(taken, _)| *taken == kind))
        };
        let mut now = OffsetDateTime::now_utc();
        announce(now)?;
        set_forced(&pki, true)?;
        now += Duration::HOUR;
        assert!(!round_takes_step(now)?);
        announce(now)?;
        assert!(!due.take(&pki, due.list()[0], now)?, "the command has set a new time");

        for step in [Step::Switch, Step::Retire] {
            for _ in ["due", "due again"] {
                now += Duration::HOUR;
                assert!(!round_takes_step(now)?);
            }
            assert_eq!(due.list()[0].step, step);
            assert!(is_forced(&pki));
            assert!(due.take(&pki, due.list()[0], now)?);
        }
        now += settings.authority_lifetime - Duration::DAY;
        announce(now)?;
        assert!(!is_forced(&pki), "--force holds for one rollover");
        assert!(round_takes_step(now + Duration::HOUR)?, "the switch before the expiry");
        assert!(!round_takes_step(now + Duration::hours(2))?);
        assert!(round_takes_step(now + Duration::days(2))?, "the retirement after it");
        Ok(())
    }
}
