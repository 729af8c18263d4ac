//! Plug-ins about storage: the default class of claims, limits of their size, finalizers that keep
//! volumes while they are in use.

pub mod default_class;
pub mod expansion;
pub mod limits;
pub mod protection;

const CLAIMS: (&str, &str) = ("", "persistentvolumeclaims");
const CLASSES: (&str, &str) = ("storage.k8s.io", "storageclasses");
