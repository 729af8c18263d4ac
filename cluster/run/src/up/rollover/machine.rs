//! The control planes and nodes of this machine, as a change of keys sees them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use base::order::CollectOrdered;
use certs::cluster::AuthorityKind;
use local::control_planes::{ControlPlane, ControlPlanes};
use local::data_dir;
use local::nodes::Roster;

use super::loaded::is_loaded;

pub struct Machine {
    /// The data directory of the first control plane.
    pub data_dir: PathBuf,
    /// The stopped nodes, which join again at their next start.
    pub stopped: BTreeSet<String>,
    /// The control planes that run.
    planes: Vec<ControlPlane>,
}

impl Machine {
    pub fn read(data_dir: &Path, all: &ControlPlanes) -> anyhow::Result<Self> {
        let own = ControlPlane { name: "this host".to_owned(), data_dir: data_dir.to_owned() };
        let mut planes: Vec<ControlPlane> = match all {
            ControlPlanes::Isolated(isolated) => isolated.all().cloned().collect(),
            ControlPlanes::Single | ControlPlanes::Servers(_) => vec![own],
        };
        let data_dir = planes[0].data_dir.clone();
        let roster = Roster::read(&data_dir)?;
        let members = roster.members().into_iter().filter(|(_, member)| member.stopped);
        let stopped = members.map(|(number, _)| roster.name(number)).collect_set();
        // The lock of the first isolated control plane's directory is the machine's.
        planes.retain(|one| {
            data_dir::holder(&one.data_dir).is_some() && !stopped.contains(&one.name)
        });
        Ok(Self { data_dir, stopped, planes })
    }

    /// The names of the running control planes that have yet to act on the last step.
    pub fn not_loaded(&self, kind: AuthorityKind) -> Vec<String> {
        let behind = self.planes.iter().filter(|plane| !is_loaded(&plane.pki(), kind));
        behind.map(|plane| plane.name.clone()).collect()
    }
}
