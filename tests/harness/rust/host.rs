//! Further hosts on the link of a test's network, and the networks of pods.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::process::Command;

use nix::sched::{CloneFlags, setns};

use crate::client::run;
use crate::needs::unshare;
use crate::network::isolate_network;
use crate::wait::eventually;

/// Runs `ip` with one command on each line.
#[track_caller]
pub fn ip(commands: &str) -> String {
    run(Command::new("ip").args(["-batch", "-"]), &format!("{commands}\n")).ok()
}

/// A network namespace. One that is made here ends with the value and its last process.
pub struct Namespace(File);

impl Namespace {
    pub fn empty() -> Self {
        let made = std::thread::spawn(|| {
            unshare(CloneFlags::CLONE_NEWNET);
            Self::of_process("thread-self")
        });
        made.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    pub fn of_process(pid: impl std::fmt::Display) -> Self {
        Self(File::open(format!("/proc/{pid}/ns/net")).expect("a running process"))
    }

    /// The host 198.51.100.`number`, beside the test's own.
    pub fn host(number: u8) -> Self {
        isolate_network();
        let host = Self::empty();
        // A bridge without an address of its own changes it with its ports.
        ip("link set host0 address 02:00:00:00:00:01");
        ip(&format!(
            "link add host{number} master host0 up type veth peer name eth0 netns {}",
            host.path()
        ));
        host.enter(|| {
            ip(&format!("address add 198.51.100.{number}/24 dev eth0"));
            ip("link set lo up\nlink set eth0 up\nroute add default via 198.51.100.254");
        });
        // The kernel passes the carrier on to the bridge and its routes a moment later.
        eventually("a carrier", || !ip("route show dev host0").contains("linkdown"));
        host
    }

    /// A path by which other processes open it.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }

    /// Runs `work` in it. Sockets and processes stay there.
    pub fn enter<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let inside = || {
            setns(&self.0, CloneFlags::CLONE_NEWNET).expect("root may");
            work()
        };
        let result = std::thread::scope(|scope| scope.spawn(inside).join());
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}
