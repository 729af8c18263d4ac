//! The built-in provisioner: one directory for each claim, on the node of its first pod.
//!
//! It makes those of its own host itself, and has those of other nodes made by their kubelets. A kubelet that
//! has a bin also takes the released volumes of this host.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::light::{Claim, Node, Pod, StorageClass, Volume};
use client::local_volume::{self, HOLDS_VOLUMES, OF_K3S, PREFIX, Step};
use kube::Client;
use kube::api::{DeleteParams, Patch};
use local_volumes::pattern::{self, PATH_PATTERN};
use local_volumes::{
    AMONG_VOLUMES, DeedLink, EPHEMERAL_CLAIM, Location, NEEDS_NEW_DIRECTORY, PATH_ON_DISK,
    SHARED_BY, UNPLACED, locate,
};
use serde_json::{Value, json};
use tokio::fs;

use super::disks::{self, PARAMETERS, PathConfig};
use super::orders::{self, Order, Orders};
use super::placement::{self, Placer};
use super::plan::{DEFAULT_CLASS, is_default};
use super::tenancy::{self, Directory};
use super::{CLASS, PROVISIONED_BY, PROVISIONER, binned, expansion, hollow, live};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::kit::{Collection, Controller, Reconciler, Requeue, Session};
use crate::objects::{BinPage, Light};

pub(super) const NAME: &str = objects::local_volume::PROVISIONER;
const CLASS_OF_K3S: &str = "local-path";
/// Annotation of a class: the source of its volumes, `local` or `hostPath`.
const VOLUME_TYPE: &str = "defaultVolumeType";
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Keeps a volume that is deleted before its claim until its directory is removed.
const FINALIZER: &str = "coracle.io/local-path";
/// Annotation of a released volume: a time at which its Node had no room for its order.
const HELD_UP_AT: &str = "coracle.io/held-up-at";
/// Interval of looks at a claim that waits for a corrected ConfigMap, another provisioner, or its predecessor's directory.
const RETRY: Duration = Duration::from_secs(5);

/// Configuration of the provisioner.
#[derive(Clone, Debug)]
pub struct LocalVolumes {
    /// The node on this host.
    pub node: String,
    /// False if this host runs no kubelet, so that only other nodes hold volumes.
    pub has_node: bool,
    /// Absolute path of the volumes' parent directory, created with the first of them.
    pub directory: PathBuf,
    /// True if it also stands for k3s's provisioner, which then must not run.
    pub serves_local_path: bool,
    /// True if it serves the classes of that provisioner, which kind has too, while the cluster has no pod of it.
    pub substitutes_local_path: bool,
    /// The disk for k3s's classes on the nodes that have none of their own.
    pub local_path_dir: Option<PathBuf>,
}

