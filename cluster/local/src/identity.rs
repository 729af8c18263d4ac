//! A cluster's identity: the UID of its namespace `kube-system`, which all servers share and a restore keeps.
//!
//! Its file is empty until the first start is complete.

use std::path::Path;

use crate::data_dir::{self, Entry};

/// True if the directory's cluster has been ready before, or was restored.
pub fn has_run(path: &Path) -> bool {
    match Entry::Identity.at(path).exists() {
        true => data_dir::identity(path).is_some(),
        // An earlier release has no such file, nor has a restored snapshot.
        false => {
            store::Embedded::exists_in(&data_dir::store_path(path))
                || data_dir::node_name(path).is_some()
        }
    }
}

/// Comes before the store is opened, so that a first start that fails is not taken for one of an earlier release.
pub fn note_first_start(path: &Path) -> anyhow::Result<()> {
    match has_run(path) || Entry::Identity.at(path).exists() {
        true => Ok(()),
        false => Ok(certs::write_public(&Entry::Identity.at(path), b"")?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_start_that_has_failed_is_no_run_and_one_of_an_earlier_release_is() {
        let [new, earlier] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let (new, earlier) = (new.path(), earlier.path());
        note_first_start(new).expect("written");
        for path in [new, earlier] {
            std::fs::write(Entry::NodeName.at(path), "n").expect("written");
            note_first_start(path).expect("nothing to do");
        }
        assert_eq!((has_run(new), has_run(earlier)), (false, true));
        std::fs::write(Entry::Identity.at(new), "uid").expect("written");
        assert!(has_run(new));
    }
}
