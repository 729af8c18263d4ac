//! The target of kubectl's current context.

use std::path::{Path, PathBuf};

use super::flags::variable;
use crate::kubeconfig;
use crate::kubernetes::text;
use crate::login::Kubeconfigs;

pub(super) struct Context {
    server: String,
    /// PEM.
    authorities: String,
    /// The data directory for which Coracle has written its cluster.
    pub data_dir: Option<PathBuf>,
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
    pub(super) fn current(configs: &Kubeconfigs) -> Option<Self> {
        Self::named(configs, configs.current_context()?)
    }

    pub(super) fn named(configs: &Kubeconfigs, name: &str) -> Option<Self> {
        let context = configs.find("context", name)?;
        let cluster = configs.find("cluster", text(context.fields, "/cluster"))?;
        let server = text(cluster.fields, "/server").trim_end_matches('/');
        Some(Self {
            server: server.replace("//localhost:", "//127.0.0.1:"),
            authorities: cluster.pem("certificate-authority").ok()??,
            data_dir: kubeconfig::marked_directory(cluster.fields).map(Path::to_owned),
        })
    }

    pub(super) fn matches(&self, other: &Self) -> bool {
        self.server == other.server
            && kubeconfig::share_authority(&self.authorities, &other.authorities)
    }
}
