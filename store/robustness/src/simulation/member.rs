//! A simulated machine with a member's process, which can stop and restart.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use base::memory::Budget;
use store::simulation::{Facts, PeerHandler, open};
use store::{
    Config, Embedded, Failure, InitialMember, InitialState, OpenError, TokioClock, set_aside,
};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use super::disk::SimulatedDisk;
use super::network::{Executor, Job, MILLI, Nanos, Port, SimulatedNetwork};
use super::peer::PeerNetwork;
use super::random::Random;
use super::votes::Votes;

pub const HEARTBEAT: Duration = Duration::from_millis(50);
pub const ELECTION: Duration = Duration::from_millis(250);

/// Small, so that runs cross segments.
const SEGMENT_BYTES: usize = 16 << 10;

/// The name of the copy of a member's directory.
const COPY: &str = "copy";

/// Number of polls of ready tasks in a step in which the member's clock does not move.
const POLLS: usize = 4;

/// The rate of a member's clock.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Its milliseconds per simulated second.
    pub permille: u64,
}

/// Settings of all members in a run.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    pub snapshot_count: u64,
    pub catchup_entries: u64,
    /// Tiny, so that entries are read back from the write-ahead log.
    pub memory_budget: Budget,
}

/// A machine, with the state that survives its processes.
pub struct Member {
    pub name: String,
    pub url: String,
    pub disk: SimulatedDisk,
    directory: PathBuf,
    pub settings: Settings,
    pub initial: Vec<InitialMember>,
    state: InitialState,
    network: SimulatedNetwork,
    votes: Votes,
    pub pace: Pace,
    /// Time below a millisecond that its clock has yet to advance.
    owed: Nanos,
    /// The process is paused until then.
    frozen_until: Nanos,
    process: Option<Process>,
    /// True if it was removed from the cluster, so that it is not restarted.
    pub removed: bool,
    /// True if it is an initial member.
    pub founder: bool,
    /// True while its directory is of another history. As that never becomes ready, clients do not reach it.
    pub is_outsider: bool,
    /// True once it has lost a disk. No other member may be refused.
    pub has_lost_disk: bool,
    /// Its disk is being exchanged until then.
    absent_until: Nanos,
    /// Values that its former processes have repaired.
    repaired: u64,
}

struct Process {
    runtime: Runtime,
    stage: Arc<Mutex<Stage>>,
    alive: Arc<AtomicBool>,
    /// Time that passed during a pause.
    missed: Nanos,
    /// Number of stores that were set aside before it started.
    set_aside: usize,
}

/// State of a process.
enum Stage {
    Opening,
    Open(Arc<Embedded>),
    /// It failed to start, with this reason.
    Refused(Failure),
    /// It ended by a failure or in order, with this number of repaired values.
    Ended(Option<Failure>, u64),
}

/// Observable state of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    Down,
    Opening,
    Running,
    Refused(Failure),
    /// `None` after an orderly shutdown.
    Ended(Option<Failure>),
}

/// State shared by the members of a run.
#[derive(Clone)]
pub struct Shared {
    pub network: SimulatedNetwork,
    pub votes: Votes,
    pub seed: u64,
    pub directory: PathBuf,
    pub settings: Settings,
}

fn url_of(name: &str) -> String {
    format!("http://{name}:2380")
}

/// A member as `--initial-cluster` names it.
pub fn named(name: &str) -> InitialMember {
    InitialMember { name: name.to_owned(), peer_urls: vec![url_of(name)] }
}

impl Member {
    /// A machine without a running process.
    pub fn new(
        shared: &Shared,
        name: &str,
        initial: Vec<InitialMember>,
        state: InitialState,
    ) -> io::Result<Self> {
        let directory = shared.directory.join(name);
        std::fs::create_dir_all(&directory)?;
        Ok(Self {
            name: name.to_owned(),
            url: url_of(name),
            disk: SimulatedDisk::new(Random::of(shared.seed, &format!("disk of {name}"))),
            directory,
            settings: shared.settings,
            initial,
            founder: state == InitialState::New,
            state,
            network: shared.network.clone(),
            votes: shared.votes.clone(),
            pace: Pace { permille: 1000 },
            owed: 0,
            frozen_until: 0,
            process: None,
            removed: false,
            is_outsider: false,
            has_lost_disk: false,
            absent_until: 0,
            repaired: 0,
        })
    }

