//! More silent connections than the member may open files.

use std::net::TcpStream;
use std::process::Command;

use super::raw;
use super::target::Target;
use crate::member::{TIMEOUT, store};

/// To each of two ports.
const CONNECTIONS: usize = 520;
/// Of 1024: the budget of 640 for connections, and the member's own, with sled's during a checkpoint.
const MOST_OPEN: usize = 840;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_connections_take_neither_the_stores_files_nor_the_room_of_others() {
    let (plain, mut command) = (store(), Command::new("prlimit"));
    command.arg("--nofile=1024:1024").arg(plain.get_program()).args(plain.get_args());
    for (removed, _) in plain.get_envs() {
        command.env_remove(removed);
    }
    let target = Target::start_as(command);
    let mut held = Vec::new();
    for port in [target.client, target.peer] {
        for _ in 0..CONNECTIONS {
            held.push(TcpStream::connect(("127.0.0.1", port)).expect("it listens"));
        }
        target.serves().await;
    }
    let open = std::fs::read_dir(format!("/proc/{}/fd", target.member.pid())).expect("it runs");
    let open = open.count();
    assert!(open <= MOST_OPEN, "{open} files are open");
    let oldest = held.swap_remove(0);
    oldest.set_read_timeout(Some(TIMEOUT)).expect("a time can be set");
    assert_eq!(raw::drain(oldest).expect("it was closed for another"), 0);
}
