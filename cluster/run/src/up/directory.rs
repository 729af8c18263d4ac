//! The data directory of a running cluster.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use local::data_dir::{
    BOOTSTRAP_KUBECONFIG, Entry, LOCK, TEMPORARY_PREFIX, claim, is_temporary, or_default,
    runtime_path, store_path,
};
use run_process::inside;
use settings::cluster::Settings;
use tempfile::TempDir;

use crate::clean::Reaper;

/// A data directory, locked by this process until dropped.
pub struct DataDir {
    path: PathBuf,
    /// `None` in the first isolated node, whose directory the machine's process holds.
    lock: Option<File>,
    /// Removes a temporary directory.
    reaper: Option<Reaper>,
}

impl DataDir {
    /// Opens and locks the directory named by the options; creates it if missing.
    pub fn open(options: &Settings) -> anyhow::Result<Self> {
        let chosen = settings::kinds::owned(&options.data_dir);
        // A temporary directory would stay if a signal ended the process before its reaper runs.
        let is_made = chosen.is_none() && (options.ephemeral || options.memory);
        let _deferred = is_made.then(Reaper::defer_signals).transpose()?;
        let (path, temporary) = match chosen {
            Some(path) => (path, None),
            None if is_made => {
                let temporary = temporary_directory(options.memory)?;
                (temporary.path().to_owned(), Some(temporary))
            }
            None => (or_default(None)?, None),
        };
        let path = std::path::absolute(&path)
            .with_context(|| format!("cannot use data directory {}", path.display()))?;
        if path.join(BOOTSTRAP_KUBECONFIG).exists() && !store_path(&path).exists() {
            bail!("{} belongs to `coracle agent`; choose another --data-dir", path.display());
        }
        if inside::is_first() {
            return Ok(Self { path, lock: None, reaper: None });
        }
        local::service::data_disk::check(&path)?;
        let lock = claim(&path)?;
        if options.memory && has_persistent_cluster(&path) {
            bail!(
                "{} has a persistent cluster, whose settings and pods a run with --memory would replace; leave out \
                 --data-dir and unset CORACLE_DATA_DIR, or leave out --memory",
                path.display()
            );
        }
        // The machine's process speaks for its isolated nodes.
        if !inside::is_inside() {
            options.record.warn_of_dropped(&path);
        }
        let marker = Entry::Temporary.at(&path);
        let reaper = match temporary {
            Some(temporary) => {
                fs::write(&marker, "")
                    .with_context(|| format!("cannot write {}", marker.display()))?;
                let reaper = Reaper::start(&path, &path.join(LOCK))?;
                // From here on the directory is the reaper's to remove.
                let _ = temporary.keep();
                Some(reaper)
            }
            None => {
                // A directory that somebody chooses is kept, whatever it was made for.
                if is_temporary(&path) {
                    local::files::remove(&marker)?;
                }
                None
            }
        };
        Ok(Self { path, lock: Some(lock), reaper })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn pki(&self) -> PathBuf {
        Entry::Pki.at(&self.path)
    }

    pub fn store(&self) -> PathBuf {
        store_path(&self.path)
    }

    pub fn kubelet(&self) -> PathBuf {
        inside::node_directory().map_or_else(|| Entry::Kubelet.at(&self.path), Path::to_owned)
    }

    pub fn runtime(&self) -> PathBuf {
        runtime_path(inside::node_directory().unwrap_or(&self.path))
    }

    pub fn kubeconfig(&self) -> PathBuf {
        Entry::Kubeconfig.at(&self.path)
    }

    pub fn run_file(&self) -> PathBuf {
        Entry::Run.at(&self.path)
    }

    /// Releases the directory. Returns once a temporary one is removed, with everything that the cluster has
    /// left.
    pub fn close(self) -> anyhow::Result<()> {
        drop(self.lock);
        self.reaper.map_or(Ok(()), Reaper::wait)
    }

    /// Leaves the directory locked until this process ends, because threads of it may still be at work.
    pub fn close_at_exit(self) {
        std::mem::forget(self.lock);
    }
}

/// A cluster with an external etcd has only its identity here, and a restored snapshot only its store.
fn has_persistent_cluster(path: &Path) -> bool {
    local::data_dir::identity(path).is_some() || store::Embedded::exists_in(&store_path(path))
}

/// With `--memory` in a tmpfs: kubeconfig, certificates and pods still need files.
fn temporary_directory(in_memory: bool) -> anyhow::Result<TempDir> {
    let tmpfs = Path::new("/dev/shm");
    let base = if in_memory && tmpfs.is_dir() { tmpfs.to_owned() } else { std::env::temp_dir() };
    tempfile::Builder::new()
        .prefix(TEMPORARY_PREFIX)
        .tempdir_in(&base)
        .with_context(|| format!("cannot create a temporary directory in {}", base.display()))
}

#[cfg(test)]
mod tests {
    use local::data_dir::{FORMAT, images_path};

