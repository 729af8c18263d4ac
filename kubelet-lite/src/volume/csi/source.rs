//! A CSI volume as the API describes it, and the parts of requests that follow from that.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kube::Client;
use objects::fields::{flag, items, text};
use serde_json::{Value, json};

use super::driver::{Capability, Driver};
use super::messages::{MountVolume, VolumeCapability};
use super::record::digest;
use crate::pod::types::Pod;
use crate::rest;
use crate::volume::claim::{Bound, mount_options};
use crate::volume::issued::request_token;

pub type Strings = BTreeMap<String, String>;

pub struct Source {
    pub(super) name: String,
    /// The spec of a PersistentVolume; made up for an inline volume.
    pub(super) spec: Value,
    pub(super) claim: Option<Value>,
    pub(super) read_only: bool,
}

impl Source {
    pub fn persistent(Bound { claim, mut volume }: Bound, read_only: bool) -> Self {
        Self {
            name: text(&volume, "metadata.name").to_owned(),
            read_only: read_only || flag(&volume, "spec.csi.readOnly"),
            spec: volume["spec"].take(),
            claim: Some(claim),
        }
    }

    pub fn inline(pod: &Pod, name: &str, source: &serde_json::Map<String, Value>) -> Self {
        let mut csi = Value::Object(source.clone());
        csi["volumeHandle"] = format!("csi-{}", digest(&[pod.uid(), name])).into();
        let secret = text(&csi, "nodePublishSecretRef.name");
        csi["nodePublishSecretRef"] = json!({"name": secret, "namespace": pod.namespace()});
        let read_only = flag(&csi, "readOnly");
        let spec = json!({"csi": csi, "accessModes": ["ReadWriteOnce"]});
        Self { name: name.to_owned(), spec, claim: None, read_only }
    }

    pub(super) fn is_block(&self) -> bool {
        self.spec["volumeMode"] == "Block"
    }

    /// Checks the volume against the spec of its CSIDriver, which is null without one.
    pub(super) fn check_mode(&self, settings: &Value) -> Result<(), String> {
        let mode = if self.claim.is_some() { "Persistent" } else { "Ephemeral" };
        let supported = match items(settings, "volumeLifecycleModes") {
            [] if self.claim.is_some() => return Ok(()),
            [] => "no CSIDriver object".to_owned(),
            modes if modes.iter().any(|known| known == mode) => return Ok(()),
            modes => format!("only supports {}", json!(modes)),
        };
        let driver = text(&self.spec, "csi.driver");
        Err(format!("volume mode {mode:?} not supported by driver {driver} ({supported})"))
    }

    /// True if `fsGroupPolicy` lets the kubelet change the files' group.
    pub(super) fn takes_group(&self, settings: &Value) -> bool {
        let is_exclusive = |mode: &Value| mode == "ReadWriteOnce" || mode == "ReadWriteOncePod";
        match text(settings, "fsGroupPolicy") {
            _ if self.read_only || self.is_block() => false,
            "None" => false,
            "File" => true,
            _ => {
                !text(&self.spec, "csi.fsType").is_empty()
                    && items(&self.spec, "accessModes").iter().any(is_exclusive)
            }
        }
    }

    pub(super) fn capability(&self, driver: &Driver, group: Option<u32>) -> VolumeCapability {
        let counts_writers = driver.can(Capability::SingleNodeMultiWriter);
        let access_mode = match self.spec["accessModes"][0].as_str() {
            Some("ReadOnlyMany") => AccessMode::MultiNodeReaderOnly,
            Some("ReadWriteMany") => AccessMode::MultiNodeMultiWriter,
            Some("ReadWriteOncePod") if counts_writers => AccessMode::SingleNodeSingleWriter,
            _ if counts_writers => AccessMode::SingleNodeMultiWriter,
            _ => AccessMode::SingleNodeWriter,
        };
        let group = group.filter(|_| driver.can(Capability::MountGroup));
        let mount = (!self.is_block()).then(|| MountVolume {
            fs_type: text(&self.spec, "csi.fsType").to_owned(),
            flags: mount_options(&self.spec),
            group: group.map(|group| group.to_string()).unwrap_or_default(),
        });
        VolumeCapability {
            block: self.is_block().then_some(()),
            mount,
            access_mode: Some(access_mode as i32),
        }
    }

    pub(super) fn attributes(&self) -> Strings {
        strings(&self.spec["csi"]["volumeAttributes"])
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

    /// The content of the Secret in this field, if it names one.
    pub(super) async fn secrets(&self, client: &Client, field: &str) -> Result<Strings, String> {
        let reference = &self.spec["csi"][field];
        let (namespace, name) = (text(reference, "namespace"), text(reference, "name"));
        if name.is_empty() {
            return Ok(Strings::new());
        }
        let secret =
            rest::object(client, &format!("/api/v1/namespaces/{namespace}/secrets/{name}")).await;
        let secret = secret.map_err(|error| format!("{field}: {error}"))?;
        let decode = |(key, value): (String, String)| match BASE64_STANDARD
            .decode(value)
            .map(String::from_utf8)
        {
            Ok(Ok(text)) => Ok((key, text)),
            _ => Err(format!("{field}: key {key} of Secret {name} is not UTF-8")),
        };
        strings(&secret["data"]).into_iter().map(decode).collect()
    }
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
    settings: &Value,
) -> Result<Option<(String, String)>, String> {
    let mut tokens = Value::Null;
    for request in items(settings, "tokenRequests") {
        let (audience, seconds) =
            (text(request, "audience"), request["expirationSeconds"].as_i64());
        tokens[audience] = request_token(client, pod, audience, seconds).await?["status"].take();
    }
    let key = "csi.storage.k8s.io/serviceAccount.tokens";
    Ok(tokens.is_object().then(|| (key.to_owned(), tokens.to_string())))
}

pub fn strings(map: &Value) -> Strings {
    let entries = map.as_object().into_iter().flatten();
    entries.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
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
            let volume = json!({"spec": {"accessModes": [mode], "csi": {"fsType": fs_type}}});
            let source = Source::persistent(Bound { claim: json!({}), volume }, read_only);
            let takes = source.takes_group(&json!({"fsGroupPolicy": policy}));
            assert_eq!(takes, wanted, "{policy} {fs_type} {mode} {read_only}");
        }
    }

    #[test]
    fn inline_volumes_need_the_drivers_consent() {
        let source = Source::inline(&Pod::default(), "v", &serde_json::Map::new());
        let check = |mode: &str| source.check_mode(&json!({"volumeLifecycleModes": [mode]}));
        assert_eq!(check("Ephemeral"), Ok(()));
        assert!(check("Persistent").is_err() && source.check_mode(&Value::Null).is_err());
    }
}
