//! The sockets in a runtime directory: one of the node's process, and one of each data plane.

use std::fs;
use std::path::{Path, PathBuf};

const PREFIX: &str = "data-plane-";

/// The socket on which the node's process serves its data planes.
pub fn node_socket(runtime_dir: &Path) -> PathBuf {
    runtime_dir.join("node.sock")
}

/// The socket of the data plane that calls this function.
pub fn own_socket(runtime_dir: &Path) -> PathBuf {
    runtime_dir.join(format!("{PREFIX}{}.sock", std::process::id()))
}

/// The sockets of all data planes, including those that were killed.
pub fn sockets(runtime_dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(runtime_dir).into_iter().flatten().flatten();
    let ours = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    ours.map(|entry| entry.path()).collect()
}
