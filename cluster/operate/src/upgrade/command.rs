//! The command line of `coracle upgrade`.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use local::choice::Intent;
use local::progress::Progress;
use local::{output, process};

use super::plan::{self, Plan};
use super::report::{Release, Report, Role};
use super::step::Step;
use super::target::{Hosts, Target};
use super::way_back;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    hosts: Hosts,
    /// Do not ask for confirmation
    #[arg(short, long, global = true)]
    yes: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Check the hosts and show the steps of `apply`
    Plan(Upgrade),
    /// Save a rollback point, then restart one host at a time with the new binary
    #[command(visible_alias = "node")]
    Apply(Upgrade),
    /// Restore the binaries from before the last upgrade
    Rollback {
        /// Restore the store too: all hosts stop, and changes to objects since then are undone
        #[arg(long)]
        data: bool,
        /// Take back a rollback with --data: all hosts stop, get the store that it replaced, and start with this binary
        #[arg(long, conflicts_with = "data")]
        undo: bool,
    },
    /// One step on this host, for the other commands
    #[command(hide = true)]
    Step { step: String, binary: PathBuf },
}

#[derive(Debug, clap::Args)]
struct Upgrade {
    /// Version of Coracle or of Kubernetes that the new binary must have
    #[arg(value_name = "VERSION")]
    expected: Option<String>,
    /// The new binary [default: this one]
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Evict the pods of each node before its restart
    #[arg(long)]
    drain: bool,
    /// Time for the pods of one node to leave
    #[arg(long, value_name = "DURATION", default_value = "5m", requires = "drain", value_parser = crate::command::duration)]
    drain_timeout: Duration,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let hosts = &arguments.hosts;
    let (targets, plan) = match &arguments.command {
        Command::Step { step, binary } => {
            let data_dir = hosts.choice.named_or_default()?.cluster.data_dir;
            return serde_json::from_str::<Step>(step)?.perform(binary, &data_dir);
        }
        Command::Plan(upgrade) | Command::Apply(upgrade) => plan_upgrade(upgrade, hosts)?,
        Command::Rollback { undo: true, .. } => {
            let binary = process::own_binary();
            let release = Release::of(&binary)?;
            let targets = hosts.connect(&binary, Intent::Destroy)?;
            let reports = survey(&targets, &Step::ReportWithPeers, Some(&release))?;
            (targets, plan::undo_rollback(&reports)?)
        }
        Command::Rollback { data, .. } => {
            let intent = if *data { Intent::Destroy } else { Intent::Save };
            let targets = hosts.connect(&process::own_binary(), intent)?;
            let step = if *data { Step::ReportWithPeers } else { Step::ReportForRollback };
            let reports = survey(&targets, &step, None)?;
            let plan =
                if *data { plan::rollback_with_data(&reports)? } else { plan::rollback(&reports) };
            if !plan.is_empty() {
                note_rollback(&reports);
            }
            (targets, plan)
        }
    };
    if plan.is_empty() {
        println!("nothing to do");
    } else if matches!(arguments.command, Command::Plan(_)) {
        plan.iter().for_each(|(at, step)| println!("{}: {step}", targets[*at].name()));
    } else {
        let checks = plan::checks(&plan);
        for (at, step) in &checks {
            let output = targets[*at].perform(step).context("nothing has changed")?;
            output.lines().for_each(|line| println!("{line}"));
        }
        let question = if checks.is_empty() {
            "Restart these hosts?"
        } else {
            "Stop these hosts, and replace the store?"
        };
        ensure!(arguments.yes || confirm(question)?, "cancelled; nothing has changed");
        execute(&targets, &plan)?;
        if matches!(arguments.command, Command::Rollback { data: true, .. }) {
            eprintln!(
                "note: `upgrade rollback --undo` with the newer binary brings the replaced store back"
            );
        }
    }
    Ok(())
}

/// The last release whose `up` has served other machines without being asked.
const LAST_OPEN_RELEASE: &[u64] = &[0, 3, 0];

