//! The volumes of a backup that is being made: where each lies, who reads it, and which are lacking.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use base::order::Order;
use container_runtime::containers::leftovers::Shim;
use kubelet_lite::volume::transfer::{Content, Measurement, measure_bytes};
use local::data_dir::volumes::{Deed, Location, OFFERED_AT};
use local::data_dir::{self, VOLUMES};
use local::files;
use local::nodes::Roster;
use objects::fields::entry;
use serde::{Deserialize, Serialize};

use super::hook::{self, Group};
use super::setbacks::{Flaw, Setback};
use super::survey::{ANNOTATION, Candidate, Origin, Survey};
use super::{Host, Provisioned, Setbacks, Streams};
use crate::backup::Contents;
use crate::backup::manifest::Manifest;
use crate::repository::Inventory;

/// A failure that takes longer is that of the node, and not of one volume.
const SLOW_FAILURE: Duration = Duration::from_secs(2);
pub(super) const STOPPED: &str = "the cluster does not run";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Hooks {
    Run,
    Skip,
}

/// The volumes that one attempt at a backup reads, and the reasons for those that it does not.
///
/// Making it asks each volume's kubelet, so a node that is down or short of room is known before anything is written. What
/// fails later ends the attempt with [`Setbacks`], from which the next plan starts.
#[derive(Default)]
pub struct Plan {
    /// The real path of the data directory.
    data_dir: PathBuf,
    /// This host's directory of volumes.
    pub(super) parent: Option<PathBuf>,
    /// The entries of that directory that are no volume of the snapshot, such as the user's own files.
    pub(super) loose: BTreeMap<String, PathBuf>,
    pub(super) sources: Vec<Source>,
    pub(super) groups: Vec<Group>,
    /// `None` if the cluster does not run.
    pub(super) streams: Option<Arc<Streams>>,
    /// The errors of the nodes that are away, so that each costs one timeout.
    silent_nodes: BTreeMap<String, String>,
    /// Volumes that cannot be saved, each with the reason.
    pub gaps: Vec<String>,
    /// The claims of other drivers.
    pub unsupported: Vec<String>,
    /// The directories of the volumes that the backup lacks, or is not to have.
    pub left_out: Vec<String>,
    pub inventory: Inventory,
    /// The places of the volumes that are read from named disks of this host.
    pub named_disks: Vec<Deed>,
    pub host_paths: Vec<HostPath>,
}

pub(super) struct Source {
    pub volume: Provisioned,
    /// Its files, if they lie on this host.
    pub path: Option<PathBuf>,
    /// False if it is read from `path`, because its kubelet cannot.
    pub is_streamed: bool,
    pub setback: Option<Setback>,
    bytes: u64,
}

impl Source {
    /// Skips nothing if it has none.
    pub fn flaw(&self) -> Flaw {
        match &self.setback {
            Some(Setback::Flawed(flaw)) => flaw.clone(),
            Some(Setback::Changed | Setback::Failed(_)) | None => Flaw::default(),
        }
    }

    fn with_obstacle(mut self, obstacle: Option<String>) -> Self {
        let former = self.flaw();
        if let Some(obstacle) = obstacle.filter(|_| !former.skips_pause) {
            let flaw =
                Flaw { skips_hooks: former.skips_hooks, ..unpaused(&self.volume, &obstacle) };
            self.setback = Some(Setback::Flawed(flaw));
        }
        self
    }
}

/// A saved volume whose path means what it says.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct HostPath {
    /// Its name in the backup.
    pub directory: String,
    pub node: String,
    /// `namespace/name`.
    pub claim: String,
    /// Its place on the host that has made the backup, if it lay there.
    pub path: Option<PathBuf>,
}

/// The place of a volume, as far as this host can tell.
#[derive(Default)]
struct Place {
    /// True if its node runs here, or has left it here.
    is_here: bool,
    path: Option<PathBuf>,
    deed: Option<Deed>,
    /// False if its path means what it says.
    is_managed: bool,
}

impl Plan {
    /// The entries of this host's directory of volumes.
    pub fn of_host(data_dir: &Path) -> anyhow::Result<Self> {
        let parent = files::optional(data_dir.join(VOLUMES).canonicalize())?;
        let mut loose = BTreeMap::new();
        if let Some(parent) = &parent {
            for name in crate::restore::volume_names(parent)? {
                loose.insert(name.clone(), parent.join(name));
            }
        }
        let streams = data_dir::running(data_dir).map(|_| Streams::of_server(data_dir));
        let streams = streams.transpose()?.map(Arc::new);
        Ok(Self { data_dir: data_dir.canonicalize()?, parent, loose, streams, ..Self::default() })
    }

