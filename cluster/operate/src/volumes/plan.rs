//! The volumes of a backup that is being made, and their reading.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use kubelet_lite::volume::transfer::{self, Archive, Content, Owner, VOLUME};
use local::data_dir::volumes::{Deed, Location, OFFERED_AT};
use local::data_dir::{self, VOLUMES};
use local::files;
use local::nodes::Roster;

use super::hook::{self, Group};
use super::{Host, Provisioned, Streams, thaw};
use crate::backup::Contents;
use crate::backup::manifest::{DATA, Manifest, NODES};

/// A failure that takes longer is that of the node, and not of one volume.
const SLOW_FAILURE: Duration = Duration::from_secs(2);
const STOPPED: &str = "the cluster does not run";

#[derive(Default)]
pub struct Plan {
    /// This host's directory of volumes.
    parent: Option<PathBuf>,
    /// All that is saved, by the name of its directory.
    sources: BTreeMap<String, Source>,
    groups: Vec<Group>,
    /// `None` if the cluster does not run.
    streams: Option<Arc<Streams>>,
    /// Volumes that cannot be saved, each with the reason.
    pub gaps: Vec<String>,
    /// The places of the volumes that are read from named disks of this host.
    pub named_disks: Vec<Deed>,
}

enum Source {
    /// A path of this host. The user's own files beside the volumes have no claim.
    Here {
        path: PathBuf,
        claim: Option<String>,
    },
    Node(Provisioned),
}

impl Source {
    fn claim(&self) -> Option<&str> {
        match self {
            Self::Here { claim, .. } => claim.as_deref(),
            Self::Node(volume) => Some(&volume.claim),
        }
    }
}

impl Plan {
    /// The volumes of this host alone.
    pub fn of_host(data_dir: &Path) -> anyhow::Result<Self> {
        let parent = files::optional(data_dir.join(VOLUMES).canonicalize())?;
        let mut sources = BTreeMap::new();
        if let Some(parent) = &parent {
            for name in crate::restore::volume_names(parent)? {
                let path = parent.join(&name);
                sources.insert(name, Source::Here { path, claim: None });
            }
        }
        let streams = data_dir::running(data_dir).map(|_| Streams::of_server(data_dir));
        Ok(Self { parent, sources, streams: streams.transpose()?.map(Arc::new), ..Self::default() })
    }

