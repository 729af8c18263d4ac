//! Runner of many seeds, each in its own process: a run replaces random numbers and clock of its
//! whole process, and a crash or hang affects no other run.

use std::io::Read;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::Context;

use super::determinism::real_time;
use super::run::{Failure, Outcome, Statistics};

/// Timeout of a run. An unoptimized build on a busy machine needs minutes for some seeds.
const LONGEST_RUN: Duration = Duration::from_secs(900);
/// Interval of polls for the end of a run.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Length of the reported output of a crashed run, in bytes.
const OUTPUT_TAIL: usize = 4000;

/// The runs to make.
#[derive(Clone, Debug)]
pub struct Batch {
    /// Arguments that every run gets.
    pub arguments: Vec<String>,
    pub first_seed: u64,
    /// `None`: until the time limit.
    pub seeds: Option<u64>,
    pub time: Option<Duration>,
    pub jobs: usize,
    /// Make every run twice and compare the results.
    pub twice: bool,
    /// Stop at the first seed that fails.
    pub until_failure: bool,
}

/// Results of the runs.
#[derive(Debug, Default)]
pub struct Report {
    pub runs: u64,
    pub failures: Vec<Outcome>,
    pub totals: Statistics,
    pub took: Duration,
}

/// Distributes seeds and collects outcomes.
struct SeedQueue<'o> {
    batch: &'o Batch,
    began: Duration,
    state: Mutex<State>,
}

struct State {
    next: u64,
    ended: bool,
    report: Report,
}

/// Makes the runs. `progress` is called after each.
pub fn run(batch: &Batch, progress: impl Fn(&Report) + Sync) -> anyhow::Result<Report> {
    let queue = SeedQueue {
        batch,
        began: real_time(),
        state: Mutex::new(State {
            next: batch.first_seed,
            ended: false,
            report: Report::default(),
        }),
    };
    let failed: Mutex<Option<anyhow::Error>> = Mutex::new(None);
    std::thread::scope(|scope| {
        for _ in 0..batch.jobs.max(1) {
            scope.spawn(|| {
                while let Some(seed) = queue.take() {
                    match queue.make(seed) {
                        Ok(outcome) => queue.put(outcome, &progress),
                        Err(error) => {
                            failed.lock().expect("nobody panics with it").get_or_insert(error);
                            queue.lock().ended = true;
                        }
                    }
                }
            });
        }
    });
    if let Some(error) = failed.into_inner().expect("nobody panics with it") {
        return Err(error);
    }
    let mut report = queue.state.into_inner().expect("nobody panics with it").report;
    report.took = real_time().saturating_sub(queue.began);
    Ok(report)
}

impl SeedQueue<'_> {
    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().expect("no code panics while it holds the queue")
    }

    fn take(&self) -> Option<u64> {
        let mut state = self.lock();
        let done = state.next - self.batch.first_seed;
        let passed = real_time().saturating_sub(self.began);
        let over = self.batch.seeds.is_some_and(|seeds| done >= seeds)
            || self.batch.time.is_some_and(|time| passed >= time);
        if state.ended || over {
            return None;
        }
        state.next += 1;
        Some(state.next - 1)
    }

    fn make(&self, seed: u64) -> anyhow::Result<Outcome> {
        let first = one(seed, &self.batch.arguments)?;
        if !self.batch.twice || first.failure.is_some() {
            return Ok(first);
        }
        let second = one(seed, &self.batch.arguments)?;
        if second == first {
            return Ok(first);
        }
        let how = format!("digest {:016x}, then {:016x}", first.digest, second.digest);
        let failure = Failure { what: "not-repeatable".into(), how, at_ms: 0 };
        Ok(Outcome { failure: Some(failure), ..first })
    }

    fn put(&self, outcome: Outcome, progress: &(impl Fn(&Report) + Sync)) {
        let mut state = self.lock();
        state.report.runs += 1;
        state.report.totals.add(&outcome.statistics);
        if outcome.failure.is_some() {
            state.report.failures.push(outcome);
            state.ended |= self.batch.until_failure;
        }
        state.report.took = real_time().saturating_sub(self.began);
        progress(&state.report);
    }
}

/// Runs one seed in its own process.
fn one(seed: u64, arguments: &[String]) -> anyhow::Result<Outcome> {
    let program = std::env::current_exe().context("cannot find this program's own file")?;
    let mut child = Command::new(program)
        .arg("simulate")
        .args(["--seed", &seed.to_string(), "--alone"])
        .args(arguments)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot start the process of a run")?;
    let (mut output, mut words) = (child.stdout.take(), child.stderr.take());
    let (text, said) = std::thread::scope(|scope| {
        let reading = scope.spawn(|| all_of(output.as_mut()));
        let listening = scope.spawn(|| all_of(words.as_mut()));
        let began = real_time();
        while matches!(child.try_wait(), Ok(None)) {
            if real_time().saturating_sub(began) > LONGEST_RUN {
                drop(child.kill());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        (reading.join().unwrap_or_default(), listening.join().unwrap_or_default())
    });
    let status = child.wait().context("cannot wait for the process of a run")?;
    if let Ok(outcome) = serde_json::from_str(text.trim()) {
        return Ok(outcome);
    }
    let from = said.len().saturating_sub(OUTPUT_TAIL);
    let how = format!("{status}: {}", said.get(from..).unwrap_or(&said));
    let failure = Failure { what: "process-died".into(), how, at_ms: 0 };
    Ok(Outcome { seed, failure: Some(failure), digest: 0, statistics: Statistics::default() })
}

fn all_of(source: Option<&mut impl Read>) -> String {
    let mut text = Vec::new();
    if let Some(source) = source {
        // Returns what could be read.
        let _ = source.read_to_end(&mut text);
    }
    String::from_utf8_lossy(&text).into_owned()
}
