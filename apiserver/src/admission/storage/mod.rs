//! Plug-ins about storage: the default class of claims, limits of their size, finalizers that keep
//! volumes while they are in use.

mod default_class;
mod expansion;
mod limits;
mod protection;

use api::Status;

use super::{Lister, Request};

const CLAIMS: (&str, &str) = ("", "persistentvolumeclaims");
const CLASSES: (&str, &str) = ("storage.k8s.io", "storageclasses");

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    default_class::admit(request, lister);
    protection::admit(request);
    limits::admit(request, lister)?;
    expansion::admit(request, lister)
}
