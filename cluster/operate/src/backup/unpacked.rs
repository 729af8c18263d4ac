//! A backup as a tree of files, and the proof that it restores.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::ensure;
use kubelet_lite::volume::transfer::Unpacker;
use local::data_dir::{self, Entry, IMAGES, VOLUMES};
use local::files;
use settings::{Record, cluster_file, key};

use super::inputs::mode_of_copy;
use super::manifest::{DATA, Manifest, NODES, SNAPSHOT, volume_at};
use super::registry;
use super::trial::{Fault, Trial};
use crate::repository::Owner;

const AUTHORITY: &str = "pki/ca.crt";
pub(super) const TOKEN_KEY: &str = "pki/sa.key";
/// A start would make new ones, which no kubeconfig and no token fits.
const IRREPLACEABLE: [&str; 2] = [AUTHORITY, TOKEN_KEY];

pub struct Unpacked {
    pub manifest: Manifest,
    /// The settings, with the inputs in this tree.
    pub record: Record,
    pub snapshot: PathBuf,
    pub data: PathBuf,
    /// Names of the volumes in the stream from which it was read, of all nodes.
    pub volumes: BTreeSet<String>,
}

/// The results of opening a backup.
pub struct Findings {
    pub owner: Owner,
    /// True if the cluster had a PersistentVolume.
    pub has_volumes: bool,
    /// True if the cluster had nodes, and none of them ran containers.
    pub is_simulated: bool,
}

impl Findings {
    pub fn from_trial(owner: Owner, trial: &Trial) -> Self {
        let is_simulated = trial.are_nodes_simulated == Some(true);
        Self { owner, has_volumes: trial.has_volumes, is_simulated }
    }
}

impl Unpacked {
    pub fn new(manifest: Manifest, root: &Path) -> anyhow::Result<Self> {
        let data = std::path::absolute(root.join(DATA))?;
        let record = match manifest.settings.clone() {
            Some(mut record) => {
                record.rebase(&manifest.data_dir, &data);
                record
            }
            None => of_earlier_release(&manifest, &data)?,
        };
        Ok(Self { manifest, record, snapshot: root.join(SNAPSHOT), data, volumes: BTreeSet::new() })
    }

    /// Reads the stream to its end, where the checksum is. Images and volumes are kept only if there is a root
    /// for `volumes`, which may be `root` too.
    pub fn read(
        stream: &mut dyn Read,
        root: &Path,
        volumes: Option<&Path>,
    ) -> anyhow::Result<Self> {
        Self::read_apart(stream, root, volumes, &BTreeMap::new())
    }

    /// As [`Self::read`]. The volumes in `apart` have roots of their own, or are left out.
    pub fn read_apart(
        stream: &mut dyn Read,
        root: &Path,
        volumes: Option<&Path>,
        apart: &BTreeMap<String, Option<PathBuf>>,
    ) -> anyhow::Result<Self> {
        let mut archive = tar::Archive::new(stream);
        let mut unpacker = Unpacker::default();
        let (mut entries, mut directories) = (archive.entries()?, Vec::new());
        let manifest = Manifest::first_of(&mut entries)?;
        let mut names = BTreeSet::new();
        let blobs = registry::blobs_path();
        for entry in entries {
            let entry = entry?;
            let path = entry.path()?.into_owned();
            names.extend(volume_at(&path).map(str::to_owned));
            let is_in = |name| path.starts_with(Path::new(DATA).join(name));
            let place = match volumes {
                _ if path.starts_with(NODES) => continue,
                None if is_in(VOLUMES) || is_in(IMAGES) || path.starts_with(&blobs) => continue,
                Some(volumes) if is_in(VOLUMES) => {
                    match path.iter().nth(2).and_then(|name| apart.get(name.to_str()?)) {
                        Some(Some(own)) => own.as_path(),
                        Some(None) => continue,
                        None => volumes,
                    }
                }
                _ => root,
            };
            if entry.header().entry_type().is_dir() {
                directories.push((entry, place));
            } else {
                unpacker.unpack(entry, place)?;
            }
        }
        // After their content, because they may be read-only.
        for (directory, place) in directories.into_iter().rev() {
            unpacker.unpack(directory, place)?;
        }
        io::copy(archive.into_inner(), &mut io::sink())?;
        if unpacker.lost_owners() > 0 {
            eprintln!(
                "warning: you lack the subordinate IDs for the owners of {} of the backup's files, so those are now \
                 yours; to keep the owners, restore as root, or get the IDs as `coracle doctor` tells",
                unpacker.lost_owners()
            );
        }
        if unpacker.lost_attributes() > 0 {
            eprintln!(
                "warning: {} extended attributes of the backup's files are lost, because this disk or user cannot set them",
                unpacker.lost_attributes()
            );
        }
        Ok(Self { volumes: names, ..Self::new(manifest, root)? })
    }

