//! Settings of a member: parsed, validated as by etcd, with defaults filled in.
//!
//! Pure functions: no files are read and no sockets bound.

use std::time::Duration;

use base::memory::Budget;
use base::order::Order;
use store::maintenance::{AutoCompaction, LeaseCheckpoints};
use store::server::{ConnectionLimits, Keepalive, Origins};
use store::{InitialMember, InitialState};

use crate::log::{Format, LogSettings};
use crate::reader::{Reader, SettingsError, conflict};
use crate::security::{Identity, Security};
use crate::sources::Raw;
use crate::urls::{Url, parse_members};

/// etcd's limit on the election timeout.
const MAX_ELECTION_MS: u64 = 50_000;
/// Heartbeats that must fit into an election timeout.
const HEARTBEATS_PER_ELECTION: u64 = 5;
/// bcrypt's own range.
const BCRYPT_COSTS: std::ops::RangeInclusive<u32> = 4..=31;

/// etcd's `HealthInterval`.
const ETCD_HEALTH_INTERVAL: Duration = Duration::from_secs(5);
/// etcd's alarm stays until it is disarmed, so its clients look for the alarm after a refused write.
const ETCD_MIN_ALARM_DURATION: Duration = Duration::from_secs(10);

/// Name under which the program runs. It decides on some defaults and the exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramName {
    /// `coracle store`.
    Coracle,
    /// A link called `etcd`.
    Etcd,
}

#[derive(Debug)]
pub struct Settings {
    /// The store's configuration, but for what needs files or sockets: URLs, members, TLS and tokens.
    pub store: store::Config,
    pub listen: Listen,
    /// `None`: where it listens.
    pub advertise_clients: Option<Vec<Url>>,
    pub advertise_peers: Option<Vec<Url>>,
    /// Unparsed: only the first start uses it, and it may be outdated later.
    pub initial_cluster: Option<String>,
    pub security: Security,
    pub connection_limits: ConnectionLimits,
    /// `simple`, or `jwt,…`.
    pub auth_token: String,
    pub lock_memory: bool,
    pub gateway: bool,
    pub log: LogSettings,
    /// Warnings to log at the start.
    pub notes: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Listen {
    pub clients: Vec<Url>,
    /// URLs for HTTP only; if empty, `clients` serve both HTTP and gRPC.
    pub http: Vec<Url>,
    pub peers: Vec<Url>,
    pub metrics: Vec<Url>,
    pub reuse_port: bool,
    /// Origins allowed by CORS.
    pub origins: Origins,
}

impl Settings {
    pub fn from(raw: &Raw, program: ProgramName) -> Result<Self, SettingsError> {
        let reader = Reader(raw);
        let mut notes = raw.warnings.clone();
        notes.extend(reader.unsupported()?);
        let security = Security::read(&reader, &mut notes)?;
        let listen = listen(&reader)?;
        check_schemes(&listen, &security, &mut notes)?;
        let advertise_clients = reader.advertised_urls("advertise-client-urls")?;
        let unnamed = advertise_clients.is_none() && reader.text("listen-client-urls").is_some();
        if program == ProgramName::Etcd && unnamed {
            return conflict(
                "--advertise-client-urls is required when --listen-client-urls is set explicitly",
            );
        }
        let default_format = match program {
            ProgramName::Coracle => Format::Console,
            ProgramName::Etcd => Format::Json,
        };
        let mut store = store_config(&reader, &mut notes)?;
        if program == ProgramName::Etcd {
            store.cluster.health_interval = ETCD_HEALTH_INTERVAL;
            store.maintenance.min_alarm_duration = ETCD_MIN_ALARM_DURATION;
        }
        Ok(Self {
            listen,
            advertise_clients,
            advertise_peers: reader.advertised_urls("initial-advertise-peer-urls")?,
            store,
            initial_cluster: reader.text("initial-cluster").map(str::to_owned),
            security,
            connection_limits: connection_limits(&reader)?,
            auth_token: reader.value("auth-token").to_owned(),
            lock_memory: reader.switch("memory-mlock")?,
            gateway: reader.switch("enable-grpc-gateway")?,
            log: LogSettings::read(&reader, default_format)?,
            notes,
        })
    }

