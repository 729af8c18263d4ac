//! A network namespace per test, so that no packet for a pod, a Service or a name server leaves the machine.

use std::fs;
use std::process::Command;

use nix::sched::CloneFlags;

use crate::client::run;
use crate::needs::unshare;

/// Address of the host in the test's network.
pub const HOST_ADDRESS: &str = "198.51.100.1";

/// Moves this thread, and what it starts, into a new network whose default route leads nowhere. Does
/// nothing if the thread has left the network of its process already.
pub fn isolate_network() {
    let namespace = |of: &str| fs::read_link(format!("/proc/{of}/ns/net")).expect("readable");
    if namespace("thread-self") != namespace("self") {
        return;
    }
    unshare(CloneFlags::CLONE_NEWNET);
    let setup = format!(
        "link set lo up
         link add host0 type bridge
         address add {HOST_ADDRESS}/24 dev host0
         link set host0 up
         route add default via 198.51.100.254\n"
    );
    run(Command::new("ip").args(["-batch", "-"]), &setup).ok();
}
