//! Device nodes of the host in a container: those assigned to it, and all if it is privileged.

use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use runtime_contract::{ContainerConfig, Device, Mount};

/// Entries of `/dev` that a container has of its own.
const OWN: [&str; 12] = [
    "console", "fd", "full", "mqueue", "null", "ptmx", "pts", "random", "shm", "tty", "urandom",
    "zero",
];
const DEPTH: usize = 4;

/// Parts of an OCI configuration.
#[derive(Default)]
pub(crate) struct Devices {
    pub nodes: Vec<Value>,
    /// Access to the assigned ones, for the cgroup.
    pub rules: Vec<Value>,
    /// In place of nodes that cannot be created: outside of `/dev`, and in user namespaces.
    pub mounts: Vec<Mount>,
}

impl Devices {
    pub(crate) fn of(config: &ContainerConfig, creates_nodes: bool) -> Result<Self, String> {
        let mut devices = Self::default();
        if config.security.privileged {
            let all = find(Path::new("/dev"), DEPTH);
            devices.nodes = all.iter().map(|(path, metadata)| node(path, metadata)).collect();
        }
        for device in &config.devices {
            let named = |reason| format!("device {}: {reason}", device.host_path.display());
            devices.assign(device, creates_nodes).map_err(named)?;
        }
        if config.security.privileged {
            devices.rules.clear();
        }
        Ok(devices)
    }

    fn assign(&mut self, device: &Device, creates_nodes: bool) -> Result<(), String> {
        let access = &device.permissions;
        if access.is_empty() || !access.chars().all(|letter| "rwm".contains(letter)) {
            return Err(format!("permissions {access:?} must be some of rwm"));
        }
        let root = device.host_path.canonicalize().map_err(|error| error.to_string())?;
        let found = find(&root, DEPTH);
        if found.is_empty() {
            return Err("not a device node".to_owned());
        }
        for (host_path, metadata) in found {
            let mut container_path = Path::new("/").join(&device.container_path);
            container_path.extend(host_path.components().skip(root.components().count()));
            let node = node(&container_path, &metadata);
            self.rules.push(json!({"allow": true, "access": access,
                "type": node["type"], "major": node["major"], "minor": node["minor"]}));
            self.nodes.retain(|other| other["path"] != node["path"]);
            if creates_nodes && container_path.starts_with("/dev") {
                self.nodes.push(node);
            } else {
                // That guards the mode and owner of the host's node; the device stays writable.
                self.mounts
                    .push(Mount { readonly: true, ..Mount::bind(host_path, container_path) });
            }
        }
        Ok(())
    }
}

/// Device nodes at and below a path.
fn find(path: &Path, depth: usize) -> Vec<(PathBuf, Metadata)> {
    let Ok(metadata) = path.symlink_metadata() else { return vec![] };
    let kind = metadata.file_type();
    if kind.is_char_device() || kind.is_block_device() {
        return vec![(path.to_owned(), metadata)];
    }
    if !kind.is_dir() || depth == 0 {
        return vec![];
    }
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entries
        .filter(|entry| !OWN.iter().any(|own| entry.file_name() == *own))
        .flat_map(|entry| find(&entry.path(), depth - 1))
        .collect()
}

fn node(path: &Path, metadata: &Metadata) -> Value {
    json!({
        "path": path.to_string_lossy(),
        "type": if metadata.file_type().is_char_device() { "c" } else { "b" },
        "major": nix::sys::stat::major(metadata.rdev()),
        "minor": nix::sys::stat::minor(metadata.rdev()),
        "fileMode": metadata.mode() & 0o777,
        "uid": metadata.uid(),
        "gid": metadata.gid(),
    })
}
