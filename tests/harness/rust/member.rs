//! Members of a store as child processes: `coracle store`, or upstream etcd.

use std::path::Path;
use std::process::Command;

use crate::Process;

/// Waits until a member serves.
pub fn await_member(member: &mut Process) {
    member.wait_for_log("ready to serve client requests");
}

/// Starts a member and waits until it serves.
pub fn start_member(command: Command) -> Process {
    let mut member = Process::start(command);
    await_member(&mut member);
    member
}

/// Starts the only member of a store, called `one`, with plain HTTP on a client and a peer port of loopback.
pub fn start_single_member(mut command: Command, data_dir: &Path, ports: [u16; 2]) -> Process {
    let [client, peer] = ports.map(|port| format!("http://127.0.0.1:{port}"));
    command
        .args(["--name", "one", "--data-dir"])
        .arg(data_dir)
        .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
        .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
        .args(["--initial-cluster", &format!("one={peer}")]);
    start_member(command)
}