    /// Takes each volume that the snapshot knows from where its pods have it.
    pub fn add_volumes(
        &mut self,
        contents: &Contents,
        manifest: &Manifest,
        hooks: Hooks,
        setbacks: &Setbacks,
    ) -> anyhow::Result<()> {
        let path = &manifest.data_dir;
        let node = data_dir::node_name(path).unwrap_or_else(|| manifest.node.clone());
        let roster = Roster::read(path)?;
        // Only isolated nodes have all their volumes behind mounts, so other clusters do without readable settings.
        let record = match settings::Record::of_directory(path) {
            Err(_) if roster.isolated.is_none() => None,
            record => record?,
        };
        let host = Host::new(path, &node, roster, record.as_ref());
        let survey = Survey::read(contents)?;
        let findings = survey.classify(&node)?;
        self.unsupported = findings.unsupported;
        for candidate in &findings.candidates {
            let has_node = survey.nodes.contains(&candidate.volume.node);
            let place = self.locate(&host, candidate, has_node)?;
            if candidate.is_excluded {
                self.left_out.push(candidate.volume.directory.clone());
                continue;
            }
            let setback = setbacks.0.get(&candidate.volume.directory).cloned();
            match self.find_source(candidate, &place, has_node, setback) {
                Ok(Some(source)) => self.add(source, candidate, place),
                Ok(None) => {}
                Err(gap) => {
                    self.gaps.push(gap);
                    self.left_out.push(candidate.volume.directory.clone());
                    self.inventory.lacking.insert(candidate.uid.clone());
                }
            }
        }
        let saved = self.sources.iter().map(|source| source.volume.claim.as_str()).collect();
        self.groups = hook::groups(&survey.pods, &saved);
        let has_hooks = self.groups.iter().any(|group| !group.pods.is_empty());
        if has_hooks && hooks == Hooks::Run && self.streams.is_none() {
            eprintln!("note: the pods' hooks are not run, because {STOPPED}");
        }
        if hooks == Hooks::Skip || self.streams.is_none() {
            self.groups.iter_mut().for_each(|group| group.pods.clear());
        }
        Ok(())
    }

    fn locate(
        &mut self,
        host: &Host,
        candidate: &Candidate<'_>,
        has_node: bool,
    ) -> anyhow::Result<Place> {
        let volume = &candidate.volume;
        let on_host = |named: &Path| {
            let path = host.path_on_machine(&volume.node, named);
            Place {
                is_here: host.has_node(&volume.node),
                path: path.filter(|path| path.is_dir()),
                ..Place::default()
            }
        };
        if let Origin::Pinned(named) | Origin::HostPath(named) | Origin::Guessed(named) =
            &candidate.origin
        {
            return Ok(on_host(named));
        }
        // An entry of that name may be a copy that was left behind.
        let has_entry = self.loose.remove(&volume.directory).is_some();
        // The volumes of a node that was removed or renamed are still here.
        let is_here = host.has_node(&volume.node) || has_entry && !has_node;
        let mut place = Place { is_here, is_managed: true, ..Place::default() };
        match is_here.then(|| host.locate(volume, candidate.object)).transpose()? {
            Some(Location::OnDisk { mut deed, .. }) => {
                let path = deed.data().canonicalize()?;
                self.exclude(&path)?;
                // The link of `--volumes-dir` does not outlive the data directory.
                deed.disk = deed
                    .disk
                    .read_link()
                    .ok()
                    .filter(|disk| disk.is_absolute())
                    .unwrap_or(deed.disk);
                place.path = Some(path);
                place.deed = Some(deed);
            }
            Some(Location::Borrowed { data, .. }) => {
                eprintln!("note: {volume} is read from {}, outside of its node", data.display());
                place.path = Some(data);
            }
            Some(Location::Own(path)) => place.path = Some(path),
            Some(Location::Unmanaged) => {
                place = objects::local_volume::home_of(candidate.object)
                    .map_or(place, |named| on_host(&named));
            }
            Some(Location::Missing(_)) | None => {}
        }
        Ok(place)
    }

