//! The content of a backup.

use std::io::Write;
use std::path::Path;

use anyhow::Context;
use container_runtime::image::{Blob, Store};
use kubelet_lite::volume::transfer::{Archive, Owner};
use local::command_line::CommandLine;
use local::data_dir::{self, Entry, IMAGES, InBackup};
use local::exit::{Cause, Failure};
use local::janitor::Scratch;
use local::progress::Progress;
use local::{files, node_name};
use settings::{Key, Record, Recorded, Role, keys};
use store::snapshot::SnapshotFormat;

use super::manifest::{self, DATA, MANIFEST, Manifest, SNAPSHOT};
use super::registry::{RegistryBackup, RegistryContent};
use super::snapshot::{Accept, Freshness};
use super::unpacked::{Findings, TOKEN_KEY};
use super::{Contents, Unpacked, inputs, pull_records, snapshot};
use crate::cluster::Cluster;
use crate::{repository, volumes};

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Extras {
    /// Include the persistent volumes of the class `standard`, from every node
    #[arg(long)]
    pub volumes: bool,
    /// Do not run the commands of pods' annotations pre.hook.backup.velero.io and post.hook.backup.velero.io
    #[arg(long, requires = "volumes")]
    pub no_hooks: bool,
    /// Include the container images of this host
    #[arg(long)]
    pub images: bool,
    /// Leave out the images that were pushed to the built-in registry
    #[arg(long)]
    pub no_registry: bool,
    /// Save a backup that lacks files, keys, volumes or the latest writes; it is marked, and pushes out no complete one
    #[arg(long)]
    pub allow_incomplete: bool,
}

/// A backup that has been through the check of `verify`, and is still to be written.
pub struct Backup {
    pub manifest: Manifest,
    pub owner: repository::Owner,
    /// Has all but images and volumes.
    scratch: Scratch,
    volumes: volumes::Plan,
    /// The number of local volumes in the cluster, saved or not.
    local_volumes: usize,
    registry: RegistryBackup,
}

impl Backup {
    pub fn begin(cluster: &Cluster, extras: Extras) -> anyhow::Result<Self> {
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
            volumes: extras.volumes,
            volumes_of_other_nodes: 0,
            named_disks: Vec::new(),
            images: extras.images,
            registry: Some(registry.snapshot(scratch.path())?),
        };
        Self::checked(manifest, scratch, registry, extras)
    }

    fn checked(
        manifest: Manifest,
        scratch: Scratch,
        registry: RegistryBackup,
        extras: Extras,
    ) -> anyhow::Result<Self> {
        let mut unpacked = Unpacked::new(manifest, scratch.path())?;
        let volumes = match extras.volumes {
            true => plan_volumes(&mut unpacked, extras)?,
            false => volumes::Plan::default(),
        };
        let Findings { owner, local_volumes, .. } =
            match Progress::during("checking the backup", || unpacked.check()) {
                Err(error) if extras.allow_incomplete => {
                    eprintln!(
                        "warning: the backup is incomplete: {}",
                        local::output::error_text(&error)
                    );
                    unpacked.manifest.inputs.gaps = vec![format!("{error:#}")];
                    unpacked.open().map(|(owner, trial)| Findings::from_trial(owner, &trial))?
                }
                checked => checked.context(Failure::new(
                    Cause::IncompleteBackup,
                    "the backup would not restore, so it is not saved without --allow-incomplete",
                ))?,
            };
        let text = serde_json::to_vec_pretty(&unpacked.manifest)?;
        files::write(&scratch.path().join(MANIFEST), files::PRIVATE, &text)?;
        Ok(Self { manifest: unpacked.manifest, owner, scratch, volumes, local_volumes, registry })
    }

    /// Tells, once the backup is saved, of the volumes that a restore would not bring back.
    pub fn note_omitted_volumes(&self) {
        let count = self.local_volumes;
        if count > 0 && !self.manifest.volumes {
            let noun = if count == 1 { "volume" } else { "volumes" };
            eprintln!(
                "note: the files of {count} {noun} are not in this backup; --volumes adds them"
            );
        }
    }

    /// A lasting secret of the cluster. Without its key for tokens, that of one backup.
    pub fn secret(&self) -> Vec<u8> {
        let key = std::fs::read(self.scratch.path().join(DATA).join(TOKEN_KEY));
        key.ok().filter(|key| !key.is_empty()).unwrap_or_else(|| rand::random::<[u8; 32]>().into())
    }

    pub fn write(&self, output: &mut dyn Write) -> anyhow::Result<()> {
        let progress = Progress::start("writing the backup");
        let mut output = progress.count(output);
        let mut archive = Archive::new(&mut output);
        let path = &self.manifest.data_dir;
        for name in [MANIFEST, SNAPSHOT, DATA] {
            archive.add(&self.scratch.path().join(name), Path::new(name), Owner::Cluster)?;
        }
        if self.manifest.registry == Some(RegistryContent::Saved) {
            self.registry.write(&mut archive, self.scratch.path())?;
        }
        if self.manifest.images {
            add_images(&mut archive, path, &progress)?;
            pull_records::add(&mut archive, path)?;
        }
        self.volumes.write(&mut archive)?;
        Ok(archive.finish()?)
    }
}

/// Adds all that the cluster's images need, wherever it lies.
fn add_images(
    archive: &mut Archive<'_>,
    data_dir: &Path,
    progress: &Progress,
) -> anyhow::Result<()> {
    let (images, within) = (data_dir::images_path(data_dir), Path::new(DATA).join(IMAGES));
    if !images.exists() {
        return Ok(());
    }
    let add = |name: &str, blob: Blob| archive.add_content(&within.join(name), blob.length, blob);
    for image in Store::open(images)?.visit_copy(add).context("cannot back up the images")? {
        let name = image.references.first().unwrap_or(&image.id);
        progress.suspend(|| {
            eprintln!(
                "warning: the backup lacks {name}, which is damaged; pull or import it again"
            );
        });
    }
    Ok(())
}

/// Notes the volumes that cannot be saved among the manifest's gaps.
fn plan_volumes(unpacked: &mut Unpacked, extras: Extras) -> anyhow::Result<volumes::Plan> {
    let (mut plan, scratch) =
        (volumes::Plan::of_host(&unpacked.manifest.data_dir)?, files::scratch()?);
    let contents = Contents::open(unpacked, scratch.path());
    let found = contents
        .and_then(|contents| plan.add_nodes(&contents, &unpacked.manifest).map(|()| contents));
    match found {
        Ok(_) if extras.no_hooks => {}
        Ok(contents) => plan.add_hooks(&contents)?,
        Err(error) => plan.gaps.push(format!("the volumes of other nodes are unknown: {error:#}")),
    }
    unpacked.manifest.volumes_of_other_nodes = plan.of_other_nodes();
    unpacked.manifest.named_disks.append(&mut plan.named_disks);
    unpacked.manifest.inputs.gaps.append(&mut plan.gaps);
    Ok(plan)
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
