//! Host paths of a container's volume mounts.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use super::directory;
use crate::layout::Layout;
use crate::pod::expand::expand;
use crate::pod::types::{Container, Pod, VolumeMount};
use crate::runtime::{Features, ImageMount, Mount, Propagation};

/// The container's volume mounts, in its spec's order. `env` serves `subPathExpr`.
///
/// Creates a missing `subPath`. Errors become the message of `CreateContainerConfigError`.
pub fn mounts(
    layout: &Layout,
    pod: &Pod,
    container: &Container,
    env: &[(String, String)],
    features: Features,
) -> Result<Vec<Mount>, String> {
    container.volume_mounts.iter().map(|mount| bind(layout, pod, mount, env, features)).collect()
}

fn bind(
    layout: &Layout,
    pod: &Pod,
    mount: &VolumeMount,
    env: &[(String, String)],
    features: Features,
) -> Result<Mount, String> {
    let volume = pod.spec.volumes.iter().find(|volume| volume.name == mount.name);
    let volume = volume.ok_or_else(|| format!("volume {:?} not found", mount.name))?;
    let root = match &volume.host_path {
        Some(source) => {
            // It may have gone since the pod's start.
            directory::host_path(source)?;
            PathBuf::from(&source.path)
        }
        None if volume.is_external() => fs::canonicalize(layout.volume(pod.uid(), volume))
            .map_err(|error| format!("volume {:?}: {error}", volume.name))?,
        None => layout.volume(pod.uid(), volume),
    };
    let sub_path = if mount.sub_path_expr.is_empty() {
        mount.sub_path.clone()
    } else {
        expand_sub_path(&mount.sub_path_expr, env)?
    };
    let (host_path, image) = match volume.image.as_ref().filter(|_| features.image_mounts) {
        Some(source) => {
            relative(&sub_path)?;
            (PathBuf::new(), Some(ImageMount { reference: source.reference.clone(), sub_path }))
        }
        None if sub_path.is_empty() => (root, None),
        None => (sub(&root, &sub_path)?, None),
    };
    let container_path = if mount.mount_path.starts_with('/') {
        PathBuf::from(&mount.mount_path)
    } else {
        Path::new("/").join(&mount.mount_path)
    };
    let bound = Mount {
        host_path,
        container_path,
        readonly: mount.read_only || volume.is_read_only(),
        recursive_readonly: mount.is_recursively_read_only(features),
        propagation: match mount.mount_propagation.as_deref() {
            Some("HostToContainer") => Propagation::HostToContainer,
            Some("Bidirectional") => Propagation::Bidirectional,
            _ => Propagation::None,
        },
        options: mount.bind_mount_options.clone(),
        image,
    };
    bound
        .share_source()
        .map_err(|error| format!("volumeMount {:?}: mountPropagation: {error}", mount.name))?;
    Ok(bound)
}

/// A variable without a value is an error: the path would be shared by accident.
fn expand_sub_path(expression: &str, env: &[(String, String)]) -> Result<String, String> {
    let missing = RefCell::new(BTreeSet::new());
    let path = expand(expression, |name| {
        let known = env.iter().find(|(known, value)| known == name && !value.is_empty());
        if known.is_none() {
            missing.borrow_mut().insert(name.to_owned());
        }
        known.map(|(_, value)| value.as_str())
    });
    let missing = missing.into_inner();
    if missing.is_empty() {
        return Ok(path);
    }
    let names: Vec<String> = missing.into_iter().collect();
    Err(format!("subPathExpr {expression:?}: missing value for {}", names.join(", ")))
}

fn relative(sub_path: &str) -> Result<&Path, String> {
    let path = Path::new(sub_path);
    if path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Ok(path);
    }
    Err(format!("subPath {sub_path:?} must be relative and not contain '..'"))
}

/// A path in a volume, which a link must not lead out of. A missing one is created as a directory
/// with the permissions of the volume, as upstream, so that whoever may write there may write here;
/// its group comes from the volume's setgid bit.
fn sub(root: &Path, sub_path: &str) -> Result<PathBuf, String> {
    let relative = relative(sub_path)?;
    let fault = |error: std::io::Error| format!("subPath {sub_path:?}: {error}");
    let root = root.canonicalize().map_err(fault)?;
    let permissions = fs::metadata(&root).map_err(fault)?.permissions();
    // Step by step, so that nothing is made behind a link that leads out.
    let mut path = root.clone();
    for part in relative.components() {
        let next = path.join(part);
        if next.symlink_metadata().is_err() {
            fs::create_dir(&next).map_err(fault)?;
            fs::set_permissions(&next, permissions.clone()).map_err(fault)?;
        }
        path = next.canonicalize().map_err(fault)?;
        if !path.starts_with(&root) {
            return Err(format!("subPath {sub_path:?} leads out of its volume"));
        }
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

    #[test]
    fn a_sub_path_stays_in_its_volume() {
        let dir = tempfile::tempdir().expect("a directory");
        let root = dir.path().canonicalize().expect("there");
        let volume = root.join("v");
        fs::create_dir(&volume).expect("made");
        symlink(&root, volume.join("out")).expect("linked");
        fs::create_dir(volume.join("real")).expect("made");
        symlink("real", volume.join("in")).expect("linked");
        assert_eq!(sub(&volume, "a/b"), Ok(volume.join("a/b")));
        assert_eq!(sub(&volume, "in"), Ok(volume.join("real")));
        for bad in ["out", "out/new", "../v", "/etc"] {
            assert!(sub(&volume, bad).is_err(), "{bad}");
        }
        assert!(!root.join("new").exists(), "nothing is made outside");
    }

    #[test]
    fn a_new_sub_path_has_the_volumes_permissions_and_group() {
        let dir = tempfile::tempdir().expect("a directory");
        let volume = dir.path().canonicalize().expect("there");
        for mode in [0o777, 0o2777] {
            fs::set_permissions(&volume, fs::Permissions::from_mode(mode)).expect("set");
            let path = sub(&volume, &format!("{mode}/b")).expect("made");
            for path in [path.as_path(), path.parent().expect("a parent")] {
                let made = fs::metadata(path).expect("there");
                assert_eq!(made.permissions().mode() & 0o7777, mode, "{}", path.display());
                assert_eq!(made.gid(), fs::metadata(&volume).expect("there").gid());
            }
        }
    }

    #[test]
    fn a_sub_path_expression_needs_values() {
        let env = [("POD".to_owned(), "web".to_owned()), ("EMPTY".to_owned(), String::new())];
        assert_eq!(expand_sub_path("logs/$(POD)", &env).as_deref(), Ok("logs/web"));
        let error = expand_sub_path("$(EMPTY)/$(NONE)", &env).expect_err("refused");
        assert!(error.ends_with("missing value for EMPTY, NONE"), "{error}");
    }
}
