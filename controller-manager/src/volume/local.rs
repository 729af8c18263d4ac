//! The built-in provisioner: one directory for each claim, on the node of its first pod.
//!
//! It makes those of its own host itself, and has those of other nodes made by their kubelets.

use std::io;
use std::path::{Path, PathBuf};

use client::light::{Claim, Node, StorageClass, Volume};
use client::local_volume::{self, HOLDS_VOLUMES, PREFIX, Step};
use kube::Client;
use kube::api::{DeleteParams, Patch};
use serde_json::{Value, json};
use tokio::fs;

use super::plan::{DEFAULT_CLASS, is_default};
use super::{CLASS, PROVISIONED_BY, PROVISIONER, hollow, orders};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::kit::{Collection, Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

pub(super) const NAME: &str = "coracle.io/local-path";
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Keeps a volume that is deleted before its claim until its directory is removed.
const FINALIZER: &str = "coracle.io/local-path";

/// Configuration of the provisioner.
#[derive(Clone, Debug)]
pub struct LocalVolumes {
    /// The node on this host.
    pub node: String,
    /// Absolute path of the volumes' parent directory, created with the first of them.
    pub directory: PathBuf,
}

impl LocalVolumes {
    /// Creates the StorageClass, as the default unless there is one. An existing one follows the
    /// node's name, and one from a start with hollow pods is replaced.
    pub async fn install_class(&self, admin: &Client) -> Result<()> {
        let objects = Collection::of::<StorageClass>(admin, "");
        let mut classes: Vec<StorageClass> = objects.list().await?;
        let hollow = classes
            .iter()
            .position(|class| class.name() == CLASS && class.provisioner == hollow::NAME);
        if let Some(index) = hollow {
            objects.delete(CLASS, &DeleteParams::default()).await?;
            classes.remove(index);
        }
        let nodes = json!([
            {"matchLabelExpressions": [{"key": HOSTNAME, "values": [self.node]}]},
            {"matchLabelExpressions": [{"key": HOLDS_VOLUMES, "values": ["true"]}]},
        ]);
        let has_default = classes.iter().any(is_default);
        let existing = classes.iter().find(|class| class.name() == CLASS);
        if let Some(existing) = existing {
            if existing.provisioner == NAME {
                objects.patch(CLASS, &Patch::Merge(json!({"allowedTopologies": nodes}))).await?;
            }
            return Ok(());
        }
        let class = json!({
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": CLASS, "annotations": {DEFAULT_CLASS: (!has_default).to_string()}},
            "provisioner": NAME,
            "volumeBindingMode": "WaitForFirstConsumer",
            "allowedTopologies": nodes,
        });
        objects.create::<StorageClass>(&class).await.map(drop)
    }

    /// A directory that came back after a power cut would have no volume, and would stay for ever.
    pub(super) async fn remove_directory(&self, path: &Path) -> io::Result<()> {
        match fs::remove_dir_all(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => {
                let parent = self.directory.clone();
                tokio::task::spawn_blocking(move || base::file::sync_directory(&parent)).await?
            }
        }
    }
}

/// The part of a request that a directory cannot satisfy.
fn unsupported(claim: &Claim, class: &StorageClass) -> Option<&'static str> {
    let spec = &claim.spec;
    let requests = [
        (spec.volume_mode == "Block", "volumeMode Block"),
        (spec.selector.is_some(), "a selector"),
        (spec.data_source_ref.is_some(), "a data source"),
        (
            spec.volume_attributes_class_name.as_ref().is_some_and(|name| !name.is_empty()),
            "volumeAttributesClassName",
        ),
        (!class.parameters.is_empty(), "parameters in the class"),
        (!class.mount_options.is_empty(), "mountOptions in the class"),
    ];
    requests.into_iter().find_map(|(is_requested, name)| is_requested.then_some(name))
}

