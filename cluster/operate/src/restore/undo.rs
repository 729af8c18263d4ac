//! `coracle restore --undo`: the data that a restore or a rollback has replaced takes its place again.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::data_dir::volumes::Origin;
use local::data_dir::{self, Entry, IMAGES, SERVER, STORE, VOLUMES};
use local::progress::Progress;
use local::{files, process};
use run_process::host::rootless;
use settings::Record;
use settings::cluster::volume_disks::Applicant;

use super::exchange::{self, Cause, Entries, Journal};
use super::images;
use super::replacement::{Replacement, keys_of};
use super::staging::{SHARED, further_members};
use super::target::{is_occupied, volume_disk};
use crate::backup::member;

/// An exchange that can be taken back.
pub struct Undo<'a> {
    data_dir: &'a Path,
    journal: Journal,
}

impl<'a> Undo<'a> {
    /// Finds the exchange whose directory is `wanted`, or else the latest.
    pub fn find(data_dir: &'a Path, wanted: Option<&Path>) -> anyhow::Result<Self> {
        if let Some(journal) = exchange::interrupted(data_dir)? {
            ensure!(wanted.is_none(), "a restore was interrupted; first run --undo without a name");
            require_own_disks(data_dir, &journal)?;
            return Ok(Self { data_dir, journal });
        }
        let mut journals = Vec::new();
        for name in exchange::replaced_names(data_dir)? {
            let directory = data_dir.join(&name);
            if wanted.is_some_and(|it| it != Path::new(&name) && !files::is_same(it, &directory)) {
                continue;
            }
            journals.extend(match Journal::read(data_dir, &name)? {
                None if directory.join(STORE).exists() => Some(infer_journal(data_dir, name)?),
                found => found,
            });
        }
        journals.retain(|journal| journal.is_complete && journal.cause != Cause::Repair);
        let latest = journals.into_iter().max_by_key(|journal| journal.number);
        let mut journal = latest.with_context(|| {
            let name = wanted.unwrap_or(Path::new("replaced-TIME")).display();
            format!("{} has no {name} with the data of a replaced cluster", data_dir.display())
        })?;
        ensure!(
            journal.number > 0 || further_members(data_dir).is_empty(),
            "Coracle 0.1.0 made {}, which lacks the other control planes; restore a backup",
            journal.name
        );
        require_own_disks(data_dir, &journal)?;
        if let Some(entries) = journal.entries.first_mut() {
            add_later_keys(data_dir, entries)?;
        }
        Ok(Self { data_dir, journal })
    }

    pub fn cause(&self) -> Cause {
        self.journal.cause
    }

    pub fn is_interrupted(&self) -> bool {
        !self.journal.is_complete
    }

    /// Opens a copy of the replaced store with the keys that the cluster will have.
    pub fn check(&self) -> anyhow::Result<()> {
        if self.is_interrupted() {
            return Ok(());
        }
        if let Some(missing) = self.journal.missing(self.data_dir) {
            anyhow::bail!("{} is gone", missing.display());
        }
        let settings = self.after_undo(&Entry::Settings.at(self.data_dir));
        let record = Record::of_directory(files::parent(&settings))?.unwrap_or_default();
        if record.external_etcd()?.is_some() {
            return Ok(());
        }
        let replaced = self.directory();
        ensure!(replaced.join(STORE).exists(), "{} has no store", replaced.display());
        let scratch = files::scratch()?;
        let snapshot = scratch.path().join("store.db");
        member::save_replaced(&replaced, &snapshot)?;
        let keys = self.after_undo(&keys_of(&record, self.data_dir));
        Replacement::open_with(&snapshot, &keys).map(drop)
    }

    pub fn perform(&self) -> anyhow::Result<()> {
        let _lock = data_dir::lock(self.data_dir)?;
        if self.is_interrupted() {
            return exchange::repair(self.data_dir);
        }
        ensure!(self.directory().exists(), "{} has been put back meanwhile", self.journal.name);
        let mut names = self.journal.entries.iter().flat_map(Entries::names);
        let has_merged = names.any(|name| name == images::INDEX)
            && self.directory().join(images::INDEX).exists();
        let merge = || images::merge(&self.directory(), self.data_dir);
        let _merge = has_merged.then(merge).transpose()?;
        self.journal.undo(self.data_dir)
    }

    pub fn directory(&self) -> PathBuf {
        self.data_dir.join(&self.journal.name)
    }

    /// The present place of the file that will be at `path`.
    fn after_undo(&self, path: &Path) -> PathBuf {
        let replaced = self.directory();
        let Ok(name) = path.strip_prefix(&replaced).or(path.strip_prefix(self.data_dir)) else {
            return path.to_owned();
        };
        let mut exchanged = self.journal.entries.iter().take(1).flat_map(Entries::names);
        if exchanged.any(|entry| name.starts_with(entry)) {
            return replaced.join(name);
        }
        self.data_dir.join(name)
    }

    fn moves_files_of_pods(&self) -> bool {
        let is_used =
            |name: &String| [IMAGES, VOLUMES].iter().any(|tree| Path::new(name).starts_with(tree));
        let mut all = self.journal.entries.iter();
        all.any(|entries| entries.disk.is_some() || entries.names().any(is_used))
    }
}

