//! A stop from the side of the command that asks for it. All of this blocks.

use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use local::{process, systemd};

use super::Grace;
use crate::endpoint::{self, StopRequest};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Stops the process of a data directory and all its pods, also those that an earlier process has left.
pub fn cluster(
    data_dir: &Path,
    limit: Option<Grace>,
    show: &(dyn Fn(&str) + Sync),
) -> anyhow::Result<()> {
    let request = StopRequest { limit, ends_pods: true };
    show_progress(data_dir, show, || end_process(data_dir, request))?;
    process::stop_pods_within(data_dir, limit.map(|Grace(seconds)| seconds), show)
}

/// Stops the process of a data directory. The pods of a server or an agent go on.
pub fn for_restart(data_dir: &Path) -> anyhow::Result<()> {
    end_process(data_dir, StopRequest::default())
}

/// Ends the wait for pods, if the process of a data directory is in one.
pub fn hurry(data_dir: &Path) -> anyhow::Result<()> {
    if endpoint::stop_progress(data_dir).is_none() {
        return Ok(());
    }
    end_process(data_dir, StopRequest { limit: Some(Grace::NONE), ends_pods: true })
}

/// Shows each new line about the pods for which the process of a data directory waits, while `work` runs.
pub fn show_progress<T>(
    data_dir: &Path,
    show: &(dyn Fn(&str) + Sync),
    work: impl FnOnce() -> T,
) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut last = String::new();
            while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if let Some(line) = endpoint::stop_progress(data_dir).filter(|line| *line != last) {
                    show(&line);
                    last = line;
                }
            }
        });
        work()
    })
}

fn end_process(data_dir: &Path, request: StopRequest) -> anyhow::Result<()> {
    let Some(pid) = process::find(data_dir)? else { return Ok(()) };
    // systemd would start a service again that has ended by itself.
    if systemd::Unit::of_process(pid).is_none()
        && let Some(limit) = endpoint::stop(data_dir, request)
    {
        return process::await_end(data_dir, pid, limit.timeout());
    }
    // Also for an earlier release, and for a process without a socket.
    process::stop(data_dir)
}
