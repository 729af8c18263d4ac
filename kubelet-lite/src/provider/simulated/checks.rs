//! A kubelet's checks of a pod's volumes, variables and security settings, without their files. Errors are
//! the texts of events.

use std::path::Path;

use base::order::CollectOrdered;

use crate::pod::allowance::Allowance;
use crate::pod::env::{self, References};
use crate::pod::field::Facts;
use crate::pod::references::{self, Kind, Subscriptions};
use crate::pod::security;
use crate::pod::shared::Shared;
use crate::pod::types::{Container as Spec, EnvVar, Pod};
use crate::pod::worker::Scope;
use crate::runtime::Image;
use crate::volume::payload::{Context, payload};
use crate::volume::spec::Volume;
use crate::volume::{claim, setup};

/// Nearly every pod mounts this ConfigMap, which every namespace has. It is taken for granted, so that a
/// plain pod costs no request and no watch.
const ROOT_CA: &str = "kube-root-ca.crt";
const ROOT_CA_KEY: &str = "ca.crt";

/// The ConfigMaps and Secrets of a pod, or `None` if it needs none.
pub async fn references(
    subscriptions: &mut Subscriptions,
    scope: &Scope,
    pod: &Pod,
) -> Result<Option<References>, String> {
    let mut wanted = references::read_by_containers(pod);
    wanted.remove(&(Kind::ConfigMap, ROOT_CA.to_owned()));
    if wanted.is_empty() {
        return Ok(None);
    }
    let read = subscriptions.read_some(scope, pod, wanted).await;
    let mut found = read.map_err(|error| error.to_string())?;
    let root_ca = [(ROOT_CA_KEY.to_owned(), Vec::new())].into_iter().collect_map();
    found.config_maps.insert(ROOT_CA.to_owned(), root_ca.into());
    Ok(Some(found))
}

fn failed(volume: &Volume, reason: impl ToString) -> String {
    setup::Error { volume: volume.name.clone(), reason: reason.to_string() }.to_string()
}

pub fn files(shared: &Shared, pod: &Pod, references: &References) -> Result<(), String> {
    let context = Context::new(pod, references, &shared.allocatable);
    for volume in pod.spec.used_volumes() {
        payload(&context, volume).map_err(|error| failed(volume, error))?;
    }
    Ok(())
}

pub async fn claims(shared: &Shared, pod: &Pod) -> Result<(), String> {
    for volume in pod.spec.used_volumes() {
        if volume.persistent_volume_claim.is_some() || volume.ephemeral.is_some() {
            let bound = claim::resolve(&shared.client, pod, volume).await;
            bound.map_err(|fault| failed(volume, fault))?;
        }
    }
    Ok(())
}

pub fn variables(
    shared: &Shared,
    pod: &Pod,
    spec: &Spec,
    references: &References,
) -> Result<(), String> {
    let mut spec = spec.clone();
    // No init container has written the file.
    let is_from_file =
        |one: &EnvVar| one.value_from.as_ref().is_some_and(|from| from.file_key_ref.is_some());
    spec.env.retain(|variable| !is_from_file(variable));
    let facts =
        Facts { node_name: "", host_ip: "", pod_ips: &[], allocatable: &shared.allocatable };
    let resolved =
        env::environment(pod, &spec, &[], references, &facts, &Allowance::of_variables());
    resolved.map(drop).map_err(|error| error.to_string())
}

/// As on a node that can enforce everything, with an image whose user is not root.
pub fn security(pod: &Pod, spec: &Spec) -> Result<(), String> {
    let node = security::Node {
        applies_seccomp: true,
        seccomp_profiles: Path::new(""),
        enforces_selinux: false,
        has_app_armor: true,
        seccomp_default: false,
    };
    security::security(pod, spec, &Image { uid: Some(1), ..Image::default() }, node).map(drop)
}
