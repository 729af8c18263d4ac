//! The routes of one neighbour. They outlast a session whose neighbour restarts (RFC 4724).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::order::CollectOrdered;
use ipnet::IpNet;
use tokio::time::Instant;

use super::failure::Failure;
use super::message::Open;
use super::topology::{Neighbour, Relation};
use super::transport::Local;
use super::update::{Family, Path, Update};

/// Routes from one peer. More end its session.
pub const MAX_ROUTES: usize = 131_072;

#[derive(Default)]
pub struct Learned {
    pub routes: BTreeMap<IpNet, Path>,
    pub problem: Option<String>,
    /// True once the neighbour has sent all its routes.
    pub is_complete: bool,
    /// End of the routes in `stale`.
    pub expiry: Option<Instant>,
    /// Routes of an earlier session.
    stale: BTreeSet<IpNet>,
    awaited: Vec<Family>,
    restart_time: Duration,
    id: u32,
}

impl Learned {
    pub fn established(&mut self, open: &Open, families: &[Family]) {
        (self.problem, self.awaited, self.id) = (None, families.to_vec(), open.id.to_bits());
        self.restart_time = Duration::from_secs(open.restart_time.into());
    }

    pub fn update(
        &mut self,
        update: Update,
        local: &Local,
        from: &Neighbour,
    ) -> Result<(), Failure> {
        for (range, path) in update.routes {
            self.stale.remove(&range);
            let is_wanted = from.import.iter().any(|allowed| allowed.contains(&range));
            match path.filter(|_| is_wanted).and_then(|path| self.admit(path, local, from)) {
                Some(path) => self.routes.insert(range, path),
                None => self.routes.remove(&range),
            };
        }
        self.awaited.retain(|family| Some(*family) != update.ends);
        if self.awaited.is_empty() {
            self.is_complete = true;
            self.remove_stale();
        }
        if self.routes.len() > MAX_ROUTES { Err(Failure::TooManyRoutes) } else { Ok(()) }
    }

    /// `None` for a path that has been here before.
    fn admit(&self, path: Path, local: &Local, from: &Neighbour) -> Option<Path> {
        let path = match from.relation == Relation::External {
            true => Path { systems: path.systems, ..Path::via(path.next_hop) },
            false => Path { originator: path.originator.or(Some(self.id)), ..path },
        };
        let mut routers = path.originator.iter().chain(&path.reflectors);
        let is_loop =
            path.systems.contains(&local.asn) || routers.any(|id| *id == local.address.to_bits());
        (!is_loop).then_some(path)
    }

    pub fn failed(&mut self, failure: &Failure, now: Instant) {
        self.problem = Some(failure.to_string());
        self.stale = self.routes.keys().copied().collect_set();
        match failure.is_interruption() && !self.stale.is_empty() {
            true => self.expiry = self.expiry.or(Some(now + self.restart_time)),
            false => self.remove_stale(),
        }
    }

    pub fn remove_stale(&mut self) {
        self.expiry = None;
        for range in std::mem::take(&mut self.stale) {
            self.routes.remove(&range);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_are_filtered_and_outlast_a_restart_until_its_end() {
        let (address, import) = ([192, 0, 2, 2].into(), vec!["10.1.0.0/16".parse().unwrap()]);
        let from = Neighbour { address, asn: 1, relation: Relation::Node, has_ipv6: false, import };
        let local = Local::new(1, [0, 0, 0, 7].into(), None).unwrap();
        let open = Open { asn: 1, id: address, hold_time: 9, has_ipv6: false, restart_time: 5 };
        let (mut learned, now, plain) =
            (Learned::default(), Instant::now(), || Path::via(address.into()));
        let tell = |learned: &mut Learned, range: &str, path, ends| {
            let routes = vec![(range.parse().unwrap(), Some(path))];
            learned.update(Update { routes, ends }, &local, &from).unwrap();
            learned.routes.len()
        };
        learned.established(&open, &[Family::V4]);
        for (range, path, count) in [
            ("10.0.0.0/8", plain(), 0),
            ("10.1.1.0/24", Path { systems: vec![2, 1], ..plain() }, 0),
            ("10.1.1.0/24", Path { reflectors: vec![7], ..plain() }, 0),
            ("10.1.1.0/24", Path { originator: Some(7), ..plain() }, 0),
            ("10.1.1.0/24", plain(), 1),
        ] {
            assert_eq!(tell(&mut learned, range, path, None), count);
        }
        learned.failed(&Failure::NoAnswer, now);
        assert_eq!(learned.expiry, Some(now + Duration::from_secs(5)));
        learned.established(&open, &[Family::V4]);
        assert_eq!(tell(&mut learned, "10.1.2.0/24", plain(), None), 2);
        assert_eq!(tell(&mut learned, "10.1.2.0/24", plain(), Some(Family::V4)), 1);
        learned.failed(&Failure::Silent, now);
        assert!(learned.routes.is_empty());
    }

    #[test]
    fn bgp_past_the_limit_of_routes_ends_the_session() {
        let (address, import) = ([192, 0, 2, 2].into(), vec!["10.0.0.0/8".parse().unwrap()]);
        let from = Neighbour { address, asn: 1, relation: Relation::Node, has_ipv6: false, import };
        let local = Local::new(1, [0, 0, 0, 7].into(), None).unwrap();
        let route = |number: u32| {
            let host = std::net::IpAddr::from(((10_u32 << 24) | number).to_be_bytes());
            (IpNet::from(host), Some(Path::via(address.into())))
        };
        let mut learned = Learned::default();
        let mut tell = |routes| learned.update(Update { routes, ends: None }, &local, &from);
        tell((0..131_072).map(route).collect()).unwrap();
        let failure = tell(vec![route(131_072)]).unwrap_err();
        assert!(failure.to_string().contains("more than 131072 routes"), "{failure}");
        assert!(!failure.is_interruption(), "its routes must not stay");
    }
}
