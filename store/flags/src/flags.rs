//! Table of all flags of a store member, with etcd 3.6's names and how each is supported.
//!
//! The parser, the `ETCD_*` environment, the configuration file, the help, the completion scripts and the
//! defaults of the settings all use this table.

/// Support of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    Works,
    /// Tunes a part of etcd that does not exist here. Accepted with a warning.
    Idle(&'static str),
    /// Requires a missing feature. Only the default value is accepted.
    Refused(&'static str),
    /// Removed from etcd, which still accepts it with a warning.
    Retired,
}

/// `Switch` may be given without a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Value,
    Switch,
}

#[derive(Clone, Copy, Debug)]
pub struct Flag {
    pub name: &'static str,
    pub kind: Kind,
    /// Default value, in the notation of etcd's help.
    pub default: &'static str,
    pub help: &'static str,
    pub support: Support,
}

pub struct Section {
    pub title: &'static str,
    pub flags: &'static [Flag],
}

const fn value(name: &'static str, default: &'static str, help: &'static str) -> Flag {
    Flag { name, kind: Kind::Value, default, help, support: Support::Works }
}

const fn switch(name: &'static str, default: &'static str, help: &'static str) -> Flag {
    Flag { name, kind: Kind::Switch, default, help, support: Support::Works }
}

impl Flag {
    const fn idle(self, why: &'static str) -> Self {
        Self { support: Support::Idle(why), ..self }
    }

    const fn refused(self, why: &'static str) -> Self {
        Self { support: Support::Refused(why), ..self }
    }
}

const fn retired(name: &'static str) -> Flag {
    Flag { name, kind: Kind::Switch, default: "", help: "", support: Support::Retired }
}

const NO_BBOLT: &str = "there is no bbolt file to tune";
pub(crate) const NO_DISCOVERY: &str =
    "discovery is not supported; list the members with --initial-cluster";
const NO_HOST_CHECK: &str =
    "the Host header is not checked; use https, or listen on loopback or a Unix socket";
const NO_ROTATION: &str = "log files are not rotated; use logrotate with copytruncate";
const NO_TRACING: &str = "this build exports no traces";

