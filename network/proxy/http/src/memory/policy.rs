//! The choice of the holders that give way when memory is short.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::progress::{Progress, Wait};

/// A pause that is not held against a client. A handshake takes a few round trips.
const GRACE: Duration = Duration::from_secs(1);
/// The same for an address that holds a quarter of the limit, for its heads and for its transfers. They decide how
/// fast a crowd passes, and so how long a visitor waits behind it.
const HEAVY_HEAD_GRACE: Duration = Duration::from_millis(400);
const HEAVY_TRANSFER_GRACE: Duration = Duration::from_millis(100);
/// The most that a connection with a handshake and a usual head holds. A larger head is judged as a transfer.
const USUAL_HEAD_BYTES: usize = 64 << 10;

/// The limit in bytes, and the levels below it at which the proxy acts.
#[derive(Clone, Copy)]
pub(super) struct Levels {
    pub limit: usize,
}

impl Levels {
    /// Above it, buffers stay small.
    pub fn thrift(self) -> usize {
        self.limit / 4
    }

    /// Above it, holders without progress are ended.
    pub fn eviction(self) -> usize {
        self.limit / 8 * 5
    }

    /// The most that quiet and progressing holders keep while newcomers are jammed.
    fn steady(self) -> usize {
        self.limit / 2
    }

    /// Above it, newcomers wait. The rest is room for those that are admitted to grow.
    pub fn admission(self) -> usize {
        self.limit / 4 * 3
    }

    /// The most by which one listener's newcomers may exceed those of another that waits.
    pub fn lead(self) -> usize {
        self.limit / 32
    }
}

/// A holder as a sweep has found it.
#[derive(Clone)]
pub(super) struct Candidate {
    pub client: IpAddr,
    /// `None` until a request has been routed.
    pub tenant: Option<Arc<str>>,
    pub bytes: usize,
    pub wait: Wait,
    pub progress: Progress,
}

pub(super) struct Situation {
    pub levels: Levels,
    /// The bytes of connections that no holder has, such as those in the pool.
    pub unowned: usize,
    /// The least that a socket counts.
    pub descriptor_cost: usize,
    /// True if newcomers have had to wait for some time.
    pub is_jammed: bool,
    pub now: Instant,
}

/// The indexes of the candidates to end.
pub(super) fn victims(candidates: &[Candidate], situation: &Situation) -> Vec<usize> {
    let Situation { levels, unowned, descriptor_cost, is_jammed, now } = *situation;
    let mut total = unowned + candidates.iter().map(|one| one.bytes).sum::<usize>();
    let mut victims = Vec::new();
    if total <= levels.eviction() {
        return victims;
    }
    let mut by_network = HashMap::<IpAddr, usize>::new();
    for one in candidates {
        *by_network.entry(network(one.client)).or_default() += one.bytes;
    }
    let weight = |one: &Candidate| by_network[&network(one.client)];
    let is_heavy = |one: &Candidate| weight(one) > levels.limit / 4;
    let (mut behind, mut steady): (Vec<_>, Vec<_>) = (candidates.iter().enumerate())
        .partition(|(_, one)| one.wait != Wait::Nothing && one.progress.credit_until <= now);

    let usual_head = USUAL_HEAD_BYTES.max(2 * descriptor_cost);
    behind.sort_by_cached_key(|(_, one)| (!is_heavy(one), one.progress.credit_until));
    for (index, one) in behind {
        let is_usual_head = one.wait == Wait::Request && one.bytes <= usual_head;
        let short = if is_usual_head { HEAVY_HEAD_GRACE } else { HEAVY_TRANSFER_GRACE };
        let grace = if is_heavy(one) { short } else { GRACE };
        let is_overdue = one.progress.credit_until + grace <= now;
        if total > levels.limit || (is_overdue && total > levels.eviction()) {
            total -= one.bytes;
            victims.push(index);
        }
    }

    // The last resort: a heavy address gives way, and then the tenant with the most, until the next has as much. Within
    // a tenant the heaviest address loses its newest, so that established streams go on.
    let mut kept = unowned + steady.iter().map(|(_, one)| one.bytes).sum::<usize>();
    steady.sort_by_cached_key(|(_, one)| Reverse((weight(one), one.progress.started)));
    let mut by_tenant = HashMap::<Option<&str>, usize>::new();
    let mut running_total = vec![0; candidates.len()];
    for (index, one) in steady.iter().rev() {
        let held = by_tenant.entry(one.tenant.as_deref()).or_default();
        *held += one.bytes;
        running_total[*index] = *held;
    }
    steady.sort_by_cached_key(|(index, one)| Reverse((is_heavy(one), running_total[*index])));
    let is_new = |one: &Candidate| now - one.progress.started < GRACE;
    let new: usize = steady.iter().filter(|(_, one)| is_new(one)).map(|(_, one)| one.bytes).sum();
    for (index, one) in steady {
        // New holders may yet finish or stall, so no established one is ended for their sake.
        let blocks_newcomers = is_jammed && !is_new(one) && kept > levels.steady() + new;
        if kept > levels.limit || blocks_newcomers {
            kept -= one.bytes;
            victims.push(index);
        }
    }
    victims
}

