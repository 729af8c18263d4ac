//! The controller: it reconciles one PersistentVolume on all nodes.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use base::order::CollectOrdered;
use client::cache::Term;
use client::light::csi::{Attachment, Driver};
use client::light::{Claim, Node, Pod, Volume};
use client::{Delta, ObjectKey};
use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::objects::{Attached, NodeVolumes};
use super::plan::{Facts, Health, Phase, Step, plan};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session, earliest, versions};
use crate::objects::{Light, PodExt};

/// Annotation of the nodes whose kubelets leave attaching to this controller.
const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, AttachDetach::default())
        .watches::<Pod>(|delta, api| queue_of_pod(api, delta.object()))
        .watches::<Claim>(|delta, api| api.queue("", &delta.object().spec.volume_name))
        .watches::<Attachment>(|delta, api| api.queue("", delta.object().volume()))
        .watches::<Driver>(|delta, api| {
            if changes(delta, |driver| driver.spec.attach_required) {
                api.queue_all(AttachDetach::concerns);
            }
        })
        .watches::<Node>(|delta, api| {
            if changes(delta, health) {
                queue_of_node(api, delta.object().name());
            }
        })
        .watches::<NodeVolumes>(|delta, api| {
            if changes(delta, is_managed) {
                queue_of_node(api, delta.object().name());
            }
            if changes(delta, |node| node.status.clone()) {
                versions(delta).for_each(|node| queue_listed(api, node));
            }
        });
    controller.run().await;
}

/// False for an update that leaves this aspect as it was.
fn changes<K, T: PartialEq>(delta: &Delta<K>, aspect: impl Fn(&K) -> T) -> bool {
    !matches!(delta, Delta::Updated { old, new } if aspect(&**old) == aspect(&**new))
}

fn queue_of_pod(api: &Session, pod: &Pod) {
    for volume in &pod.spec.volumes {
        let name = volume.claim_name(pod.name());
        if let Some(claim) = api.cache::<Claim>().find(pod.namespace(), &name) {
            api.queue("", &claim.spec.volume_name);
        }
    }
}

/// Queues the volumes that are wanted on a node, attached to it or listed by it.
fn queue_of_node(api: &Session, node: &str) {
    api.pods_on(node).iter().for_each(|pod| queue_of_pod(api, pod));
    let by_node = |attachment: &Attachment| vec![Term::of(attachment.node())];
    for attachment in api.cache::<Attachment>().with(by_node, Term::of(node)) {
        api.queue("", attachment.volume());
    }
    if let Some(node) = api.cache::<NodeVolumes>().find("", node) {
        queue_listed(api, &node);
    }
}

fn queue_listed(api: &Session, node: &NodeVolumes) {
    let attached = node.status.volumes_attached.iter().map(|one| &one.name);
    for name in attached.chain(&node.status.volumes_in_use) {
        api.queue_with::<Volume>(by_unique_name, Term::of(name));
    }
}

fn by_unique_name(volume: &Volume) -> Vec<Term> {
    vec![Term::of(unique_name(volume))]
}

fn by_listed(node: &NodeVolumes) -> Vec<Term> {
    node.status.volumes_attached.iter().map(|one| Term::of(&one.name)).collect()
}

#[derive(Default)]
struct AttachDetach {
    /// By node.
    unwanted_since: Memory<HashMap<String, Duration>>,
}

impl Reconciler for AttachDetach {
    type Object = Volume;
    const ACCOUNT: &'static str = "attachdetach-controller";
    /// More would conflict on a node's status, and on PersistentVolumes with one handle.
    const WORKERS: usize = 1;

    fn concerns(volume: &Volume) -> bool {
        volume.spec.csi.is_some()
    }

