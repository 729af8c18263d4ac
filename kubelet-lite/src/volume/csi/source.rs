//! A CSI volume as the API describes it, and the parts of requests that follow from that.

use std::collections::BTreeMap;

use client::light::Secret;
use kube::Client;
use serde_json::{Value, json};

use super::driver::{Capability, Driver};
use super::messages::{MountVolume, VolumeCapability};
use super::record::digest;
use crate::pod::types::Pod;
use crate::rest;
use crate::volume::Fault;
use crate::volume::claim::Bound;
use crate::volume::issued::request_token;
use crate::volume::spec::{CsiSource, SecretReference};
use crate::volume::views::{Claim, DriverSpec, VolumeSpec, WantedToken};

pub type Strings = BTreeMap<String, String>;

pub struct Source {
    pub(super) name: String,
    /// The spec of a PersistentVolume; made up for an inline volume.
    pub(super) spec: VolumeSpec,
    pub(super) csi: CsiSource,
    pub(super) claim: Option<Claim>,
    pub(super) read_only: bool,
}

impl Source {
    pub fn persistent(Bound { claim, volume, .. }: Bound, csi: CsiSource, read_only: bool) -> Self {
        let (name, read_only) = (claim.spec.volume_name.clone(), read_only || csi.read_only);
        Self { name, spec: volume, csi, claim: Some(claim), read_only }
    }

    pub fn inline(pod: &Pod, name: &str, source: &CsiSource) -> Self {
        let mut csi = source.clone();
        csi.volume_handle = format!("csi-{}", digest(&[pod.uid(), name]));
        csi.node_publish_secret_ref.namespace = pod.namespace().to_owned();
        let spec = VolumeSpec { access_modes: vec!["ReadWriteOnce".into()], ..Default::default() };
        Self { name: name.to_owned(), spec, csi, claim: None, read_only: source.read_only }
    }

    /// Checks the volume against the spec of its CSIDriver, which is empty without one.
    pub(super) fn check_mode(&self, settings: &DriverSpec) -> Result<(), Fault> {
        let mode = if self.claim.is_some() { "Persistent" } else { "Ephemeral" };
        let supported = match &settings.volume_lifecycle_modes[..] {
            [] if self.claim.is_some() => return Ok(()),
            [] => "no CSIDriver object".to_owned(),
            modes if modes.iter().any(|known| known == mode) => return Ok(()),
            modes => format!("only supports {}", json!(modes)),
        };
        let driver = &self.csi.driver;
        Err(Fault::Refused(format!(
            "volume mode {mode:?} not supported by driver {driver} ({supported})"
        )))
    }

    /// True if `fsGroupPolicy` lets the kubelet change the files' group.
    pub(super) fn takes_group(&self, settings: &DriverSpec) -> bool {
        let is_exclusive = |mode: &String| mode == "ReadWriteOnce" || mode == "ReadWriteOncePod";
        match &*settings.fs_group_policy {
            _ if self.read_only || self.spec.is_block() => false,
            "None" => false,
            "File" => true,
            _ => !self.csi.fs_type.is_empty() && self.spec.access_modes.iter().any(is_exclusive),
        }
    }

    pub(super) fn capability(&self, driver: &Driver, group: Option<u32>) -> VolumeCapability {
        let counts_writers = driver.can(Capability::SingleNodeMultiWriter);
        let access_mode = match self.spec.access_modes.first().map(String::as_str) {
            Some("ReadOnlyMany") => AccessMode::MultiNodeReaderOnly,
            Some("ReadWriteMany") => AccessMode::MultiNodeMultiWriter,
            Some("ReadWriteOncePod") if counts_writers => AccessMode::SingleNodeSingleWriter,
            _ if counts_writers => AccessMode::SingleNodeMultiWriter,
            _ => AccessMode::SingleNodeWriter,
        };
        let group = group.filter(|_| driver.can(Capability::MountGroup));
        let mount = (!self.spec.is_block()).then(|| MountVolume {
            fs_type: self.csi.fs_type.clone(),
            flags: self.spec.mount_options.clone(),
            group: group.map(|group| group.to_string()).unwrap_or_default(),
        });
        VolumeCapability {
            block: self.spec.is_block().then_some(()),
            mount,
            access_mode: Some(access_mode as i32),
        }
    }

