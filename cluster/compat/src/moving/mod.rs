//! The moves of a cluster from kubeadm or k3s to Coracle, and on to kubeadm.
//!
//! Both rewrite a copy of the store. The add-ons whose work is built in wait in the store itself, under a prefix
//! that the API does not read, so they last through backups until an export puts them back.

mod add_ons;
mod export;
mod import;
mod objects;

use std::path::{Path, PathBuf};

use anyhow::Context;
use local::files;

/// The static pods of kubeadm.
const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// The EncryptionConfiguration, among the keys.
const ENCRYPTION: &str = "encryption.yaml";

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Move this host's stopped kubeadm or k3s node into Coracle, with objects, keys, settings, volumes and images
    ///
    /// Run it on a server first, and then on each other host. It only reads the former installation, which can be
    /// started again as it was.
    Import(Box<import::Arguments>),
    /// Write the files from which kubeadm starts this cluster with upstream's programs
    ///
    /// The cluster itself stays as it is. The directory gets its keys, unencrypted.
    Export(export::Arguments),
}

pub fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Import(arguments) => import::run(&arguments),
        Command::Export(arguments) => export::run(&arguments),
    }
}

fn copy_static_pods(all: &[PathBuf], folder: &Path) -> anyhow::Result<()> {
    for file in all {
        files::private_directory(folder)?;
        files::copy(file, &folder.join(file.file_name().unwrap_or_default()), files::PRIVATE)?;
    }
    Ok(())
}

/// The files that a kubelet reads at `path`, if that exists.
fn static_pods(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    kubelet_lite::StaticPods::files(path)
        .with_context(|| format!("cannot list the static pods in {}", path.display()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn static_pods_are_the_visible_files_of_the_top_level() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        std::fs::create_dir(root.path().join("parked"))?;
        ["web", ".hidden.yaml", "parked/web.yaml"]
            .iter()
            .try_for_each(|name| std::fs::write(root.path().join(name), ""))?;
        assert_eq!(super::static_pods(root.path())?, [root.path().join("web")]);
        assert!(super::static_pods(&root.path().join("missing"))?.is_empty());
        assert!(super::static_pods(&root.path().join("web/below")).is_err());
        Ok(())
    }
}