    /// True if every listener for clients and peers accepts only those with a certificate.
    pub fn requires_certificates(&self) -> bool {
        let Listen { clients, http, peers, .. } = &self.listen;
        let mut urls = clients.iter().chain(http).chain(peers);
        let sides = [&self.security.clients, &self.security.peers];
        sides.iter().all(|side| side.clients.is_some()) && urls.all(|url| url.scheme.is_secure())
    }

    /// Initial members for a first start: `--initial-cluster`, or this member alone with its advertised
    /// `peer_urls`.
    pub fn initial_members(
        &self,
        peer_urls: &[String],
    ) -> Result<Vec<InitialMember>, SettingsError> {
        let Some(text) = &self.initial_cluster else {
            let (name, peer_urls) = (self.store.name.clone(), peer_urls.to_vec());
            return Ok(vec![InitialMember { name, peer_urls }]);
        };
        let members = parse_members(text).map_err(|error| SettingsError::Invalid {
            text: text.clone(),
            source_name: "--initial-cluster".to_owned(),
            reason: error.to_string(),
        })?;
        let members: Vec<InitialMember> = members
            .into_iter()
            .map(|(name, urls)| InitialMember {
                name,
                peer_urls: urls.iter().map(Url::to_string).collect(),
            })
            .collect();
        let Some(own) = members.iter().find(|member| member.name == self.store.name) else {
            return conflict(format!(
                "couldn't find local name {:?} in the initial cluster configuration",
                self.store.name
            ));
        };
        let mut urls: Vec<&String> = members.iter().flat_map(|member| &member.peer_urls).collect();
        urls.order();
        if urls.windows(2).any(|pair| pair[0] == pair[1]) {
            return conflict(format!("initial cluster {text} has duplicate url"));
        }
        if self.store.cluster.state == InitialState::New {
            self.check_advertised(own, peer_urls)?;
        }
        Ok(members)
    }

