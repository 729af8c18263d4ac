//! The results of a run, and their rows.

use std::time::{Duration, Instant};

use serde::Serialize;

use crate::{process, report};

#[derive(Serialize)]
pub struct Figures {
    pub nodes: u32,
    pub pods: u32,
    /// Until all nodes are Ready.
    pub start: Phase,
    /// Until all pods are ready.
    pub load: Phase,
    pub churn: Option<Churned>,
    /// Until a new Deployment is ready, and every node has renewed its Lease.
    pub restart: Option<Phase>,
    /// Until `--linger` after the last pod has gone.
    pub removal: Option<Phase>,
}

#[derive(Serialize)]
pub struct Churned {
    #[serde(flatten)]
    pub phase: Phase,
    pub writes: Latencies,
    pub lists: Latencies,
}

/// The cost of a phase to the server, and its memory at the end.
#[derive(Serialize)]
pub struct Phase {
    seconds: f64,
    cpu_seconds: f64,
    rss_mib: f64,
    /// Without the pages of files, which the kernel can drop.
    own_mib: f64,
    peak_mib: f64,
}

/// The beginning of a phase.
pub struct Mark {
    time: Instant,
    cpu: Duration,
}

impl Mark {
    pub fn of(pid: u32) -> anyhow::Result<Self> {
        process::reset_peak(pid)?;
        Ok(Self { time: Instant::now(), cpu: process::cpu(pid)? })
    }

    /// The start of a process, which was so long ago.
    pub fn at_start(ago: Duration) -> Self {
        Self { time: Instant::now() - ago, cpu: Duration::ZERO }
    }

    /// Ends the phase, and prints its rows.
    pub fn end(self, name: &str, pid: u32) -> anyhow::Result<Phase> {
        let phase = Phase {
            seconds: self.time.elapsed().as_secs_f64(),
            cpu_seconds: (process::cpu(pid)? - self.cpu).as_secs_f64(),
            rss_mib: process::resident(pid)?,
            own_mib: process::own(pid)?,
            peak_mib: process::peak(pid)?,
        };
        for (figure, unit, value) in [
            ("time", "s", phase.seconds),
            ("processor time", "s", phase.cpu_seconds),
            ("RSS at the end", "MiB", phase.rss_mib),
            ("own memory at the end", "MiB", phase.own_mib),
            ("peak of RSS", "MiB", phase.peak_mib),
        ] {
            report::value(&format!("{name}: {figure}"), unit, value);
        }
        Ok(phase)
    }
}

#[derive(Serialize)]
pub struct Latencies {
    count: usize,
    p50_ms: f64,
    p99_ms: f64,
    max_ms: f64,
}

impl Latencies {
    /// Prints their rows too. `times` must not be empty.
    pub fn of(name: &str, mut times: Vec<Duration>) -> Self {
        times.sort();
        let at =
            |percent: usize| times[(times.len() * percent).div_ceil(100) - 1].as_secs_f64() * 1e3;
        let all = Self { count: times.len(), p50_ms: at(50), p99_ms: at(99), max_ms: at(100) };
        for (figure, value) in [("p50", all.p50_ms), ("p99", all.p99_ms), ("longest", all.max_ms)] {
            report::value(&format!("{} {name}: {figure}", all.count), "ms", value);
        }
        all
    }
}
