//! One term of pod affinity or anti-affinity.

use client::cache::Term;
use client::light::PodAffinityTerm;
use client::placement::label_selector;
use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use objects::selector::{LabelSelector, LabelSelectorError, Operator, Requirement};

use super::labels::Labels;
use super::pod::PodInfo;
use super::state::Cluster;

/// Selects pods by namespace and labels. Nodes with the same value of the topology key form one
/// topology domain.
#[derive(Clone, Debug, PartialEq)]
pub struct PeerTerm {
    pub topology_key: Box<str>,
    namespaces: Box<[Box<str>]>,
    namespace_selector: LabelSelector,
    selector: LabelSelector,
}

impl PeerTerm {
    /// Compiles a term of a pod in `namespace` with these labels. Without namespaces and namespace
    /// selector it applies to the pod's own namespace.
    pub(super) fn of(
        term: &PodAffinityTerm,
        namespace: &str,
        labels: &Labels,
    ) -> Result<Self, LabelSelectorError> {
        let mut namespaces: Box<[Box<str>]> =
            term.namespaces.iter().flatten().map(|name| name.as_str().into()).collect();
        if namespaces.is_empty() && term.namespace_selector.is_none() {
            namespaces = Box::new([namespace.into()]);
        }
        let matching = (term.match_label_keys.as_deref().unwrap_or_default(), Operator::In);
        let differing = (term.mismatch_label_keys.as_deref().unwrap_or_default(), Operator::NotIn);
        Ok(Self {
            topology_key: term.topology_key.as_str().into(),
            namespaces,
            namespace_selector: selector(term.namespace_selector.as_ref(), labels, &[])?,
            selector: selector(term.label_selector.as_ref(), labels, &[matching, differing])?,
        })
    }

    /// Sets of labels, of which each selected pod has one. See [`Cluster::for_each_labelled`].
    pub fn label_sets(&self) -> Vec<Vec<Term>> {
        if self.namespace_selector != LabelSelector::nothing() {
            return vec![Vec::new()];
        }
        self.namespaces.iter().map(|namespace| Term::required(namespace, &self.selector)).collect()
    }

    /// True if the term selects the pod. An unknown namespace counts as one without labels.
    pub fn matches(&self, pod: &PodInfo, cluster: &Cluster) -> bool {
        let namespace = &*pod.key.namespace;
        let here = self.namespaces.iter().any(|name| **name == *namespace)
            || self.namespace_selector.matches(|key| cluster.namespace_label(namespace, key));
        here && self.selector.matches(|key| pod.labels.get(key))
    }
}

/// The label selector, narrowed by `matchLabelKeys` and `mismatchLabelKeys`: for each of these keys
/// that the pod has, the value of other pods must be in (or not in) the pod's. Upstream's API
/// server writes that into the selector of a new pod; applying it again here changes nothing then.
/// No selector selects no pods.
pub(super) fn selector(
    selector: Option<&meta::LabelSelector>,
    labels: &Labels,
    keys: &[(&[String], Operator)],
) -> Result<LabelSelector, LabelSelectorError> {
    let Some(selector) = selector else { return Ok(LabelSelector::nothing()) };
    let mut requirements = label_selector(Some(selector))?.requirements().to_vec();
    for (keys, operator) in keys {
        for key in *keys {
            if let Some(value) = labels.get(key) {
                requirements.push(Requirement::new(key, *operator, vec![value.to_owned()])?);
            }
        }
    }
    Ok(LabelSelector::new(requirements))
}
