//! Discovery documents: groups, versions and resources that the server has.

mod aggregated;
mod documents;
mod legacy;
mod remote;

pub use documents::{Document, Documents, Found};

use resources::resource::Resource;

/// The versions of a group, in order of preference, each with its resources.
type Versions<'a> = Vec<(&'a str, Vec<&'a Resource>)>;
