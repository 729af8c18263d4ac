//! Start of a member.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use base::memory::Share;
use futures::future::BoxFuture;
use openraft::Raft;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::leadership::is_alone;
use super::tasks::InitialMembers;
use super::{Embedded, Member, OnDisk};
use crate::auth::Tokens;
use crate::auto_traits::Checked;
use crate::config::Config;
use crate::data_dir::{DataDir, check_new_wal};
use crate::disk::Disk;
use crate::failure::Failure;
use crate::lease::{self, Lessor};
use crate::maintenance::{self, Proposals, Reserve};
use crate::membership::{self, Directories, Plan};
use crate::mvcc::Identity;
use crate::open_error::OpenError;
use crate::peer::{Forwarder, Links, Network, Sockets};
use crate::published::Published;
use crate::raft::log::LogStore;
use crate::raft::machine::{Start, StateMachine};
use crate::raft::network::Cluster;
use crate::raft::tuning;
use crate::raft::types::{TypeConfig, term_of};
use crate::repair;
use crate::snapshot::SnapshotDir;
use crate::start;
use crate::summary::{self, Summary};
use crate::values::{DiskRoom, Values};
use crate::{salvage, set_aside, wal, work};

/// Timeout of recovery when a store is opened.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Timeout of calls to other members, in election timeouts.
const PEER_TIMEOUT_ELECTIONS: u32 = 2;

fn raft_failed(error: impl std::fmt::Display) -> OpenError {
    OpenError::Raft { reason: error.to_string() }
}

impl Embedded {
    /// Opens the member that `config` describes, creating it at the first start.
    ///
    /// A single member accepts writes when this returns, and has applied everything it ever
    /// acknowledged. A member of a larger cluster must be served to its peers first
    /// ([`crate::server::serve_peers`]); [`Embedded::ready`] tells when it is part of its cluster.
    pub async fn open(config: Config) -> Result<Arc<Self>, OpenError> {
        let cluster = &config.cluster;
        let network =
            Sockets { tls: cluster.peer_tls.clone(), keep_alive: cluster.election_timeout };
        Self::open_over(config, Arc::new(network)).await
    }