pub static SECTIONS: &[Section] = &[
    Section {
        title: "Member",
        flags: &[
            value("name", "default", "Name of this member, as `member list` shows it"),
            value("data-dir", "", "Data directory of the member"),
            value("wal-dir", "", "Directory of the write-ahead log, if it has its own disk"),
            value(
                "listen-client-urls",
                "http://localhost:2379",
                "URLs to listen on for clients, gRPC and HTTP on one port: http, https, unix or unixs",
            ),
            value(
                "listen-client-http-urls",
                "",
                "URLs to listen on for HTTP only; --listen-client-urls then serve gRPC only",
            ),
            value(
                "listen-peer-urls",
                "http://localhost:2380",
                "URLs to listen on for other members",
            ),
            value(
                "snapshot-count",
                "0",
                "Writes after which a snapshot is taken and the log before it deleted; 0 decides \
                 by the size of the log relative to the data",
            ),
            value("heartbeat-interval", "100", "Milliseconds between a leader's heartbeats"),
            value(
                "election-timeout",
                "1000",
                "Milliseconds without a heartbeat after which a member stands for election",
            ),
            value(
                "quota-backend-bytes",
                "0",
                "Size above which writes are refused (NOSPACE); 0 means 2 GiB, a negative value no limit",
            ),
            value(
                "memory-budget",
                "",
                "Memory for caches of stored data, such as 32MiB; by default an eighth of the cgroup's \
                 limit or of the host's memory, from 8MiB to 48MiB",
            ),
            value("max-txn-ops", "128", "Maximum number of operations in a transaction"),
            value("max-request-bytes", "1572864", "Maximum size of a request"),
            value(
                "max-concurrent-streams",
                "4294967295",
                "Maximum number of concurrent requests and watches of one connection",
            ),
            value(
                "grpc-keepalive-interval",
                "2h",
                "Idle time before a client is pinged; 0 for never",
            ),
            value("grpc-keepalive-timeout", "20s", "Time to wait for the response to a ping"),
            value("grpc-keepalive-min-time", "5s", "Shortest time between a client's pings")
                .idle("clients may ping at any rate"),
            switch(
                "socket-reuse-port",
                "false",
                "Let several processes listen on one port (SO_REUSEPORT)",
            ),
            switch("socket-reuse-address", "false", "Take a port that is in TIME_WAIT")
                .idle("SO_REUSEADDR is always set"),
            switch(
                "memory-mlock",
                "false",
                "Lock the memory of the process, so that it is never swapped",
            ),
            switch("enable-grpc-gateway", "true", "Serve /v3/* as JSON over HTTP"),
            value("feature-gates", "", "Features by name, e.g. InitialCorruptCheck=true"),
            switch("initial-election-tick-advance", "true", "Elect sooner after a start")
                .idle("the first election never waits for a full timeout"),
            value("max-wals", "5", "Log files to keep")
                .idle("log files are deleted when no longer needed"),
            value("max-snapshots", "5", "Snapshots to keep").idle("the newest snapshots are kept"),
            value("backend-bbolt-freelist-type", "map", "bbolt's free list").idle(NO_BBOLT),
            value("backend-batch-interval", "", "bbolt's commit interval").idle(NO_BBOLT),
            value("backend-batch-limit", "0", "bbolt's commit size").idle(NO_BBOLT),
            value("bootstrap-defrag-threshold-megabytes", "0", "Defragment at the start")
                .idle("free space is returned while the member runs"),
            value("raft-read-timeout", "5s", "Read timeout between members")
                .idle("failed connections between members are detected by heartbeats"),
            value("raft-write-timeout", "5s", "Write timeout between members")
                .idle("failed connections between members are detected by heartbeats"),
        ],
    },
    Section {
        title: "Cluster",
        flags: &[
            value(
                "initial-advertise-peer-urls",
                "http://localhost:2380",
                "URLs at which the other members reach this one",
            ),
            value(
                "initial-cluster",
                "",
                "Initial members, including this one: a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
            ),
            value(
                "initial-cluster-state",
                "new",
                "`new` creates the cluster, `existing` joins one after `member add`; only used by \
                 the first start",
            ),
            value(
                "initial-cluster-token",
                "etcd-cluster",
                "Token that distinguishes clusters with the same URLs",
            ),
            value(
                "advertise-client-urls",
                "http://localhost:2379",
                "URLs at which clients reach this member",
            ),
            switch(
                "strict-reconfig-check",
                "true",
                "Refuse membership changes that would lose the quorum",
            ),
            switch("pre-vote", "true", "Run a pre-vote before each election"),
            value("max-learners", "1", "Maximum number of learners"),
            value(
                "auto-compaction-mode",
                "periodic",
                "`periodic` keeps history by time, `revision` by number of revisions",
            ),
            value(
                "auto-compaction-retention",
                "0",
                "History to keep: 5m, 1h, a number of hours or of revisions; 0 keeps all",
            ),
            value("discovery", "", "Discovery URL (v2)").refused(NO_DISCOVERY),
            value("discovery-proxy", "", "Proxy for discovery (v2)").refused(NO_DISCOVERY),
            value("discovery-fallback", "exit", "Behaviour if discovery fails")
                .idle("discovery is not supported"),
            value("discovery-token", "", "Token of the discovery").refused(NO_DISCOVERY),
            value("discovery-endpoints", "", "Endpoints of the discovery").refused(NO_DISCOVERY),
            value("discovery-dial-timeout", "2s", "For discovery").refused(NO_DISCOVERY),
            value("discovery-request-timeout", "5s", "For discovery").refused(NO_DISCOVERY),
            value("discovery-keepalive-time", "2s", "For discovery").refused(NO_DISCOVERY),
            value("discovery-keepalive-timeout", "6s", "For discovery").refused(NO_DISCOVERY),
            switch("discovery-insecure-transport", "true", "For discovery").refused(NO_DISCOVERY),
            switch("discovery-insecure-skip-tls-verify", "false", "For discovery")
                .refused(NO_DISCOVERY),
            value("discovery-cert", "", "For discovery").refused(NO_DISCOVERY),
            value("discovery-key", "", "For discovery").refused(NO_DISCOVERY),
            value("discovery-cacert", "", "For discovery").refused(NO_DISCOVERY),
            value("discovery-user", "", "For discovery").refused(NO_DISCOVERY),
            value("discovery-password", "", "For discovery").refused(NO_DISCOVERY),
            value("discovery-srv", "", "DNS domain of the cluster").refused(NO_DISCOVERY),
            value("discovery-srv-name", "", "Suffix of the DNS names").refused(NO_DISCOVERY),
        ],
    },
    Section {
        title: "Security",
        flags: &[
            value("cert-file", "", "Server certificate for clients"),
            value("key-file", "", "Key of --cert-file"),
            value(
                "trusted-ca-file",
                "",
                "CA certificates for clients; requires client certificates",
            ),
            switch("client-cert-auth", "false", "Require client certificates"),
            value("client-crl-file", "", "Revocation list of client certificates"),
            value(
                "client-cert-allowed-hostname",
                "",
                "Accept only client certificates with these host names",
            ),
            value(
                "client-cert-allowed-cn",
                "",
                "Accept only client certificates with these common names",
            ),
            value("client-cert-file", "", "Client certificate of the member towards itself")
                .idle("a member does not connect to itself"),
            value("client-key-file", "", "Key of --client-cert-file")
                .idle("a member does not connect to itself"),
            switch(
                "auto-tls",
                "false",
                "Create a self-signed server certificate in the data directory",
            ),
            value("peer-cert-file", "", "Server certificate for other members"),
            value("peer-key-file", "", "Key of --peer-cert-file"),
            value("peer-trusted-ca-file", "", "CA certificates for other members"),
            switch(
                "peer-client-cert-auth",
                "false",
                "Require client certificates of other members",
            ),
            value("peer-client-cert-file", "", "Client certificate towards other members"),
            value("peer-client-key-file", "", "Key of --peer-client-cert-file"),
            value("peer-crl-file", "", "Revocation list of member certificates"),
            value("peer-cert-allowed-cn", "", "Accept only members with these common names"),
            value("peer-cert-allowed-hostname", "", "Accept only members with these host names"),
            switch(
                "peer-skip-client-san-verification",
                "false",
                "Do not compare a member's address with the names in its certificate",
            ),
            switch("peer-auto-tls", "false", "Create a self-signed certificate for other members"),
            value(
                "self-signed-cert-validity",
                "1",
                "Validity of self-signed certificates in years",
            ),
            value("cipher-suites", "", "Cipher suites of TLS 1.2 to allow"),
            value("tls-min-version", "TLS1.2", "TLS1.2 or TLS1.3"),
            value("tls-max-version", "", "TLS1.2 or TLS1.3"),
            value("host-whitelist", "*", "Accepted Host headers of HTTP requests without TLS")
                .refused(NO_HOST_CHECK),
            value("cors", "*", "Origins allowed by CORS"),
        ],
    },
    Section {
        title: "Users",
        flags: &[
            value("auth-token", "simple", "`simple`, or `jwt,pub-key=…,priv-key=…,sign-method=…`"),
            value("auth-token-ttl", "300", "Seconds after which an unused simple token expires"),
            value("bcrypt-cost", "10", "bcrypt cost of password hashes, 4 to 31"),
        ],
    },
    Section {
        title: "Metrics and logs",
        flags: &[
            value("listen-metrics-urls", "", "Additional URLs to serve /metrics and /health on"),
            value("metrics", "basic", "basic or extensive").idle("all metrics are always served"),
            switch("enable-pprof", "false", "Profiles over HTTP")
                .idle("profiles are not available; use perf"),
            value("log-level", "info", "debug, info, warn, error, panic or fatal"),
            value("log-format", "json", "json or console"),
            value("log-outputs", "default", "stderr, stdout, or files to append to"),
            value("logger", "zap", "zap is the only accepted value"),
            switch("enable-log-rotation", "false", "Rotate the log file").refused(NO_ROTATION),
            value("log-rotation-config-json", "", "How to rotate").refused(NO_ROTATION),
            value("warning-apply-duration", "100ms", "Log writes that take longer to apply"),
            value("warning-unary-request-duration", "300ms", "Log requests that take longer"),
            switch("enable-distributed-tracing", "false", "Export traces").refused(NO_TRACING),
            value(
                "distributed-tracing-address",
                "localhost:4317",
                "Address of the trace collector",
            )
            .refused(NO_TRACING),
            value("distributed-tracing-service-name", "etcd", "Service name in traces")
                .refused(NO_TRACING),
            value("distributed-tracing-instance-id", "", "Instance id in traces")
                .refused(NO_TRACING),
            value("distributed-tracing-sampling-rate", "0", "Sampling rate of traces")
                .refused(NO_TRACING),
        ],
    },
    Section {
        title: "Consistency checks and maintenance",
        flags: &[
            switch(
                "initial-corrupt-check",
                "false",
                "Compare data with the other members before serving",
            ),
            value(
                "corrupt-check-time",
                "10m",
                "Interval of comparing the members' data; 0 for never",
            ),
            switch(
                "compact-hash-check-enabled",
                "true",
                "Compare the members' data after compactions",
            ),
            value("compact-hash-check-time", "1m", "Interval of that check"),
            value(
                "scrub-interval",
                "24h",
                "Interval of checking this member's files for damage; 0 for only after damage was met",
            ),
            value(
                "watch-progress-notify-interval",
                "10m",
                "Interval of progress notifications of idle watches",
            ),
            switch(
                "enable-lease-checkpoint",
                "false",
                "Keep the remaining TTL of leases over leader changes",
            ),
            switch(
                "enable-lease-checkpoint-persist",
                "false",
                "Keep it over restarts too; needs --enable-lease-checkpoint",
            ),
            value("compaction-batch-limit", "1000", "Revisions per compaction batch")
                .idle("a compaction never blocks requests"),
            value("compaction-sleep-interval", "10ms", "Pause between compaction batches")
                .idle("a compaction never blocks requests"),
            value("downgrade-check-time", "5s", "Interval of checking a downgrade")
                .idle("a downgrade changes no files"),
            value(
                "snapshot-catchup-entries",
                "5000",
                "Newest log entries that stay after a snapshot, for members that lag",
            ),
            switch("txn-mode-write-with-shared-buffer", "true", "Use bbolt's shared buffer")
                .idle(NO_BBOLT),
            switch(
                "stop-grpc-service-on-defrag",
                "false",
                "Refuse clients during a defragmentation",
            )
            .idle("a defragmentation never blocks requests"),
            value("v2-deprecation", "write-only", "How to treat v2 data")
                .idle("there is no v2 data"),
        ],
    },
    Section {
        title: "Unsafe",
        flags: &[
            switch(
                "force-new-cluster",
                "false",
                "Start as the only member of a new cluster, with the existing data",
            ),
            switch(
                "unsafe-no-fsync",
                "false",
                "Acknowledge writes before they are synced to disk; may lose data",
            ),
        ],
    },
    Section {
        title: "Other",
        flags: &[
            value(
                "config-file",
                "",
                "YAML file with these names as keys; other flags and the environment are then ignored",
            ),
            switch("version", "false", "Print the version"),
        ],
    },
];

