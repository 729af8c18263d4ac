//! Objects of any kind, their changes, and the way back to their types.

use std::any::Any;
use std::sync::Arc;

use kube::Resource;
use kube::core::ObjectMeta;

use crate::ObjectKey;

/// An object that a cache can hold. The cache itself reads only the metadata.
pub trait Object: Any + Send + Sync {
    fn metadata(&self) -> &ObjectMeta;
}

impl<K: Resource + Send + Sync + 'static> Object for K {
    fn metadata(&self) -> &ObjectMeta {
        self.meta()
    }
}

impl dyn Object {
    /// Empty for a cluster-scoped object.
    pub fn namespace(&self) -> &str {
        self.metadata().namespace.as_deref().unwrap_or_default()
    }

    pub fn name(&self) -> &str {
        self.metadata().name.as_deref().unwrap_or_default()
    }

    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(self.namespace(), self.name())
    }

    /// Panics unless the object is a `K`.
    pub fn typed<K: Object>(&self) -> &K {
        let object: &dyn Any = self;
        object.downcast_ref().expect(ONE_TYPE)
    }
}

const ONE_TYPE: &str = "all objects of a cache have its type";

pub(super) fn downcast<K: Object>(object: Arc<dyn Object>) -> Arc<K> {
    let object: Arc<dyn Any + Send + Sync> = object;
    object.downcast().expect(ONE_TYPE)
}

/// A loop, because `collect` compiles several adapters for each type.
pub(super) fn downcast_all<K: Object>(objects: Vec<Arc<dyn Object>>) -> Vec<Arc<K>> {
    let mut typed = Vec::with_capacity(objects.len());
    for object in objects {
        typed.push(downcast(object));
    }
    typed
}

/// One change of a cache. Consumers reconcile from the cache's state; a delta only tells which
/// object changed.
#[derive(Clone, Debug)]
pub enum Delta<K: ?Sized> {
    Added(Arc<K>),
    Updated { old: Arc<K>, new: Arc<K> },
    Deleted(Arc<K>),
}

impl<K: ?Sized> Delta<K> {
    /// The object after the change, or its last known state if it was deleted.
    pub fn object(&self) -> &Arc<K> {
        match self {
            Delta::Added(object) | Delta::Deleted(object) => object,
            Delta::Updated { new, .. } => new,
        }
    }
}

impl Delta<dyn Object> {
    /// Panics unless the object is a `K`.
    pub fn typed<K: Object>(&self) -> Delta<K> {
        let object = downcast(self.object().clone());
        match self {
            Delta::Added(_) => Delta::Added(object),
            Delta::Updated { old, .. } => {
                Delta::Updated { old: downcast(old.clone()), new: object }
            }
            Delta::Deleted(_) => Delta::Deleted(object),
        }
    }
}