    pub fn data_dir(&self) -> PathBuf {
        self.directory.join("store")
    }

    fn config(&self) -> Config {
        let mut config = Config {
            data_dir: Some(self.data_dir()),
            name: self.name.clone(),
            client_urls: vec![format!("http://{}:2379", self.name)],
            peer_urls: vec![self.url.clone()],
            wal_segment_bytes: SEGMENT_BYTES,
            memory_budget: self.settings.memory_budget,
            clock: TokioClock::shared(),
            disk: Arc::new(self.disk.clone()),
            ..Config::default()
        };
        config.cluster.initial = self.initial.clone();
        config.cluster.state = self.state;
        config.cluster.heartbeat_interval = HEARTBEAT;
        config.cluster.election_timeout = ELECTION;
        config.cluster.max_learners = 2;
        config.maintenance.snapshot_count = self.settings.snapshot_count;
        config.maintenance.snapshot_catchup_entries = self.settings.catchup_entries;
        config
    }

    /// Gives a member that is down an empty disk, and this `--initial-cluster-state`.
    pub fn wipe(&mut self, state: InitialState) -> io::Result<()> {
        base::file::optional(std::fs::remove_dir_all(self.data_dir()))?;
        self.disk.forget_files();
        self.state = state;
        self.is_outsider = false;
        Ok(())
    }

    /// Gives a member that is down the disk of `former`, with which it runs from the time `ready`.
    pub fn take_disk_of(&mut self, former: Self, ready: Nanos) {
        self.directory = former.directory;
        self.disk = former.disk;
        self.is_outsider = true;
        self.absent_until = ready;
    }

    /// Copies its files, as a snapshot of its machine would.
    pub fn save_copy(&self) -> io::Result<()> {
        copy_directory(&self.data_dir(), &self.directory.join(COPY))
    }

    /// Gives a member that is down the files of [`Self::save_copy`].
    pub fn put_back_copy(&mut self) -> io::Result<()> {
        self.wipe(self.state)?;
        std::fs::rename(self.directory.join(COPY), self.data_dir())
    }

    /// False while its disk is being exchanged.
    pub fn is_present(&self, now: Nanos) -> bool {
        now >= self.absent_until
    }

