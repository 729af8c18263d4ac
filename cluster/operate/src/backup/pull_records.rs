//! The kubelet's records of who may use each image. Without them, a private image would pass for a preloaded one.
//!
//! A backup has them beside its images, where earlier releases leave them alone.

use std::path::{Path, PathBuf};

use kubelet_lite::volume::transfer::{Archive, Owner};
use local::data_dir::{self, Entry};
use local::files;

use super::manifest::DATA;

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
    for name in ["pulling", "pulled"] {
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