    async fn reconcile(&self, api: &Session, volume: &Volume) -> Result<Requeue> {
        let mut usage = Usage::read(api, volume);
        let (mut since, mut requeue) = (self.unwanted_since.get(volume), None);
        let nodes = usage.nodes();
        since.retain(|node, _| nodes.contains(node) && !usage.pods.contains_key(node));
        for node in nodes.iter().filter(|node| !usage.pods.contains_key(*node)) {
            since.entry(node.clone()).or_insert(api.context.monotonic());
        }
        self.unwanted_since.set(volume, since.clone());
        for node in &nodes {
            requeue = earliest(requeue, usage.advance(node, since.get(node)).await?);
        }
        Ok(requeue)
    }

    fn forget(&self, key: &ObjectKey) {
        self.unwanted_since.forget(key);
    }
}

/// The pods and attachments of a volume by node, through all PersistentVolumes with its handle.
struct Usage<'a> {
    api: &'a Session,
    volume: &'a Volume,
    name: String,
    pods: HashMap<String, Vec<Arc<Pod>>>,
    attachments: HashMap<String, Arc<Attachment>>,
}

impl<'a> Usage<'a> {
    fn read(api: &'a Session, volume: &'a Volume) -> Self {
        let mut aliases = api.cache::<Volume>().with(by_unique_name, Term::of(unique_name(volume)));
        aliases.retain(|other| other.spec.csi == volume.spec.csi);
        let by_volume = |attachment: &Attachment| vec![Term::of(attachment.volume())];
        let mut attachments = Vec::<Arc<Attachment>>::new();
        for alias in &aliases {
            attachments.extend(api.cache::<Attachment>().with(by_volume, Term::of(alias.name())));
        }
        attachments.retain(|one| one.name() == attachment_name(volume, one.node()));
        let attachments = attachments.into_iter().map(|one| (one.node().to_owned(), one)).collect();
        let driver = api.cache::<Driver>().find("", source(volume).0);
        let mut pods = HashMap::<_, Vec<_>>::new();
        if driver.is_none_or(|driver| driver.spec.attach_required != Some(false)) {
            for pod in aliases.iter().flat_map(|alias| users(api, alias)) {
                pods.entry(pod.node().unwrap_or_default().to_owned()).or_default().push(pod);
            }
        }
        pods.retain(|node, _| {
            api.cache::<NodeVolumes>().find("", node).is_some_and(|node| is_managed(&node))
        });
        Self { api, volume, name: unique_name(volume), pods, attachments }
    }

    fn nodes(&self) -> BTreeSet<String> {
        let nodes = self.api.cache::<NodeVolumes>().with(by_listed, Term::of(&self.name));
        let listing = nodes.iter().map(|node| node.name().to_owned());
        listing.chain(self.pods.keys().chain(self.attachments.keys()).cloned()).collect_set()
    }

    fn facts(&self, name: &str, node: &NodeVolumes, unwanted_since: Option<&Duration>) -> Facts {
        let is_shared = self.volume.spec.access_modes.iter().any(|mode| mode.ends_with("Many"));
        Facts {
            phase: match self.attachments.get(name) {
                None => Phase::Detached,
                Some(one) if one.is_terminating() => Phase::Detaching,
                Some(one) if one.status.attached => Phase::Attached,
                Some(_) => Phase::Attaching,
            },
            unwanted_for: unwanted_since
                .map(|since| self.api.context.monotonic().saturating_sub(*since)),
            is_taken: !is_shared && !self.attachments.is_empty(),
            is_in_use: node.status.volumes_in_use.contains(&self.name),
            is_listed: is_listed(node, &self.name),
            health: self
                .api
                .cache::<Node>()
                .find("", name)
                .map_or(Health::NotReady, |node| health(&node)),
        }
    }