    /// Takes each volume that the snapshot knows from where its pods have it. Nodes are asked for those that this host
    /// cannot read.
    pub fn add_nodes(&mut self, contents: &Contents, manifest: &Manifest) -> anyhow::Result<()> {
        let path = &manifest.data_dir;
        let node = data_dir::node_name(path).unwrap_or_else(|| manifest.node.clone());
        let roster = Roster::read(path)?;
        // Only the mounts of isolated nodes matter, so other clusters do without readable settings.
        let record =
            if roster.isolated.is_some() { settings::Record::of_directory(path)? } else { None };
        let host = Host::new(path, &node, roster, record.as_ref());
        let nodes = contents.find("minions", &|_| true)?;
        // A node that is away costs one timeout.
        let mut failed = BTreeMap::<String, String>::new();
        let all = contents.find("persistentvolumes", &|_| true)?;
        for (_, object) in &all {
            let Some(volume) = Provisioned::of(object) else { continue };
            // An entry of that name may be a copy that was left behind.
            let has_entry = self.sources.remove(&volume.directory).is_some();
            // The volumes of a node that was removed or renamed are still here.
            let has_node = nodes.iter().any(|(_, node)| node["metadata"]["name"] == *volume.node);
            let is_here = host.has_node(&volume.node) || has_entry && !has_node;
            let location = is_here.then(|| host.locate(&volume, object)).transpose()?;
            if let Some(Location::Borrowed { data, .. }) = &location {
                eprintln!("note: {volume} is read from {}, outside of its node", data.display());
            }
            if let Some(Location::OnDisk { mut deed, .. }) = location {
                let path = deed.data().canonicalize()?;
                self.exclude(&path)?;
                let source = Source::Here { path, claim: Some(volume.claim) };
                self.sources.insert(volume.directory, source);
                // The link of `--volumes-dir` does not outlive the data directory.
                deed.disk =
                    deed.disk.read_link().ok().filter(|it| it.is_absolute()).unwrap_or(deed.disk);
                self.named_disks.push(deed);
            } else if let Some(Location::Own(path) | Location::Borrowed { data: path, .. }) =
                location
            {
                let source = Source::Here { path, claim: Some(volume.claim) };
                self.sources.insert(volume.directory, source);
            } else {
                let begun = Instant::now();
                let content = match failed.get(&volume.node) {
                    Some(reason) => Err(anyhow!("{reason}")),
                    None => self.streams().and_then(|streams| streams.check(&volume)),
                };
                let is_offered = object["metadata"]["annotations"][OFFERED_AT].is_string();
                match content {
                    Ok(Content::Empty | Content::Files) => {
                        self.sources.insert(volume.directory.clone(), Source::Node(volume));
                    }
                    Ok(Content::Missing) | Err(_) if is_offered => self.gaps.push(format!(
                        "{volume} is not taken over from a deleted node yet; see `kubectl describe node {}`",
                        volume.node
                    )),
                    // It is on its way out.
                    Ok(Content::Missing) if !volume.is_bound => {}
                    Err(_) if !volume.is_bound && is_here => {}
                    Ok(Content::Missing) => self.gaps.push(format!("{volume} has no directory")),
                    Err(error) => {
                        self.gaps.push(format!("{volume} cannot be read: {error:#}"));
                        if begun.elapsed() > SLOW_FAILURE {
                            failed.insert(volume.node, format!("{error:#}"));
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Takes a volume out of the user's own files, among which a `pathPattern` may have put it.
    fn exclude(&mut self, data: &Path) -> anyhow::Result<()> {
        let below = self.parent.as_ref().and_then(|parent| data.strip_prefix(parent).ok());
        let mut name = PathBuf::new();
        for part in below.into_iter().flatten() {
            name.push(part);
            let key = name.display().to_string();
            let Some(Source::Here { path, claim: None }) = self.sources.get(&key) else { continue };
            let path = path.clone();
            self.sources.remove(&key);
            if path != data {
                for child in files::names(&path)? {
                    let source = Source::Here { path: path.join(&child), claim: None };
                    self.sources.insert(format!("{key}/{child}"), source);
                }
            }
        }
        Ok(())
    }

    /// Adds the hooks of the pods that use the volumes.
    pub fn add_hooks(&mut self, contents: &Contents) -> anyhow::Result<()> {
        let pods = contents.find("pods", &hook::has_hooks)?.into_iter().map(|(_, pod)| pod);
        let saved = self.sources.values().filter_map(Source::claim).collect();
        let groups = hook::groups(&Vec::from_iter(pods), &saved);
        self.groups = groups.context("cannot use a hook; correct it, or give --no-hooks")?;
        if self.streams.is_none() && !std::mem::take(&mut self.groups).is_empty() {
            eprintln!("note: the pods' hooks are not run, because {STOPPED}");
        }
        Ok(())
    }

    fn streams(&self) -> anyhow::Result<&Arc<Streams>> {
        self.streams.as_ref().context(STOPPED)
    }

    pub fn of_other_nodes(&self) -> usize {
        self.sources.values().filter(|source| matches!(source, Source::Node(_))).count()
    }

    pub fn write(&self, archive: &mut Archive<'_>) -> anyhow::Result<()> {
        if let Some(parent) = &self.parent {
            archive.add_empty(parent, &Path::new(DATA).join(VOLUMES))?;
        }
        let mut rest = Vec::from_iter(&self.sources);
        for Group { claims, pods } in &self.groups {
            let is_in =
                |source: &Source| source.claim().is_some_and(|claim| claims.contains(claim));
            let mut own = rest.extract_if(.., |(_, source)| is_in(source));
            thaw::between(pods, self.streams()?, || {
                own.try_for_each(|(name, source)| self.write_one(archive, name, source))
            })?;
        }
        rest.into_iter().try_for_each(|(name, source)| self.write_one(archive, name, source))
    }

    fn write_one(
        &self,
        archive: &mut Archive<'_>,
        name: &str,
        source: &Source,
    ) -> anyhow::Result<()> {
        archive.forget_links();
        let volume = match source {
            Source::Node(volume) => volume,
            Source::Here { path, .. } => {
                let place = Path::new(DATA).join(VOLUMES).join(name);
                return Ok(archive.add(path, &place, Owner::Pods)?);
            }
        };
        let place = Path::new(NODES).join(&volume.node).join(name);
        let mut copy = || {
            let mut stream = tar::Archive::new(self.streams()?.download(volume)?);
            let add = |entry| archive.add_moved(entry, Path::new(VOLUME), &place);
            anyhow::Ok(transfer::read(&mut stream, add)?)
        };
        copy().with_context(|| format!("cannot save {volume}"))
    }
}
