//! The user behind `sudo`, and work on files with that user's rights.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use nix::unistd::{Uid, User, geteuid};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct SudoUser {
    uid: u32,
    gid: u32,
    home: PathBuf,
}

impl SudoUser {
    /// `None` unless the process runs as root through sudo, for a user with a home directory.
    pub fn of_process() -> Option<Self> {
        let id = |name: &str| std::env::var(name).ok()?.parse::<u32>().ok();
        let (uid, gid) = (id("SUDO_UID")?, id("SUDO_GID")?);
        if !geteuid().is_root() || uid == 0 {
            return None;
        }
        // Set by sudo 1.9.14 and later.
        let home = std::env::var_os("SUDO_HOME").map(PathBuf::from);
        let home = home.or_else(|| Some(User::from_uid(Uid::from_raw(uid)).ok()??.dir))?;
        home.is_dir().then_some(Self { uid, gid, home })
    }

    /// The path of a file in the user's `~/.kube`.
    pub fn kube_file(&self, name: &str) -> PathBuf {
        self.home.join(".kube").join(name)
    }

    /// True if the user may have put a link on the way to the absolute `path`, or at its place.
    pub fn controls(&self, path: &Path) -> bool {
        let entries = path.ancestors().flat_map(|step| [step.symlink_metadata(), step.metadata()]);
        let entries: Vec<_> = entries.flatten().collect();
        let is_shared = |entry: &std::fs::Metadata| entry.is_dir() && entry.mode() & 0o022 != 0;
        path.starts_with(&self.home)
            || entries.iter().any(|entry| entry.uid() == self.uid)
            || entries.first().is_some_and(is_shared)
    }

    /// Runs `action` with the file-system rights of the user: root must not follow the user's links. The
    /// kernel keeps these ids per thread, hence a thread of its own.
    pub fn act<T: Send>(
        &self,
        action: impl FnOnce() -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        let run = || self.lend_rights_to_thread().and_then(|()| action());
        std::thread::scope(|scope| scope.spawn(run).join())
            .unwrap_or_else(|_| Err(anyhow!("the thread that writes it panicked")))
    }

    #[cfg(target_os = "linux")]
    fn lend_rights_to_thread(&self) -> anyhow::Result<()> {
        use anyhow::{Context, ensure};
        use nix::unistd::{Gid, setfsgid, setfsuid};

        let user = Uid::from_raw(self.uid);
        rustix::thread::set_thread_groups(&[]).context("cannot leave the groups of root")?;
        setfsgid(Gid::from_raw(self.gid));
        setfsuid(user);
        // The call returns the previous id, whether or not it succeeded.
        ensure!(setfsuid(user) == user, "cannot take the rights of user {user}");
        Ok(())
    }

    #[cfg(not(target_os = "linux"))]
    fn lend_rights_to_thread(&self) -> anyhow::Result<()> {
        Err(anyhow!("only on Linux can root act as user {}; run this without sudo", self.uid))
    }
}

/// Advice for a user other than root, if root has a cluster. Root's directories are closed, so the copies
/// of kubeconfigs tell of the named ones.
pub fn advice() -> Option<&'static str> {
    let is_copy = |name: &String| name.starts_with("coracle") && name.ends_with(".kubeconfig");
    let has_copy = || {
        Some(crate::files::names(&std::env::home_dir()?.join(".kube")).ok()?.iter().any(is_copy))
    };
    let has_cluster = || Path::new("/var/lib/coracle").exists() || has_copy() == Some(true);
    (!geteuid().is_root() && has_cluster())
        .then_some("root has a cluster on this host: run the command with sudo")
}
