//! Connecting subresources in discovery. The resource table leaves them out: they exchange no objects.

use api::resource::Verb::{Create, Delete, Get, Patch, Update};
use api::resource::{Resource, Subresource};

/// Resource of the core group, subresource, and the kind of its options.
const CONNECTING: [(&str, &str, &str); 6] = [
    ("nodes", "proxy", "NodeProxyOptions"),
    ("pods", "attach", "PodAttachOptions"),
    ("pods", "exec", "PodExecOptions"),
    ("pods", "portforward", "PodPortForwardOptions"),
    ("pods", "proxy", "PodProxyOptions"),
    ("services", "proxy", "ServiceProxyOptions"),
];

/// All subresources of a resource: the table's, then the connecting ones.
pub fn subresources(resource: &Resource) -> Vec<Subresource> {
    let own = CONNECTING
        .into_iter()
        .filter(|(plural, ..)| resource.group.is_empty() && resource.plural == *plural);
    let connecting = own.map(|(_, name, options)| Subresource {
        name: name.into(),
        response_kind: Some(("".into(), "v1".into(), options.into())),
        verbs: match name {
            "proxy" => vec![Create, Delete, Get, Patch, Update],
            _ => vec![Create, Get],
        },
    });
    resource.subresources.iter().cloned().chain(connecting).collect()
}