pub fn run(path: &Path, wanted: Option<&Path>, allow_incomplete: bool) -> anyhow::Result<()> {
    is_occupied(path)?;
    let undo = Undo::find(path, wanted)?;
    // Only a process without threads can enter the namespace of a user's volumes, so a child makes the check.
    let checked = rootless::attempt(|| {
        let checked = Progress::during("checking the replaced data", || undo.check());
        checked.map_err(|error| format!("{error:#}"))
    });
    if let Err(reason) = checked {
        let name = &undo.journal.name;
        ensure!(allow_incomplete, "{name} is not put back without --allow-incomplete: {reason}");
        eprintln!("warning: {name} is incomplete: {}", local::output::error_text(&reason));
    }
    if undo.moves_files_of_pods() {
        // An interrupted exchange has ended the pods already.
        if !undo.is_interrupted() {
            undo.journal.reversal(path)?;
            process::stop_pods(path)?;
        }
        rootless::enter_for_files(&data_dir::runtime_path(path));
    }
    undo.perform()?;
    println!("put back the data that was replaced in {}", path.display());
    if data_dir::is_server(path) && servers::State::read(path).is_ok_and(|it| !it.others.is_empty())
    {
        eprintln!(
            "note: this server is one of several again. Stop the servers that have joined since, and start the \
             others with their former data directories"
        );
    }
    if let Ok(Some(record)) = Record::of_directory(path) {
        crate::secret_settings::note_unrecorded(path);
        println!("start it with: coracle {}", record.command_line(path));
    }
    Ok(())
}

/// A copied directory has the journals of its original, which name the original's disk of volumes.
fn require_own_disks(data_dir: &Path, journal: &Journal) -> anyhow::Result<()> {
    for entries in &journal.entries {
        let Some(disk) = &entries.disk else { continue };
        let origin = Origin::read(data_dir)?.unwrap_or_default();
        let applicant = Applicant { data_dir, identity: data_dir::identity(data_dir), origin };
        if let Some(rival) =
            applicant.rival(disk)?.or(super::named_disks::rival(entries, data_dir)?)
        {
            anyhow::bail!(
                "the undo of {} would replace volumes in {}, which {} uses; undo it there, or restore a backup here",
                journal.name,
                disk.display(),
                rival.display()
            );
        }
    }
    Ok(())
}

/// Keys that the restored cluster has made, such as those of a rollover, go aside with its authority.
fn add_later_keys(data_dir: &Path, entries: &mut Entries) -> anyhow::Result<()> {
    if entries.kept.contains("pki/ca.crt") {
        let mut present = BTreeSet::new();
        list_entries(data_dir, Entry::Pki.name(), &mut present)?;
        present.retain(|name| {
            data_dir::is_own(name) && !entries.names().any(|it| Path::new(name).starts_with(it))
        });
        entries.absent.append(&mut present);
    }
    Ok(())
}

/// Earlier releases wrote no journal, so the content of their directory stands for one. Its number is 0.
fn infer_journal(data_dir: &Path, name: String) -> anyhow::Result<Journal> {
    let directory = data_dir.join(&name);
    let mut kept = BTreeSet::new();
    for entry in files::names(&directory)? {
        list_entries(&directory, &entry, &mut kept)?;
    }
    let always = [SERVER, Entry::Identity.name()].map(String::from);
    let absent = always.into_iter().filter(|name| !kept.contains(name)).collect();
    let mut entries = vec![Entries { disk: None, kept, absent }];
    if let Some(disk) = volume_disk(data_dir) {
        let kept = files::names(&disk.join(&name))?.into_iter().collect();
        entries.push(Entries { disk: Some(disk), kept, absent: BTreeSet::new() });
    }
    Ok(Journal {
        name,
        number: 0,
        cause: Cause::Restore,
        undoes: None,
        format: exchange::present_format(data_dir),
        entries,
        is_complete: true,
    })
}

/// Adds `name`, or its entries if it is a directory that is never exchanged as a whole.
fn list_entries(root: &Path, name: &str, found: &mut BTreeSet<String>) -> anyhow::Result<()> {
    let path = root.join(name);
    let is_shared = SHARED.contains(&name) || name == Entry::Runtime.name();
    if !is_shared || path.is_symlink() || !path.is_dir() {
        found.insert(name.to_owned());
        return Ok(());
    }
    let children = files::names(&path)?;
    children.iter().try_for_each(|child| list_entries(root, &format!("{name}/{child}"), found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_undoes_nothing_on_the_disk_of_its_original() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let disk = tempfile::tempdir()?;
        let original = root.path().join("original");
        let copy = root.path().join("copy");
        data_dir::claim(&original)?;
        std::os::unix::fs::symlink(disk.path(), original.join(VOLUMES))?;
        std::fs::create_dir_all(original.join("replaced-1-1-1").join(STORE))?;
        process::output(std::process::Command::new("cp").arg("-a").args([&original, &copy]))?;
        Undo::find(&original, None)?;
        let refusal = Undo::find(&copy, None).err().context("the copy is not refused")?;
        assert!(refusal.to_string().contains("/original uses"), "{refusal}");
        Ok(())
    }
}