impl LocalVolumes {
    /// Creates the StorageClass, as the default unless there is one. An existing one follows the
    /// node's name, and one from a start with hollow pods is replaced.
    pub fn install_class<'a>(&'a self, admin: &'a Client) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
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
            let mut has_default = classes.iter().any(is_default);
            let of_k3s = self.serves_local_path.then_some((CLASS_OF_K3S, OF_K3S));
            for (name, provisioner) in of_k3s.into_iter().chain([(CLASS, NAME)]) {
                // Manifests bring k3s's class too, and have no topology in it.
                let topology = (provisioner == NAME).then_some(&nodes);
                let found = classes.iter().find(|class| class.name() == name);
                if let Some(class) = found.filter(|class| self.serves(Some(&class.provisioner))) {
                    expansion::allow(&objects, class).await?;
                }
                match found {
                    Some(existing) if existing.provisioner == NAME => {
                        objects
                            .patch(name, &Patch::Merge(json!({"allowedTopologies": nodes})))
                            .await?;
                    }
                    Some(_) => {}
                    None => {
                        let is_first = !std::mem::replace(&mut has_default, true);
                        let mut class = json!({
                            "apiVersion": "storage.k8s.io/v1",
                            "kind": "StorageClass",
                            "metadata": {"name": name, "annotations": {DEFAULT_CLASS: is_first.to_string()}},
                            "provisioner": provisioner,
                            "volumeBindingMode": "WaitForFirstConsumer",
                            "allowedTopologies": topology,
                            "allowVolumeExpansion": true,
                        });
                        if provisioner == OF_K3S {
                            class["metadata"]["annotations"][VOLUME_TYPE] = "local".into();
                        }
                        objects.create::<StorageClass>(&class).await?;
                    }
                }
            }
            Ok(())
        })
    }

    fn serves(&self, provisioner: Option<&str>) -> bool {
        provisioner == Some(NAME) || self.serves_local_path && provisioner == Some(OF_K3S)
    }

    /// A directory that came back after a power cut would have no volume, and would stay for ever.
    pub(super) async fn remove_directory(&self, path: &Path) -> io::Result<()> {
        match fs::remove_dir_all(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => {
                let parent = self.directory.clone();
                base::task::spawn_blocking(move || base::file::sync_directory(&parent)).await?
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
        (
            class.provisioner == NAME && unknown_parameters(class).next().is_some(),
            "parameters in the class other than nodePath and pathPattern",
        ),
        (!class.mount_options.is_empty(), "mountOptions in the class"),
    ];
    requests.into_iter().find_map(|(is_requested, name)| is_requested.then_some(name))
}

fn unknown_parameters(class: &StorageClass) -> impl Iterator<Item = &str> {
    class.parameters.keys().map(String::as_str).filter(|key| !PARAMETERS.contains(key))
}

/// True for the claim of a pod's ephemeral volume, whose name begins with that of the pod.
fn is_ephemeral(claim: &Claim) -> bool {
    let mut owners = claim.metadata.owner_references.iter().flatten();
    owners.any(|owner| owner.kind == "Pod" && claim.name().starts_with(&format!("{}-", owner.name)))
}

fn volume(name: &str, node: &str, path: &Path, claim: &Claim, class: &StorageClass) -> Value {
    let node = json!({"key": HOSTNAME, "operator": "In", "values": [node]});
    let mut annotations = json!({PROVISIONED_BY: NAME});
    if is_ephemeral(claim) {
        annotations[EPHEMERAL_CLAIM] = json!(claim.uid());
    }
    let kind = claim.annotation("volumeType").or(class.annotation(VOLUME_TYPE));
    let path = path.to_string_lossy();
    let (kind, source) = if kind.is_some_and(|kind| kind.eq_ignore_ascii_case("local")) {
        ("local", json!({"path": path}))
    } else {
        ("hostPath", json!({"path": path, "type": "Directory"}))
    };
    json!({
        "metadata": {
            "name": name, "annotations": annotations, "finalizers": [FINALIZER],
        },
        "spec": {
            "accessModes": claim.spec.access_modes,
            "capacity": {"storage": claim.spec.resources.requests.get("storage")},
            "claimRef": claim.reference(),
            kind: source,
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
            "persistentVolumeReclaimPolicy": class.reclaim_policy,
            "storageClassName": class.name(),
        },
    })
}

/// Opens a volume to all nodes. The holder makes, backs up and removes it.
fn share(volume: &mut Value, holder: &str) {
    volume["metadata"]["annotations"][SHARED_BY] = holder.into();
    let terms = &mut volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"];
    let own = terms[0].take();
    *terms = json!([own, {"matchExpressions": [{"key": HOSTNAME, "operator": "Exists"}]}]);
}

async fn create_directory(path: PathBuf) -> io::Result<()> {
    base::task::spawn_blocking(move || local_volumes::access::create_entry(&path)).await?
}

/// Runs until cancelled.
pub async fn run(context: Context, config: LocalVolumes) {
    let orders = Orders::default();
    let creator =
        Controller::new(&context, Creator { config: config.clone(), orders: orders.clone() })
            .reads::<StorageClass>()
            .reads::<Volume>()
            .reads::<BinPage>()
            .watches::<Node>(|delta, api| {
                if orders::has_news(delta) {
                    api.queue_matching(Creator::concerns);
                }
            });
    let creator = if config.substitutes_local_path { creator.reads::<Pod>() } else { creator };
    let remover =
        Controller::new(&context, Remover { config: config.clone(), orders: orders.clone() })
            .reads::<Claim>()
            .watches::<Node>(|delta, api| {
                if orders::has_news(delta) {
                    api.queue_matching(Remover::concerns);
                }
            });
    let serves_local_path = config.serves_local_path;
    let placer = placement::run(&context, Placer { serves_local_path, orders: orders.clone() });
    let resizer =
        expansion::run(&context, if serves_local_path { &[NAME, OF_K3S] } else { &[NAME] });
    let unowned = super::unowned::run(&context, config.directory);
    let returned = super::returned::run(&context, orders.clone());
    tokio::join!(
        creator.run(),
        remover.run(),
        orders::run(&context, orders.clone()),
        super::home::run(&context, orders.clone()),
        unowned,
        returned,
        super::takeover::run(&context, orders.clone()),
        placer,
        resizer
    );
}

struct Creator {
    config: LocalVolumes,
    orders: Orders,
}

impl Reconciler for Creator {
    type Object = Claim;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = NAME;

    fn concerns(claim: &Claim) -> bool {
        matches!(claim.annotation(PROVISIONER), Some(NAME | OF_K3S))
            && claim.spec.volume_name.is_empty()
            && !claim.is_terminating()
    }

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let name = format!("{PREFIX}{}", claim.uid());
        // The annotation alone is no authority: the claim's author can set it.
        let class = api.cache::<StorageClass>().find("", claim.class());
        let (Some(class), None) = (class, api.cache::<Volume>().find("", &name)) else {
            return Ok(None);
        };
        if !self.config.serves(Some(&class.provisioner)) {
            if !self.config.substitutes_local_path || class.provisioner != OF_K3S {
                return Ok(None);
            }
            if has_provisioner_pod(api) {
                return Ok(Some(RETRY));
            }
        }
        if let Some(request) = unsupported(claim, &class) {
            let message = format!("{NAME} makes directories and does not support {request}");
            api.warning(claim, "ProvisioningFailed", &message);
            return Ok(None);
        }
        if claim.selected_node().is_none() && !self.config.has_node {
            let message =
                "the server has no node; use a class with volumeBindingMode WaitForFirstConsumer";
            api.warning(claim, "ProvisioningFailed", message);
            return Ok(None);
        }
        let node = claim.selected_node().unwrap_or(&self.config.node);
        let config = disks::read_config(api, &class).await?;
        let created = match self.on_named_disk(api, claim, &class, &config, &name) {
            Err(message) => {
                api.warning(claim, "ProvisioningFailed", &message);
                return Ok(Some(RETRY));
            }
            Ok(Some(volume)) => api.create::<Volume>("", volume).await,
            Ok(None) => match self.directory(api, claim, node, &name).await {
                Ok(None) => return Ok(None),
                Ok(Some(path)) => {
                    api.create::<Volume>("", volume(&name, node, &path, claim, &class)).await
                }
                Err(error) => Err(error),
            },
        };
        for key in unknown_parameters(&class) {
            api.warning(claim, "IgnoredSetting", &format!("{NAME} ignores the parameter {key}"));
        }
        for note in super::ignored_scripts(&config) {
            api.warning(claim, "IgnoredSetting", &note);
        }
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

/// True if local-path-provisioner is installed, by its manifest or by its chart.
fn has_provisioner_pod(api: &Session) -> bool {
    api.cache::<Pod>().list().iter().any(|pod| {
        let names = ["app", "app.kubernetes.io/name"].map(|key| pod.label(key));
        names.contains(&Some("local-path-provisioner"))
    })
}

/// A volume whose claim is gone, and whose data has yet to leave `path`.
fn predecessor(api: &Session, node: &str, path: &Path) -> Option<Arc<Volume>> {
    let has_claim = |volume: &Volume| {
        let named = volume.spec.claim_ref.as_ref();
        let claim = named.and_then(|it| api.cache::<Claim>().find(&it.namespace, &it.name));
        claim.is_some_and(|claim| volume.is_reserved_for(&claim))
    };
    api.cache::<Volume>().list().into_iter().find(|volume| {
        volume.home().as_deref() == Some(path)
            && (volume.only_host() == Some(node) || volume.annotation(SHARED_BY).is_some())
            && volume.spec.persistent_volume_reclaim_policy == "Delete"
            && !has_claim(volume)
    })
}

impl Creator {
    /// The PersistentVolume of a claim whose class names its place. `None` for an ordinary entry of the node.
    fn on_named_disk(
        &self,
        api: &Session,
        claim: &Claim,
        class: &StorageClass,
        config: &BTreeMap<String, String>,
        name: &str,
    ) -> std::result::Result<Option<Value>, String> {
        let host = claim.selected_node().unwrap_or(&self.config.node);
        let node = api.cache::<Node>().find("", host);
        let target = node.as_ref().and_then(|node| local_volume::target(&node.metadata));
        let own = node.as_ref().and_then(|node| local_volume::directory(&node.metadata));
        let takes_default = class.provisioner == OF_K3S && target.is_some() && target == own;
        let config = PathConfig::parse(config, class)?;
        let named = config.disks(class, host)?;
        let shared = named
            .first()
            .map(PathBuf::as_path)
            .filter(|disk| *disk == Path::new(&config.shared_file_system_path));
        let disk = shared
            .or(disks::choose(&named, name))
            .or(self.config.local_path_dir.as_deref().filter(|_| takes_default))
            .filter(|disk| Some(*disk) != own && Some(*disk) != target);
        let is_shared = shared.is_some() && disk.is_some();
        if !is_shared && !config.shared_file_system_path.is_empty() {
            let message = format!(
                "the volume is bound to node {host}: sharedFileSystemPath must not be that node's directory of volumes, or differ from nodePath"
            );
            api.warning(claim, "IgnoredSetting", &message);
        }
        if disk.is_none() && !class.parameters.contains_key(PATH_PATTERN) {
            return Ok(None);
        }
        let target = target.ok_or_else(|| {
            format!("node {host} holds no local volumes, or needs an upgrade to use a named disk")
        })?;
        let below = pattern::path(class, name, claim)?;
        let path = disk.unwrap_or(target).join(&below);
        if let Some(other) = predecessor(api, host, &path) {
            return Err(format!(
                "waiting for the volume {} to leave {}",
                other.name(),
                path.display()
            ));
        }
        let directory = tenancy::check(class, claim, host, &path, &api.cache::<Volume>().list())?;
        let mut volume = volume(name, host, &path, claim, class);
        if directory == Directory::OnlyNew {
            volume["metadata"]["annotations"][NEEDS_NEW_DIRECTORY] = "true".into();
        }
        volume["metadata"]["annotations"][PATH_ON_DISK] = json!(below.to_string_lossy());
        volume["metadata"]["annotations"][UNPLACED] =
            if disk.is_some() { "true" } else { AMONG_VOLUMES }.into();
        if is_shared {
            share(&mut volume, host);
        }
        Ok(Some(volume))
    }

    /// The volume's directory, once it exists.
    async fn directory(
        &self,
        api: &Session,
        claim: &Claim,
        node: &str,
        name: &str,
    ) -> Result<Option<PathBuf>> {
        let found = api.cache::<Node>().find("", node);
        let is_binned = found.as_ref().is_some_and(|found| binned::contains(api, found, name));
        if node == self.config.node && !is_binned {
            let path = self.config.directory.join(name);
            return match create_directory(path.clone()).await {
                Ok(()) => Ok(Some(path)),
                Err(source) => Err(Error::Directory { verb: "create", path, source }),
            };
        }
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
        let order = Order { volume: name, namespace: claim.namespace(), step: Step::Create };
        if self.orders.is_done(api, claim, holder, order).await? {
            return Ok(Some(parent.join(name)));
        }
        let message =
            format!("Node {node} is asked for a directory; a failure is an event of the Node");
        api.normal(claim, "Provisioning", &message);
        Ok(None)
    }
}

struct Remover {
    config: LocalVolumes,
    orders: Orders,
}

impl Reconciler for Remover {
    type Object = Volume;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = NAME;

    fn concerns(volume: &Volume) -> bool {
        matches!(volume.annotation(PROVISIONED_BY), Some(NAME | OF_K3S))
            && volume.status.phase != "Bound"
    }

    async fn reconcile(&self, api: &Session, volume: &Volume) -> Result<Requeue> {
        if self.config.serves(volume.annotation(PROVISIONED_BY)) && volume.is_due_for_deletion() {
            if self.is_held_up(api, volume) {
                return Ok(Some(RETRY));
            }
            let Some(present) = live::due_for_deletion(api, volume).await? else { return Ok(None) };
            match self.remove(api, &present).await? {
                Data::Awaited => return Ok(None),
                Data::Gone if !present.is_terminating() => api.delete(&present).await?,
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
    /// True if the volume's order waits for room in its Node. That saves a read of each waiting volume at each change of the Node.
    ///
    /// Now and then one volume goes on nevertheless, if a full store would let it skip the bin.
    fn is_held_up(&self, api: &Session, volume: &Volume) -> bool {
        let node = volume.only_host().and_then(|host| api.cache::<Node>().find("", host));
        node.is_some_and(|node| {
            let may_skip_bin = node.name() == self.config.node
                && volume.annotation(PATH_ON_DISK).is_none()
                && !volume.is_kept_by_undo();
            local_volume::has_bin(&node.metadata)
                && self.orders.lacks_room(api, &node, &Order::for_volume(volume, Step::Delete))
                && !(may_skip_bin && self.orders.take_probe_turn(api, &node))
        })
    }

    /// True once the kubelet of this host has the volume in its bin. Fails if the store is full.
    ///
    /// Only a write tells that. An order without room is none, and no room comes, since the kubelet cannot answer.
    async fn send_to_bin(&self, api: &Session, volume: &Volume, node: &Node) -> Result<bool> {
        let order = Order::for_volume(volume, Step::Delete);
        if self.orders.lacks_room(api, node, &order) {
            let note = json!({"metadata": {"annotations": {HELD_UP_AT: api.now().to_string()}}});
            api.update(volume, note).await.inspect_err(|_| self.orders.note_failure(api, node))?;
        }
        self.orders.is_done(api, volume, node, order).await
    }

    /// A kubelet may only read the volumes that name its node.
    fn own_node_with_bin(&self, api: &Session, volume: &Volume) -> Option<Arc<Node>> {
        let node = api.cache::<Node>().find("", &self.config.node)?;
        let is_here = volume.only_host() == Some(node.name());
        (is_here && local_volume::has_bin(&node.metadata)).then_some(node)
    }

    async fn remove(&self, api: &Session, volume: &Volume) -> Result<Data> {
        let stays = |message: String| {
            api.warning(volume, "VolumeFailedDelete", &message);
            Ok(Data::Stays)
        };
        if super::takeover::is_pending(api, volume) {
            return stays(
                "its data stays until a node with the shared file system has taken it over"
                    .to_owned(),
            );
        }
        // Always in the own directory and after the volume's name: the object could point anywhere.
        let path = local_volume::place(&self.config.directory, volume.name(), volume.path());
        // Only a kubelet knows which disks its node may use.
        let is_on_disk = volume.annotation(PATH_ON_DISK).is_some()
            || DeedLink::read(&self.config.directory, &path).is_some();
        if let Some(host) =
            volume.only_host().filter(|host| is_on_disk || *host != self.config.node)
        {
            let node = api.cache::<Node>().find("", host);
            match node.filter(|node| local_volume::directory(&node.metadata).is_some()) {
                Some(node) => {
                    let is_gone = self
                        .orders
                        .is_done(api, volume, &node, Order::for_volume(volume, Step::Delete))
                        .await?;
                    return Ok(if is_gone { Data::Gone } else { Data::Awaited });
                }
                // This host had that name.
                None if path.exists() && !is_on_disk => {}
                None => {
                    return stays(format!(
                        "node {host} is gone or holds no local volumes; remove the volume and its data"
                    ));
                }
            }
        }
        let named = volume.path().unwrap_or_default();
        let location =
            locate(&self.config.directory, &local_volumes::Volume::new(&volume.metadata, named))
                .map_err(|source| Error::Directory { verb: "find", path: path.clone(), source })?;
        // Nothing tells whose a volume of k3s was, once its directory has gone.
        let is_of_k3s = !path.ends_with(volume.name())
            && (volume.is_terminating() || !Path::new(named).exists());
        if location == Location::Unmanaged && Path::new(named) != path && !is_of_k3s {
            return stays(format!(
                "its hostPath is not {}; remove it and its data",
                path.display()
            ));
        }
        if let Some(node) = self.own_node_with_bin(api, volume) {
            match self.send_to_bin(api, volume, &node).await {
                Ok(is_gone) => return Ok(if is_gone { Data::Gone } else { Data::Awaited }),
                Err(error) if volume.is_kept_by_undo() => return Err(error),
                // A full disk takes no order, and needs the space.
                Err(error) if error.status().is_some_and(|status| status.code == 507) => {}
                Err(error) => return Err(error),
            }
        }
        match self.config.remove_directory(&path).await {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                let error = Error::Directory { verb: "remove", path, source };
                api.warning(volume, "VolumeFailedDelete", &error.message());
                Err(error)
            }
            _ => Ok(Data::Gone),
        }
    }
}
