//! The data directory: ownership marker, lock and layout.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use certs::cluster::{LeafSpec, Place};
use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;

use super::Options;
use crate::clean::Reaper;

/// File that marks a data directory of Coracle and names its layout.
const FORMAT_FILE: &str = "format";
const FORMAT: &str = "coracle data directory, layout 1\n";
const LOCK_FILE: &str = "lock";
/// File that marks the directory of an agent.
pub const AGENT_KUBECONFIG: &str = "bootstrap.kubeconfig";
/// File that marks a directory which is removed with its cluster.
const TEMPORARY_FILE: &str = "temporary";
/// Entries allowed before the first start: the lock of a process that was killed early, a restored store,
/// imported images, authorities of the user's own, and `lost+found` of a file system.
const BEFORE_FIRST_START: [&str; 6] =
    [LOCK_FILE, "store", "runtime", "pki", "admin.kubeconfig", "lost+found"];

/// A data directory, locked by this process until dropped.
pub struct DataDir {
    path: PathBuf,
    lock: File,
    /// Removes a temporary directory.
    reaper: Option<Reaper>,
}

impl DataDir {
    /// Opens and locks the directory named by the options; creates it if missing.
    pub fn open(options: &Options) -> anyhow::Result<Self> {
        let chosen = options.data_dir.clone();
        let (path, temporary) = match chosen {
            Some(path) => (path, None),
            None if options.ephemeral || options.memory => {
                let temporary = temporary_directory(options.memory)?;
                (temporary.path().to_owned(), Some(temporary))
            }
            None => (default_path()?, None),
        };
        let path = std::path::absolute(&path)
            .with_context(|| format!("cannot use data directory {}", path.display()))?;
        if path.join(AGENT_KUBECONFIG).exists() && !store_path(&path).exists() {
            bail!("{} belongs to `coracle agent`; choose another --data-dir", path.display());
        }
        let lock = claim(&path)?;
        let marker = path.join(TEMPORARY_FILE);
        let reaper = match temporary {
            Some(temporary) => {
                fs::write(&marker, "")
                    .with_context(|| format!("cannot write {}", marker.display()))?;
                let reaper = Reaper::start(&path, &path.join(LOCK_FILE))?;
                // From here on the directory is the reaper's to remove.
                let _ = temporary.keep();
                Some(reaper)
            }
            None => {
                // A directory that somebody chooses is kept, whatever it was made for.
                let _ = fs::remove_file(marker);
                None
            }
        };
        Ok(Self { path, lock, reaper })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn pki(&self) -> PathBuf {
        self.path.join("pki")
    }

    pub fn store(&self) -> PathBuf {
        store_path(&self.path)
    }

    pub fn kubelet(&self) -> PathBuf {
        self.path.join("kubelet")
    }

    pub fn runtime(&self) -> PathBuf {
        runtime_path(&self.path)
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.path.join("admin.kubeconfig")
    }

    pub fn run_file(&self) -> PathBuf {
        self.path.join("run.json")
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

/// Creates the data directory `path` if it is missing, marks it, and returns its lock.
pub fn claim(path: &Path) -> anyhow::Result<File> {
    prepare(path)?;
    let lock = lock(path)?;
    check_format(path)?;
    Ok(lock)
}

/// True if the data directory `path` is to be removed with its cluster.
pub fn is_temporary(path: &Path) -> bool {
    path.join(TEMPORARY_FILE).exists()
}

/// Result of an attempt to lock a data directory without waiting.
pub enum DataDirLock {
    Taken(File),
    Held,
    /// There is no such directory.
    Missing,
}

impl DataDirLock {
    pub fn attempt(path: &Path) -> Self {
        match File::open(path.join(LOCK_FILE)) {
            Ok(file) if flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok() => {
                Self::Taken(file)
            }
            Ok(_) => Self::Held,
            Err(_) => Self::Missing,
        }
    }
}

/// True if `coracle up` has used the directory `path`.
pub fn is_data_dir(path: &Path) -> bool {
    let marker = fs::read_to_string(path.join(FORMAT_FILE));
    marker.is_ok_and(|text| text.starts_with("coracle data directory"))
}

/// Directory of the store in the data directory `path`.
pub fn store_path(path: &Path) -> PathBuf {
    path.join("store")
}

/// Directory of images and sandboxes in the data directory `path`.
pub fn runtime_path(path: &Path) -> PathBuf {
    path.join("runtime")
}

/// Directory of the images in the data directory `path`.
pub fn images_path(path: &Path) -> PathBuf {
    runtime_path(path).join("images")
}

/// `/var/lib/coracle` for root, `$XDG_DATA_HOME/coracle` otherwise.
pub fn default_path() -> anyhow::Result<PathBuf> {
    if rustix::process::geteuid().is_root() {
        return Ok(PathBuf::from("/var/lib/coracle"));
    }
    let base = std::env::var_os("XDG_DATA_HOME").map(PathBuf::from).or_else(|| {
        std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".local").join("share"))
    });
    let base = base.context("neither XDG_DATA_HOME nor HOME is set; name one with --data-dir")?;
    Ok(base.join("coracle"))
}

/// With `--memory` in a tmpfs: kubeconfig, certificates and pods still need files.
fn temporary_directory(in_memory: bool) -> anyhow::Result<TempDir> {
    let tmpfs = Path::new("/dev/shm");
    let base = if in_memory && tmpfs.is_dir() { tmpfs.to_owned() } else { std::env::temp_dir() };
    tempfile::Builder::new()
        .prefix("coracle-")
        .tempdir_in(&base)
        .with_context(|| format!("cannot create a temporary directory in {}", base.display()))
}

fn prepare(path: &Path) -> anyhow::Result<()> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    match made {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            Err(error).with_context(|| {
                format!(
                    "cannot create data directory {}; choose another with --data-dir",
                    path.display()
                )
            })
        }
        Err(error) => {
            Err(error).with_context(|| format!("cannot create data directory {}", path.display()))
        }
    }
}

