//! The nodes that a data directory runs, and their volumes as this host sees them.

use std::io;
use std::path::{Path, PathBuf};

use local::data_dir::Entry;
use local::data_dir::volumes::{Deed, Location, Missing, Volume, locate};
use local::isolated;
use local::nodes::{MAX_NODES, Roster};
use serde_json::Value;
use settings::Record;
use settings::cluster::node_flags::NodeMount;
use settings::cluster::volume_disks;

use super::Provisioned;

pub struct Host {
    directory: PathBuf,
    /// The machine's own node.
    node: String,
    roster: Roster,
    mounts: Vec<NodeMount>,
}

impl Host {
    pub fn new(data_dir: &Path, node: &str, roster: Roster, record: Option<&Record>) -> Self {
        Self {
            directory: Entry::Volumes.at(data_dir),
            node: node.to_owned(),
            roster,
            mounts: record.map(volume_disks::all_mounts).unwrap_or_default(),
        }
    }

    pub fn has_node(&self, node: &str) -> bool {
        node == self.node
            || self.roster.further.iter().any(|further| further.name == node)
            || self.isolated_number(node).is_some()
    }

    /// Also that of a removed worker, whose volumes stay bound to its name.
    fn isolated_number(&self, node: &str) -> Option<u32> {
        let all = self.roster.isolated.as_ref()?;
        (1..=MAX_NODES).find(|number| all.name(*number) == node)
    }

    /// The volume's place on the machine, if `--mount` hides the data directory's entry from its node.
    pub fn mounted(&self, volume: &Provisioned) -> Option<PathBuf> {
        self.isolated_number(&volume.node)?;
        self.on_machine(&volume.node, &Path::new(isolated::VOLUMES).join(&volume.directory))
            .map(|(mount, below)| mount.components().chain(below.components()).collect())
    }

    /// The real place on the machine of a path that a node's pods name. `None` if this host cannot see it.
    pub fn path_on_machine(&self, node: &str, named: &Path) -> Option<PathBuf> {
        let Some((mount, below)) = self.on_machine(node, named) else {
            return named
                .canonicalize()
                .ok()
                .filter(|_| self.roster.isolated.is_none() && self.has_node(node));
        };
        // A link that the node has made there must not lead this host anywhere.
        let path: PathBuf =
            mount.canonicalize().ok()?.components().chain(below.components()).collect();
        path.canonicalize().ok().filter(|real| *real == path)
    }

    /// The machine's directory that `--mount` puts around a path of a node, and the rest of that path.
    fn on_machine<'a>(&'a self, node: &str, on_node: &'a Path) -> Option<(&'a Path, &'a Path)> {
        let number = self.isolated_number(node).or((node == self.node).then_some(1))?;
        // The directory of volumes is a mount itself, and hides those around it.
        let is_among_volumes = |path: &Path| path.starts_with(isolated::VOLUMES);
        let mounts = self.mounts.iter().filter(|mount| {
            mount.node.is_none_or(|node| node == number)
                && on_node.starts_with(&mount.node_path)
                && is_among_volumes(on_node) == is_among_volumes(&mount.node_path)
        });
        let innermost = mounts.max_by_key(|mount| mount.node_path.components().count())?;
        let below = on_node.strip_prefix(&innermost.node_path).ok()?;
        Some((innermost.host_path.as_path(), below))
    }

    /// The deed of an isolated node's volume, if its disk is a directory of the machine and no link lies on the way.
    fn deed_on_machine(&self, node: &str, object: &Value) -> Option<Deed> {
        let named = Volume::from_object(object).deed()?;
        let shared = named.disk.strip_prefix(isolated::VOLUMES).ok();
        let shared = shared.map(|below| (self.directory.as_path(), below));
        let (mount, below) = self.on_machine(node, &named.disk).or(shared)?;
        let disk: PathBuf =
            mount.canonicalize().ok()?.components().chain(below.components()).collect();
        direct_deed(&disk, &named.entry)
    }

    /// Finds what a pod on this host sees. `object` is the PersistentVolume of `volume`.
    pub fn locate(&self, volume: &Provisioned, object: &Value) -> io::Result<Location> {
        if self.roster.isolated.is_none() {
            return locate(&self.directory, &Volume::from_object(object));
        }
        // The named path and the target of a link are places within the node, and mean nothing on the machine.
        let entry = self.mounted(volume).unwrap_or_else(|| self.directory.join(&volume.directory));
        if entry.is_dir() && !entry.is_symlink() {
            return Ok(Location::Own(entry));
        }
        let private = || direct_deed(&entry.parent()?.canonicalize().ok()?, &volume.directory);
        if let Some(deed) = self.deed_on_machine(&volume.node, object).or_else(private) {
            return Ok(Location::OnDisk { entry, deed });
        }
        Ok(Location::Missing(Missing::new(entry, None)))
    }
}

