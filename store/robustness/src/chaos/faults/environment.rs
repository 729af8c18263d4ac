//! The environment that faults act on.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::index;
use serde::Serialize;

use super::retry::retry;
use crate::chaos::clients::Shared;
use crate::chaos::cluster::{Cluster, ClusterError};
use crate::simulation::Random;

/// Duration without writes after a leader was killed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Failover {
    /// Milliseconds from the kill until a write that was sent after it is acknowledged.
    pub writes_after_ms: u64,
}

/// The cluster, its clients, and the random numbers of the run.
pub struct Environment {
    pub cluster: Cluster,
    pub shared: Arc<Shared>,
    pub rng: StdRng,
    pub failovers: Vec<Failover>,
}

impl Environment {
    /// Holds a fault for a random time in `range`, in milliseconds.
    pub async fn hold(&mut self, range: Range<u64>) -> Duration {
        let time = Duration::from_millis(self.rng.random_range(range));
        tokio::time::sleep(time).await;
        time
    }

    /// A random member.
    pub fn any(&mut self) -> usize {
        self.rng.random_range(0..self.cluster.len())
    }

    /// The leader in half of the cases, otherwise a random member.
    pub async fn leader_or_any(&mut self) -> Result<usize, ClusterError> {
        if self.rng.random() { self.cluster.leader().await } else { Ok(self.any()) }
    }

    /// The leader, and a random other member.
    pub async fn leader_and_follower(&mut self) -> Result<(usize, usize), ClusterError> {
        let leader = retry(async || self.cluster.leader().await).await?;
        let count = self.cluster.len();
        Ok((leader, (leader + self.rng.random_range(1..count)) % count))
    }

    /// A generator for faults that are shared with the simulation.
    pub fn random(&mut self) -> Random {
        Random::of(self.rng.random(), "chaos")
    }

    /// `count` random members.
    pub fn some(&mut self, count: usize) -> Vec<usize> {
        index::sample(&mut self.rng, self.cluster.len(), count).into_vec()
    }

    /// One member or all of them.
    pub fn one_or_all(&mut self) -> Vec<usize> {
        if self.rng.random_bool(0.3) { self.cluster.slots() } else { vec![self.any()] }
    }

    /// The greatest number of failed members that leaves a quorum.
    pub fn tolerated(&self) -> usize {
        (self.cluster.len() - 1) / 2
    }
}
