//! Further address blocks of a node whose range runs out.
//!
//! A node claims a block in an annotation, and uses it once its own watch shows the claim and no other on that
//! block. The watch is ordered, so of two that claim one block at least the later sees both, and withdraws.
//! Blocks come from the top of the cluster's range, and the controller manager's ranges from the bottom.

use std::path::Path;

use client::light::Node;
use ipnet::Ipv4Net;
use network::cidr::overlaps;
use network::{Ipam, PodSettings, ipam};

use crate::Error;
use crate::kubernetes::range_of;

pub const ANNOTATION: &str = "coracle.io/pod-blocks";
/// Address blocks that one node claims.
const MAX_BLOCKS: usize = 32;
/// Free blocks among which chance chooses, so that two nodes do not collide again.
const CHOICES: usize = 8;
/// Free addresses below which a block is claimed.
const RESERVE: usize = 4;

/// The blocks that a Node claims. They have the size of its range.
pub fn of(node: &Node) -> Vec<Ipv4Net> {
    let list = node.metadata.annotations.as_ref().and_then(|all| all.get(ANNOTATION));
    let size = range_of(node).map(|range| range.prefix_len());
    let all =
        list.map_or("", String::as_str).split(',').take(MAX_BLOCKS).flat_map(str::parse::<Ipv4Net>);
    all.filter(|block| Some(block.prefix_len()) == size && *block == block.trunc()).collect()
}

pub struct Pool {
    pub network: Ipv4Net,
    pub subnet: Ipv4Net,
    /// This node's claims, as the watch shows them.
    pub published: Vec<Ipv4Net>,
    /// Ranges and claims of the other nodes.
    pub taken: Vec<Ipv4Net>,
    /// False with a back end that claims no new blocks.
    pub grows: bool,
}

#[derive(Default)]
pub struct Claims {
    pub held: Vec<Ipv4Net>,
    pending: Option<Ipv4Net>,
}

impl Claims {
    /// Hands confirmed blocks to the runtime in `directory`, and returns the claims to publish.
    pub fn update(
        &mut self,
        directory: &Path,
        pool: &Pool,
        problems: &mut Vec<String>,
    ) -> Result<Vec<Ipv4Net>, Error> {
        PodSettings::update(directory, |settings| {
            self.held = std::mem::take(&mut settings.blocks);
            self.confirm(pool);
            settings.blocks = self.held.clone();
        })?;
        if pool.grows
            && let Some(addresses) = Ipam::existing(&directory.join(ipam::FILE))?
            && addresses.free(&self.held).take(RESERVE).count() < RESERVE
            && !self.claim(pool, rand::random())
        {
            problems.push(format!(
                "pod addresses run out: {} has no free block, or this node has {MAX_BLOCKS}; delete Nodes that are gone",
                pool.network
            ));
        }
        Ok(self.held.iter().copied().chain(self.pending).collect())
    }

    /// A held block is lost only if another took it while this Node was deleted.
    fn confirm(&mut self, pool: &Pool) {
        self.held.retain(|block| pool.published.contains(block) || pool.is_free(block));
        self.pending.take_if(|block| !pool.is_free(block));
        self.held.extend(self.pending.take_if(|block| pool.published.contains(block)));
    }

    /// False if there is none to claim.
    fn claim(&mut self, pool: &Pool, chance: u8) -> bool {
        if self.pending.is_none() && self.held.len() < MAX_BLOCKS {
            let length = pool.subnet.prefix_len();
            let addresses = pool.network.network().to_bits()..=pool.network.broadcast().to_bits();
            let ends = addresses.rev().step_by(1 << (32 - length));
            let blocks = ends.map(|end| Ipv4Net::new_assert(end.into(), length).trunc());
            let is_new = |block: &_| !self.held.contains(block) && !pool.published.contains(block);
            let free = blocks.filter(|block| pool.is_free(block) && is_new(block));
            self.pending = free.take(1 + usize::from(chance) % CHOICES).last();
        }
        self.pending.is_some()
    }
}

impl Pool {
    fn is_free(&self, block: &Ipv4Net) -> bool {
        self.network.contains(block)
            && !self.taken.iter().chain([&self.subnet]).any(|other| overlaps(other, block))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_used_once_its_claim_is_seen_unopposed() {
        let blocks = |thirds: &[u8]| {
            Vec::from_iter(
                thirds.iter().map(|third| Ipv4Net::new_assert([10, 1, *third, 0].into(), 24)),
            )
        };
        let (mut claims, network, subnet) =
            (Claims::default(), "10.1.0.0/22".parse().unwrap(), blocks(&[0])[0]);
        let rounds: [[&[u8]; 4]; 6] = [
            [&[], &[1], &[], &[3]],
            [&[], &[1], &[], &[3]],
            [&[3], &[1, 3], &[], &[2]],
            [&[2], &[1, 3], &[2], &[]],
            [&[2], &[1, 2, 3], &[2], &[]],
            [&[], &[1, 2, 3], &[], &[]],
        ];
        for [published, taken, held, pending] in rounds.map(|round| round.map(blocks)) {
            let pool = Pool { network, subnet, published, taken, grows: true };
            claims.confirm(&pool);
            assert_eq!(claims.claim(&pool, 0), !pending.is_empty());
            assert_eq!((&claims.held, claims.pending.as_slice()), (&held, &pending[..]));
        }
    }

    #[test]
    fn a_node_claims_no_block_past_the_limit() {
        let (network, subnet) = ("10.1.0.0/16".parse().unwrap(), "10.1.0.0/24".parse().unwrap());
        let mut pool = Pool { network, subnet, published: vec![], taken: vec![], grows: true };
        let mut claims = Claims::default();
        while claims.claim(&pool, 0) {
            pool.published.extend(claims.pending);
            claims.confirm(&pool);
        }
        assert_eq!(claims.held.len(), 32);
    }
}
