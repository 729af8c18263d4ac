//! The state of the files of `--apply`: their versions, their faults, and their objects that were refused.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use run_admin::manifests::{UNKNOWN_FIELDS, unknown_fields_note};
use run_process::endpoint::Fault;
use settings::manifests::{self, Manifest};

use super::prune::{Content, Name};
use super::stamp::{Stamp, Versions};

const UNREADABLE: &str = "ManifestUnreadable";
const REFUSED: &str = "ManifestRefused";
const BUILT_IN: &str = "the provisioner is built in; remove its Deployment from the file";

#[derive(Clone, Default)]
pub struct Tracker {
    paths: Vec<PathBuf>,
    /// The one of `paths` that may be missing, and whose files are pruned.
    folder: Option<PathBuf>,
    /// The names that are left out of the folder.
    skipped: Vec<String>,
    /// The add-ons that k3s has left in the folder, with their times at the start. As in k3s, only a later edit counts.
    stock: BTreeMap<PathBuf, Option<SystemTime>>,
    has_scanned: bool,
    /// The paths whose files cannot be listed, with the reasons.
    unlisted: Vec<(PathBuf, String)>,
    files: BTreeMap<PathBuf, File>,
    /// Only these are tried again, so that a bad object does not keep undoing changes to its neighbours.
    refused: Vec<(Manifest, String)>,
}

#[derive(Clone, Default)]
struct File {
    versions: Versions,
    fault: Option<String>,
    /// One for each object that is applied without its unknown fields.
    ignored: Vec<Fault>,
    /// Its objects when it was last read, and that time.
    content: Option<(Vec<Name>, Instant)>,
}

impl Tracker {
    pub fn new(paths: Vec<PathBuf>) -> Self {
        Self { paths, ..Self::default() }
    }

    /// Adds a folder, all of whose files are due at once.
    pub fn add_folder(&mut self, folder: PathBuf, skipped: &[String]) {
        self.skipped = skipped.to_vec();
        for name in manifests::files_of_folder(&folder, skipped).unwrap_or_default() {
            if name.ancestors().any(manifests::is_of_k3s) {
                self.stock.insert(name.clone(), modified(&name));
                continue;
            }
            let versions = Versions::settled(Stamp::of(&name));
            self.files.entry(name).or_insert(File { versions, ..File::default() });
        }
        self.paths.push(folder.clone());
        self.folder = Some(folder);
    }

    /// The objects of all files. `None` while a file cannot be read, since an object may have moved there.
    pub fn contents(&self) -> Option<Vec<Content<'_>>> {
        let all = self.files.iter().filter_map(|(file, state)| {
            let (names, read) = state.content.as_ref()?;
            let is_in_folder = self.is_in_folder(file);
            let is_applied = self.refused.iter().all(|(one, _)| one.file != *file);
            Some(Content { file, names, read: *read, is_pruned: is_in_folder && is_applied })
        });
        let is_whole = |file: &File| file.fault.is_none() && file.versions.is_read();
        (self.unlisted.is_empty() && self.files.values().all(is_whole)).then(|| all.collect())
    }

    pub fn is_in_folder(&self, file: &Path) -> bool {
        self.folder.as_ref().is_some_and(|folder| file.starts_with(folder))
    }

    pub fn has_paths(&self) -> bool {
        !self.paths.is_empty()
    }

    /// Scans the paths. Returns the files that are new or changed, which count as read from now on.
    pub fn take_changed(&mut self) -> Vec<PathBuf> {
        let (mut former, mut changed) = (std::mem::take(&mut self.files), Vec::new());
        self.unlisted.clear();
        for path in
            self.paths.iter().filter(|path| self.folder.as_ref() != Some(path) || path.exists())
        {
            let is_folder = self.folder.as_ref() == Some(path);
            let listed = if is_folder {
                manifests::files_of_folder(path, &self.skipped)
            } else {
                manifests::files(path)
            };
            let listed = listed
                .inspect_err(|error| self.unlisted.push((path.clone(), format!("{error:#}"))));
            for name in listed.unwrap_or_default() {
                let is_stock =
                    is_folder && self.stock.get(&name).is_some_and(|time| *time == modified(&name));
                if is_stock || self.files.contains_key(&name) {
                    continue;
                }
                let (mut file, stamp) =
                    (former.remove(&name).unwrap_or_default(), Stamp::of(&name));
                if !self.has_scanned {
                    file.versions = Versions::settled(stamp);
                }
                if file.versions.is_due(stamp) {
                    changed.push(name.clone());
                }
                self.files.insert(name, file);
            }
        }
        self.has_scanned = true;
        self.refused
            .retain(|(one, _)| self.files.contains_key(&one.file) && !changed.contains(&one.file));
        changed
    }

    /// The objects of the files that are new or changed. A file with a fault gives none.
    pub fn read_changed(&mut self) -> Vec<Manifest> {
        let mut all = Vec::new();
        for name in self.take_changed() {
            let read = manifests::read(std::slice::from_ref(&name));
            let file = self.files.entry(name).or_default();
            file.ignored.clear();
            file.fault = read.as_ref().err().map(ToString::to_string);
            let names = read.iter().flatten().map(|one| Name::of(&one.object));
            file.content = Some((names.collect(), Instant::now()));
            for one in read.unwrap_or_default() {
                if is_stock_provisioner(&one) {
                    file.ignored.push(Fault::new(&format!("manifest {one}"), REFUSED, BUILT_IN));
                } else {
                    all.push(one);
                }
            }
        }
        manifests::sort(&mut all);
        all
    }

    /// Has all files applied again.
    pub fn forget_all(&mut self) {
        self.files.values_mut().for_each(|file| file.versions.forget());
    }

    /// Has the files with faults read again: an error of their disk passes without a change to them.
    pub fn forget_unreadable(&mut self) {
        let unreadable = self.files.values_mut().filter(|file| file.fault.is_some());
        unreadable.for_each(|file| file.versions.forget());
    }

    pub fn keep_refused(&mut self, refused: Vec<(Manifest, String)>) {
        self.refused.extend(refused);
    }

    pub fn keep_ignored(&mut self, manifest: &Manifest, fields: &[String]) {
        if let Some(file) = self.files.get_mut(&manifest.file) {
            let subject = format!("a part of manifest {manifest}");
            file.ignored.push(Fault::new(&subject, UNKNOWN_FIELDS, &unknown_fields_note(fields)));
        }
    }

    pub fn take_refused(&mut self) -> Vec<Manifest> {
        let mut all = Vec::from_iter(self.refused.drain(..).map(|(one, _)| one));
        manifests::sort(&mut all);
        all
    }

    pub fn faults(&self) -> impl Iterator<Item = Fault> {
        let unlisted = self.unlisted.iter().map(|(path, reason)| (path, reason));
        let unread =
            self.files.iter().filter_map(|(path, file)| Some((path, file.fault.as_ref()?)));
        let files = unlisted.chain(unread).map(|(path, reason)| {
            let reason = reason.strip_prefix(&format!("{}: ", path.display())).unwrap_or(reason);
            Fault::new(&format!("manifest {}", path.display()), UNREADABLE, reason)
        });
        let objects = self.refused.iter();
        let ignored = self.files.values().flat_map(|file| &file.ignored).cloned();
        files.chain(ignored).chain(
            objects.map(|(one, reason)| Fault::new(&format!("manifest {one}"), REFUSED, reason)),
        )
    }
}

fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

/// Beside the built-in provisioner, k3s's would make each volume a second time.
fn is_stock_provisioner(manifest: &Manifest) -> bool {
    manifest.file.ends_with("server/manifests/local-storage.yaml")
        && manifest.object["kind"] == "Deployment"
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn object(name: &str) -> String {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n")
    }

    /// The names of the objects that a scan gives, then the reasons of the faults.
    fn scan(tracker: &mut Tracker) -> String {
        let changed = tracker.read_changed();
        let names = changed
            .iter()
            .map(|one| objects::fields::text(&one.object, "metadata.name").to_owned());
        names.chain(tracker.faults().map(|fault| fault.reason)).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn an_add_on_of_k3s_is_applied_only_once_it_is_edited() -> std::io::Result<()> {
        let root = tempfile::tempdir()?;
        let folder = root.path().join("server/manifests");
        let file = folder.join("traefik.yaml");
        fs::create_dir_all(&folder)?;
        fs::write(
            &file,
            object("stock") + "# https://%{KUBERNETES_API}%/static/charts/traefik.tgz",
        )?;
        fs::File::open(&file)?.set_modified(SystemTime::UNIX_EPOCH)?;
        let mut tracker = Tracker::default();
        tracker.add_folder(folder, &[]);
        assert_eq!([(); 2].map(|()| scan(&mut tracker)), ["", ""]);
        fs::write(&file, object("edited"))?;
        assert_eq!([(); 2].map(|()| scan(&mut tracker)), ["", "edited"]);
        Ok(())
    }

    #[test]
    fn a_change_is_read_once_it_has_settled_and_a_fault_lasts_until_it_is_mended() {
        let root = tempfile::tempdir().expect("a directory");
        let folder = root.path().join("folder");
        let mut tracker = Tracker::new(vec![folder.clone(), folder.clone()]);
        assert!(scan(&mut tracker).starts_with(UNREADABLE));
        fs::create_dir(&folder).expect("made");
        for (name, content, expected) in [
            ("a.yaml", object("a"), ["", "a", ""]),
            ("b.yaml", object("b") + "---\na:\n\tb: [", ["", UNREADABLE, UNREADABLE]),
            ("b.yaml", object("b"), [UNREADABLE, "b", ""]),
            ("a.yaml", object("other"), ["", "other", ""]),
        ] {
            fs::write(folder.join(name), content).expect("written");
            assert_eq!([(); 3].map(|()| scan(&mut tracker)), expected, "{name}");
        }

        let mut tracker = Tracker::new(vec![folder.clone()]);
        let all = tracker.read_changed();
        tracker.keep_refused(all.into_iter().map(|one| (one, "no".to_owned())).collect());
        assert_eq!(tracker.faults().count(), 2, "a start does not wait for its files");
        fs::remove_file(folder.join("a.yaml")).expect("removed");
        fs::write(folder.join("b.yaml"), object("mended")).expect("written");
        assert_eq!([(); 2].map(|()| scan(&mut tracker)), [REFUSED, "mended"]);
    }
}
