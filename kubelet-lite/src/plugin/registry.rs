//! Registered plug-ins of one type. During a rolling update two may have one name; the newer is used.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::watch;

type Entries<P> = Vec<(String, Arc<P>)>;

pub struct Registry<P>(watch::Sender<Entries<P>>);

impl<P> Default for Registry<P> {
    fn default() -> Self {
        Self(watch::Sender::default())
    }
}

impl<P> Registry<P> {
    pub fn add(&self, name: &str, plugin: P) -> Registered<'_, P> {
        let plugin = Arc::new(plugin);
        self.0.send_modify(|all| all.push((name.to_owned(), plugin.clone())));
        Registered { registry: self, plugin }
    }

    pub fn get(&self, name: &str) -> Option<Arc<P>> {
        self.0.borrow().iter().rfind(|(known, _)| known == name).map(|(_, plugin)| plugin.clone())
    }

    pub fn all(&self) -> HashMap<String, Arc<P>> {
        self.0.borrow().iter().cloned().collect()
    }

    pub fn subscribe(&self) -> watch::Receiver<Entries<P>> {
        self.0.subscribe()
    }
}

/// A registration, which ends when this is dropped.
pub struct Registered<'a, P> {
    registry: &'a Registry<P>,
    plugin: Arc<P>,
}

impl<P> Drop for Registered<'_, P> {
    fn drop(&mut self) {
        self.registry.0.send_modify(|all| all.retain(|(_, one)| !Arc::ptr_eq(one, &self.plugin)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_an_old_instance_leaves_the_new_one() {
        let registry = Registry::default();
        let (old, new) = (registry.add("a", 1), registry.add("a", 2));
        assert_eq!(*registry.all()["a"], 2);
        drop(old);
        assert_eq!(registry.get("a").as_deref(), Some(&2));
        drop(new);
        assert_eq!(registry.get("a"), None);
    }
}
