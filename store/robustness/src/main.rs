//! `robustness simulate`, `robustness chaos`, `robustness check`.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use robustness::{chaos, check, simulation};

#[derive(Parser)]
#[command(about = "Tests the store under faults and checks the recorded histories")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Check a recorded history
    Check(check::Arguments),
    /// Simulate whole clusters, one thread each, from seeds
    Simulate(simulation::Arguments),
    /// Run real members under faults, and check the history of their clients
    Chaos(chaos::Arguments),
}

fn main() -> ExitCode {
    match Arguments::parse().command {
        Command::Check(arguments) => check::run(&arguments),
        Command::Simulate(arguments) => simulation::run(&arguments),
        Command::Chaos(arguments) => chaos::run(&arguments),
    }
}
