//! The known facts of a cluster at one time.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;

use apiserver::history::api::{Change, Health};
use serde_json::Value;

use crate::fields::{name, namespace};
use crate::observed::Observed;
use crate::rules::custom::Unready;
use crate::{Infrastructure, Kind, Problem, Reference, Unchecked};

/// kubectl's copy of the whole object.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The API groups of policies that can allow what a NetworkPolicy forbids.
const POLICY_GROUPS: [&str; 4] =
    ["cilium.io", "crd.projectcalico.org", "crd.antrea.io", "policy.networking.k8s.io"];

type ByName = BTreeMap<String, Arc<Value>>;

/// The input of [`crate::diagnose`], filled from lists or kept current by watches. A clone shares the objects.
///
/// A kind is unknown until [`State::replace`] has been called for it. No rule takes an object of an unknown kind, or
/// one outside [`State::namespace`], for missing.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// The only namespace that was read, if not all were.
    pub namespace: Option<String>,
    /// By kind and namespace. Clones share the names of a namespace until it changes.
    objects: BTreeMap<Kind, BTreeMap<String, Arc<ByName>>>,
    /// The kinds that could not be read, with the reason.
    unread: BTreeMap<Kind, String>,
    pub evidence: Evidence,
    pub infrastructure: Infrastructure,
    /// Problems that the caller has found on its machine. Pods on a node are folded into the first problem whose
    /// subject is `node NAME`, if that node is not ready.
    pub known: Vec<Problem>,
    pub unchecked: Vec<Unchecked>,
}

/// The facts that cannot be watched. [`crate::read::evidence`] fetches them.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The newest first.
    pub changes: Vec<Change>,
    /// The objects before those of the changes that a search can replay, by the ID of the change.
    pub former_states: HashMap<i64, Value>,
    /// The workloads that have ever worked.
    pub health: HashMap<Reference, Health>,
    /// True if the server keeps that record, and the user may read it.
    pub has_health: bool,
    /// The last lines of a failing container, without the values of its Secrets, by the UID of its pod.
    pub logs: HashMap<String, String>,
    /// The TCP addresses on which a pod listens, by its UID.
    pub listeners: HashMap<String, Vec<SocketAddr>>,
    /// The names of the keys in the Secrets and ConfigMaps of failing pods.
    pub keys: HashMap<Reference, Vec<String>>,
    /// The keys in pods' Secrets whose value is one line with a newline at its end.
    pub trailing_newlines: HashMap<Reference, BTreeSet<String>>,
    /// The DNS names of the certificates in each Secret of a webhook's pods.
    pub certified: HashMap<Reference, Vec<String>>,
    /// The Secrets that an Ingress was refused as certificates, and whose type is not that of one.
    pub not_tls: HashSet<Reference>,
    /// The outcomes of requests, lookups, connections and calls to the API.
    pub observed: Observed,
    /// The custom objects whose condition `Ready` is false.
    pub unready: Vec<Unready>,
    /// Those that attach to Gateways and routes.
    pub policies: Vec<http_ports::Policy>,
    pub unchecked: Vec<Unchecked>,
}

impl State {
    /// Sets all objects of a kind. A kind that the server does not define has none.
    pub fn replace(&mut self, kind: Kind, objects: Vec<Value>) {
        self.unread.remove(&kind);
        self.objects.insert(kind, BTreeMap::new());
        for object in objects {
            self.insert(kind, object);
        }
    }

    /// Adds or updates an object. Of a Secret, only metadata without annotations is kept.
    pub fn insert(&mut self, kind: Kind, mut object: Value) {
        trim(kind, &mut object);
        let namespaces = self.objects.entry(kind).or_default();
        let names = namespaces.entry(namespace(&object).to_owned()).or_default();
        Arc::make_mut(names).insert(name(&object).to_owned(), Arc::new(object));
    }

    pub fn remove(&mut self, kind: Kind, object: &Value) {
        let Some(namespaces) = self.objects.get_mut(&kind) else { return };
        let Some(names) = namespaces.get_mut(namespace(object)) else { return };
        Arc::make_mut(names).remove(name(object));
        if names.is_empty() {
            namespaces.remove(namespace(object));
        }
    }

