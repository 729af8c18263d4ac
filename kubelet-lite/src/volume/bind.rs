//! Host paths of a container's volume mounts.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use super::atomic::DATA;
use super::{directory, sub_path};
use crate::pod::allowance::Allowance;
use crate::pod::expand::expand;
use crate::pod::shared::Shared;
use crate::pod::types::{Container, Pod, VolumeMount};
use crate::runtime::{Features, ImageMount, Mount, Propagation};

/// The container's volume mounts, in its spec's order. `env` serves `subPathExpr`.
///
/// Creates and mounts each `subPath`. Errors become the message of `CreateContainerConfigError`.
pub fn mounts(
    shared: &Shared,
    pod: &Pod,
    container: &Container,
    env: &[(String, String)],
    features: Features,
) -> Result<Vec<Mount>, String> {
    let bind = |(index, mount): (usize, &VolumeMount)| {
        let target = shared.layout.sub_paths(pod.uid()).join(&mount.name).join(&container.name);
        bind(shared, pod, mount, env, features, target.join(index.to_string()))
    };
    container.volume_mounts.iter().enumerate().map(bind).collect()
}

/// A `subPath` is mounted at `target`.
fn bind(
    shared: &Shared,
    pod: &Pod,
    mount: &VolumeMount,
    env: &[(String, String)],
    features: Features,
    target: PathBuf,
) -> Result<Mount, String> {
    let (layout, of_node) = (&shared.layout, &shared.config.mounts);
    let volume = pod.spec.volumes.iter().find(|volume| volume.name == mount.name);
    let volume = volume.ok_or_else(|| format!("volume {:?} not found", mount.name))?;
    let root = match &volume.host_path {
        Some(source) => {
            let source = of_node.resolve(source);
            // It may have gone since the pod's start.
            directory::host_path(&source)?;
            // A runtime has another working directory than the one in which it was checked.
            std::path::absolute(&source.path)
                .map_err(|error| format!("hostPath {:?}: {error}", source.path))?
        }
        None if volume.is_external() => fs::canonicalize(layout.volume(pod.uid(), volume))
            .map_err(|error| format!("volume {:?}: {error}", volume.name))?,
        None => layout.volume(pod.uid(), volume),
    };
    let place = if mount.sub_path_expr.is_empty() {
        mount.sub_path.clone()
    } else {
        expand_sub_path(&mount.sub_path_expr, env)?
    };
    let (host_path, image) = match volume.image.as_ref().filter(|_| features.image_mounts) {
        Some(source) => {
            sub_path::check(&place).map_err(|why| about_place(mount, &why))?;
            let image = ImageMount { reference: source.reference.clone(), sub_path: place.clone() };
            (PathBuf::new(), Some(image))
        }
        None => (root, None),
    };
    let container_path = if mount.mount_path.starts_with('/') {
        PathBuf::from(&mount.mount_path)
    } else {
        Path::new("/").join(&mount.mount_path)
    };
    let bound = Mount {
        host_path,
        container_path,
        readonly: mount.read_only
            || volume.is_read_only()
            || volume.host_path.iter().any(|source| of_node.is_read_only(source)),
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
    if place.is_empty() || bound.image.is_some() {
        return Ok(bound);
    }
    sub_path::check(&place).map_err(|why| about_place(mount, &why))?;
    // The visible entry may be the mount point of another container.
    let data = format!("{DATA}/{place}");
    let is_whole = Path::new(&place).components().all(|part| part == Component::CurDir);
    let is_data = volume.is_atomic() && !is_whole && bound.host_path.join(&data).exists();
    let place = if is_data { data } else { place };
    sub_path::bind(&bound.host_path, &place, &target, bound.propagation)
        .map_err(|why| about_place(mount, &why))?;
    Ok(Mount { host_path: target, ..bound })
}

/// Names the place as the pod's spec does. Expanded, it would carry a Secret into events, logs and bundles.
fn about_place(mount: &VolumeMount, why: &str) -> String {
    match mount.sub_path_expr.as_str() {
        "" => format!("subPath {:?}: {why}", mount.sub_path),
        expression => format!("subPathExpr {expression:?}: {why}"),
    }
}

/// A variable without a value is an error: the path would be shared by accident.
fn expand_sub_path(expression: &str, env: &[(String, String)]) -> Result<String, String> {
    let missing = RefCell::new(BTreeSet::new());
    let path = expand(expression, &Allowance::of_sub_path(), |name| {
        let known = env.iter().find(|(known, value)| known == name && !value.is_empty());
        if known.is_none() {
            missing.borrow_mut().insert(name.to_owned());
        }
        known.map(|(_, value)| value.as_str())
    });
    let path = path.map_err(|error| format!("subPathExpr {expression:?}: {error}"))?;
    let missing = missing.into_inner();
    if missing.is_empty() {
        return Ok(path);
    }
    let names: Vec<String> = missing.into_iter().collect();
    Err(format!("subPathExpr {expression:?}: missing value for {}", names.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_quotes_no_expanded_value() {
        let mount = serde_json::json!({"name": "v", "mountPath": "/v", "subPathExpr": "$(KEY)"});
        let mount: VolumeMount = serde_json::from_value(mount).expect("a mount");
        let missing = Path::new("/nonexistent");
        for place in ["/MARK", "MARK"] {
            let why =
                sub_path::bind(missing, place, missing, Propagation::None).expect_err("refused");
            let message = about_place(&mount, &why);
            assert!(message.contains("$(KEY)") && !message.contains("MARK"), "{message}");
        }
    }

    #[test]
    fn a_sub_path_expression_needs_values() {
        let env = [("POD".to_owned(), "web".to_owned()), ("EMPTY".to_owned(), String::new())];
        assert_eq!(expand_sub_path("logs/$(POD)", &env).as_deref(), Ok("logs/web"));
        let error = expand_sub_path("$(EMPTY)/$(NONE)", &env).expect_err("refused");
        assert!(error.ends_with("missing value for EMPTY, NONE"), "{error}");
        let error = expand_sub_path(&"$(POD)".repeat(1366), &env).expect_err("refused");
        assert!(error.contains("over the limit of 4096 bytes"), "{error}");
    }
}
