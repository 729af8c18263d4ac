//! The place of a directory's last start, which tells a copy from a directory that was moved.

use std::fs;
use std::path::{Path, PathBuf};

use super::Entry;
use crate::{files, output};

/// The time sets the directory apart from a later one at the same place.
pub(super) fn record(path: &Path) -> anyhow::Result<()> {
    // First, because the new place ends the evidence that the directory is a copy.
    super::volumes::settle(path)?;
    if is_in_place(path) {
        return Ok(());
    }
    let place = format!("\n{}", path.canonicalize()?.display());
    files::write(&Entry::Origin.at(path), files::PRIVATE, (output::stamp() + &place).as_bytes())
}

/// True for a copy that has never been started, while its original exists.
pub fn is_copy(path: &Path) -> bool {
    original(path).is_some()
}

/// The directory of which `path` is such a copy.
pub fn original(path: &Path) -> Option<PathBuf> {
    let text = read(path)?;
    let place = Path::new(text.split_once('\n')?.1);
    (!files::is_same(place, path) && read(place).as_ref() == Some(&text)).then(|| place.to_owned())
}

/// True if the directory's last start was at its present path.
pub(super) fn is_in_place(path: &Path) -> bool {
    let Ok(place) = path.canonicalize() else { return false };
    read(path).is_some_and(|text| text.ends_with(&format!("\n{}", place.display())))
}

fn read(path: &Path) -> Option<String> {
    fs::read_to_string(Entry::Origin.at(path)).ok()
}