/// The deed of a volume in use, unless a link lies on the way to it or to its data. `disk` is a real path.
fn direct_deed(disk: &Path, entry: &str) -> Option<Deed> {
    let deed = Deed::read(disk, entry).ok()??;
    let is_direct = |path: PathBuf| path.canonicalize().is_ok_and(|real| real == path);
    (is_direct(deed.data()) && is_direct(deed.directory()) && !deed.is_released()).then_some(deed)
}

#[cfg(test)]
mod tests {
    use local::isolated::Isolated;
    use settings::cluster::node_flags::node_mount;

    use super::*;

    #[test]
    fn the_innermost_mount_of_its_node_has_a_volume() {
        let all = Isolated { prefix: "a".into(), control_planes: 1, nodes: Default::default() };
        let roster = Roster { isolated: Some(all), ..Roster::default() };
        let mut host = Host::new(Path::new("/data"), "laptop", roster, None);
        host.mounts =
            ["/one:/var/local-path-provisioner/pvc-1", "/all:/var/local-path-provisioner@2"]
                .map(|text| node_mount(text).expect("a mount"))
                .into();
        for (node, directory, wanted) in [
            ("a-worker", "pvc-1", Some("/one")),
            ("a-worker", "pvc-2", Some("/all/pvc-2")),
            ("a-control-plane", "pvc-2", None),
            ("agent", "pvc-1", None),
        ] {
            let volume = Provisioned {
                node: node.into(),
                directory: directory.into(),
                ..Default::default()
            };
            assert_eq!(host.mounted(&volume), wanted.map(PathBuf::from), "{volume:?}");
        }
    }

    #[test]
    fn a_named_disk_of_an_isolated_node_is_found_through_no_link() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let disk = root.path().canonicalize()?;
        let all = Isolated { prefix: "a".into(), control_planes: 1, nodes: Default::default() };
        let roster = Roster { isolated: Some(all), ..Roster::default() };
        let mut host = Host::new(&disk, "laptop", roster, None);
        host.mounts = vec![node_mount(&format!("{}:/ssd", disk.display())).expect("a mount")];
        let deed = Deed { disk, entry: "pvc-1".into(), path: "db".into() };
        deed.write(&host.directory, deed.provenance()?)?;
        let object = serde_json::json!({
            "metadata": {"name": "pvc-1", "annotations": {
                "pv.kubernetes.io/provisioned-by": "coracle.io/local-path", "coracle.io/path-on-disk": "db",
            }},
            "spec": {"hostPath": {"path": "/ssd/db"}},
        });
        std::os::unix::fs::symlink(&deed.disk, deed.data())?;
        assert_eq!(host.deed_on_machine("a-worker", &object), None);
        std::fs::remove_file(deed.data())?;
        std::fs::create_dir(deed.data())?;
        assert_eq!(host.deed_on_machine("a-worker", &object), Some(deed));
        Ok(())
    }
}