/// Flags that etcd accepts and ignores.
static RETIRED: [Flag; 13] = [
    retired("cluster-active-size"),
    retired("cluster-remove-delay"),
    retired("cluster-sync-interval"),
    retired("config"),
    retired("force"),
    retired("max-result-buffer"),
    retired("max-retry-attempts"),
    retired("peer-heartbeat-interval"),
    retired("peer-election-timeout"),
    retired("retry-interval"),
    retired("snapshot"),
    retired("v"),
    retired("vv"),
];

/// Flags that etcd 3.6 also takes with `experimental-` before the name.
const ONCE_EXPERIMENTAL: [&str; 24] = [
    "enable-distributed-tracing",
    "distributed-tracing-address",
    "distributed-tracing-service-name",
    "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate",
    "initial-corrupt-check",
    "corrupt-check-time",
    "compact-hash-check-enabled",
    "compact-hash-check-time",
    "enable-lease-checkpoint",
    "enable-lease-checkpoint-persist",
    "compaction-batch-limit",
    "compaction-sleep-interval",
    "peer-skip-client-san-verification",
    "watch-progress-notify-interval",
    "warning-apply-duration",
    "warning-unary-request-duration",
    "txn-mode-write-with-shared-buffer",
    "stop-grpc-service-on-defrag",
    "bootstrap-defrag-threshold-megabytes",
    "downgrade-check-time",
    "memory-mlock",
    "snapshot-catchup-entries",
    "max-learners",
];

/// Every flag with a section, in the order of the help.
pub fn all() -> impl Iterator<Item = &'static Flag> {
    SECTIONS.iter().flat_map(|section| section.flags)
}

/// Finds a flag by its name, with or without `experimental-`.
pub fn find(name: &str) -> Option<&'static Flag> {
    let plain = name.strip_prefix("experimental-");
    let name = plain.filter(|plain| ONCE_EXPERIMENTAL.contains(plain)).unwrap_or(name);
    all().chain(&RETIRED).find(|flag| flag.name == name)
}

/// Environment variable of a flag.
pub fn variable(name: &str) -> String {
    format!("ETCD_{}", name.to_uppercase().replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_found_by_both_spellings() {
        let names: BTreeSet<_> = all().map(|flag| flag.name).collect();
        assert_eq!(names.len(), all().count());
        for name in ONCE_EXPERIMENTAL {
            let found = find(&format!("experimental-{name}")).expect(name);
            assert_eq!(found.name, name);
        }
        assert!(find("experimental-name").is_none());
        assert_eq!(variable("listen-client-urls"), "ETCD_LISTEN_CLIENT_URLS");
    }
}
