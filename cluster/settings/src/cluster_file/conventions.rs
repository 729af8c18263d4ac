//! kind's conventions that depend on the cluster, and so are no part of a file's translation.
//!
//! The same file starts a new cluster and one that an earlier release has made. Only the new one gets isolated
//! nodes, with their names and the control plane's taint.

use std::path::{Path, PathBuf};

use anyhow::Context;
use local::choice::{DEFAULT_NAME, LocalCluster};
use local::exit::Usage;
use local::nodes::Roster;

use super::node_image;
use super::sources::Resolved;
use crate::{Record, Role, Values, key};

/// The start of the nodes' names in a cluster that has no name.
const PREFIX: &str = "kind";

#[derive(Clone, Debug, Default)]
pub struct Conventions {
    /// Sources of mounts that do not exist yet.
    pub(super) folders: Vec<PathBuf>,
    /// Port mappings that leave the host port open.
    #[cfg(feature = "node")]
    pub(super) open_mappings: Vec<super::free_ports::Mapping>,
    /// Further flags of a cluster with isolated nodes.
    pub(super) flags: Vec<String>,
    /// A field that only isolated nodes honour, with the way out.
    pub(super) need_of_isolation: Option<&'static str>,
}

impl Conventions {
    pub(super) fn check_without_isolation(&self) -> Result<(), Usage> {
        self.need_of_isolation.map_or(Ok(()), |need| Err(Usage(need.to_owned())))
    }
}

impl Resolved {
    /// For a cluster under the name `kind`, whatever its file. As there, `image` replaces those of the file.
    pub fn follow_kind(&mut self, name: &str, image: Option<&str>) {
        self.name = Some(name.to_owned());
        self.conventions.get_or_insert_default();
        if let Some(image) = image {
            self.images = vec![image.to_owned()];
            self.warnings.extend(node_image::remark(image));
        }
    }

    /// Fits the version and the settings of kind to the cluster that is about to start, and makes the folders that they mount.
    /// `cluster` is `None` for a temporary one.
    pub fn prepare(&mut self, cluster: Option<&LocalCluster>) -> anyhow::Result<()> {
        for folder in self.fit(cluster)? {
            std::fs::create_dir_all(&folder).with_context(|| {
                format!("cannot create {}, which extraMounts names", folder.display())
            })?;
        }
        Ok(())
    }

    /// As [`Self::prepare`], but only returns the folders that are missing.
    pub fn fit(&mut self, cluster: Option<&LocalCluster>) -> anyhow::Result<Vec<PathBuf>> {
        let former = cluster.filter(|cluster| has_run(cluster));
        self.settle_version(former.map(|cluster| cluster.data_dir.as_path()))?;
        let refuses_isolation = self.record.values.is_off(key!("isolated"));
        if refuses_isolation
            && let Some(cluster) = former
            && Roster::read(&cluster.data_dir)?.isolated.is_some()
        {
            eprintln!(
                "warning: --isolated=false has no effect: the first start isolated the nodes"
            );
            // The recorded switch has to stay, since settings such as --control-planes need it.
            self.record.values.retain(|key| key != key!("isolated"));
        }
        if let Some(warning) =
            self.record.lasting_encryption(cluster.map(|cluster| cluster.data_dir.as_path()))
        {
            eprintln!("warning: {warning}");
        }
        let Some(conventions) = self.conventions.take() else { return Ok(Vec::new()) };
        #[cfg(feature = "node")]
        super::free_ports::publish(
            &conventions.open_mappings,
            former.map(|cluster| cluster.data_dir.as_path()),
            &mut self.record.values,
        )?;
        let prefix = match former {
            Some(cluster) => Roster::read(&cluster.data_dir)?.isolated.map(|nodes| nodes.prefix),
            None if refuses_isolation => None,
            None => {
                let name = cluster.and_then(|cluster| cluster.name.as_deref());
                let name = name.filter(|name| *name != DEFAULT_NAME).or(self.name.as_deref());
                Some(local::isolated::prefix_of(name.unwrap_or(PREFIX)))
            }
        };
        match prefix.map(|prefix| self.isolated(&conventions, &prefix)).transpose()? {
            Some(record) if can_isolate(&record)? => self.record = record,
            Some(_) | None => conventions.check_without_isolation()?,
        }
        Ok(conventions.folders)
    }

    fn isolated(&self, conventions: &Conventions, prefix: &str) -> Result<Record, Usage> {
        let mut words =
            vec![format!("--{}", key!("isolated-if-new")), key!("node-prefix").flag(prefix)];
        words.extend_from_slice(&conventions.flags);
        // Neither kind's command nor its file has a place for this flag.
        if std::env::var_os("CORACLE_NO_STANDBY_INGRESS").is_some_and(|value| value == "1") {
            words.push(format!("--{}", key!("no-standby-ingress")));
        }
        let mut further = Values::read(&Role::Up.command(), &words, Path::new("/"))?;
        let mut record = self.record.clone();
        further.retain(|key| key == key!("node-taint") || !record.values.is_decided(key));
        record.values.append(further);
        Ok(record)
    }
}

/// A directory that has only been given images has not.
fn has_run(cluster: &LocalCluster) -> bool {
    cluster.kubeconfig().exists() || local::data_dir::node_name(&cluster.data_dir).is_some()
}

/// False if another setting, such as a simulated runtime, rules it out.
fn can_isolate(record: &Record) -> Result<bool, Usage> {
    #[cfg(feature = "node")]
    return Ok(record.settings::<crate::cluster::Settings>()?.is_isolated());
    #[cfg(not(feature = "node"))]
    Ok(record.values.has(key!("isolated")))
}
