//! The place of a directory's last start, which tells a copy from a directory that was moved.

use std::fs;
use std::path::Path;

use super::Entry;
use crate::{files, output};

/// The time sets the directory apart from a later one at the same place.
pub(super) fn record(path: &Path) -> anyhow::Result<()> {
    let place = format!("\n{}", path.canonicalize()?.display());
    if read(path).is_some_and(|text| text.ends_with(&place)) {
        return Ok(());
    }
    files::write(&Entry::Origin.at(path), files::PRIVATE, (output::stamp() + &place).as_bytes())
}

/// True for a copy that has never been started, while its original exists.
pub fn is_copy(path: &Path) -> bool {
    let text = read(path).unwrap_or_default();
    let place = text.split_once('\n').map(|(_, place)| Path::new(place));
    place.is_some_and(|place| !files::is_same(place, path) && read(place).as_ref() == Some(&text))
}

fn read(path: &Path) -> Option<String> {
    fs::read_to_string(Entry::Origin.at(path)).ok()
}
