//! The resources whose stored bytes stay on the heap.
//!
//! Their readers compile or index an object once, often under a lock, and have no request that could fail.

use resources::resource::Resource;

pub(super) fn is_resident(row: &Resource) -> bool {
    match &*row.group {
        "" => matches!(&*row.plural, "namespaces" | "services"),
        "networking.k8s.io" => row.plural == "servicecidrs",
        "admissionregistration.k8s.io"
        | "apiextensions.k8s.io"
        | "apiregistration.k8s.io"
        | "flowcontrol.apiserver.k8s.io"
        | "rbac.authorization.k8s.io" => true,
        _ => false,
    }
}
