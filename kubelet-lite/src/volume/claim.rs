//! Volumes of claims, backed by `hostPath` and `local` PersistentVolumes.
//!
//! In the pod's directory such a volume is a link: nothing is mounted, so removing the directory can
//! never remove the data.

use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown, symlink};
use std::path::Path;
use std::{fs, io};

use api::resource::fields::{at, flag, items, text};
use kube::Client;
use serde_json::Value;

use super::directory;
use super::spec::{HostPath, Volume};
use crate::pod::types::Pod;
use crate::rest;

/// The directory of a PersistentVolume.
#[derive(Clone, Debug)]
pub struct Backing {
    source: HostPath,
    /// As upstream, `fsGroup` applies to `local` volumes and not to `hostPath`.
    takes_group: bool,
}

pub async fn resolve(client: &Client, pod: &Pod, volume: &Volume) -> Result<Backing, String> {
    let name = match &volume.persistent_volume_claim {
        Some(source) => source.claim_name.clone(),
        None => format!("{}-{}", pod.name(), volume.name),
    };
    // The API does not validate claimName.
    if name.contains(['/', '?', '#', '%']) {
        return Err(format!("claimName {name:?} is not the name of a claim"));
    }
    let path = format!("/api/v1/namespaces/{}/persistentvolumeclaims/{name}", pod.namespace());
    let claim = rest::object(client, &path).await?;
    let owner = volume.ephemeral.map(|_| pod.uid());
    let bound = bound_volume(&claim, owner).map_err(|fault| format!("PVC {name} {fault}"))?;
    let object = rest::object(client, &format!("/api/v1/persistentvolumes/{bound}")).await?;
    backing(&claim, &object).map_err(|fault| format!("PersistentVolume {bound} {fault}"))
}

fn bound_volume<'a>(claim: &'a Value, owner: Option<&str>) -> Result<&'a str, &'static str> {
    let controller =
        items(claim, "metadata.ownerReferences").iter().find(|one| flag(one, "controller"));
    if owner.is_some() && owner != controller.map(|controller| text(controller, "uid")) {
        return Err("was not created for this pod (pod is not owner)");
    }
    match text(claim, "status.phase") {
        "Bound" => Ok(text(claim, "spec.volumeName")),
        _ => Err("is not bound"),
    }
}

fn backing(claim: &Value, volume: &Value) -> Result<Backing, &'static str> {
    if text(volume, "spec.claimRef.uid") != text(claim, "metadata.uid") {
        return Err("is bound to another claim");
    }
    if text(volume, "spec.volumeMode") == "Block" || !items(volume, "spec.mountOptions").is_empty()
    {
        return Err("has volumeMode Block or mountOptions, which are not supported");
    }
    let (source, kind, takes_group) = match (at(volume, "spec.hostPath"), at(volume, "spec.local"))
    {
        (Some(source), _) => (source, text(source, "type"), false),
        (_, Some(source)) => (source, "Directory", true),
        _ => return Err("has a source that is not supported: use hostPath or local"),
    };
    let source = HostPath { path: text(source, "path").to_owned(), kind: Some(kind.to_owned()) };
    Ok(Backing { source, takes_group })
}

/// Links `path` to the volume's directory. Blocking.
pub fn link(path: &Path, backing: &Backing, group: Option<u32>) -> Result<(), String> {
    directory::host_path(&backing.source)?;
    let link = || {
        let target = fs::canonicalize(&backing.source.path)?;
        if let Some(group) = group.filter(|_| backing.takes_group) {
            share(&target, group)?;
        }
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        symlink(target, path)
    };
    link().map_err(|error| format!("{}: {error}", backing.source.path))
}

/// Lets a group read and write a tree.
fn share(root: &Path, group: u32) -> io::Result<()> {
    let mut open = vec![root.to_owned()];
    while let Some(path) = open.pop() {
        lchown(&path, None, Some(group))?;
        let metadata = path.symlink_metadata()?;
        if metadata.is_dir() {
            open.extend(fs::read_dir(&path)?.flatten().map(|entry| entry.path()));
        }
        if !metadata.is_symlink() {
            let added = if metadata.is_dir() { 0o2770 } else { 0o660 };
            fs::set_permissions(&path, fs::Permissions::from_mode(metadata.mode() | added))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_volume_that_is_bound_both_ways_is_used() {
        let claim = json!({
            "metadata": {"uid": "c", "ownerReferences": [{"uid": "p", "controller": true}]},
            "spec": {"volumeName": "v"}, "status": {"phase": "Bound"},
        });
        assert_eq!(bound_volume(&claim, Some("p")), Ok("v"));
        assert!(bound_volume(&claim, Some("other")).is_err());
        assert_eq!(bound_volume(&json!({}), None), Err("is not bound"));
        for (uid, source, is_used) in [
            ("c", "hostPath", true),
            ("c", "local", true),
            ("c", "nfs", false),
            ("x", "local", false),
        ] {
            let volume = json!({"spec": {"claimRef": {"uid": uid}, source: {"path": "/d"}}});
            assert_eq!(backing(&claim, &volume).is_ok(), is_used, "{uid} {source}");
        }
    }
}