    /// Like [`Embedded::open`], over another network. Without the box, each caller's crate would compile all of Raft.
    pub(crate) fn open_over(
        mut config: Config,
        network: Arc<dyn Network>,
    ) -> BoxFuture<'static, Result<Arc<Self>, OpenError>> {
        Box::pin(async move {
            set_aside::resume(&mut config)?;
            let opened = Self::assemble(config.clone(), Arc::clone(&network)).await;
            match (opened, config.data_dir.clone()) {
                // The simulation damages no such file, so there a salvage would hide a bug.
                (Err(error), Some(dir)) if error.is_damage() && !work::is_in_line() => {
                    // A caller that opens a copy may have silenced the log of its own thread.
                    let log = tracing::dispatcher::get_default(tracing::Dispatch::clone);
                    let salvaged = work::blocking(move || {
                        let _log = tracing::dispatcher::set_default(&log);
                        salvage::at_start(&dir, error)
                    })
                    .await;
                    salvaged.map_err(raft_failed)??;
                    Self::assemble(config, network).await
                }
                (opened, _) => opened,
            }
        })
    }

    async fn assemble(config: Config, network: Arc<dyn Network>) -> Result<Arc<Self>, OpenError> {
        let failed = watch::Sender::new(None);
        let known = config.data_dir.as_deref().is_some_and(DataDir::is_known);
        if let (false, Some(dir), Some(wal)) = (known, &config.data_dir, &config.wal_dir) {
            // Before the plan, which may change the cluster.
            check_new_wal(dir, wal)?;
        }
        let plan = if known { None } else { Some(membership::plan(&config, &*network).await?) };
        let planned = plan.as_ref().map(|plan| plan.identity);
        let (identity, log, disk, summary) = match &config.data_dir {
            None => {
                let identity = planned.expect("a member without files always starts anew");
                (identity, LogStore::default(), None, None)
            }
            Some(path) => {
                let choose = || planned.unwrap_or_else(new_identity);
                let (log, disk, summary) = open_files(path, &config, &failed, choose)?;
                (disk.dir.identity, log, Some(disk), summary)
            }
        };
        let served_before = log.last().filter(|_| summary.is_none()).map_or(0, |last| last.index);
        let directories = match &disk {
            Some(disk) => Directories::open(Arc::clone(&config.disk), disk.dir.directories())?,
            None => Directories::in_memory(),
        };
        let lessor = Arc::new(Lessor::new(Arc::clone(&config.clock)));
        let tokens = Tokens::new(Arc::clone(&config.clock), config.auth_token_ttl);
        let values = disk.as_ref().map_or_else(Values::default, |disk| {
            let room = disk.reserve.clone().map(|reserve| reserve as Arc<dyn DiskRoom>);
            Values::open(&disk.dir.values(), config.memory_budget, room)
        });
        let published = Arc::new(Published::new(identity, lessor, tokens, values));
        let copies = disk.as_ref().map(|disk| repair::attach(&published, &log, &disk.snapshots));
        let machine = match &disk {
            None => StateMachine::in_memory(identity, Arc::clone(&published)),
            Some(disk) => {
                if let Some(reserve) = &disk.reserve {
                    published.space.keep_reserve(Arc::clone(reserve), known);
                }
                let home = disk.snapshots.clone();
                let start = start::prepare(disk, &log, &published, config.write_behind, summary)?;
                if config.cluster.force_new {
                    force_new(&log, start.as_ref(), identity, &config).await?;
                } else {
                    refuse_lost_log(disk, &log, start.as_ref())?;
                }
                StateMachine::on_disk(identity, Arc::clone(&published), home, start)
            }
        };
        let links = Arc::new(Links::new(network, identity, directories));
        let raft = start_raft(&config, identity, log.clone(), machine, &links).await?;
        let later = found(&raft, &config, identity, plan).await?;
        let alone = elect_if_alone(&raft, identity).await?;
        let request_timeout = Duration::from_secs(5) + 2 * config.cluster.election_timeout;
        let store = Arc::new_cyclic(|this| {
            Self(Checked::new(Member {
                forwarder: Forwarder::new(Arc::clone(&links), request_timeout),
                config,
                published,
                raft,
                proposals: Proposals::default(),
                links,
                rounds: Default::default(),
                contact: Default::default(),
                leadership: watch::Sender::default(),
                led_since: Mutex::default(),
                ticking: AtomicBool::new(false),
                belonged: AtomicBool::new(false),
                ready: watch::Sender::new(false),
                admission: Arc::default(),
                served_before: AtomicU64::new(served_before),
                changes: Default::default(),
                changing: AtomicUsize::new(0),
                changed: AtomicU64::new(0),
                promoting: AtomicBool::new(false),
                failed,
                stop: CancellationToken::new(),
                tasks: TaskTracker::new(),
                log,
                disk,
                this: this.clone(),
            }))
        });
        store.look();
        lease::start(&store, &store.tasks, &store.stop);
        maintenance::start(&store, &store.tasks, &store.stop);
        if let Some(copies) = copies {
            repair::start(&store, copies, &store.tasks, &store.stop);
        }
        store.start_standing();
        store.start_leader_tracking();
        store.start_fast_failover();
        store.start_snapshots();
        store.start_failure_watch();
        store.start_removal_watch();
        if let Some((delay, initial_members)) = later {
            store.bootstrap_later(delay, initial_members);
        }
        if alone {
            store.publish().await.map_err(raft_failed)?;
            set_aside::forget_place(&store.config);
            store.ready.send_replace(true);
        } else {
            store.start_publishing();
        }
        store.tasks.close();
        Ok(store)
    }
}

/// Ids for a new cluster of one member.
pub(crate) fn new_identity() -> Identity {
    let id = || rand::random::<u64>().max(1); // 0 means "none".
    Identity { cluster_id: id(), member_id: id() }
}

/// Locks the data directory and reads the log.
fn open_files(
    path: &Path,
    config: &Config,
    failed: &watch::Sender<Option<Failure>>,
    choose: impl FnOnce() -> Identity,
) -> Result<(LogStore, OnDisk, Option<Summary>), OpenError> {
    let dir = DataDir::open(&*config.disk, path, config.wal_dir.as_deref(), choose)?;
    let reserve = Reserve::open(&config.disk, &dir, config.wal_segment_bytes).map(Arc::new);
    let log_disk: Arc<dyn Disk> = match reserve.clone() {
        Some(reserve) => reserve,
        None => config.disk.clone(),
    };
    let options = wal::Options {
        disk: log_disk,
        segment_bytes: config.wal_segment_bytes,
        memory_bytes: config.memory_budget.share(Share::Log),
        fsync: config.fsync,
        mark: dir.wal_mark(),
        failed: failed.clone(),
    };
    let (recovered, summary) = summary::open_log(&dir, config, options)?;
    let log = LogStore::recovered(recovered.log, recovered.wal.clone());
    let snapshots = SnapshotDir::on(Arc::clone(&config.disk), dir.snapshots());
    let unchecked_starts = summary.as_ref().map_or(0, |summary| summary.head.unchecked_starts);
    let disk = OnDisk {
        dir,
        snapshots,
        wal: recovered.wal,
        reserve,
        write_behind: OnceLock::new(),
        unchecked_starts: unchecked_starts.into(),
    };
    Ok((log, disk, summary))
}