    /// Starts the process, unless it runs.
    pub fn start(&mut self) -> io::Result<()> {
        if self.process.is_some() {
            return Ok(());
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()?;
        let set_aside = set_aside::list(&self.data_dir()).len();
        let stage = Arc::new(Mutex::new(Stage::Opening));
        let alive = Arc::new(AtomicBool::new(true));
        let peers = PeerNetwork {
            network: self.network.clone(),
            url: self.url.clone(),
            votes: self.votes.clone(),
        };
        let (network, url) = (self.network.clone(), self.url.clone());
        let (told, living) = (Arc::clone(&stage), Arc::clone(&alive));
        // The configuration uses the runtime's clock, so it is created within the runtime.
        let config = {
            let _within = runtime.enter();
            self.config()
        };
        runtime.spawn(async move {
            let store = match open(config, Arc::new(peers)).await {
                Ok(store) => store,
                Err(error) => {
                    let failure = match error {
                        OpenError::Refused(failure) => failure,
                        // Raft applies the log during the start, and can fail there as it does later.
                        error => Failure::from_raft(error.to_string()),
                    };
                    *lock(&told) = Stage::Refused(failure);
                    return;
                }
            };
            *lock(&told) = Stage::Open(Arc::clone(&store));
            let (jobs, mut queue) = mpsc::unbounded_channel::<Job>();
            network.register(&url, Port { jobs, alive: living });
            let handler = PeerHandler::new(&store);
            let mut failed = store.failed();
            let failure = loop {
                tokio::select! {
                    job = queue.recv() => match job {
                        Some(job) => {
                            let here = Executor { store: store.clone(), handler: handler.clone() };
                            tokio::spawn(job(here));
                        }
                        None => return,
                    },
                    failure = failed.wait_for(Option::is_some) => {
                        break failure.ok().and_then(|failure| failure.clone());
                    }
                }
            };
            if store.is_displaced() {
                drop(queue);
                network.unregister(&url);
                *lock(&told) = Stage::Opening;
                store.shutdown().await;
                store.rejoin().await.expect("the simulated disk takes no part in the move");
            }
            *lock(&told) = Stage::Ended(failure, store.repaired_values());
        });
        self.process = Some(Process { runtime, stage, alive, missed: 0, set_aside });
        Ok(())
    }

    /// True if its process has set the store aside, so that the next one joins as a new member.
    pub fn has_set_aside(&self) -> bool {
        let is_more =
            |process: &Process| set_aside::list(&self.data_dir()).len() > process.set_aside;
        self.process.as_ref().is_some_and(is_more)
    }

    /// Kills the process. Written data stays in the cache.
    pub fn kill(&mut self) {
        if self.has_set_aside() {
            self.disk.forget_files();
            self.is_outsider = false;
        }
        self.repaired = self.repaired_values();
        let Some(process) = self.process.take() else { return };
        process.alive.store(false, Ordering::SeqCst);
        self.network.unregister(&self.url);
        *lock(&process.stage) = Stage::Opening;
        drop(process);
        self.disk.release();
        self.frozen_until = 0;
        self.owed = 0;
    }

    /// Kills the process and loses unsynced data.
    pub fn lose_power(&mut self) -> io::Result<()> {
        self.kill();
        self.disk.lose_power()
    }

    /// Starts an orderly shutdown.
    pub fn stop_in_order(&self) {
        let Some(process) = &self.process else { return };
        let stage = Arc::clone(&process.stage);
        let Some(store) = self.store() else { return };
        process.runtime.spawn(async move {
            store.shutdown().await;
            *lock(&stage) = Stage::Ended(None, store.repaired_values());
        });
    }

    /// Pauses the process until `until`.
    pub fn freeze(&mut self, until: Nanos) {
        self.frozen_until = self.frozen_until.max(until);
    }

    pub fn status(&self) -> Status {
        let Some(process) = &self.process else { return Status::Down };
        match &*lock(&process.stage) {
            Stage::Opening => Status::Opening,
            Stage::Open(_) => Status::Running,
            Stage::Refused(reason) => Status::Refused(reason.clone()),
            Stage::Ended(reason, _) => Status::Ended(reason.clone()),
        }
    }

    /// The store, while it runs.
    pub fn store(&self) -> Option<Arc<Embedded>> {
        match &*lock(&self.process.as_ref()?.stage) {
            Stage::Open(store) => Some(Arc::clone(store)),
            Stage::Opening | Stage::Refused(_) | Stage::Ended(..) => None,
        }
    }

    /// Number of damaged values that its processes have repaired.
    pub fn repaired_values(&self) -> u64 {
        let Some(process) = &self.process else { return self.repaired };
        let present = match &*lock(&process.stage) {
            Stage::Open(store) => store.repaired_values(),
            Stage::Ended(_, repaired) => *repaired,
            Stage::Opening | Stage::Refused(_) => 0,
        };
        self.repaired + present
    }

    pub fn facts(&self) -> Option<Facts> {
        Some(self.store()?.facts())
    }

    /// Runs the process for the simulated time `elapsed`, which ends at `now`. Returns true if a
    /// fault stopped it during a write.
    pub fn step(&mut self, now: Nanos, elapsed: Nanos) -> bool {
        let Some(process) = &mut self.process else { return false };
        let local = elapsed * self.pace.permille / 1000;
        if now < self.frozen_until {
            process.missed += local;
            return false;
        }
        let missed = Duration::from_millis(std::mem::take(&mut process.missed) / MILLI);
        self.owed += local;
        let whole = Duration::from_millis(self.owed / MILLI);
        self.owed %= MILLI;
        process.runtime.block_on(async {
            if !missed.is_zero() {
                tokio::time::advance(missed).await;
            }
            if whole.is_zero() {
                for _ in 0..POLLS {
                    tokio::task::yield_now().await;
                }
            } else {
                tokio::time::sleep(whole).await;
            }
        });
        let ended = self.disk.down().is_some();
        if ended {
            process.alive.store(false, Ordering::SeqCst);
        }
        ended
    }
}

fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::create_dir(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &target)?;
        } else {
            std::fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

fn lock(stage: &Mutex<Stage>) -> MutexGuard<'_, Stage> {
    stage.lock().expect("no code panics while it holds the stage")
}
