//! The choice of devices on one node: a depth-first search whose only state is the stack of picks.

use client::light::Node;
use objects::quantity::Quantity;

use super::capacity::{Share, shares};
use super::inventory::{Device, DeviceId, Inventory};
use super::request::Request;
use super::selector::qualified;
use super::usage::Usage;

/// Devices that the status of one claim can hold.
const MAX_PER_CLAIM: usize = 32;

/// Devices of one pod, which is the depth of the recursion.
const MAX_PER_POD: usize = 256;

/// Devices tried on one node. The search is exponential, and the scheduler stands still meanwhile. A pod that needs
/// more does not fit the node.
const MAX_STEPS: usize = 50_000;

/// The reason why a pod's claims cannot be allocated on a node.
pub(super) enum Unfit {
    /// A selector fails on a device, which keeps the pod from all nodes.
    Selector(String),
    Unavailable(String),
}

impl Unfit {
    pub fn into_message(self) -> String {
        match self {
            Self::Selector(message) | Self::Unavailable(message) => message,
        }
    }
}

/// A device for a request.
pub(super) struct Pick<'a> {
    pub request: &'a Request,
    /// Position of the request among its alternatives.
    pub rank: usize,
    pub device: &'a Device,
    pub shares: Vec<Share<'a>>,
    id: DeviceId,
}

/// The matching devices for each alternative of each request.
pub(super) struct Candidates<'a>(Vec<Vec<Vec<Pick<'a>>>>);

pub(super) struct Supply<'a> {
    pub inventory: &'a Inventory,
    pub usage: &'a Usage,
}

impl<'a> Supply<'a> {
    pub fn candidates(
        &self,
        requests: &'a [Vec<Request>],
        node: &Node,
    ) -> Result<Candidates<'a>, Unfit> {
        if requests.iter().flatten().any(|request| request.count.is_none())
            && let Some((_, pool)) =
                self.inventory.unusable.iter().find(|(reach, _)| reach.includes(node))
        {
            return Err(Unfit::Unavailable(format!(
                "a claim asks for all devices, but resource pool {pool} is incomplete or invalid"
            )));
        }
        let reachable = self.inventory.reachable(node);
        let all = requests.iter().map(|alternatives| {
            let ranked = alternatives.iter().enumerate();
            ranked.map(|(rank, request)| self.matching(request, rank, &reachable)).collect()
        });
        all.collect::<Result<_, _>>().map(Candidates)
    }

    fn matching(
        &self,
        request: &'a Request,
        rank: usize,
        reachable: &[DeviceId],
    ) -> Result<Vec<Pick<'a>>, Unfit> {
        let mut picks = Vec::new();
        for &id in reachable {
            let device = &self.inventory.devices[id];
            let is_free =
                request.tolerates(device) && (request.is_admin || !self.usage.is_taken(id));
            if (is_free || request.count.is_none())
                && request.selects(device).map_err(Unfit::Selector)?
                && let Some(shares) = shares(&request.terms, device)
            {
                if !is_free {
                    return Ok(Vec::new()); // All devices are wanted, and this one cannot be had.
                }
                picks.push(Pick { request, rank, device, shares, id });
            }
        }
        Ok(picks)
    }

    /// The first solution, in the order of the requests.
    pub fn choose(&'a self, candidates: &'a Candidates<'a>) -> Result<Vec<&'a Pick<'a>>, String> {
        let mut search = Search { supply: self, picks: Vec::new(), steps: 0 };
        match (search.satisfy(&candidates.0), search.steps) {
            (true, _) => Ok(search.picks),
            (false, ..MAX_STEPS) => Err("cannot allocate all claims".to_owned()),
            (false, _) => Err(format!("cannot allocate all claims within {MAX_STEPS} attempts")),
        }
    }
}

struct Search<'a> {
    supply: &'a Supply<'a>,
    picks: Vec<&'a Pick<'a>>,
    steps: usize,
}

type Requests<'a> = &'a [Vec<Vec<Pick<'a>>>];

impl<'a> Search<'a> {
    fn satisfy(&mut self, requests: Requests<'a>) -> bool {
        let Some((alternatives, later)) = requests.split_first() else { return true };
        alternatives.iter().any(|matching| {
            let count = matching.first().map(|pick| pick.request.count.unwrap_or(matching.len()));
            count.is_some_and(|count| count > 0 && self.take(matching, count, later))
        })
    }

    /// Tries combinations, not permutations: each pick comes after the one before.
    fn take(&mut self, mut matching: &'a [Pick<'a>], count: usize, later: Requests<'a>) -> bool {
        if count == 0 {
            return self.satisfy(later);
        }
        while matching.len() >= count && self.steps < MAX_STEPS {
            let pick = &matching[0];
            matching = &matching[1..];
            self.steps += 1;
            if self.suits_claim(pick) && (pick.request.is_admin || self.has_room(pick)) {
                self.picks.push(pick);
                if self.take(matching, count - 1, later) {
                    return true;
                }
                self.picks.pop();
            }
        }
        false
    }

    fn suits_claim(&self, pick: &Pick<'_>) -> bool {
        let siblings =
            || self.picks.iter().filter(|other| other.request.is_of(&pick.request.claim));
        let mut constraints = pick.request.constraints.iter().enumerate();
        self.picks.len() < MAX_PER_POD
            && siblings().count() < MAX_PER_CLAIM
            && (pick.device.is_shared || siblings().all(|other| other.id != pick.id))
            && constraints.all(|(index, constraint)| {
                let Some(constraint) = constraint else { return true };
                let name = qualified(&constraint.attribute, "");
                let value = pick.device.attributes.find(name);
                let mut bound =
                    siblings().filter(|other| other.request.constraints[index].is_some());
                value.is_some()
                    && bound.all(|other| {
                        (other.device.attributes.find(name) == value) == constraint.must_match
                    })
            })
    }

    fn consumers(&self) -> impl Iterator<Item = &'a Pick<'a>> {
        self.picks.iter().copied().filter(|pick| !pick.request.is_admin)
    }

    fn has_room(&self, pick: &Pick<'_>) -> bool {
        let held = self.supply.usage.devices.get(&pick.id);
        let sharers = || self.consumers().filter(|other| other.id == pick.id);
        let has_capacity = pick.shares.iter().enumerate().all(|(index, share)| {
            let used = held.and_then(|held| held.capacity.get(share.name)).copied();
            let used = sharers().map(|other| other.shares[index].amount).chain(used);
            used.fold(share.amount, |sum, amount| sum + amount) <= share.total
        });
        let is_in_use = held.is_some() || sharers().next().is_some();
        has_capacity
            && if is_in_use { pick.device.is_shared } else { self.has_counters(pick.device) }
    }

    fn has_counters(&self, device: &Device) -> bool {
        if device.counters.is_empty() {
            return true;
        }
        let Supply { inventory, usage } = self.supply;
        let mut new: Vec<_> = self
            .consumers()
            .map(|pick| pick.id)
            .filter(|id| !usage.devices.contains_key(id))
            .collect();
        new.sort_unstable();
        new.dedup();
        device.counters.iter().all(|(counter, amount)| {
            let used = usage.counters.get(counter).copied().unwrap_or(Quantity::ZERO) + *amount;
            let picked = new.iter().flat_map(|id| &inventory.devices[*id].counters);
            let picked = picked.filter(|(other, _)| other == counter);
            picked.fold(used, |sum, (_, amount)| sum + *amount) <= inventory.counters[*counter]
        })
    }
}
