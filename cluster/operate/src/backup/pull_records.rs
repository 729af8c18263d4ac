//! The kubelet's records of who may use each image. Without them, a private image would pass for a preloaded one.
//!
//! A backup has them beside its images, where earlier releases leave them alone.

use std::path::{Path, PathBuf};

use kubelet_lite::volume::transfer::{Archive, Owner};
use local::data_dir::{self, Entry};
use local::files;

use super::manifest::DATA;

const KINDS: [&str; 2] = ["pulling", "pulled"];

/// Their place within a data directory.
pub fn place(data_dir: &Path) -> String {
    let parent = if data_dir::is_isolated(data_dir) { Entry::Runtime } else { Entry::Kubelet };
    format!("{}/{}", parent.name(), Entry::PullRecords.name())
}

fn in_backup(data: &Path) -> PathBuf {
    Entry::PullRecords.at(&Entry::Runtime.at(data))
}

/// Adds them after the images. A pull writes its record before it removes its intent, so each image has one of them.
pub fn add(archive: &mut Archive<'_>, data_dir: &Path) -> anyhow::Result<()> {
    let records = data_dir.join(place(data_dir));
    for name in KINDS {
        archive.add(&records.join(name), &in_backup(Path::new(DATA)).join(name), Owner::Cluster)?;
    }
    Ok(())
}

/// Moves those of an unpacked backup to their place.
pub fn settle(data: &Path) -> anyhow::Result<()> {
    if !in_backup(data).exists() {
        return Ok(());
    }
    files::rename(&in_backup(data), &data.join(place(data)))
}

/// Gives the cluster in `data_dir` the records of the unpacked backup in `data` that it lacks. All then lie where the
/// restored cluster looks for them.
pub fn merge(data: &Path, data_dir: &Path) -> anyhow::Result<()> {
    let target = data_dir.join(place(data));
    for source in [data_dir.join(place(data_dir)), data.join(place(data))] {
        for kind in KINDS {
            for name in files::names(&source.join(kind))? {
                let copy = target.join(kind).join(&name);
                if !copy.exists() {
                    files::private_directory(files::parent(&copy))?;
                    files::copy(&source.join(kind).join(&name), &copy, files::PRIVATE)?;
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_merge_keeps_the_present_records_and_adds_the_others() -> anyhow::Result<()> {
        let saved = tempfile::tempdir()?;
        let present = tempfile::tempdir()?;
        let record = |root: &Path, name: &str| root.join(place(root)).join("pulled").join(name);
        for (root, text) in [(saved.path(), "saved"), (present.path(), "present")] {
            for name in ["both", text] {
                files::private_directory(files::parent(&record(root, name)))?;
                std::fs::write(record(root, name), text)?;
            }
        }
        merge(saved.path(), present.path())?;
        for (name, expected) in [("both", "present"), ("present", "present"), ("saved", "saved")] {
            assert_eq!(std::fs::read_to_string(record(present.path(), name))?, expected);
        }
        Ok(())
    }
}