fn volume(name: &str, node: &str, path: &Path, claim: &Claim, class: &StorageClass) -> Value {
    let node = json!({"key": HOSTNAME, "operator": "In", "values": [node]});
    json!({
        "metadata": {
            "name": name, "annotations": {PROVISIONED_BY: NAME}, "finalizers": [FINALIZER],
        },
        "spec": {
            "accessModes": claim.spec.access_modes,
            "capacity": {"storage": claim.spec.resources.requests.get("storage")},
            "claimRef": claim.reference(),
            "hostPath": {"path": path.to_string_lossy(), "type": "Directory"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
            "persistentVolumeReclaimPolicy": class.reclaim_policy,
            "storageClassName": class.name(),
        },
    })
}

async fn create_directory(path: PathBuf) -> io::Result<()> {
    tokio::task::spawn_blocking(move || local_volume::create_directory(&path)).await?
}

/// Runs until cancelled.
pub async fn run(context: Context, config: LocalVolumes) {
    let creator = Controller::new(&context, Creator(config.clone()))
        .reads::<StorageClass>()
        .reads::<Volume>()
        .watches::<Node>(|delta, api| {
            if orders::has_news(delta) {
                api.queue_matching(Creator::concerns);
            }
        });
    let remover =
        Controller::new(&context, Remover(config.clone())).watches::<Node>(|delta, api| {
            if orders::has_news(delta) {
                api.queue_matching(Remover::concerns);
            }
        });
    let unowned = super::unowned::run(&context, config.directory);
    tokio::join!(creator.run(), remover.run(), orders::run(&context), unowned);
}

struct Creator(LocalVolumes);

impl Reconciler for Creator {
    type Object = Claim;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = NAME;

    fn concerns(claim: &Claim) -> bool {
        claim.annotation(PROVISIONER) == Some(NAME)
            && claim.spec.volume_name.is_empty()
            && !claim.is_terminating()
    }

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let name = format!("{PREFIX}{}", claim.uid());
        // The annotation alone is no authority: the claim's author can set it.
        let class = api
            .cache::<StorageClass>()
            .find("", claim.class())
            .filter(|class| class.provisioner == NAME);
        let (Some(class), None) = (class, api.cache::<Volume>().find("", &name)) else {
            return Ok(None);
        };
        if let Some(request) = unsupported(claim, &class) {
            let message = format!("{NAME} makes directories and does not support {request}");
            api.warning(claim, "ProvisioningFailed", &message);
            return Ok(None);
        }
        let node = claim.selected_node().unwrap_or(&self.0.node);
        let created = match self.directory(api, claim, node, &name).await {
            Ok(None) => return Ok(None),
            Ok(Some(path)) => {
                api.create::<Volume>("", volume(&name, node, &path, claim, &class)).await
            }
            Err(error) => Err(error),
        };
        // A conflict on the Node is only a reason to look again.
        let is_news = |error: &Error| error.status().is_none_or(|status| status.code != 409);
        created.inspect_err(|error| {
            if is_news(error) {
                api.warning(claim, "ProvisioningFailed", &error.message());
            }
        })?;
        api.normal(
            claim,
            "ProvisioningSucceeded",
            &format!("Successfully provisioned volume {name}"),
        );
        Ok(None)
    }
}

impl Creator {
    /// The volume's directory, once it exists.
    async fn directory(
        &self,
        api: &Session,
        claim: &Claim,
        node: &str,
        name: &str,
    ) -> Result<Option<PathBuf>> {
        if node == self.0.node {
            let path = self.0.directory.join(name);
            return match create_directory(path.clone()).await {
                Ok(()) => Ok(Some(path)),
                Err(source) => Err(Error::Directory { verb: "create", path, source }),
            };
        }
        let found = api.cache::<Node>().find("", node);
        let holder = found
            .as_deref()
            .and_then(|found| Some((found, local_volume::directory(&found.metadata)?)));
        let Some((holder, parent)) = holder else {
            let message = format!(
                "node {node} holds no local volumes; let allowedTopologies of the class select the label {HOLDS_VOLUMES}=true, as the class {CLASS} does"
            );
            api.warning(claim, "ProvisioningFailed", &message);
            return Ok(None);
        };
        if orders::is_done(api, holder, name, Step::Create).await? {
            return Ok(Some(parent.join(name)));
        }
        let message =
            format!("Node {node} is asked for a directory; a failure is an event of the Node");
        api.normal(claim, "Provisioning", &message);
        Ok(None)
    }
}

struct Remover(LocalVolumes);

impl Reconciler for Remover {
    type Object = Volume;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = NAME;

    fn concerns(volume: &Volume) -> bool {
        volume.annotation(PROVISIONED_BY) == Some(NAME) && volume.status.phase != "Bound"
    }

    async fn reconcile(&self, api: &Session, volume: &Volume) -> Result<Requeue> {
        if volume.is_due_for_deletion() {
            match self.remove(api, volume).await? {
                Data::Awaited => return Ok(None),
                Data::Gone if !volume.is_terminating() => api.delete(volume).await?,
                Data::Gone | Data::Stays => {}
            }
        }
        if volume.is_terminating() && volume.has_finalizer(FINALIZER) {
            api.remove_finalizer(volume, FINALIZER).await?;
        }
        Ok(None)
    }
}

/// The state of a released volume's directory.
enum Data {
    Gone,
    /// Another node has yet to remove it.
    Awaited,
    /// It is out of reach, and an event says so.
    Stays,
}

impl Remover {
    async fn remove(&self, api: &Session, volume: &Volume) -> Result<Data> {
        let stays = |message: String| {
            api.warning(volume, "VolumeFailedDelete", &message);
            Ok(Data::Stays)
        };
        // Derived from the name, never taken from the object, which could point anywhere.
        let path = self.0.directory.join(volume.name());
        if let Some(host) = volume.only_host().filter(|host| *host != self.0.node) {
            let node = api.cache::<Node>().find("", host);
            match node.filter(|node| local_volume::directory(&node.metadata).is_some()) {
                Some(node) => {
                    let is_gone = orders::is_done(api, &node, volume.name(), Step::Delete).await?;
                    return Ok(if is_gone { Data::Gone } else { Data::Awaited });
                }
                // This host had that name.
                None if path.exists() => {}
                None => {
                    return stays(format!(
                        "node {host} is gone or holds no local volumes; remove the volume and its data"
                    ));
                }
            }
        }
        let named = volume.spec.host_path.as_ref().and_then(|source| source["path"].as_str());
        if named != path.to_str() {
            return stays(format!(
                "its hostPath is not {}; remove it and its data",
                path.display()
            ));
        }
        match self.0.remove_directory(&path).await {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                let error = Error::Directory { verb: "remove", path, source };
                api.warning(volume, "VolumeFailedDelete", &error.message());
                Err(error)
            }
            _ => Ok(Data::Gone),
        }
    }
}