    /// Attributes for drivers with `podInfoOnMount`.
    pub(super) fn pod_info(&self, pod: &Pod) -> [(String, String); 5] {
        [
            ("pod.name", pod.name()),
            ("pod.namespace", pod.namespace()),
            ("pod.uid", pod.uid()),
            ("serviceAccount.name", pod.spec.service_account_name.as_deref().unwrap_or_default()),
            ("ephemeral", if self.claim.is_none() { "true" } else { "false" }),
        ]
        .map(|(key, value)| (format!("csi.storage.k8s.io/{key}"), value.to_owned()))
    }
}

/// The content of the Secret that a field names, if it does.
pub async fn secrets(
    client: &Client,
    field: &str,
    reference: &SecretReference,
) -> Result<Strings, Fault> {
    let SecretReference { namespace, name } = reference;
    if name.is_empty() {
        return Ok(Strings::new());
    }
    let secret =
        rest::object(client, &format!("/api/v1/namespaces/{namespace}/secrets/{name}")).await;
    let secret: Secret = secret.map_err(|error| Fault::NotReady(format!("{field}: {error}")))?;
    let texts = secret.data.into_iter().map(|(key, value)| match String::from_utf8(value.0) {
        Ok(text) => Ok((key, text)),
        Err(_) => Err(Fault::Refused(format!("{field}: key {key} of Secret {name} is not UTF-8"))),
    });
    texts.collect()
}

enum AccessMode {
    SingleNodeWriter = 1,
    MultiNodeReaderOnly = 3,
    MultiNodeMultiWriter = 5,
    SingleNodeSingleWriter = 6,
    SingleNodeMultiWriter = 7,
}

/// The entry with the pod's tokens, for a driver with `tokenRequests`.
pub async fn tokens(
    client: &Client,
    pod: &Pod,
    settings: &DriverSpec,
) -> Result<Option<(String, String)>, Fault> {
    let mut tokens = Value::Null;
    for WantedToken { audience, expiration_seconds } in &settings.token_requests {
        let answer = request_token(client, pod, audience, *expiration_seconds).await;
        tokens[audience] = json!(answer.map_err(Fault::NotReady)?.status);
    }
    let key = "csi.storage.k8s.io/serviceAccount.tokens";
    Ok(tokens.is_object().then(|| (key.to_owned(), tokens.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_group_follows_the_drivers_policy() {
        for (policy, fs_type, mode, read_only, wanted) in [
            ("", "ext4", "ReadWriteOnce", false, true),
            ("", "", "ReadWriteOnce", false, false),
            ("", "ext4", "ReadWriteMany", false, false),
            ("File", "", "ReadWriteMany", false, true),
            ("File", "ext4", "ReadWriteOnce", true, false),
            ("None", "ext4", "ReadWriteOnce", false, false),
        ] {
            let volume = VolumeSpec { access_modes: vec![mode.into()], ..Default::default() };
            let csi = CsiSource { fs_type: fs_type.into(), ..Default::default() };
            let source = Source::persistent(
                Bound { claim: Claim::default(), volume, ..Bound::default() },
                csi,
                read_only,
            );
            let takes = source
                .takes_group(&DriverSpec { fs_group_policy: policy.into(), ..Default::default() });
            assert_eq!(takes, wanted, "{policy} {fs_type} {mode} {read_only}");
        }
    }

    #[test]
    fn inline_volumes_need_the_drivers_consent() {
        let source = Source::inline(&Pod::default(), "v", &CsiSource::default());
        let check = |mode: &str| {
            source.check_mode(&DriverSpec {
                volume_lifecycle_modes: vec![mode.into()],
                ..Default::default()
            })
        };
        assert!(check("Ephemeral").is_ok());
        assert!(check("Persistent").is_err() && source.check_mode(&DriverSpec::default()).is_err());
    }
}
