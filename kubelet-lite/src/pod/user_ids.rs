//! Host ids for the user namespaces of pods. A file in the pod's directory is the only record, so a
//! range outlives the kubelet and is free again when the pod is gone.

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::{fs, io};

use base::file::{self, Survives};

use crate::runtime::IdRange;

const FILE: &str = "first-host-id";
/// Above the subordinate ids that `useradd` hands out.
const FIRST: u32 = 1 << 30;
const RANGES: u32 = 1 << 13;

static ALLOCATING: Mutex<()> = Mutex::new(());

/// The range of a pod with a directory in `pods`. The search for a free one begins at range `start`,
/// which is random so that the clusters of one host seldom meet.
pub fn allocate(pods: &Path, uid: &str, start: u32) -> io::Result<IdRange> {
    let _turn = ALLOCATING.lock().unwrap_or_else(PoisonError::into_inner);
    // A record that cannot be read must not pass for a free range.
    let read = |pod: &Path| {
        let text = file::optional(fs::read_to_string(pod.join(FILE)))?;
        io::Result::Ok(text.and_then(|text| text.parse::<u32>().ok()))
    };
    if let Some(first) = read(&pods.join(uid))?.filter(|first| *first >= FIRST) {
        return Ok(IdRange { first });
    }
    let others =
        file::list(pods)?.into_iter().map(|name| pods.join(name)).filter(|pod| pod.is_dir());
    let taken: HashSet<u32> =
        others.filter_map(|pod| read(&pod).transpose()).collect::<io::Result<_>>()?;
    let first = (0..RANGES)
        .map(|step| FIRST + start.wrapping_add(step) % RANGES * IdRange::LENGTH)
        .find(|first| !taken.contains(first))
        .ok_or_else(|| io::Error::other(format!("all {RANGES} ranges of ids are in use")))?;
    let record = pods.join(uid).join(FILE);
    file::replace(&record, first.to_string().as_bytes(), file::PUBLIC, Survives::PowerLoss)?;
    Ok(IdRange { first })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_belongs_to_one_pod_until_that_is_gone() {
        let pods = tempfile::tempdir().expect("a directory");
        let first = |uid| {
            fs::create_dir_all(pods.path().join(uid)).expect("a directory");
            allocate(pods.path(), uid, 0).expect("a range").first
        };
        assert_eq!(["a", "b", "a"].map(first), [FIRST, FIRST + IdRange::LENGTH, FIRST]);
        fs::remove_dir_all(pods.path().join("a")).expect("removed");
        assert_eq!(first("c"), FIRST);
    }
}
