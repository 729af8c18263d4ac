//! Kubeconfig for the user who ran `sudo coracle up`.
//!
//! The data directory belongs to root and is closed to others, so kubectl could not read the kubeconfig in
//! it. That user gets a copy in `~/.kube`, with mode 0600. Opening the data directory instead was rejected:
//! it contains unpacked images, whose setuid programs must not be reachable.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use nix::unistd::{Gid, Uid, User, setfsgid, setfsuid};

/// The copy of the administrator's kubeconfig, and its owner.
#[derive(Clone, Debug)]
pub struct KubeconfigCopy {
    user: Uid,
    group: Gid,
    pub path: PathBuf,
}

impl KubeconfigCopy {
    /// `None` unless the process runs as root through sudo, for a user with a home directory.
    pub fn for_sudo_user(data_dir: &Path) -> Option<Self> {
        let id = |name: &str| std::env::var(name).ok()?.parse::<u32>().ok();
        let (user, group) = (Uid::from_raw(id("SUDO_UID")?), Gid::from_raw(id("SUDO_GID")?));
        if !super::rootless::is_root() || user.is_root() {
            return None;
        }
        // Set by sudo 1.9.14 and later.
        let home = std::env::var_os("SUDO_HOME").map(PathBuf::from);
        let home = home.or_else(|| Some(User::from_uid(user).ok()??.dir))?;
        let path = home.join(".kube").join(file_name(data_dir));
        home.is_dir().then_some(Self { user, group, path })
    }

    /// Copies `kubeconfig`, unless the copy is up to date.
    pub fn refresh(&self, kubeconfig: &Path) -> anyhow::Result<()> {
        let text = std::fs::read(kubeconfig)
            .with_context(|| format!("cannot read {}", kubeconfig.display()))?;
        self.as_user(move |path| {
            if std::fs::read(path).is_ok_and(|copy| copy == text) {
                return Ok(());
            }
            if let Some(directory) = path.parent() {
                std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
            }
            Ok(certs::write_private(path, &text)?)
        })
        .with_context(|| format!("cannot write {}", self.path.display()))
    }

    /// Deletes the copy, for a cluster that does not outlive its process.
    pub fn remove(&self) {
        // A copy that is left behind names a cluster that no longer answers; that is no failure of the stop.
        let _ = self.as_user(|path| Ok(std::fs::remove_file(path)?));
    }

    /// Runs `action` with the file-system rights of the user: root must not follow links that the user has
    /// put into the home directory. The kernel keeps these ids per thread, hence a thread of its own.
    fn as_user(
        &self,
        action: impl FnOnce(&Path) -> anyhow::Result<()> + Send,
    ) -> anyhow::Result<()> {
        let run = || {
            setfsgid(self.group);
            setfsuid(self.user);
            // The call returns the previous id, whether or not it succeeded.
            if setfsuid(self.user) != self.user {
                return Err(anyhow!("cannot take the rights of user {}", self.user));
            }
            action(&self.path)
        };
        std::thread::scope(|scope| scope.spawn(run).join())
            .unwrap_or_else(|_| Err(anyhow!("the thread that writes it panicked")))
    }
}

/// One file per data directory: `coracle.kubeconfig` for the default one, else with its path.
fn file_name(data_dir: &Path) -> String {
    if crate::data_dir::default_data_dir().is_ok_and(|default| default == data_dir) {
        return "coracle.kubeconfig".to_owned();
    }
    let path = data_dir.to_string_lossy();
    let words: Vec<&str> = path.split('/').filter(|word| !word.is_empty()).collect();
    format!("coracle-{}.kubeconfig", words.join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_data_directory_has_its_own_file() {
        assert_eq!(file_name(Path::new("/tmp/restored")), "coracle-tmp-restored.kubeconfig");
        let default = crate::data_dir::default_data_dir().expect("there is a home");
        assert_eq!(file_name(&default), "coracle.kubeconfig");
    }
}
