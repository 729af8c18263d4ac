//! Arguments of `get`, `put`, `del`, `txn`, `watch` and `compaction`.

use std::ffi::OsString;

use clap::{Args, ValueEnum};

use super::values::lease_id;

#[derive(Debug, Args)]
pub struct Get {
    pub key: OsString,
    /// Keys from KEY up to, but excluding, this one
    pub range_end: Option<OsString>,
    /// Keys that start with KEY
    #[arg(long)]
    pub prefix: bool,
    /// Keys from KEY on, in byte order
    #[arg(long)]
    pub from_key: bool,
    /// Maximum number of results, 0 for all
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub limit: i64,
    /// Read at this revision, 0 for the latest
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub rev: i64,
    /// Sort order of the results
    #[arg(long, value_enum, ignore_case = true)]
    pub order: Option<Order>,
    /// Sort key of the results
    #[arg(long, value_enum, ignore_case = true)]
    pub sort_by: Option<SortBy>,
    /// Print keys without values
    #[arg(long)]
    pub keys_only: bool,
    /// Print only the number of keys (with -w fields)
    #[arg(long)]
    pub count_only: bool,
    /// Print only the values (with -w simple)
    #[arg(long)]
    pub print_value_only: bool,
    /// `l`: linearizable, confirmed by a quorum; `s`: serializable, from one member
    #[arg(long, value_enum, default_value_t = Consistency::L)]
    pub consistency: Consistency,
    /// Skip keys created before this revision
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub min_create_rev: i64,
    /// Skip keys created after this revision
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub max_create_rev: i64,
    /// Skip keys last changed before this revision
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub min_mod_rev: i64,
    /// Skip keys last changed after this revision
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub max_mod_rev: i64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Order {
    Ascend,
    Descend,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum SortBy {
    Create,
    Key,
    Modify,
    Value,
    Version,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Consistency {
    /// linearizable
    L,
    /// serializable
    S,
}

#[derive(Debug, Args)]
pub struct Put {
    pub key: OsString,
    /// Read from standard input when left out; after `--` it may begin with a dash
    pub value: Option<OsString>,
    /// Lease to attach, in hexadecimal
    #[arg(long, value_name = "LEASE_ID", value_parser = lease_id, default_value = "0")]
    pub lease: i64,
    /// Print the previous key-value pair
    #[arg(long)]
    pub prev_kv: bool,
    /// Keep the current value
    #[arg(long)]
    pub ignore_value: bool,
    /// Keep the current lease
    #[arg(long)]
    pub ignore_lease: bool,
}

#[derive(Debug, Args)]
pub struct Del {
    pub key: OsString,
    /// Keys from KEY up to, but excluding, this one
    pub range_end: Option<OsString>,
    /// Keys that start with KEY
    #[arg(long)]
    pub prefix: bool,
    /// Keys from KEY on, in byte order
    #[arg(long)]
    pub from_key: bool,
    /// Delete the range at once, without the delay of two seconds for interrupting it
    #[arg(long)]
    pub range: bool,
    /// Print the deleted key-value pairs
    #[arg(long)]
    pub prev_kv: bool,
}

#[derive(Debug, Args)]
pub struct Txn {
    /// Print a prompt before each part of the transaction
    #[arg(short, long)]
    pub interactive: bool,
}

#[derive(Clone, Debug, Args)]
pub struct Watch {
    /// Key to watch, or $ETCDCTL_WATCH_KEY
    pub key: Option<OsString>,
    /// Keys from KEY up to, but excluding, this one, or $ETCDCTL_WATCH_RANGE_END
    pub range_end: Option<OsString>,
    /// Command to run for each event, with $ETCD_WATCH_REVISION, $ETCD_WATCH_EVENT_TYPE,
    /// $ETCD_WATCH_KEY and $ETCD_WATCH_VALUE
    #[arg(last = true, value_name = "COMMAND")]
    pub exec: Vec<OsString>,
    /// Read `watch …` and `progress` from standard input, one a line
    #[arg(short, long)]
    pub interactive: bool,
    /// Keys that start with KEY
    #[arg(long)]
    pub prefix: bool,
    /// Start at this revision, 0 for the current one
    #[arg(long, value_name = "REVISION", default_value_t = 0)]
    pub rev: i64,
    /// Print the previous key-value pair of each change
    #[arg(long)]
    pub prev_kv: bool,
    /// Ask the server for periodic progress notifications
    #[arg(long)]
    pub progress_notify: bool,
}

#[derive(Debug, Args)]
pub struct Compaction {
    pub revision: i64,
    /// Wait until the old revisions are removed from disk
    #[arg(long)]
    pub physical: bool,
}
