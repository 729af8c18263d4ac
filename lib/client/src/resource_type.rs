//! The names of a kind as a value, so that code which needs only those is not compiled for each kind.

use std::borrow::Cow;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Resource;
use kube::core::ObjectMeta;

/// The names of a kind that is known at compile time. Unlike kube's `ApiResource`, it allocates nothing.
#[derive(Clone, Debug)]
pub struct ResourceType {
    group: Cow<'static, str>,
    version: Cow<'static, str>,
    pub kind: Cow<'static, str>,
    pub plural: Cow<'static, str>,
}

impl ResourceType {
    pub fn of<K: Resource<DynamicType = ()>>() -> Self {
        Self {
            group: K::group(&()),
            version: K::version(&()),
            kind: K::kind(&()),
            plural: K::plural(&()),
        }
    }

    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_string()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// The URL path of the objects in a namespace, or of all objects if `namespace` is empty.
    pub fn path(&self, namespace: &str) -> String {
        let root = if self.group.is_empty() { "api" } else { "apis" };
        let api_version = self.api_version();
        if namespace.is_empty() {
            format!("/{root}/{api_version}/{}", self.plural)
        } else {
            format!("/{root}/{api_version}/namespaces/{namespace}/{}", self.plural)
        }
    }

    /// A reference to one version of an object of this kind.
    pub fn reference(&self, metadata: &ObjectMeta) -> ObjectReference {
        ObjectReference {
            api_version: Some(self.api_version()),
            kind: Some(self.kind.to_string()),
            namespace: metadata.namespace.clone(),
            name: metadata.name.clone(),
            uid: metadata.uid.clone(),
            resource_version: metadata.resource_version.clone(),
            field_path: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::light::{Pod, StorageClass};

    #[test]
    fn paths_are_those_of_kube() {
        let pods = ResourceType::of::<Pod>();
        assert_eq!(pods.path(""), Pod::url_path(&(), None));
        assert_eq!(pods.path("web"), Pod::url_path(&(), Some("web")));
        assert_eq!(ResourceType::of::<StorageClass>().path(""), StorageClass::url_path(&(), None));
    }
}
