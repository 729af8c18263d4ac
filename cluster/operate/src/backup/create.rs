//! The content of a backup.

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use anyhow::{Context, bail};
use kubelet_lite::volume::transfer::{Archive, Owner, Room, measure_bytes};
use local::command_line::CommandLine;
use local::data_dir::{self, Entry, InBackup};
use local::janitor::Scratch;
use local::progress::Progress;
use local::{files, node_name, output};
use settings::{Key, Record, Recorded, Role, keys};
use store::snapshot::SnapshotFormat;

use super::destination::Output;
use super::images::{Images, Selection};
use super::manifest::{self, DATA, MANIFEST, Manifest, SNAPSHOT};
use super::registry::{RegistryBackup, RegistryContent};
use super::snapshot::{Accept, Freshness};
use super::unpacked::{Findings, TOKEN_KEY};
use super::{Contents, Unpacked, inputs, snapshot};
use crate::cluster::Cluster;
use crate::volumes::{Hooks, Setbacks};
use crate::{repository, volumes};

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Extras {
    /// Include the local and hostPath volumes of every node, which is the default
    #[arg(long, hide_short_help = true)]
    pub volumes: bool,
    /// Leave out the files of all volumes; the annotation coracle.io/backup=false leaves out those of one claim
    #[arg(long, conflicts_with = "volumes")]
    pub no_volumes: bool,
    /// Do not run the commands of pods' annotations pre.hook.backup.velero.io and post.hook.backup.velero.io
    #[arg(long)]
    pub no_hooks: bool,
    /// Include all images of this host, not only those that workloads use and no registry has
    #[arg(long)]
    pub images: bool,
    /// Leave out the container images
    #[arg(long, conflicts_with = "images")]
    pub no_images: bool,
    /// Leave out the images that were pushed to the built-in registry
    #[arg(long)]
    pub no_registry: bool,
    /// Succeed with a backup that lacks files, keys, volumes or the latest writes; it is marked, and pushes out no complete one
    #[arg(long)]
    pub allow_incomplete: bool,
}

impl Extras {
    fn image_selection(self) -> Selection {
        if self.no_images {
            Selection::None
        } else if self.images {
            Selection::All
        } else {
            Selection::Own
        }
    }
}

/// A backup that has been through the check of `verify`, and is still to be written.
pub struct Backup {
    pub manifest: Manifest,
    pub owner: repository::Owner,
    /// Has all but images and volumes.
    scratch: Scratch,
    pub volumes: volumes::Plan,
    images: Images,
    registry: RegistryBackup,
    allows_gaps: bool,
}

