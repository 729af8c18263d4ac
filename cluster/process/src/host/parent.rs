//! The end of this process with its parent.

use std::os::unix::process::parent_id;
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Only polling works on every system. Linux's signal for this also comes when one thread of the parent ends.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Sends this process SIGTERM once its parent has ended, however it ended.
pub fn end_with_parent() -> anyhow::Result<()> {
    let parent = parent_id();
    let watch = move || {
        while parent_id() == parent {
            std::thread::sleep(POLL_INTERVAL);
        }
        kill(Pid::this(), Signal::SIGTERM).expect("a process may signal itself");
    };
    let thread = std::thread::Builder::new().name("parent".to_owned()).spawn(watch);
    thread.map(drop).context("cannot watch the parent process")
}
