//! The ports of `--publish`. No object tells them, so they are known only for a cluster on this machine.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use diagnosis::published::Published;
use local::choice::Places;
use local::{data_dir, files};

use crate::shared::Shared;

/// `coracle port` changes them while the cluster runs.
const INTERVAL: Duration = Duration::from_secs(3);

/// Takes a data directory. A build without nodes has no such function.
pub type ReadPublished = fn(&Path) -> anyhow::Result<Vec<Published>>;

pub struct PortSource {
    data_dir: PathBuf,
    read: ReadPublished,
}

impl PortSource {
    /// `None` unless a cluster that this user can read runs at `url`.
    pub fn find(url: &str, kubeconfigs: &[PathBuf], read: ReadPublished) -> Option<Self> {
        let listed = Places::of_user().and_then(|places| places.list()).unwrap_or_default();
        let beside = kubeconfigs.iter().map(|file| files::parent(file).to_owned());
        let mut all = beside.chain(listed.into_iter().map(|cluster| cluster.data_dir));
        let data_dir = all.find(|path| {
            data_dir::running(path).is_some_and(|it| it.apiserver == url.trim_end_matches('/'))
        })?;
        Some(Self { data_dir, read })
    }
}

pub async fn follow(shared: Arc<Shared>) {
    let Some(source) = &shared.port_source else { return std::future::pending().await };
    let mut has_warned = false;
    loop {
        match (source.read)(&source.data_dir) {
            Ok(ports) => {
                let has_changed = shared.facts().published != ports;
                if has_changed {
                    shared.update(|facts| facts.published = ports);
                }
            }
            Err(_) if has_warned => {}
            Err(error) => {
                eprintln!("note: cannot read the published ports: {error:#}");
                has_warned = true;
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