/// Takes the lock, or reports the process that holds it. The kernel releases it when the process ends.
pub fn lock(path: &Path) -> anyhow::Result<File> {
    let foreign = foreign_entry(path)?;
    if let Some(entry) = foreign {
        bail!(
            "{} is no data directory of Coracle: it contains {entry:?}; choose an empty directory \
             with --data-dir",
            path.display()
        );
    }
    let lock_path = path.join(LOCK_FILE);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&lock_path)
        .with_context(|| format!("cannot open {}", lock_path.display()))?;
    let is_free = store::lock_exclusively(&file)
        .with_context(|| format!("cannot lock {}", lock_path.display()))?;
    if !is_free {
        let mut holder = String::new();
        // The pid is only for the message.
        let _ = file.read_to_string(&mut holder);
        bail!(
            "data directory {} is in use by another coracle (pid {}); stop it, or choose another \
             with --data-dir",
            path.display(),
            holder.trim()
        );
    }
    file.set_len(0)
        .and_then(|()| file.rewind())
        .and_then(|()| writeln!(file, "{}", std::process::id()))
        .with_context(|| format!("cannot write {}", lock_path.display()))?;
    Ok(file)
}

/// The first unexpected entry of a directory without the ownership marker.
fn foreign_entry(path: &Path) -> anyhow::Result<Option<String>> {
    if path.join(FORMAT_FILE).exists() {
        return Ok(None);
    }
    let entries = fs::read_dir(path)
        .with_context(|| format!("cannot read data directory {}", path.display()))?;
    for entry in entries {
        let entry = entry.with_context(|| format!("cannot read {}", path.display()))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !BEFORE_FIRST_START.contains(&name.as_str()) && !is_kubeconfig(&name) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// True for files that `certs init` and `certs generate-csr` write beside `pki`.
fn is_kubeconfig(name: &str) -> bool {
    let kubeconfig = name.strip_suffix(".csr").unwrap_or(name);
    LeafSpec::named(kubeconfig).is_some_and(|spec| matches!(spec.place, Place::Kubeconfig(_)))
}

fn check_format(path: &Path) -> anyhow::Result<()> {
    let format_path = path.join(FORMAT_FILE);
    match fs::read_to_string(&format_path) {
        Ok(format) if format == FORMAT => Ok(()),
        Ok(format) => bail!(
            "data directory {} has a layout that this version does not know ({:?}); use the \
             version of coracle that made it",
            path.display(),
            format.trim()
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            fs::set_permissions(path, fs::Permissions::from_mode(0o700))
                .and_then(|()| fs::write(&format_path, FORMAT))
                .with_context(|| format!("cannot write {}", format_path.display()))
        }
        Err(error) => Err(error).with_context(|| format!("cannot read {}", format_path.display())),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Wrapper {
        #[command(flatten)]
        options: Options,
    }

    fn options(path: &Path) -> Options {
        let arguments = ["up", "--data-dir", path.to_str().expect("UTF-8")];
        Wrapper::parse_from(arguments).options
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
        fs::write(directory.path().join(FORMAT_FILE), "layout 99").expect("written");
        assert!(refusal(directory.path()).contains("layout 99"));
    }

    #[test]
    fn a_file_in_place_of_the_directory_is_named() {
        let file = tempfile::NamedTempFile::new().expect("temporary file");
        assert!(refusal(file.path()).contains(file.path().to_str().expect("UTF-8")));
    }
}
