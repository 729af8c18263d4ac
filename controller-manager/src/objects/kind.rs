//! Declaration of kinds, and accessors of their metadata.

use client::light::csi::{Attachment, Driver};
use client::light::resource_slice::{Slice, TaintRule};
use client::light::{Claim, Node, Pod, ServiceAccount, StorageClass, Volume, resource_claim};
use kube::Resource;

use crate::kit::Cached;

/// Declares a view as a kind, by its group, version, kind and resource. Its cache holds all objects, or
/// those that the namespace and the field selector after `where` select.
macro_rules! kind {
    ($type:ident in cluster: $($name:literal),*) => {
        client::light_resource!($type, $($name),*, k8s_openapi::ClusterResourceScope);
        impl $crate::kit::Cached for $type {}
    };
    ($type:ident in namespace: $($name:literal),* $(; where $namespace:expr, $fields:expr)?) => {
        client::light_resource!($type, $($name),*, k8s_openapi::NamespaceResourceScope);
        impl $crate::kit::Cached for $type {
            $(
                const NAMESPACE: &'static str = $namespace;
                const FIELDS: Option<&'static str> = $fields;
            )?
        }
    };
}
pub(crate) use kind;

impl Cached for Attachment {}
impl Cached for Claim {}
impl Cached for Driver {}
impl Cached for Node {}
impl Cached for Pod {}
impl Cached for resource_claim::Claim {}
impl Cached for ServiceAccount {}
impl Cached for Slice {}
impl Cached for StorageClass {}
impl Cached for TaintRule {}
impl Cached for Volume {}

/// A kind known at compile time, with accessors for its metadata.
pub trait Light: Resource<DynamicType = ()> {
    fn name(&self) -> &str {
        self.meta().name.as_deref().unwrap_or_default()
    }

    /// Empty for cluster-scoped objects.
    fn namespace(&self) -> &str {
        self.meta().namespace.as_deref().unwrap_or_default()
    }

    fn uid(&self) -> &str {
        self.meta().uid.as_deref().unwrap_or_default()
    }

    fn is_terminating(&self) -> bool {
        self.meta().deletion_timestamp.is_some()
    }

    fn has_finalizer(&self, finalizer: &str) -> bool {
        self.meta().finalizers.iter().flatten().any(|name| name == finalizer)
    }

    fn label(&self, key: &str) -> Option<&str> {
        self.meta().labels.as_ref()?.get(key).map(String::as_str)
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        self.meta().annotations.as_ref()?.get(key).map(String::as_str)
    }
}

impl<K: Resource<DynamicType = ()>> Light for K {}