    /// `None` if there is nothing to save. The error is a gap.
    fn find_source(
        &mut self,
        candidate: &Candidate<'_>,
        place: &Place,
        has_node: bool,
        setback: Option<Setback>,
    ) -> Result<Option<Source>, String> {
        let volume = &candidate.volume;
        if let Some(Setback::Failed(reason)) = setback {
            return Err(reason);
        }
        // Nodes that share the machine's files have the same directory.
        if place.path.is_some()
            && self
                .sources
                .iter()
                .any(|source| source.path == place.path && source.volume.claim == volume.claim)
        {
            return Ok(None);
        }
        let source = |is_streamed, bytes| Source {
            volume: volume.clone(),
            path: place.path.clone(),
            is_streamed,
            setback,
            bytes,
        };
        let measured =
            if has_node { self.measure(volume) } else { Err(anyhow!("that node is deleted")) };
        let is_offered = entry(candidate.object, "metadata.annotations", OFFERED_AT).is_some();
        match (measured, &place.path) {
            (Ok(found), _) if found.content != Content::Missing => {
                Ok(Some(source(true, found.bytes).with_obstacle(found.obstacle)))
            }
            (_, Some(path)) if self.data_dir.starts_with(path) => {
                Err(gap(volume, &anyhow!("{} holds the node's own files", path.display())))
            }
            (measured, Some(path)) => {
                let may_be_written = has_node && candidate.has_running_pod && self.may_have_pods();
                let obstacle = may_be_written.then(|| {
                    let reason = measured.map_or_else(
                        |error| format!("{error:#}"),
                        |_| "it has no such volume".to_owned(),
                    );
                    format!("its node cannot pause its pods: {reason}")
                });
                Ok(Some(source(false, measure_bytes(path)).with_obstacle(obstacle)))
            }
            (_, None) if matches!(candidate.origin, Origin::Guessed(_)) => {
                self.unsupported.push(format!("{} (no pod tells which node has it)", volume.claim));
                Ok(None)
            }
            _ if is_offered => Err(format!(
                "{volume} is not taken over from a deleted node yet; see `kubectl describe node {}`",
                volume.node
            )),
            // It is on its way out, or has gone with its node.
            (Ok(_), None) if !volume.is_bound => Ok(None),
            (Err(_), None) if !volume.is_bound && (place.is_here || !has_node) => Ok(None),
            // No pod has made it yet.
            (Ok(_), None) if matches!(candidate.origin, Origin::HostPath(_)) => Ok(None),
            (Ok(_), None) => Err(format!("{volume} has no directory")),
            (Err(error), None) => Err(gap(volume, &error)),
        }
    }

    /// Pods outlive a cluster that was killed.
    fn may_have_pods(&self) -> bool {
        self.streams.is_some()
            || Shim::all().iter().any(|shim| shim.sandbox.starts_with(&self.data_dir))
    }

    fn measure(&mut self, volume: &Provisioned) -> anyhow::Result<Measurement> {
        if let Some(reason) = self.silent_nodes.get(&volume.node) {
            return Err(anyhow!("{reason}"));
        }
        let begun = Instant::now();
        let measured = self.streams.as_ref().context(STOPPED)?.measure(volume);
        measured.inspect_err(|error| {
            if begun.elapsed() > SLOW_FAILURE {
                self.silent_nodes.insert(volume.node.clone(), format!("{error:#}"));
            }
        })
    }

    fn add(&mut self, source: Source, candidate: &Candidate<'_>, place: Place) {
        self.inventory.saved.insert(candidate.uid.clone());
        if let Some(Setback::Flawed(flaw)) = &source.setback {
            self.gaps.push(flaw.reason.clone());
            self.inventory.lacking.insert(candidate.uid.clone());
        }
        if !place.is_managed {
            let Provisioned { directory, node, claim, .. } = source.volume.clone();
            self.host_paths.push(HostPath { directory, node, claim, path: place.path });
        }
        self.named_disks.extend(place.deed);
        self.sources.push(source);
    }

    /// Takes a volume out of the user's own files, among which a `pathPattern` may have put it.
    fn exclude(&mut self, data: &Path) -> anyhow::Result<()> {
        let below = self.parent.as_ref().and_then(|parent| data.strip_prefix(parent).ok());
        let mut name = PathBuf::new();
        for part in below.into_iter().flatten() {
            name.push(part);
            let key = name.display().to_string();
            let Some(path) = self.loose.remove(&key) else { continue };
            if path != data {
                for child in files::names(&path)? {
                    self.loose.insert(format!("{key}/{child}"), path.join(&child));
                }
            }
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.loose.is_empty() && self.sources.is_empty()
    }

    pub fn of_other_nodes(&self) -> usize {
        self.sources.iter().filter(|source| source.path.is_none()).count()
    }

    pub fn loose_bytes(&self) -> u64 {
        self.loose.values().map(|path| measure_bytes(path)).sum()
    }

    /// Gives up the volumes whose bytes `require` refuses in addition to those of the smaller ones.
    pub fn require_room(
        &self,
        require: &mut dyn FnMut(u64) -> io::Result<()>,
    ) -> Result<(), Setbacks> {
        let mut sources: Vec<&Source> = self.sources.iter().collect();
        sources.order_by_key(|source| source.bytes);
        let mut setbacks = Setbacks::default();
        let mut sum = 0;
        for Source { volume, bytes, .. } in sources {
            sum = bytes.saturating_add(sum);
            if let Err(error) = require(sum) {
                let reason = format!("{volume} is not saved, since {error}");
                setbacks.0.insert(volume.directory.clone(), Setback::Failed(reason));
            }
        }
        if setbacks.0.is_empty() { Ok(()) } else { Err(setbacks) }
    }

    /// The way out of a gap that stays.
    pub fn advice() -> String {
        format!("the annotation {ANNOTATION}=false of a claim leaves it out of all backups")
    }
}

pub(super) fn gap(volume: &Provisioned, error: &anyhow::Error) -> String {
    format!("{volume} cannot be read: {error:#}")
}

pub(super) fn unpaused(volume: &Provisioned, cause: &str) -> Flaw {
    Flaw {
        reason: format!("{volume} is not saved as of one instant, because {cause}"),
        skips_hooks: false,
        skips_pause: true,
    }
}