/// Refuses one of several members whose log was removed while other files stayed. A member has a vote in its log
/// before it has a leader's entry.
fn refuse_lost_log(disk: &OnDisk, log: &LogStore, start: Option<&Start>) -> Result<(), OpenError> {
    let has_run_with_peers = start.map_or_else(
        || disk.dir.directories().exists(),
        |start| {
            start.applied.last_log_id.is_some_and(|last| term_of(&last) > 0)
                && start.applied.last_membership.nodes().count() > 1
        },
    );
    if has_run_with_peers && log.vote().is_none() {
        return Err(OpenError::LostLog { dir: disk.dir.wal() });
    }
    Ok(())
}

async fn force_new(
    log: &LogStore,
    start: Option<&Start>,
    identity: Identity,
    config: &Config,
) -> Result<(), OpenError> {
    let applied = start.map(|start| start.applied.clone()).unwrap_or_default();
    let me = identity.member_id;
    let forced =
        membership::keep_only(log, applied.last_log_id, &applied.last_membership, me, config);
    forced.await.map_err(raft_failed)
}

async fn start_raft(
    config: &Config,
    identity: Identity,
    log: LogStore,
    mut machine: StateMachine,
    links: &Arc<Links>,
) -> Result<Raft<TypeConfig, StateMachine>, OpenError> {
    let tuning = tuning::config(&format!("{:x}", identity.cluster_id), &config.cluster);
    let tuning = Arc::new(tuning.validate().map_err(raft_failed)?);
    let network = Cluster {
        links: Arc::clone(links),
        me: identity.member_id,
        snapshot: machine.current(),
        log: log.clone(),
        timeout: PEER_TIMEOUT_ELECTIONS * config.cluster.election_timeout,
    };
    machine.replay(&log).await.map_err(raft_failed)?;
    Raft::new(identity.member_id, tuning, network, log, machine).await.map_err(raft_failed)
}

/// Bootstraps the cluster if it does not exist yet. All initial members would create the same one,
/// but each that does starts an election and votes for itself. So the member with the smallest id
/// goes first; the others wait to hear from it, each a little longer than the one before, in case
/// it does not start.
async fn found(
    raft: &Raft<TypeConfig, StateMachine>,
    config: &Config,
    identity: Identity,
    plan: Option<Plan>,
) -> Result<Option<(Duration, InitialMembers)>, OpenError> {
    if raft.is_initialized().await.map_err(raft_failed)? {
        return Ok(None);
    }
    let initial_members = match plan {
        Some(plan) => plan.initial_members,
        // The first start ended before it got here.
        None => membership::bootstrap_members_again(config, identity)?,
    };
    // Without initial members, a running cluster will contact this member.
    let Some(initial_members) = initial_members else { return Ok(None) };
    let before = initial_members.keys().take_while(|id| **id != identity.member_id).count();
    if before == 0 {
        raft.initialize(initial_members).await.map_err(raft_failed)?;
        return Ok(None);
    }
    let turn = u32::try_from(before).unwrap_or(u32::MAX);
    Ok(Some((tuning::longest_election_timeout(&config.cluster) * turn, initial_members)))
}

/// Makes a single member the leader at once. Its timers are off, so nothing else would.
async fn elect_if_alone(
    raft: &Raft<TypeConfig, StateMachine>,
    identity: Identity,
) -> Result<bool, OpenError> {
    // Not from the metrics, which may lag.
    let membership = raft.with_raft_state(|state| state.membership_state.effective().clone());
    let membership = membership.await.map_err(raft_failed)?;
    let alone = is_alone(&membership, identity.member_id);
    if alone {
        raft.trigger().elect(false).await.map_err(raft_failed)?;
        raft.wait_for_recovery(Some(RECOVERY_TIMEOUT)).await.map_err(raft_failed)?;
    }
    Ok(alone)
}
