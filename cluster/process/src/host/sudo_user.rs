//! Kubeconfig for the user who ran `sudo coracle up`.
//!
//! The data directory belongs to root and is closed to others, so kubectl could not read the kubeconfig in
//! it. That user gets a copy in `~/.kube`, with mode 0600. Opening the data directory instead was rejected:
//! it contains unpacked images, whose setuid programs must not be reachable.

use std::path::{Path, PathBuf};

use anyhow::Context;
use local::files;
use local::kubeconfig::{self, Owner};
use local::kubernetes::elements;
use local::sudo::SudoUser;
use serde_json::Value;

const ENDING: &str = ".kubeconfig";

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
        let own = Self::all_of(&user, data_dir).into_iter().next();
        own.or_else(|| {
            let usual = usual_name(data_dir);
            let mut copies = kubeconfig::names(&usual).map(|name| Self::named(&user, &name));
            copies.find(|copy| !copy.path.exists() || copy.has_only(kubeconfig::is_orphan))
        })
    }

    /// The copies that belong to a directory, also from before it was moved.
    pub fn all_of(user: &SudoUser, data_dir: &Path) -> Vec<Self> {
        let (owner, usual) = (Owner::of(data_dir), usual_name(data_dir));
        // Under any other name, the file is one that the user has made.
        let is_own = |name: &str, entry: &Value| match kubeconfig::place_of(entry) {
            Some(place) => {
                let mut stems = [data_dir, place].into_iter().map(usual_name);
                owner.owns(entry) && stems.any(|stem| kubeconfig::is_variant(name, &stem))
            }
            None => name == usual && owner.may_own(entry),
        };
        let names = user.act(|| files::names(&user.kube_file(""))).unwrap_or_default();
        let names = names.iter().filter_map(|name| name.strip_suffix(ENDING));
        let own =
            names.filter(|name| Self::named(user, name).has_only(|entry| is_own(name, entry)));
        own.map(|name| Self::named(user, name)).collect()
    }

    fn named(user: &SudoUser, name: &str) -> Self {
        Self { path: user.kube_file(&format!("{name}{ENDING}")), user: user.clone() }
    }

    fn has_only(&self, fits: impl Fn(&Value) -> bool) -> bool {
        let config = self.user.act(|| kubeconfig::read(&self.path)).unwrap_or_default();
        let clusters = elements(&config["clusters"]);
        !clusters.is_empty() && clusters.iter().all(fits)
    }

    /// Copies the administrator's kubeconfig, unless the copy is up to date.
    pub fn refresh(&self, admin: &Path) -> anyhow::Result<()> {
        let mut config = kubeconfig::read(admin)?;
        let cluster =
            config.pointer_mut("/clusters/0").with_context(files::cannot("use", admin))?;
        Owner::of(files::parent(admin)).mark(cluster);
        let text = kubeconfig::render(&config)?;
        self.user.act(|| {
            if std::fs::read_to_string(&self.path).is_ok_and(|copy| copy == text) {
                return Ok(());
            }
            files::private_directory(files::parent(&self.path))?;
            Ok(certs::write_private(&self.path, text.as_bytes())?)
        })
    }

    /// Deletes the copy, for a cluster that is deleted.
    pub fn remove(&self) {
        // A copy that is left behind names a cluster that no longer answers; that is no failure of the stop.
        let _ = self.user.act(|| Ok(std::fs::remove_file(&self.path)?));
    }
}

/// `coracle` for the default directory, else with its path.
fn usual_name(data_dir: &Path) -> String {
    if local::data_dir::default_path().is_ok_and(|default| default == data_dir) {
        return "coracle".to_owned();
    }
    let path = data_dir.to_string_lossy();
    let words: Vec<&str> = path.split('/').filter(|word| !word.is_empty()).collect();
    format!("coracle-{}", words.join("-"))
}