    use super::*;

    fn options(path: &Path) -> Settings {
        settings::flags::parse(&["--data-dir", path.to_str().expect("UTF-8")]).expect("accepted")
    }

    fn refusal(path: &Path) -> String {
        format!("{:#}", DataDir::open(&options(path)).err().expect("refused"))
    }

    #[test]
    fn a_directory_in_use_names_the_process() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let held = DataDir::open(&options(directory.path())).expect("free");
        let message = refusal(directory.path());
        assert!(message.contains(&format!("pid {}", std::process::id())), "{message}");
        drop(held);
        DataDir::open(&options(directory.path())).expect("free again");
    }

    #[test]
    fn a_foreign_directory_is_left_alone() {
        let directory = tempfile::tempdir().expect("temporary directory");
        fs::write(directory.path().join("thesis.tex"), "years of work").expect("written");
        let message = refusal(directory.path());
        assert!(message.contains("thesis.tex") && message.contains("--data-dir"), "{message}");
        assert_eq!(fs::read_dir(directory.path()).expect("read").count(), 1);
    }

    #[test]
    fn foreign_files_are_refused_in_the_trees_that_a_removal_deletes() {
        for name in ["runtime/main.go", "runtime/images/logo.png", "store/index.js"] {
            let directory = tempfile::tempdir().expect("temporary directory");
            let file = directory.path().join(name);
            fs::create_dir_all(local::files::parent(&file)).expect("made");
            fs::write(&file, "years of work").expect("written");
            assert!(refusal(directory.path()).contains(name), "{name}");
        }
    }

    #[test]
    fn images_may_be_imported_before_the_first_start() {
        let directory = tempfile::tempdir().expect("temporary directory");
        fs::create_dir_all(images_path(directory.path())).expect("made");
        DataDir::open(&options(directory.path())).expect("ours");
    }

    #[test]
    fn certificates_may_be_made_before_the_first_start() {
        let directory = tempfile::tempdir().expect("temporary directory");
        fs::create_dir_all(directory.path().join("pki/etcd")).expect("made");
        for name in ["admin.conf", "admin.conf.csr", "kubelet.conf"] {
            fs::write(directory.path().join(name), "").expect("written");
        }
        fs::write(directory.path().join("apiserver"), "").expect("written");
        assert!(refusal(directory.path()).contains("apiserver"));
        fs::remove_file(directory.path().join("apiserver")).expect("removed");
        DataDir::open(&options(directory.path())).expect("ours");
    }

    #[test]
    fn an_unknown_layout_is_refused() {
        let directory = tempfile::tempdir().expect("temporary directory");
        fs::write(directory.path().join(FORMAT), "layout 99").expect("written");
        assert!(refusal(directory.path()).contains("layout 99"));
    }

    #[test]
    fn a_file_in_place_of_the_directory_is_named() {
        let file = tempfile::NamedTempFile::new().expect("temporary file");
        assert!(refusal(file.path()).contains(file.path().to_str().expect("UTF-8")));
    }
}
