//! Arguments of `check`.

use clap::{Args, Subcommand, ValueEnum};

#[derive(Debug, Subcommand)]
pub enum Check {
    /// Write for a minute at a set rate, and report whether the cluster keeps up
    Perf(Workload<Perf>),
    /// Write many keys, and report how much memory they take
    Datascale(Workload<Datascale>),
}

#[derive(Debug, Args)]
pub struct Workload<P: Args> {
    /// Size of the workload: number of writes and of clients
    #[arg(long, value_enum, default_value_t = Load::S)]
    pub load: Load,
    #[command(flatten)]
    pub options: P,
    /// Compact up to the last revision afterwards
    #[arg(long)]
    pub auto_compact: bool,
    /// Defragment the endpoints afterwards
    #[arg(long)]
    pub auto_defrag: bool,
}

#[derive(Debug, Args)]
pub struct Perf {
    /// Prefix of the keys that are written
    #[arg(long, default_value = "/etcdctl-check-perf/")]
    pub prefix: String,
}

#[derive(Debug, Args)]
pub struct Datascale {
    /// Prefix of the keys that are written
    #[arg(long, default_value = "/etcdctl-check-datascale/")]
    pub prefix: String,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Load {
    #[value(alias = "small")]
    S,
    #[value(alias = "medium")]
    M,
    #[value(alias = "large")]
    L,
    #[value(alias = "xLarge")]
    Xl,
}
