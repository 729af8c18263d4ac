//! The target of kubectl's current context.
//!
//! The client's reader does not serve here: it takes one file, and refuses users that it cannot act as.

use std::path::PathBuf;

use super::flags::variable;
use crate::kubernetes::{elements, text};
use crate::{files, kubeconfig};

pub(super) struct Context {
    server: String,
    /// PEM.
    authorities: String,
}

/// The files that kubectl reads.
pub fn kubeconfigs() -> Vec<PathBuf> {
    match variable("KUBECONFIG") {
        Some(list) => std::env::split_paths(&list).collect(),
        None => {
            // kubectl is typed without sudo.
            let users = crate::sudo::SudoUser::of_process().map(|user| user.kube_file("config"));
            users
                .into_iter()
                .chain(std::env::home_dir().map(|home| home.join(".kube/config")))
                .collect()
        }
    }
}

impl Context {
    /// Merges as kubectl does: the first file that has an entry wins. Files that cannot be read name no
    /// cluster; kubectl reports them.
    pub(super) fn current(paths: &[PathBuf]) -> Option<Self> {
        let configs = Vec::from_iter(
            paths.iter().filter_map(|path| Some((path, kubeconfig::read(path).ok()?))),
        );
        let entry = |list: &str, name: &str| {
            configs.iter().find_map(|(path, config)| {
                let entry = elements(&config[list]).iter().find(|entry| entry["name"] == name)?;
                Some((*path, entry))
            })
        };
        let mut names = configs.iter().map(|(_, config)| text(config, "/current-context"));
        let (_, context) = entry("contexts", names.find(|name| !name.is_empty())?)?;
        let (path, cluster) = entry("clusters", text(context, "/context/cluster"))?;
        let authorities = match text(cluster, "/cluster/certificate-authority-data") {
            "" => {
                let file = text(cluster, "/cluster/certificate-authority");
                base::textfile::read(&files::parent(path).join(file)).ok()?
            }
            data => certs::kubeconfig::decode_pem("the CA", data).ok()?,
        };
        let server = text(cluster, "/cluster/server").trim_end_matches('/');
        Some(Self { server: server.replace("//localhost:", "//127.0.0.1:"), authorities })
    }

    pub(super) fn matches(&self, other: &Self) -> bool {
        self.server == other.server
            && kubeconfig::share_authority(&self.authorities, &other.authorities)
    }
}
