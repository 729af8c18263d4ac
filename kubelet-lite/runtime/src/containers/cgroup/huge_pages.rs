//! Limits of huge pages. As with containerd, pods run without them where the controller `hugetlb` is missing.

use std::{fs, io};

use runtime_contract::Resources;

use super::running::file;
use super::{is_unified, unified};

/// The file that limits use, and the one that limits reservations. With the latter, a program beyond its limit
/// gets an error from `mmap`, and not SIGBUS later.
fn files(size: &str) -> [String; 2] {
    let name = if is_unified() { "max" } else { "limit_in_bytes" };
    [format!("hugetlb.{size}.{name}"), format!("hugetlb.{size}.rsvd.{name}")]
}

/// True if the children of this group can have limits for pages of a size.
pub(crate) fn are_limited(group: &str, size: &str) -> bool {
    file(group, &files(size)[0]).exists()
}

pub(super) fn limit(group: &str, resources: &Resources) -> io::Result<()> {
    for (size, bytes) in &resources.huge_page_limits {
        for path in files(size).map(|name| file(group, &name)).iter().filter(|path| path.exists()) {
            fs::write(path, bytes.to_string()).map_err(|error| unified::named(path, &error))?;
        }
    }
    Ok(())
}