    /// The prefix that the store has instead of `/registry`.
    pub(super) fn etcd_prefix(&self) -> anyhow::Result<String> {
        let prefix = self.record.external_etcd()?.map(|etcd| etcd.etcd_prefix);
        Ok(prefix.unwrap_or_else(|| super::contents::REGISTRY.to_owned()))
    }

    /// The place of the keys for encrypted objects, which may not exist.
    pub(super) fn encryption_config(&self) -> PathBuf {
        let named = self.record.encryption_config().filter(|file| file.starts_with(&self.data));
        named.map_or_else(|| Entry::Pki.at(&self.data).join("encryption.yaml"), Path::to_owned)
    }

    /// Opens the store, and tells whose it is.
    pub(super) fn open(&self) -> anyhow::Result<(Owner, Trial)> {
        let trial = Trial::read(&self.snapshot, &self.etcd_prefix()?)?;
        let uid = trial.uid.clone().or_else(|| data_dir::identity(&self.data));
        Ok((Owner { uid, authority: files::sha256_of_file(&self.data.join(AUTHORITY))? }, trial))
    }

    /// Opens all objects with nothing but the backup's own files.
    pub fn check(&self) -> anyhow::Result<Findings> {
        let gaps = &self.manifest.inputs.gaps;
        ensure!(gaps.is_empty(), "{}", gaps.join("; "));
        let copies = self.manifest.inputs.copies.iter().map(PathBuf::as_path);
        for name in copies.chain(IRREPLACEABLE.map(Path::new)) {
            ensure!(self.data.join(name).exists(), Fault::Missing(name.display().to_string()));
        }
        let (owner, trial) = self.open()?;
        let findings = Findings::from_trial(owner, &trial);
        trial.decrypt(&self.encryption_config())?;
        Ok(findings)
    }

    /// The settings for `data_dir`. The files that name others are changed to fit.
    pub fn settle(&self, data_dir: &Path) -> anyhow::Result<Record> {
        let opening = |path: &Path| {
            anyhow::Ok(serde_json::to_string(&path.join(""))?.trim_end_matches('"').to_owned())
        };
        let (old, new) = (opening(&self.manifest.data_dir)?, opening(data_dir)?);
        for name in &self.manifest.inputs.referring {
            let file = self.data.join(name).canonicalize()?;
            ensure!(
                file.starts_with(files::parent(&self.data).canonicalize()?),
                "the backup's manifest is damaged"
            );
            // In containerd's `config_path`, a path may follow a colon instead of the quote.
            let text = base::textfile::read(&file)?
                .replace(&old, &new)
                .replace(&old.replacen('"', ":", 1), &new.replacen('"', ":", 1));
            files::write(&file, mode_of_copy(&file)?, text.as_bytes())?;
        }
        let mut record = self.record.clone();
        record.rebase(&self.data, data_dir);
        Ok(record)
    }
}

/// Such a manifest has the words as they were typed, and `config/` has some files under the names of their flags.
fn of_earlier_release(manifest: &Manifest, data: &Path) -> anyhow::Result<Record> {
    let here = Path::new(".");
    let mut record = Record::unresolved(&manifest.arguments.0, here)?;
    for input in record.inputs() {
        let at = |entry: Entry, root: &Path| entry.at(root).join(input.key().name());
        let mut copy = at(Entry::Config, data);
        // A copy of a file from elsewhere would pass for the user's there, and outlive the cluster.
        if copy.exists() && input.path != at(Entry::Config, &manifest.data_dir) {
            let former = std::mem::replace(&mut copy, at(Entry::Inputs, data));
            files::rename(&former, &copy)?;
        }
        let text = |path| base::textfile::read(path).ok();
        // Only beside the original of a cluster's file are the files that it names.
        if copy.exists() && (input.key() != key!("config") || text(&copy) != text(&input.path)) {
            record.move_input(&input, &copy);
        }
    }
    // Only if it is empty now.
    let _ = std::fs::remove_dir(Entry::Config.at(data));
    if record.values.get(key!("config")) != Some("-") {
        match cluster_file::resolve(record.role, record.values.clone(), here) {
            Ok(resolved) => record = resolved.record,
            Err(error) => {
                eprintln!(
                    "warning: the backup's settings need files that it lacks: {}",
                    local::output::error_text(&error)
                )
            }
        }
    }
    let record = record.for_restore();
    for input in record.inputs().iter().filter(|input| !input.path.starts_with(data)) {
        eprintln!("warning: the backup lacks --{}={}", input.key(), input.path.display());
    }
    Ok(record)
}
