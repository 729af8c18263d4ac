//! The cluster under test: bootstrap, health checks, recovery and replacement of members.

use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::Instant;

use super::member::Start;
use super::{Admin, Binary, ClusterError, Health, Member, Pki};
use crate::chaos::disk::{FaultLibrary, io_error};
use crate::chaos::network::Network;

/// Timeout of the recovery after a fault: elections, a snapshot for a lagging member, and a busy
/// machine.
const RECOVERY: Duration = Duration::from_secs(90);
/// Poll interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Settings of a new cluster.
#[derive(Clone, Debug)]
pub struct ClusterSettings {
    pub members: usize,
    pub binary: Binary,
    /// If off, members acknowledge unsynced writes.
    pub fsync: bool,
}

/// The cluster under test.
pub struct Cluster {
    pub members: Vec<Member>,
    pub network: Network,
    pub pki: std::sync::Arc<Pki>,
    founding: ClusterSettings,
    library: FaultLibrary,
    /// Number of replaced members, for unique names.
    replaced: usize,
}

impl Cluster {
    /// Creates all members in `directory`, with logs in `logs`, without starting them.
    pub fn create(
        directory: &Path,
        logs: &Path,
        founding: ClusterSettings,
    ) -> Result<Self, ClusterError> {
        // Canonical, as the fault library sees paths.
        let directory = &directory.canonicalize().map_err(io_error("find", directory))?;
        let network = Network::build(founding.members)?;
        let pki = Pki::create(&directory.join("pki"), founding.members)?;
        let library = FaultLibrary::compile(directory)?;
        let members = (0..founding.members)
            .map(|slot| Member::create(directory, logs, slot, &format!("m{slot}")))
            .collect::<Result<_, _>>()?;
        let pki = std::sync::Arc::new(pki);
        Ok(Self { members, network, pki, founding, library, replaced: 0 })
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub fn slots(&self) -> Vec<usize> {
        (0..self.len()).collect()
    }

    pub fn names(&self, slots: &[usize]) -> String {
        slots.iter().map(|slot| self.members[*slot].name.as_str()).collect::<Vec<_>>().join(", ")
    }

    pub fn logs(&self) -> Vec<PathBuf> {
        self.members.iter().map(|member| member.log().to_owned()).collect()
    }

    /// Number of times that members have logged a repair of values.
    pub fn repairs(&self) -> usize {
        // A member that never started has no log.
        let logs = self.members.iter().filter_map(|member| std::fs::read(member.log()).ok());
        logs.map(|log| String::from_utf8_lossy(&log).matches("damaged values repaired").count())
            .sum()
    }

    /// Starts a member that is part of the cluster.
    pub fn start(&mut self, slot: usize) -> Result<(), ClusterError> {
        let cluster: Vec<String> = self
            .members
            .iter()
            .map(|member| format!("{}={}", member.name, member.peer_url()))
            .collect();
        let start = Start {
            binary: &self.founding.binary,
            library: &self.library,
            pki: &self.pki,
            network: &self.network,
            initial_cluster: &cluster.join(","),
            fsync: self.founding.fsync,
        };
        self.members[slot].start(&start)
    }

    /// Heals all faults of network, disks and processes.
    pub fn heal(&mut self) -> Result<(), ClusterError> {
        self.network.heal()?;
        for slot in self.slots() {
            let member = &mut self.members[slot];
            member.controls.heal()?;
            member.volume.free()?;
            member.resume()?;
            if !member.is_running()? {
                self.start(slot)?;
            }
        }
        Ok(())
    }

    /// [`Cluster::heal`], then waits until all members agree on a leader, have caught up with it,
    /// and answer linearizable reads. Members that ended meanwhile are restarted; one that cannot
    /// stay up makes the recovery fail.
    pub async fn recover(&mut self) -> Result<(), ClusterError> {
        let deadline = Instant::now() + RECOVERY;
        self.heal()?;
        loop {
            let Err(error) = self.check_recovered().await else { return Ok(()) };
            if Instant::now() >= deadline {
                let reason = error.to_string();
                return Err(ClusterError::NotRecovered { seconds: RECOVERY.as_secs(), reason });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            self.heal()?;
        }
    }

    async fn check_recovered(&self) -> Result<(), ClusterError> {
        let mut told = Vec::new();
        for slot in self.slots() {
            told.push((slot, self.health(slot).await?));
        }
        let leader = told[0].1.leader;
        let most = told.iter().map(|(_, health)| health.applied).max().unwrap_or_default();
        for (slot, health) in told {
            let member = &self.members[slot];
            if health.leader == 0 || health.leader != leader || health.is_learner {
                return Err(member.misbehaved("does not agree on who leads"));
            }
            let admin = self.admin(slot).await?;
            admin.linearizable_read().await?;
            if admin.health().await?.applied < most {
                return Err(member.misbehaved("has not applied what others had"));
            }
        }
        self.admin(0).await?.disarm().await?;
        Ok(())
    }

    pub async fn admin(&self, slot: usize) -> Result<Admin, ClusterError> {
        let member = &self.members[slot];
        Admin::connect(&member.name, &member.client_url(), &self.pki.client()).await
    }

    pub async fn health(&self, slot: usize) -> Result<Health, ClusterError> {
        self.admin(slot).await?.health().await
    }

    /// The slot of the leader, by the members' status.
    pub async fn leader(&self) -> Result<usize, ClusterError> {
        let mut ids = Vec::new();
        for slot in self.slots() {
            ids.push(self.health(slot).await?);
        }
        let leads = |health: &Health| health.member_id == ids[0].leader;
        ids.iter().position(leads).ok_or_else(|| self.members[0].misbehaved("has no leader"))
    }

    /// Replaces a member whose data is lost by a new one with an empty disk.
    pub async fn replace(&mut self, slot: usize) -> Result<(), ClusterError> {
        let other = (slot + 1) % self.len();
        let id = self.health(slot).await?.member_id;
        self.members[slot].wipe()?;
        let peer_url = self.members[slot].peer_url();
        let present = |members: &[store_proto::etcdserverpb::Member], id: u64| {
            members.iter().any(|member| member.id == id)
        };
        let deadline = Instant::now() + RECOVERY;
        // The first attempt may meet a cluster without a leader, or succeed without an answer.
        let mut removed = false;
        loop {
            let tried = async {
                let admin = self.admin(other).await?;
                let members = admin.members().await?;
                if !removed && present(&members, id) {
                    admin.member_remove(id).await?;
                }
                removed = true;
                let joined = |member: &store_proto::etcdserverpb::Member| {
                    member.id != id && member.peer_ur_ls.contains(&peer_url)
                };
                if !members.iter().any(joined) {
                    admin.member_add(peer_url.clone()).await?;
                }
                Ok::<(), ClusterError>(())
            };
            match tried.await {
                Ok(()) => break,
                Err(error) if Instant::now() >= deadline => return Err(error),
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
        self.replaced += 1;
        self.members[slot].name = format!("m{slot}-{}", self.replaced);
        self.members[slot].joins = true;
        self.start(slot)
    }
}
