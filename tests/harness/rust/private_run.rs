//! A mount namespace for a test that changes mounts, or whose programs write to fixed paths.

use std::process::Command;

use nix::sched::CloneFlags;

use crate::client::run;
use crate::needs::unshare;

/// Gives this thread, and what it starts, mounts of their own with an empty `/run` and `/var/lib/cni`.
///
/// The records of clusters stay shared: without them, clusters would take each other for dead.
pub fn isolate_run() {
    unshare(CloneFlags::CLONE_NEWNS);
    let script = "mount --make-rprivate /
        mkdir -p /run/coracle
        cd /run/coracle
        mount -t tmpfs -o mode=755 run /run
        mkdir /run/coracle
        mount --no-canonicalize --bind . /run/coracle
        if [ ! -d /var/lib/cni ]; then
            mkdir -p /run/.lib/cni /run/.work
            mount -t overlay -o lowerdir=/var/lib,upperdir=/run/.lib,workdir=/run/.work lib /var/lib
        fi
        mount -t tmpfs cni /var/lib/cni";
    run(Command::new("sh").args(["-ec", script]), "").ok();
}