    /// This member's URLs in `--initial-cluster` must equal those it advertises. Errors as etcd's.
    fn check_advertised(
        &self,
        own: &InitialMember,
        advertised: &[String],
    ) -> Result<(), SettingsError> {
        let lacking = |left: &[String], right: &[String]| -> Vec<String> {
            left.iter().filter(|url| !right.contains(url)).cloned().collect()
        };
        let unadvertised = lacking(&own.peer_urls, advertised);
        if !unadvertised.is_empty() {
            let named: Vec<_> =
                unadvertised.iter().map(|url| format!("{}={url}", self.store.name)).collect();
            return conflict(format!(
                "--initial-cluster has {} but missing from --initial-advertise-peer-urls={}",
                named.join(","),
                advertised.join(",")
            ));
        }
        let unnamed = lacking(advertised, &own.peer_urls);
        if !unnamed.is_empty() {
            return conflict(format!(
                "--initial-advertise-peer-urls has {} but missing from --initial-cluster={}",
                unnamed.join(","),
                self.initial_cluster.as_deref().unwrap_or_default()
            ));
        }
        Ok(())
    }
}

fn default_url(text: &str) -> Vec<Url> {
    vec![text.parse().expect("etcd's defaults are URLs")]
}

fn listen(reader: &Reader<'_>) -> Result<Listen, SettingsError> {
    let clients = reader.listen_urls("listen-client-urls")?;
    let peers = reader.listen_urls("listen-peer-urls")?;
    let origins = reader.list("cors");
    let any = origins.is_empty() || origins.iter().any(|origin| origin == "*");
    let listen = Listen {
        origins: if any { Origins::Any } else { Origins::Only(origins.into_iter().collect()) },
        clients: clients.unwrap_or_else(|| default_url("http://localhost:2379")),
        http: reader.listen_urls("listen-client-http-urls")?.unwrap_or_default(),
        peers: peers.unwrap_or_else(|| default_url("http://localhost:2380")),
        metrics: reader.listen_urls("listen-metrics-urls")?.unwrap_or_default(),
        reuse_port: reader.switch("socket-reuse-port")?,
    };
    if let Some(url) = listen.http.iter().find(|url| listen.clients.contains(url)) {
        return conflict(format!(
            "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url \
             {url}"
        ));
    }
    Ok(listen)
}

/// Checks that https URLs have a certificate; warns of certificates on http URLs, where they are unused.
fn check_schemes(
    listen: &Listen,
    security: &Security,
    notes: &mut Vec<String>,
) -> Result<(), SettingsError> {
    let clients = listen.clients.iter().chain(&listen.http);
    let sides = [
        ("client", "--cert-file, --key-file", &security.clients, clients.collect::<Vec<_>>()),
        ("metrics", "--cert-file, --key-file", &security.clients, listen.metrics.iter().collect()),
        (
            "peer",
            "--peer-cert-file, --peer-key-file",
            &security.peers,
            listen.peers.iter().collect(),
        ),
    ];
    for (purpose, flags, side, urls) in sides {
        let has_identity = side.identity != Identity::None;
        for url in urls {
            match (url.scheme.is_secure(), has_identity) {
                (true, false) => {
                    return conflict(format!(
                        "TLS key/cert ({flags}) must be provided for {purpose} url {url} with \
                         HTTPS scheme"
                    ));
                }
                (false, true) if purpose != "metrics" => notes.push(format!(
                    "scheme is http or unix while key and cert files are present; ignoring key \
                     and cert files for {purpose} url {url}"
                )),
                (false, _) if !url.is_local() && !url.scheme.is_unix() && purpose != "metrics" => {
                    notes.push(format!(
                        "{purpose} traffic on {url} is not encrypted, and anyone who can reach the port can \
                         read and write all data; use https with {flags}"
                    ));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn store_config(
    reader: &Reader<'_>,
    notes: &mut Vec<String>,
) -> Result<store::Config, SettingsError> {
    Ok(store::Config {
        name: reader.value("name").to_owned(),
        data_dir: reader.path("data-dir"),
        wal_dir: reader.path("wal-dir"),
        cluster: cluster(reader)?,
        max_request_bytes: reader.number("max-request-bytes")?,
        max_txn_ops: reader.number("max-txn-ops")?,
        maintenance: maintenance(reader, notes)?,
        bcrypt_cost: bcrypt_cost(reader)?,
        auth_token_ttl: Duration::from_secs(reader.number("auth-token-ttl")?),
        client_cert_auth: reader.switch("client-cert-auth")?,
        watch_progress_notify_interval: reader.duration("watch-progress-notify-interval")?,
        fsync: !reader.switch("unsafe-no-fsync")?,
        memory_budget: memory_budget(reader)?,
        ..store::Config::default()
    })
}

fn memory_budget(reader: &Reader<'_>) -> Result<Budget, SettingsError> {
    let given = reader.text("memory-budget").map(str::parse::<Budget>).transpose();
    Ok(given.map_err(|error| reader.invalid("memory-budget", error))?.unwrap_or_default())
}

fn cluster(reader: &Reader<'_>) -> Result<store::Cluster, SettingsError> {
    let state = match reader.text("initial-cluster-state") {
        None | Some("new") => InitialState::New,
        Some("existing") => InitialState::Existing,
        Some(other) => return conflict(format!("unexpected clusterState {other:?}")),
    };
    let heartbeat: u64 = reader.number("heartbeat-interval")?;
    let election: u64 = reader.number("election-timeout")?;
    check_times(heartbeat, election)?;
    Ok(store::Cluster {
        state,
        token: reader.value("initial-cluster-token").to_owned(),
        heartbeat_interval: Duration::from_millis(heartbeat),
        election_timeout: Duration::from_millis(election),
        pre_vote: reader.switch("pre-vote")?,
        strict_reconfig: reader.switch("strict-reconfig-check")?,
        max_learners: reader.number("max-learners")?,
        force_new: reader.switch("force-new-cluster")?,
        ..store::Cluster::default()
    })
}

/// Both in milliseconds. Errors as etcd's.
fn check_times(heartbeat: u64, election: u64) -> Result<(), SettingsError> {
    let refusal = if heartbeat == 0 {
        "--heartbeat-interval must be >0 (set to 0ms)".to_owned()
    } else if election == 0 {
        "--election-timeout must be >0 (set to 0ms)".to_owned()
    } else if heartbeat.saturating_mul(HEARTBEATS_PER_ELECTION) > election {
        format!(
            "--election-timeout[{election}ms] should be at least as 5 times as \
             --heartbeat-interval[{heartbeat}ms]"
        )
    } else if election > MAX_ELECTION_MS {
        format!(
            "--election-timeout[{election}ms] is too long, and should be set less than \
             {MAX_ELECTION_MS}ms"
        )
    } else {
        return Ok(());
    };
    conflict(refusal)
}

fn connection_limits(reader: &Reader<'_>) -> Result<ConnectionLimits, SettingsError> {
    let interval = reader.duration("grpc-keepalive-interval")?;
    let timeout = reader.duration("grpc-keepalive-timeout")?;
    let pings = !interval.is_zero() && !timeout.is_zero();
    Ok(ConnectionLimits {
        max_streams: reader.number("max-concurrent-streams")?,
        keepalive: pings.then_some(Keepalive { interval, timeout }),
    })
}

fn maintenance(
    reader: &Reader<'_>,
    notes: &mut Vec<String>,
) -> Result<store::maintenance::Settings, SettingsError> {
    let gates = Gates::read(reader, notes)?;
    let mode = reader.value("auto-compaction-mode");
    let retention = reader.value("auto-compaction-retention");
    let auto_compaction = AutoCompaction::parse(mode, retention)
        .map_err(|error| SettingsError::Conflict(error.to_string()))?;
    let hash_check_time = reader.duration("compact-hash-check-time")?;
    if hash_check_time.is_zero() {
        return conflict("--compact-hash-check-time must be >0 (set to 0s)");
    }
    Ok(store::maintenance::Settings {
        quota_bytes: reader.number("quota-backend-bytes")?,
        auto_compaction,
        initial_corrupt_check: gates.initial_corrupt_check,
        corrupt_check_time: reader.duration("corrupt-check-time")?,
        compact_hash_check: gates.compact_hash_check.then_some(hash_check_time),
        scrub_interval: reader.duration("scrub-interval")?,
        lease_checkpoints: LeaseCheckpoints {
            enabled: gates.lease_checkpoint,
            ..LeaseCheckpoints::default()
        },
        snapshot_count: reader.number("snapshot-count")?,
        snapshot_catchup_entries: reader.number("snapshot-catchup-entries")?,
        warning_apply_duration: reader.duration("warning-apply-duration")?,
        warning_unary_request_duration: reader.duration("warning-unary-request-duration")?,
        ..store::maintenance::Settings::default()
    })
}

/// `--feature-gates` and the equivalent flags.
struct Gates {
    initial_corrupt_check: bool,
    compact_hash_check: bool,
    lease_checkpoint: bool,
}

impl Gates {
    fn read(reader: &Reader<'_>, notes: &mut Vec<String>) -> Result<Self, SettingsError> {
        let mut gates = Self {
            initial_corrupt_check: reader.switch("initial-corrupt-check")?,
            compact_hash_check: reader.switch("compact-hash-check-enabled")?,
            lease_checkpoint: reader.switch("enable-lease-checkpoint")?,
        };
        let mut persist = reader.switch("enable-lease-checkpoint-persist")?;
        for gate in reader.list("feature-gates") {
            let refuse =
                |reason: &str| Err(reader.invalid("feature-gates", format!("{gate}: {reason}")));
            let Some((name, text)) = gate.split_once('=') else {
                return refuse("name=true or name=false is expected");
            };
            let Some(on) = base::text::parse_bool(text.trim()) else {
                return refuse("true or false is expected");
            };
            match name.trim() {
                "InitialCorruptCheck" => gates.initial_corrupt_check = on,
                "CompactHashCheck" => gates.compact_hash_check = on,
                "LeaseCheckpoint" => gates.lease_checkpoint = on,
                "LeaseCheckpointPersist" => persist = on,
                name @ ("StopGRPCServiceOnDefrag"
                | "TxnModeWriteWithSharedBuffer"
                | "FastLeaseKeepAlive"
                | "PriorityRequest") => {
                    notes.push(format!("feature gate {name} has no effect in this store"));
                }
                "SetMemberLocalAddr" if !on => {}
                "SetMemberLocalAddr" => return refuse("this build does not choose that address"),
                _ => return refuse("unrecognized feature gate"),
            }
        }
        if persist && !gates.lease_checkpoint {
            return conflict(
                "enabling feature gate LeaseCheckpointPersist requires enabling feature gate \
                 LeaseCheckpoint",
            );
        }
        Ok(gates)
    }
}

fn bcrypt_cost(reader: &Reader<'_>) -> Result<u32, SettingsError> {
    let cost: u32 = reader.number("bcrypt-cost")?;
    if !BCRYPT_COSTS.contains(&cost) {
        return Err(reader.invalid("bcrypt-cost", "4 to 31 is expected"));
    }
    Ok(cost)
}
