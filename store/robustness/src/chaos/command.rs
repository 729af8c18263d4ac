//! `robustness chaos`: arguments and exit codes.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tracing_subscriber::EnvFilter;

use super::execute::execute;
use super::faults::Kind;

const ABOUT: &str = "\
Runs real members and does to them what happens to machines

Each member is a process of the coracle binary with TLS everywhere, a network namespace, a file
system and a fault library of its own, all of them the run's and gone with it. Clients (plain ones,
some with leases, some as Kubernetes' API server, one that compacts) and watchers record what they
ask and see, and at the end judges look at this history: that no acknowledged write is lost, no read
lies, and watches tell everything once and in order.

Needs root, or a system whose users may make namespaces; a C compiler (cc) and iproute2.";

const EXAMPLES: &str = "\
Examples:
  robustness chaos                                          one round of all faults
  robustness chaos --duration 2h --members 5 --keep run1    for a night
  robustness chaos --faults power-loss-all,kill-leader      again and again these
  robustness chaos --seed 7 --faults partition              as it was before, as far as time allows
  robustness check run1/history.jsonl                       judges a history again

Ctrl-C ends the faults, and what there is is judged; once more ends at once.
Exit code: 0 all is fine, 1 something was violated or failed, 2 wrong usage, or it
cannot run here.";

/// Exit code if no history was checked.
const UNABLE: u8 = 2;

/// Format of the report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Text,
    Json,
}

#[derive(Args, Clone, Debug)]
#[command(about = ABOUT, long_about = ABOUT, after_help = faults_and_examples())]
pub struct Arguments {
    /// Seed of traffic and faults; random by default. Timing does not depend on it, so two runs of one
    /// seed are similar and not identical.
    #[arg(long)]
    pub seed: Option<u64>,

    /// Duration of the faults (90s, 10m, 2h). Each fault is injected at least once.
    #[arg(long, default_value = "0s", value_parser = base::duration::parse)]
    pub duration: Duration,

    /// Members of the cluster.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=7))]
    pub members: u8,

    /// Faults to inject, separated by commas; all by default.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    pub faults: Vec<Kind>,

    /// Approximate number of requests per second of all clients together.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub rate: u32,

    /// Directory for history, report and logs. By default they are kept only after a violation.
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,

    /// The coracle binary; by default the one beside this program.
    #[arg(long, value_name = "FILE")]
    pub binary: Option<PathBuf>,

    /// Run members without fsync. A run with power losses must then report violations: this tests the
    /// checkers, not the store.
    #[arg(long)]
    pub unsafe_no_fsync: bool,

    #[arg(short, long, value_enum, default_value_t)]
    pub output: Format,
}

impl Arguments {
    pub fn kinds(&self) -> Vec<Kind> {
        if self.faults.is_empty() { Kind::ALL.to_vec() } else { self.faults.clone() }
    }
}

/// Runs the chaos test and prints its report. Must be called while the process has one thread.
pub fn run(arguments: &Arguments) -> ExitCode {
    run_any(arguments).unwrap_or_else(|error| {
        eprintln!("robustness: {error:#}");
        ExitCode::from(UNABLE)
    })
}

fn run_any(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    let report = execute(arguments)?;
    match arguments.output {
        Format::Text => println!("{report}"),
        Format::Json => println!("{}", serde_json::to_string_pretty(&report)?),
    }
    Ok(if report.is_fine() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn faults_and_examples() -> String {
    let line = |kind: Kind| format!("  {:<17} {}", kind.name(), kind.about());
    let faults: Vec<String> = Kind::ALL.into_iter().map(line).collect();
    format!("Faults:\n{}\n\n{EXAMPLES}", faults.join("\n"))
}
