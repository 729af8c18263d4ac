//! A container's view of its groups on cgroup v1.
//!
//! libcontainer would find them by looking up the process's own id in the host's `/proc`. In a PID namespace
//! that the container has joined, that id is another process of the host, or none.

use std::io;
use std::path::{Path, PathBuf};

use base::order::Order;
use nix::sys::statfs::{CGROUP_SUPER_MAGIC, statfs};
use serde_json::{Value, json};

use super::{create_directories, entries, is_unified, join, root};

/// Replaces the mount of the type `cgroup` in an OCI configuration by one bind mount for each hierarchy.
/// For that type, libcontainer would look the process up in the host's `/proc` by its ID in the container.
/// These must not go to the stage: libcontainer creates the group of `cpuset` later. Blocking.
pub(crate) fn bind_hierarchies(config: &mut Value, group: &str) -> io::Result<()> {
    let Some(mounts) = config["mounts"].as_array_mut().filter(|_| !is_unified()) else {
        return Ok(());
    };
    let Some(at) = mounts.iter().position(|mount| mount["type"] == "cgroup") else {
        return Ok(());
    };
    create_directories(group)?;
    let is_v1 = |path: &PathBuf| {
        statfs(path.as_path()).is_ok_and(|found| found.filesystem_type() == CGROUP_SUPER_MAGIC)
    };
    let mut all: Vec<PathBuf> =
        entries(root()).iter().map(std::fs::DirEntry::path).filter(is_v1).collect();
    // Programs take the first mount of a controller: `cpu,cpuacct` comes before the link `cpu`.
    all.order_by_key(|path| path.is_symlink());
    let is_read_only =
        mounts[at]["options"].as_array().is_some_and(|options| options.contains(&json!("ro")));
    let access = if is_read_only { "ro" } else { "rw" };
    mounts[at] = json!({"destination": root(), "type": "tmpfs", "source": "tmpfs",
        "options": ["nosuid", "noexec", "nodev", "mode=755"]});
    let later = mounts.split_off(at + 1);
    mounts.extend(all.iter().map(|hierarchy| bind(hierarchy, group, access)));
    mounts.extend(later);
    Ok(())
}

fn bind(hierarchy: &Path, group: &str, access: &str) -> Value {
    json!({"destination": hierarchy, "type": "bind", "source": join(hierarchy, group),
        "options": ["rbind", "nosuid", "noexec", "nodev", access]})
}
