//! Resources of the apps group, beside those that have files of their own in `resource`.

mod controller_revision;
mod daemon_set;
mod stateful_set;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![controller_revision::row(), daemon_set::row(), stateful_set::row()]
}
