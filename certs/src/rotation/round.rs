//! One maintenance round over a PKI directory.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use time::{Duration, OffsetDateTime};

use super::expiry::{Expiry, expiries};
use super::held::HeldStep;
use super::lock::Lock;
use super::phase::{Next, Phase, Step};
use super::redate::redate;
use super::rollover::Rollover;
use crate::cluster::{AuthorityKind, ClusterPki, HostNames, Settings, Validity};
use crate::error::Error;

/// Maximum time between two rounds, because files may have been changed by hand.
const MAX_INTERVAL: Duration = Duration::days(1);

/// Result of a round.
pub struct Round {
    /// The PKI after the round.
    pub pki: ClusterPki,
    /// Rollover steps that were taken.
    pub steps: Vec<(AuthorityKind, Step)>,
    /// Rollover steps that are due, and wait for nodes and servers.
    pub held: Vec<HeldStep>,
    pub expiries: Vec<Expiry>,
    /// Time of the next round.
    pub next: OffsetDateTime,
}

/// Gives new dates to own authorities that are not valid at `now`, takes the rollover steps that are due
/// and need not be held, then issues leaves that are missing, due or signed by a former authority.
/// Idempotent: a second round at the same time changes nothing.
///
/// Fails with the list of certificates that an external authority has to sign first.
pub fn round(
    directory: &Path,
    host: &HostNames,
    settings: &Settings,
    now: OffsetDateTime,
) -> Result<Round, Error> {
    perform(directory, host, settings, None, now)
}

/// As [`round`], for a running cluster that uses the PKI `former`. Certificates that only an external
/// authority can renew do not fail the round, even if they have expired: they are requested and logged,
/// and the former ones stay in use until the new ones are put there.
pub fn round_after(former: &ClusterPki, now: OffsetDateTime) -> Result<Round, Error> {
    round_after_on(former, former.host(), now)
}

/// As [`round_after`], on a host whose names or addresses may have changed.
pub fn round_after_on(
    former: &ClusterPki,
    host: &HostNames,
    now: OffsetDateTime,
) -> Result<Round, Error> {
    perform(former.directory(), host, former.settings(), Some(former), now)
}

fn perform(
    directory: &Path,
    host: &HostNames,
    settings: &Settings,
    former: Option<&ClusterPki>,
    now: OffsetDateTime,
) -> Result<Round, Error> {
    let _lock = Lock::take(directory)?;
    let mut steps = Vec::new();
    let mut held = Vec::new();
    for kind in AuthorityKind::ALL {
        redate(directory, kind, settings, now)?;
        let rollover = Rollover::read(directory, kind, settings, now)?;
        let Some(rollover) = rollover else { continue };
        rollover.remove_stale_record()?;
        if let Next::Now(step) = rollover.next(now) {
            if let Some(waiting) = HeldStep::new(kind, step, &rollover, now) {
                held.push(waiting);
                continue;
            }
            // All steps of a rollover have the pace of the first.
            let pace = match rollover.phase() {
                Phase::Settled => rollover.default_pace(now),
                Phase::Announced { pace, .. } | Phase::Switched { pace, .. } => pace,
            };
            rollover.take(step, pace, now)?;
            steps.push((kind, step));
            // A successor that signs from now on has dates of its own.
            redate(directory, kind, settings, now)?;
        }
    }
    let pki = ClusterPki::ensure_at(directory, host, settings, former, now)?;
    let expiries = expiries(directory, settings, now)?;
    let mut next = now + MAX_INTERVAL;
    for kind in AuthorityKind::ALL {
        let rollover = Rollover::read(directory, kind, settings, now)?;
        let due = rollover.and_then(|rollover| rollover.next(now).time(now));
        let time = held.iter().find(|one| one.kind == kind).map(|one| one.deadline).or(due);
        next = time.map_or(next, |time| next.min(time));
    }
    for expiry in expiries.iter().filter(|expiry| expiry.renewable) {
        let renewal = expiry.validity.renewal() + jitter(&expiry.validity, &host.node_name);
        // A due leaf that was not renewed ends with its authority: renewal waits for the rollover.
        if renewal > now {
            next = next.min(renewal);
        }
    }
    let beginnings = expiries.iter().map(|expiry| expiry.validity.not_before);
    let next = beginnings.filter(|begin| *begin > now).fold(next, OffsetDateTime::min);
    Ok(Round { pki, steps, held, expiries, next })
}

/// Delay of a renewal by up to a thirtieth of the lifetime, so that hosts that were set up together do not
/// renew at the same time. It depends on the host's name alone.
fn jitter(validity: &Validity, node_name: &str) -> Duration {
    let mut hasher = DefaultHasher::new();
    node_name.hash(&mut hasher);
    let share = (hasher.finish() % 1000) as f64 / 1000.0;
    (validity.not_after - validity.not_before) * (share / 30.0)
}
