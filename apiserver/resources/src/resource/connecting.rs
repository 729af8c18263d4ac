//! Subresources that connect a client to something. The resource table leaves them out: they exchange no
//! objects.

use super::Verb::{Create, Delete, Get, Patch, Update};
use super::{Resource, Subresource};

/// Resource of the core group, subresource, and the kind of its options.
const CONNECTING: [(&str, &str, &str); 6] = [
    ("nodes", "proxy", "NodeProxyOptions"),
    ("pods", "attach", "PodAttachOptions"),
    ("pods", "exec", "PodExecOptions"),
    ("pods", "portforward", "PodPortForwardOptions"),
    ("pods", "proxy", "PodProxyOptions"),
    ("services", "proxy", "ServiceProxyOptions"),
];

impl Resource {
    /// Names of the connecting subresources, with the kinds of their options.
    pub(crate) fn connecting(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let own = CONNECTING
            .into_iter()
            .filter(|(plural, ..)| self.group.is_empty() && self.plural == *plural);
        own.map(|(_, name, options)| (name, options))
    }

    /// The table's subresources, then the connecting ones.
    pub fn all_subresources(&self) -> Vec<Subresource> {
        let connecting = self.connecting().map(|(name, options)| Subresource {
            name: name.into(),
            response_kind: Some(("".into(), "v1".into(), options.into())),
            verbs: match name {
                "proxy" => vec![Create, Delete, Get, Patch, Update],
                _ => vec![Create, Get],
            },
        });
        self.subresources.iter().cloned().chain(connecting).collect()
    }
}