    /// Makes a kind unknown. Kinds with the same reason share one entry of what was not checked.
    pub fn mark_unread(&mut self, kind: Kind, why: &str) {
        self.objects.remove(&kind);
        self.unread.insert(kind, why.to_owned());
    }

    /// A copy without the history and without other namespaces. An empty name keeps all of them.
    pub(crate) fn narrowed(&self, namespace: &str) -> Self {
        let mut copy = self.clone();
        copy.evidence.changes.clear();
        // Failed requests are no property of the objects, and would outlast every change that is taken back.
        copy.evidence.observed.routes.clear();
        // The requests have failed in the present, whatever is taken back in the copy.
        copy.evidence.observed.routes.clear();
        if !namespace.is_empty() {
            for namespaces in copy.objects.values_mut() {
                namespaces.retain(|name, _| name.is_empty() || name == namespace);
            }
            copy.namespace = Some(namespace.to_owned());
        }
        copy
    }

    pub fn is_read(&self, kind: Kind) -> bool {
        self.objects.contains_key(&kind)
    }

    /// In the order of namespaces and names.
    pub fn all(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        let namespaces = self.objects.get(&kind).into_iter().flat_map(BTreeMap::values);
        namespaces.flat_map(|names| names.values()).map(|object| &**object)
    }

    pub fn within<'a>(
        &'a self,
        kind: Kind,
        namespace: &str,
    ) -> impl Iterator<Item = &'a Value> + use<'a> {
        let names = self.objects.get(&kind).and_then(|namespaces| namespaces.get(namespace));
        names.into_iter().flat_map(|names| names.values()).map(|object| &**object)
    }

    pub fn get(&self, kind: Kind, namespace: &str, name: &str) -> Option<&Value> {
        self.objects.get(&kind)?.get(namespace)?.get(name).map(|object| &**object)
    }

    pub fn find(&self, object: &Reference) -> Option<&Value> {
        self.get(object.kind, &object.namespace, &object.name)
    }

    /// True only if the object is known not to exist.
    pub fn lacks(&self, object: &Reference) -> bool {
        let is_in_scope = !object.kind.is_namespaced()
            || self.namespace.as_ref().is_none_or(|only| *only == object.namespace);
        is_in_scope && self.is_read(object.kind) && self.find(object).is_none()
    }

    /// The API group of a network plugin's own policies, if the cluster has one beside its NetworkPolicies.
    pub(crate) fn other_policies(&self) -> Option<&'static str> {
        self.all(Kind::NetworkPolicy).next()?;
        POLICY_GROUPS
            .into_iter()
            .find(|group| self.all(Kind::ApiService).any(|it| it["spec"]["group"] == *group))
    }

    pub(crate) fn all_unchecked(&self) -> Vec<Unchecked> {
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (kind, why) in &self.unread {
            by_reason.entry(why).or_default().push(kind.plural());
        }
        let kinds = by_reason.iter().map(|(why, kinds)| Unchecked::new(&kinds.join(", "), why));
        let policies = self.other_policies().map(|group| {
            Unchecked::new(
                "networkpolicies",
                &format!("policies of {group} may allow what they forbid"),
            )
        });
        kinds
            .chain(policies)
            .chain(self.evidence.unchecked.iter().chain(&self.unchecked).cloned())
            .chain(self.infrastructure.all_unchecked())
            .collect()
    }
}

fn trim(kind: Kind, object: &mut Value) {
    let Some(fields) = object.as_object_mut() else { return };
    if kind.is_metadata_only() {
        fields.retain(|field, _| field == "metadata");
    }
    let Some(metadata) = fields.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    metadata.remove("managedFields");
    if kind.is_metadata_only() {
        // Deployment tools copy the values into annotations.
        metadata.remove("annotations");
    } else if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut)
    {
        annotations.remove(LAST_APPLIED);
    }
}