/// One client of IPv6 has a whole /64.
pub(crate) fn network(client: IpAddr) -> IpAddr {
    match client {
        IpAddr::V4(_) => client,
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 64)).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::Wait::{ClientReads, ClientSends, Nothing, Request};
    use super::*;

    #[test]
    fn holders_without_progress_give_way_first() {
        let now = Instant::now() + Duration::from_secs(100);
        let one = |host: u8, bytes: usize, wait: Wait, milliseconds: u64| {
            let progress = Progress::new(now - Duration::from_millis(milliseconds));
            Candidate { client: [192, 0, 2, host].into(), tenant: None, bytes, wait, progress }
        };
        let mut download = one(1, 80, ClientReads, 9000);
        download.progress.credit_until = now + GRACE;
        let quiet =
            vec![one(1, 55, Nothing, 9000), one(1, 55, Nothing, 5000), one(2, 20, Nothing, 2000)];
        let of = |tenant: &str, milliseconds| Candidate {
            tenant: Some(tenant.into()),
            ..one(1, 20, Nothing, milliseconds)
        };
        let busy = [9000, 8000, 7000, 6000].map(|age| of("busy", age));
        let tenants = busy.into_iter().chain([of("calm", 3000), of("calm", 2000)]).collect();
        for (case, candidates, is_jammed, expected) in [
            ("enough room", vec![one(1, 100, ClientReads, 9000)], false, vec![]),
            (
                "the longest pause",
                vec![one(1, 60, Request, 2000), one(1, 60, ClientSends, 3000)],
                false,
                vec![1],
            ),
            ("a slow download", vec![download.clone(), one(1, 30, Request, 2000)], true, vec![1]),
            ("a handshake", vec![download.clone(), one(1, 30, Request, 300)], true, vec![]),
            (
                "a heavy address",
                vec![one(2, 30, ClientReads, 9000), one(1, 90, ClientReads, 300)],
                false,
                vec![1],
            ),
            ("quiet, and nobody waits", quiet.clone(), false, vec![]),
            ("quiet, and in the way", quiet, true, vec![1]),
            ("a busy tenant", tenants, true, vec![3, 2]),
            ("a burst", vec![one(1, 30, Nothing, 9000), one(1, 100, Nothing, 10)], true, vec![]),
            ("over the limit", vec![download, one(1, 90, Nothing, 10)], false, vec![1]),
        ] {
            let situation = Situation {
                levels: Levels { limit: 160 },
                unowned: 0,
                descriptor_cost: 0,
                is_jammed,
                now,
            };
            assert_eq!(victims(&candidates, &situation), expected, "{case}");
        }
    }
}