    async fn advance(&mut self, name: &str, unwanted_since: Option<&Duration>) -> Result<Requeue> {
        let (api, volume) = (self.api, self.volume.name());
        let node = api.cache::<NodeVolumes>().find("", name).unwrap_or_default();
        let mut listed = node.status.volumes_attached.clone();
        listed.retain(|one| one.name != self.name);
        match plan(self.facts(name, &node, unwanted_since)) {
            Step::Nothing => {
                let attachment = self.attachments.get(name);
                if let Some(error) =
                    attachment.and_then(|one| Some(&one.status.attach_error.as_ref()?.message))
                {
                    self.warn(
                        name,
                        &format!("AttachVolume.Attach failed for volume {volume:?} : {error}"),
                    );
                }
            }
            Step::Attach => self.attach(name).await?,
            Step::RefuseMultiAttach => {
                let cause = "Volume is already exclusively attached to one node and can't be attached to another";
                self.warn(name, &format!("Multi-Attach error for volume {volume:?} {cause}"));
            }
            Step::List => {
                listed.push(Attached { name: self.name.clone(), device_path: String::new() });
                api.update(&*node, json!({"status": {"volumesAttached": listed}})).await?;
                let message = format!("AttachVolume.Attach succeeded for volume {volume:?}");
                self.pods[name]
                    .iter()
                    .for_each(|pod| api.normal(&**pod, "SuccessfulAttachVolume", &message));
            }
            Step::Unlist => {
                api.update(&*node, json!({"status": {"volumesAttached": listed}})).await?
            }
            Step::Wait(time) => return Ok(Some(time)),
            Step::Detach => api.delete(&*self.attachments[name]).await?,
        }
        Ok(None)
    }

    async fn attach(&mut self, node: &str) -> Result<()> {
        let volume = self.volume;
        let spec = json!({"attacher": source(volume).0, "nodeName": node, "source": {"persistentVolumeName": volume.name()}});
        let attachment = json!({"metadata": {"name": attachment_name(volume, node)}, "spec": spec});
        self.attachments.insert(node.to_owned(), Arc::new(self.api.create("", attachment).await?));
        Ok(())
    }

    fn warn(&self, node: &str, message: &str) {
        for pod in self.pods.get(node).into_iter().flatten() {
            self.api.warning(&**pod, "FailedAttachVolume", message);
        }
    }
}

/// The unfinished pods with the volume's claim.
fn users(api: &Session, volume: &Volume) -> Vec<Arc<Pod>> {
    let claim = volume
        .spec
        .claim_ref
        .as_ref()
        .and_then(|one| api.cache::<Claim>().find(&one.namespace, &one.name));
    let claim = claim
        .filter(|claim| claim.spec.volume_name == volume.name() && volume.is_reserved_for(claim));
    let Some(claim) = claim else { return Vec::new() };
    let mut pods = api.pods_with_claim(claim.namespace(), claim.name());
    pods.retain(|pod| !pod.is_finished());
    pods
}

/// Driver and handle.
fn source(volume: &Volume) -> (&str, &str) {
    volume.spec.csi.as_ref().map_or(("", ""), |csi| (&csi.driver, &csi.volume_handle))
}

/// The volume's name in a node's status.
fn unique_name(volume: &Volume) -> String {
    let (driver, handle) = source(volume);
    format!("kubernetes.io/csi/{driver}^{handle}")
}

/// Kubelets compute the same name.
fn attachment_name(volume: &Volume, node: &str) -> String {
    let (driver, handle) = source(volume);
    format!("csi-{}", HEXLOWER.encode(&Sha256::digest([handle, driver, node].concat())))
}

fn is_managed(node: &NodeVolumes) -> bool {
    node.annotation(MANAGED).is_some()
}

fn is_listed(node: &NodeVolumes, name: &str) -> bool {
    node.status.volumes_attached.iter().any(|one| one.name == name)
}

fn health(node: &Node) -> Health {
    match node.is_ready() {
        _ if node.spec.taints.iter().any(|taint| taint.key == OUT_OF_SERVICE) => {
            Health::OutOfService
        }
        true => Health::Ready,
        false => Health::NotReady,
    }
}
