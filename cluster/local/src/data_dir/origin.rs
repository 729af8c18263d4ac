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
    if let Some(original) = original(path) {
        super::lineage::write(path, &super::lineage::read(path))?;
        if super::is_agent(path) && !is_further_node(path) || Entry::Witness.at(path).exists() {
            tracing::warn!(
                "this copy takes the place of {} in its cluster; do not start that directory again",
                original.display()
            );
        }
    }
    let place = format!("\n{}", path.canonicalize()?.display());
    files::write(&Entry::Origin.at(path), files::PRIVATE, (output::stamp() + &place).as_bytes())
}

/// Refuses the copy of a running member, since the other hosts would take the two for one.
pub(super) fn refuse_second_member(path: &Path) -> anyhow::Result<()> {
    let Some(original) = original(path) else { return Ok(()) };
    if is_further_node(path) || !super::may_have_peers(path) {
        return Ok(());
    }
    anyhow::ensure!(
        super::holder(&original).is_none(),
        "{} is a copy of {}, which runs as a server, an agent or a witness; to replace that directory, stop \
         it with `coracle down` and copy it again. For a second cluster, restore a backup",
        path.display(),
        original.display()
    );
    Ok(())
}

/// A further node is copied with its whole cluster.
fn is_further_node(path: &Path) -> bool {
    let nodes = files::parent(path);
    nodes.ends_with(Entry::Nodes.name()) && super::exists(files::parent(nodes))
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir::{claim, mark};

    #[test]
    fn only_the_copy_of_a_running_member_is_refused() -> anyhow::Result<()> {
        for (role, place, is_running, is_refused) in [
            (Entry::Kubeconfig, "copy", true, false),
            (Entry::AgentKubeconfig, "copy", true, true),
            (Entry::Server, "copy", true, true),
            (Entry::Witness, "copy", true, true),
            (Entry::AgentKubeconfig, "copy", false, false),
            (Entry::AgentKubeconfig, "nodes/node-2", true, false),
        ] {
            let original = tempfile::tempdir()?;
            let lock = claim(original.path())?;
            if !is_running {
                lock.unlock()?;
            }
            let root = tempfile::tempdir()?;
            let copy = root.path().join(place);
            fs::create_dir_all(&copy)?;
            mark(root.path())?;
            mark(&copy)?;
            fs::copy(Entry::Origin.at(original.path()), Entry::Origin.at(&copy))?;
            fs::write(role.at(&copy), "")?;
            assert_eq!(claim(&copy).is_err(), is_refused, "{role:?} {place} {is_running}");
            assert_eq!(is_copy(&copy), is_refused, "a refused copy stays one");
        }
        Ok(())
    }
}
