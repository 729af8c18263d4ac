//! Kubeconfig for the user who ran `sudo coracle up`.
//!
//! The data directory belongs to root and is closed to others, so kubectl could not read the kubeconfig in
//! it. That user gets a copy in `~/.kube`, with mode 0600. Opening the data directory instead was rejected:
//! it contains unpacked images, whose setuid programs must not be reachable.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use local::sudo::SudoUser;

/// The copy of the administrator's kubeconfig, and its owner.
#[derive(Clone, Debug)]
pub struct KubeconfigCopy {
    user: SudoUser,
    pub path: PathBuf,
}

impl KubeconfigCopy {
    /// `None` unless the process runs as root through sudo, for a user with a home directory.
    pub fn for_sudo_user(data_dir: &Path) -> Option<Self> {
        let user = SudoUser::of_process().filter(|_| super::rootless::is_root())?;
        Some(Self { path: user.kube_file(&file_name(data_dir)), user })
    }

    /// Copies `kubeconfig`, unless the copy is up to date.
    pub fn refresh(&self, kubeconfig: &Path) -> anyhow::Result<()> {
        let text = std::fs::read(kubeconfig)
            .with_context(|| format!("cannot read {}", kubeconfig.display()))?;
        let path = &self.path;
        self.user
            .act(|| {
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

    /// Deletes the copy, for a cluster that is deleted.
    pub fn remove(&self) {
        // A copy that is left behind names a cluster that no longer answers; that is no failure of the stop.
        let _ = self.user.act(|| Ok(std::fs::remove_file(&self.path)?));
    }
}

/// One file per data directory: `coracle.kubeconfig` for the default one, else with its path.
fn file_name(data_dir: &Path) -> String {
    if local::data_dir::default_path().is_ok_and(|default| default == data_dir) {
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
        let default = local::data_dir::default_path().expect("there is a home");
        assert_eq!(file_name(&default), "coracle.kubeconfig");
    }
}
