//! `cluster.json`: what the commands that start a cluster in the background keep about it.

use std::path::{Path, PathBuf};

use local::command_line::CommandLine;
use local::sudo::SudoUser;
use serde::{Deserialize, Serialize};

use super::kubeconfig;

#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Saved {
    /// The flags of `coracle up` that were last requested. `Cluster::values` has those that hold.
    pub flags: CommandLine,
    /// The flags before a change, until the cluster has started with the new ones.
    pub former_flags: Option<CommandLine>,
    /// The place of the data directory to which the paths in both refer.
    pub data_dir: Option<PathBuf>,
    /// Port of the API at the last start, so that copies of the kubeconfig stay valid.
    pub port: u16,
    /// Name of its context, if that is not the usual one.
    pub context: Option<String>,
    /// The kubeconfig into which its context is merged.
    pub kubeconfig: Option<PathBuf>,
    /// True if a flag has named that file, or has asked for none.
    pub is_kubeconfig_chosen: bool,
    /// The kubeconfig of the user behind sudo, which gets the context as well as root's.
    pub user_kubeconfig: Option<PathBuf>,
    /// Files that got the context earlier, and lose it with the cluster.
    pub former_kubeconfigs: Vec<PathBuf>,
    /// The last user behind sudo, whose files are written with that user's rights only.
    pub sudo_user: Option<SudoUser>,
}

/// The kubeconfig that gets a cluster's context.
#[derive(Clone, Debug)]
pub enum Merge {
    /// That of the last start, if there was one.
    Saved,
    /// kubectl's, unless an earlier start has chosen otherwise.
    Usual,
    /// kubectl's.
    Default,
    Into(PathBuf),
    Never,
}

impl Saved {
    /// The files in which each start renews the context.
    pub fn kubeconfigs(&self) -> impl Iterator<Item = &PathBuf> {
        self.kubeconfig.iter().chain(&self.user_kubeconfig)
    }

    pub fn choose_kubeconfig(&mut self, merge: &Merge) -> anyhow::Result<()> {
        let user = SudoUser::of_process();
        let chosen = match merge {
            Merge::Saved => return Ok(()),
            Merge::Usual if self.is_kubeconfig_chosen => return Ok(()),
            Merge::Usual | Merge::Default => {
                let own = std::path::absolute(kubeconfig::default_path()?)?;
                let users = user.as_ref().filter(|_| kubeconfig::listed().is_none());
                let users = users.map(|user| user.kube_file("config"));
                let users = users.filter(|users| *users != own);
                (Some(own), users)
            }
            Merge::Into(file) => (Some(std::path::absolute(file)?), None),
            Merge::Never => (None, None),
        };
        let mut former: Vec<PathBuf> =
            self.kubeconfigs().chain(&self.former_kubeconfigs).cloned().collect();
        (self.kubeconfig, self.user_kubeconfig) = chosen;
        former.retain(|file| !self.kubeconfigs().any(|current| current == file));
        self.former_kubeconfigs = former;
        self.is_kubeconfig_chosen = matches!(merge, Merge::Into(_) | Merge::Never);
        self.sudo_user = user.or(self.sudo_user.take());
        Ok(())
    }

    /// Notes the files of `next` for a removal, without choosing them.
    pub fn remember(&mut self, next: &Self) {
        for file in next.kubeconfigs() {
            if !self.kubeconfigs().chain(&self.former_kubeconfigs).any(|known| known == file) {
                self.former_kubeconfigs.push(file.clone());
            }
        }
        self.sudo_user.clone_from(&next.sudo_user);
    }

    pub fn sudo_users(&self) -> impl Iterator<Item = SudoUser> {
        self.sudo_user.clone().into_iter().chain(SudoUser::of_process())
    }

    /// Runs `change` with the rights of whoever could have put a link on the way to `file`.
    pub fn with_rights_for<T: Send>(
        &self,
        file: &Path,
        change: impl FnOnce() -> anyhow::Result<T> + Send,
    ) -> anyhow::Result<T> {
        match self.sudo_users().find(|user| user.controls(file)) {
            Some(user) => user.act(change),
            None => change(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_an_earlier_release_opens() -> anyhow::Result<()> {
        let text = r#"{"flags": ["--nodes", "3"], "port": 7, "kubeconfig": "/k"}"#;
        let settings: Saved = serde_json::from_str(text)?;
        assert_eq!((settings.flags.to_string().as_str(), settings.port), ("--nodes 3", 7));
        assert_eq!(settings.kubeconfigs().collect::<Vec<_>>(), [Path::new("/k")]);
        Ok(())
    }

    #[test]
    fn a_chosen_kubeconfig_is_remembered_and_a_former_one_is_not_forgotten() -> anyhow::Result<()> {
        let mut settings = Saved::default();
        for merge in [Merge::Into("/a".into()), Merge::Into("/b".into()), Merge::Usual] {
            settings.choose_kubeconfig(&merge)?;
        }
        assert_eq!(settings.kubeconfig, Some("/b".into()));
        for merge in [Merge::Never, Merge::Usual] {
            settings.choose_kubeconfig(&merge)?;
        }
        assert_eq!(settings.kubeconfigs().count(), 0);
        assert_eq!(settings.former_kubeconfigs, [Path::new("/b"), Path::new("/a")]);
        Ok(())
    }
}
