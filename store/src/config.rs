//! Configuration of a member.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::memory::Budget;
/// TLS of connections to peers, and of listeners. Looked up for each connection, so that certificate
/// files can be replaced while the member runs.
pub use certs::{LiveClient as ClientTls, LiveServer as ServerTls};

use crate::auth::{DEFAULT_BCRYPT_COST, DEFAULT_TOKEN_TTL, TokenSpec};
use crate::clock::{Clock, TokioClock};
use crate::disk::{Disk, OsDisk};
use crate::maintenance;
use crate::wal::SEGMENT_BYTES;

/// etcd's limit on a request, 1.5 MiB.
pub const DEFAULT_MAX_REQUEST_BYTES: usize = 3 * 512 * 1024;

/// etcd's limit on operations in one transaction.
pub const DEFAULT_MAX_TXN_OPS: usize = 128;

/// etcd's default of `--watch-progress-notify-interval`.
pub const DEFAULT_WATCH_PROGRESS_NOTIFY_INTERVAL: Duration = Duration::from_secs(600);

/// etcd's limit on learners.
pub const DEFAULT_MAX_LEARNERS: usize = 1;

/// Settings of the write-behind database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteBehind {
    /// Bytes of changes after which a checkpoint is due.
    pub checkpoint_bytes: u64,
}

impl Default for WriteBehind {
    fn default() -> Self {
        Self { checkpoint_bytes: 256 << 10 }
    }
}

/// A member as `--initial-cluster` names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialMember {
    pub name: String,
    pub peer_urls: Vec<String>,
}

/// `--initial-cluster-state`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InitialState {
    /// The named members found a cluster together.
    #[default]
    New,
    /// The member was added to a running cluster (`member add`) and joins it now.
    Existing,
}

/// Cluster membership and timers. If `initial` is empty, the member bootstraps a cluster of its
/// own.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The initial members, this one included. Only read at the first start.
    pub initial: Vec<InitialMember>,
    pub state: InitialState,
    /// Mixed into ids, so that clusters founded with the same URLs stay apart.
    pub token: String,
    pub heartbeat_interval: Duration,
    /// How long a follower waits for a heartbeat before it starts an election.
    pub election_timeout: Duration,
    pub pre_vote: bool,
    /// Refuses membership changes that would lose the quorum.
    pub strict_reconfig: bool,
    /// For that check, a member counts as connected this long after the last failed call to it.
    pub health_interval: Duration,
    /// Greatest number of learners.
    pub max_learners: usize,
    /// Starts with the existing data as the only member and drops the others.
    pub force_new: bool,
    /// `None` calls peers without TLS.
    pub peer_tls: Option<ClientTls>,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            initial: Vec::new(),
            state: InitialState::New,
            token: "etcd-cluster".into(),
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_secs(1),
            pre_vote: true,
            strict_reconfig: true,
            health_interval: Duration::ZERO,
            max_learners: DEFAULT_MAX_LEARNERS,
            force_new: false,
            peer_tls: None,
        }
    }
}

/// Settings of [`crate::Embedded::open`].
#[derive(Clone, Debug)]
pub struct Config {
    /// The data directory; `None` keeps everything in memory.
    pub data_dir: Option<PathBuf>,
    /// A separate directory for the write-ahead log; `None` keeps it in the data directory.
    pub wal_dir: Option<PathBuf>,
    /// The member's name, shown by `member list`.
    pub name: String,
    pub client_urls: Vec<String>,
    pub peer_urls: Vec<String>,
    pub cluster: Cluster,
    /// Greatest encoded size of one write.
    pub max_request_bytes: usize,
    /// Greatest number of compares or operations in a transaction.
    pub max_txn_ops: usize,
    /// Size of the WAL's segments in bytes. Those of a short log are smaller.
    pub wal_segment_bytes: usize,
    /// Sync each write to disk before it is acknowledged. If off, a crash of the machine (not of
    /// the process alone) loses recent writes.
    pub fsync: bool,
    /// Check all files at the start even after a clean stop, which otherwise leaves that to the scrub.
    pub check_all_files: bool,
    /// The process's budget, of which values and log entries in memory each take their share.
    pub memory_budget: Budget,
    pub write_behind: WriteBehind,
    /// Maintenance: compaction, quota, checks.
    pub maintenance: maintenance::Settings,
    /// Type of authentication tokens.
    pub auth_token: TokenSpec,
    /// How long a simple token lives after its last use.
    pub auth_token_ttl: Duration,
    /// Cost of password hashes: 2 to this power rounds.
    pub bcrypt_cost: u32,
    /// Authenticate clients by the common name of their verified certificate.
    pub client_cert_auth: bool,
    /// Interval of progress notifications to idle watches that asked for them.
    pub watch_progress_notify_interval: Duration,
    pub clock: Arc<dyn Clock>,
    pub disk: Arc<dyn Disk>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            data_dir: None,
            wal_dir: None,
            name: "default".into(),
            client_urls: Vec::new(),
            peer_urls: Vec::new(),
            cluster: Cluster::default(),
            max_request_bytes: DEFAULT_MAX_REQUEST_BYTES,
            max_txn_ops: DEFAULT_MAX_TXN_OPS,
            wal_segment_bytes: SEGMENT_BYTES,
            fsync: true,
            check_all_files: false,
            memory_budget: Budget::default(),
            write_behind: WriteBehind::default(),
            maintenance: maintenance::Settings::default(),
            auth_token: TokenSpec::default(),
            auth_token_ttl: DEFAULT_TOKEN_TTL,
            bcrypt_cost: DEFAULT_BCRYPT_COST,
            client_cert_auth: false,
            watch_progress_notify_interval: DEFAULT_WATCH_PROGRESS_NOTIFY_INTERVAL,
            clock: TokioClock::shared(),
            disk: OsDisk::shared(),
        }
    }
}