impl Backup {
    /// Begins backups until `save` gets through one. Each does without the volumes that the one before has failed on.
    pub fn attempt<T>(
        cluster: &Cluster,
        extras: Extras,
        save: &dyn Fn(&Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<(Self, T)> {
        let mut setbacks = Setbacks::default();
        loop {
            let backup = Self::begin(cluster, extras, &setbacks)?;
            let error = match save(&backup) {
                Ok(saved) => return Ok((backup, saved)),
                Err(error) => error,
            };
            let Some(later) = error.downcast_ref::<Setbacks>() else { return Err(error) };
            eprintln!(
                "note: the backup begins again, because {}",
                output::printable(&later.to_string())
            );
            setbacks.extend(later);
        }
    }

    pub fn begin(cluster: &Cluster, extras: Extras, setbacks: &Setbacks) -> anyhow::Result<Self> {
        let path = &cluster.local.data_dir;
        data_dir::require(path)?;
        anyhow::ensure!(!data_dir::is_agent(path), "this is an agent; back up one of the servers");
        let scratch = files::scratch()?;
        let (file, data) = (scratch.path().join(SNAPSHOT), scratch.path().join(DATA));
        let registry = if extras.no_registry {
            RegistryBackup::omit(path)
        } else {
            RegistryBackup::begin(path)?
        };
        let accept = if extras.allow_incomplete { Accept::Any } else { Accept::BestAvailable };
        let save = || snapshot::take(path, &file, SnapshotFormat::Coracle, accept);
        let freshness = Progress::during("taking a snapshot of the store", save)?;
        let may_be_behind = freshness == Freshness::MayBeBehind;
        if may_be_behind {
            eprintln!("warning: {}", snapshot::BEHIND_WARNING);
        }
        let status = store::snapshot::status(&file)?;
        files::private_directory(&data)?;
        for entry in Entry::ALL.iter().filter(|entry| entry.in_backup() == InBackup::Always) {
            // The archive follows the links, and leaves out those that lead nowhere.
            std::os::unix::fs::symlink(std::path::absolute(entry.at(path))?, entry.at(&data))?;
        }
        let (known, unknown) = match cluster.last_record() {
            Ok(known) => (known, None),
            Err(error) => (None, Some(format!("{error:#}"))),
        };
        let mut record = known.clone().unwrap_or_else(|| unrecorded(path)).for_restore();
        if let Some(name) =
            data_dir::server_name(path).filter(|name| *name != node_name::host_name())
        {
            record.set_node_name(&name);
        }
        let mut inputs = inputs::collect(&mut record, path, &data);
        inputs.gaps.extend(unknown);
        inputs::note_omissions(&record);
        let manifest = Manifest {
            format: manifest::FORMAT,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            created: jiff::Timestamp::now().as_second(),
            node: record.node_name().map_or_else(|| node_name::node_name_of(path), str::to_owned),
            data_dir: path.to_owned(),
            writer: repository::Writer::from_directory(path, &record)?,
            may_be_behind,
            arguments: CommandLine(
                [vec![record.role.name().to_owned()], record.values.words()].concat(),
            ),
            omitted_flags: omitted_flags(path, &record),
            settings: (known.is_some() || !record.inputs().is_empty()).then_some(record),
            inputs,
            has_automatic_port: cluster.has_automatic_port(),
            copied_from: data_dir::lineage::read(path),
            revision: status.revision,
            keys: status.total_keys,
            registry: Some(registry.snapshot(scratch.path())?),
            ..Manifest::default()
        };
        let mut unpacked = Unpacked::new(manifest, scratch.path())?;
        let findings = check(&mut unpacked, extras)?;
        let (mut volumes, images) = plan(&unpacked, &findings, extras, setbacks)?;
        let mut manifest = unpacked.manifest;
        manifest.volumes = extras.volumes || !volumes.is_empty();
        manifest.volumes_of_other_nodes = volumes.of_other_nodes();
        manifest.named_disks = std::mem::take(&mut volumes.named_disks);
        manifest.host_paths = std::mem::take(&mut volumes.host_paths);
        manifest.left_out = std::mem::take(&mut volumes.left_out);
        manifest.inputs.gaps.extend(volumes.gaps.clone());
        manifest.images = extras.images || !images.is_empty();
        files::write(
            &scratch.path().join(MANIFEST),
            files::PRIVATE,
            &serde_json::to_vec_pretty(&manifest)?,
        )?;
        let allows_gaps = extras.allow_incomplete;
        Ok(Self {
            manifest,
            owner: findings.owner,
            scratch,
            volumes,
            images,
            registry,
            allows_gaps,
        })
    }

    /// True if the command is to fail, once this is saved.
    pub fn has_unwanted_gaps(&self) -> bool {
        !self.allows_gaps && !self.volumes.gaps.is_empty()
    }

    /// Tells, once the backup is saved, of the volumes that a restore would not bring back.
    pub fn report(&self) -> anyhow::Result<()> {
        let unsupported = self.volumes.unsupported.join(", ");
        if !unsupported.is_empty() {
            eprintln!(
                "note: save the files of these claims by other means: {}",
                output::printable(&unsupported)
            );
        }
        let gaps = self.volumes.gaps.join("; ");
        if self.has_unwanted_gaps() {
            bail!(
                "the backup is incomplete: {gaps}. All else is saved, and {}",
                volumes::Plan::advice()
            );
        }
        if !gaps.is_empty() {
            eprintln!("warning: the backup is incomplete: {}", output::printable(&gaps));
        }
        Ok(())
    }

    /// Refuses a place that lacks the room for this backup before its compression. The error is [`Setbacks`] if it has
    /// room without the largest volumes.
    pub fn require_room(&self, room: &Room) -> anyhow::Result<()> {
        let rest =
            measure_bytes(self.scratch.path()) + self.images.bytes() + self.volumes.loose_bytes();
        room.require(rest).with_context(|| {
            format!("the backup may take {}; choose another disk", output::size(rest))
        })?;
        Ok(self.volumes.require_room(&mut |bytes| room.require(rest.saturating_add(bytes)))?)
    }

    /// A lasting secret of the cluster. Without its key for tokens, that of one backup.
    pub fn secret(&self) -> Vec<u8> {
        let key = std::fs::read(self.scratch.path().join(DATA).join(TOKEN_KEY));
        key.ok().filter(|key| !key.is_empty()).unwrap_or_else(|| rand::random::<[u8; 32]>().into())
    }

    /// Fails with [`Setbacks`] if another attempt may succeed.
    pub fn write(&self, output: &mut dyn Write, room: Option<&Room>) -> anyhow::Result<()> {
        let progress = Progress::start("writing the backup");
        let mut counted = progress.count(output);
        let mut output = Output::new(&mut counted, room);
        let written = self.add_all(Archive::new(&mut output), &progress);
        let Some(failure) = output.failure else { return written };
        if room.is_some() && failure.kind() == ErrorKind::StorageFull {
            // The objects and keys may still fit.
            self.volumes.require_room(&mut |_| Err(io::Error::other(failure.to_string())))?;
        }
        Err(failure.into())
    }

    fn add_all(&self, mut archive: Archive<'_>, progress: &Progress) -> anyhow::Result<()> {
        for name in [MANIFEST, SNAPSHOT, DATA] {
            archive.add(&self.scratch.path().join(name), Path::new(name), Owner::Cluster)?;
        }
        if self.manifest.registry == Some(RegistryContent::Saved) {
            self.registry.write(&mut archive, self.scratch.path())?;
        }
        self.images.write(&mut archive, progress)?;
        self.volumes.write(&mut archive)?;
        Ok(archive.finish()?)
    }
}

/// Refuses a backup that would not restore, unless it may be incomplete.
fn check(unpacked: &mut Unpacked, extras: Extras) -> anyhow::Result<Findings> {
    match Progress::during("checking the backup", || unpacked.check()) {
        Err(error) if extras.allow_incomplete => {
            eprintln!("warning: the backup is incomplete: {}", output::error_text(&error));
            unpacked.manifest.inputs.gaps = vec![format!("{error:#}")];
            unpacked.open().map(|(owner, trial)| Findings::from_trial(owner, &trial))
        }
        checked => checked
            .context("the backup would not restore, so it is not saved without --allow-incomplete"),
    }
}

/// Chooses the volumes and the images. The snapshot is opened again only if one of them depends on its objects.
fn plan(
    unpacked: &Unpacked,
    findings: &Findings,
    extras: Extras,
    setbacks: &Setbacks,
) -> anyhow::Result<(volumes::Plan, Images)> {
    let manifest = &unpacked.manifest;
    let selection = extras.image_selection();
    let mut volumes = if extras.no_volumes {
        volumes::Plan::default()
    } else {
        volumes::Plan::of_host(&manifest.data_dir)?
    };
    let images = Images::plan(&manifest.data_dir, None, selection)?;
    let has_volumes = !extras.no_volumes && findings.has_volumes && !findings.is_simulated;
    if !has_volumes && (images.is_empty() || selection != Selection::Own) {
        return Ok((volumes, images));
    }
    let scratch = files::scratch()?;
    let contents = Contents::open(unpacked, scratch.path());
    let images = Images::plan(&manifest.data_dir, contents.as_ref().ok(), selection)?;
    let hooks = if extras.no_hooks { Hooks::Skip } else { Hooks::Run };
    if has_volumes
        && let Err(error) =
            contents.and_then(|contents| volumes.add_volumes(&contents, manifest, hooks, setbacks))
    {
        volumes.gaps.push(format!("the cluster's volumes are unknown: {error:#}"));
    }
    Ok((volumes, images))
}

/// The names of the recorded flags that `saved` lacks. The backup holds the join token as a file.
fn omitted_flags(path: &Path, saved: &Record) -> Vec<String> {
    let last = Recorded::read(path).ok().flatten().unwrap_or_default();
    let names = last.record.values.names().chain(last.secret_keys());
    let is_omitted = |key: &Key| {
        !saved.values.has(*key) && !keys!["data-dir", "token", "token-file"].contains(key)
    };
    names.filter(is_omitted).map(|name| format!("--{name}")).collect()
}

/// Stands in for the settings of a stopped cluster that only an earlier release has run.
fn unrecorded(path: &Path) -> Record {
    eprintln!(
        "note: the backup lacks the cluster's settings and their files; its next start records them"
    );
    let role = if data_dir::is_server(path) { Role::Server } else { Role::Up };
    Record { role, ..Record::default() }
}