fn plan_upgrade<'a>(
    upgrade: &Upgrade,
    hosts: &'a Hosts,
) -> anyhow::Result<(Vec<Target<'a>>, Plan)> {
    let binary = std::path::absolute(upgrade.binary.clone().unwrap_or_else(process::own_binary))?;
    let release = Release::of(&binary)?;
    if let Some(expected) = &upgrade.expected {
        let (wanted, Release { coracle, kubernetes, .. }) = (plan::numbers(expected), &release);
        let fits = |version| !wanted.is_empty() && plan::numbers(version).starts_with(&wanted);
        ensure!(
            fits(coracle) || fits(kubernetes),
            "the binary is {coracle} with Kubernetes {kubernetes}; for {expected} name another with --binary"
        );
    }
    let targets = hosts.connect(&binary, Intent::Save)?;
    let reports = survey(&targets, &Step::Report, Some(&release))?;
    if reports.iter().any(|host| host.role != Role::Agent && host.servers.len() < 3) {
        eprintln!("note: with fewer than three votes the API pauses while a server restarts");
    }
    if reports.iter().any(|host| host.restarts_pods) {
        eprintln!("note: the pods of a `coracle up` cluster restart with it");
    }
    for host in &reports {
        let is_open = |running: &Release| {
            *running != release && plan::numbers(&running.coracle).as_slice() <= LAST_OPEN_RELEASE
        };
        if let Some(exposure) = &host.exposure
            && host.running.as_ref().is_some_and(is_open)
        {
            eprintln!("note: after the upgrade, {exposure}");
        }
    }
    let running = reports.iter().filter_map(|host| host.running.as_ref());
    if let Some(note) = way_back::note(running, &release.coracle) {
        eprintln!("{note}");
    }
    let drain = upgrade.drain.then_some(upgrade.drain_timeout.as_secs());
    Ok((targets, plan::upgrade(&reports, &release, drain)?))
}

/// Names what the previous release lacks. The newer one is this binary's, since the hosts may be down.
fn note_rollback(reports: &[Report]) {
    let saved = reports.iter().filter_map(|host| host.saved.as_ref());
    if let Some(note) = way_back::note(saved, env!("CARGO_PKG_VERSION")) {
        eprintln!("{note}");
    }
    for host in reports.iter().filter(|host| !host.dropped_flags.is_empty()) {
        let flags = host.dropped_flags.join(", ");
        eprintln!("note: {} goes without {flags}, which the previous release lacks", host.node);
    }
    for host in reports {
        if let Some(place) = &host.unchecked {
            eprintln!(
                "note: on {}, the rollback has not checked the settings of {place}; if the previous release \
                 does not start, remove the newer ones there",
                host.node
            );
        }
    }
}

/// Collects and prints the reports of the hosts.
fn survey(targets: &[Target], step: &Step, new: Option<&Release>) -> anyhow::Result<Vec<Report>> {
    let (mut reports, mut rows) = (Vec::new(), Vec::new());
    let shown = |release: Option<&Release>| release.map_or("-".to_owned(), Release::to_string);
    for target in targets {
        // A login script may print before it.
        let answer = target.perform(step)?;
        let report: Report = serde_json::from_str(answer.lines().last().unwrap_or_default())
            .context("cannot read a host's report; run this command with the new binary")?;
        let role = if report.role == Role::Agent { "agent" } else { "server" };
        let (from, to) = (shown(report.running.as_ref()), shown(new.or(report.saved.as_ref())));
        rows.push(vec![target.name().to_owned(), report.node.clone(), role.to_owned(), from, to]);
        reports.push(report);
    }
    output::table(&["HOST", "NODE", "ROLE", "RUNNING", "TARGET"], rows);
    Ok(reports)
}

fn confirm(question: &str) -> anyhow::Result<bool> {
    Ok(!std::io::stdin().is_terminal() || local::output::ask(question)?)
}

/// Starts the servers together, because none is ready without a quorum.
fn resume_servers(targets: &[Target], plan: &Plan) -> anyhow::Result<String> {
    std::thread::scope(|scope| {
        let due = plan.iter().filter(|(_, step)| *step == Step::ResumeServer);
        let starts: Vec<_> =
            due.map(|(at, step)| scope.spawn(move || targets[*at].perform(step))).collect();
        starts.into_iter().map(|start| start.join().expect("a step does not panic")).collect()
    })
}

/// Stops at the first failure, and leaves no node cordoned.
fn execute(targets: &[Target], plan: &Plan) -> anyhow::Result<()> {
    for (done, (at, step)) in plan.iter().enumerate() {
        println!("{}: {step}", targets[*at].name());
        let progress = Progress::on_terminal(format!("step {} of {}", done + 1, plan.len()));
        let output = match step {
            // The first of these steps has started all servers.
            Step::ResumeServer if plan[..done].iter().any(|(_, earlier)| earlier == step) => {
                continue;
            }
            Step::ResumeServer => resume_servers(targets, plan),
            _ => targets[*at].perform(step),
        };
        drop(progress);
        let output = output.inspect_err(|_| {
            let next = plan[done..].iter().find(|(_, step)| matches!(step, Step::Uncordon { .. }));
            if let Some(Err(error)) = next.map(|(at, step)| targets[*at].perform(step)) {
                tracing::warn!("{error:#}");
            }
        })?;
        output.lines().for_each(|line| println!("  {line}"));
    }
    println!("done");
    Ok(())
}
